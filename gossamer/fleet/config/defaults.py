"""The defaults for cameras, speech and anomalies, which were others up to 0.28.0.

A fleet's folder stores the present ones as overrides. So an option that a stored fleet leaves out has its former value.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from gossamer.experiment import Tables, as_toml
from gossamer.fleet.config.front import SPEECH_MODELS
from gossamer.spec.constants import SIGNATURE_SIDE_MIN
from gossamer.spec.fronts import Backbone
from gossamer.spec.fronts.model import Model
from gossamer.spec.learners import learner_named

HOLD_S: Final = 15
CAMERA_SWITCHES: Final = ("low_light", "check_view")  # These options of a front end are on where they apply.
_FORMER: Final = {"front.file": SPEECH_MODELS[0], "front.low_light": False, "front.check_view": False, "hold_s": 0}

type Unstated = Mapping[str, Any]  # The values of those of these options that a file leaves out, by key in [fleet].


def add_signal_defaults(tables: Tables, *, is_stored: bool) -> Unstated:
    """Choose the speech model, and the hold time of anomalies."""
    fleet, defaults = tables.get("fleet"), dict[str, Any]()
    if not isinstance(fleet, dict) or not isinstance(front := fleet.get("front"), dict):
        return {}
    if front.get("kind") == "words":
        defaults["front.file"] = SPEECH_MODELS[-1]
    if "learn_normal_s" in fleet:
        defaults["hold_s"] = HOLD_S
    return _add(fleet, defaults, is_stored)


def add_camera_defaults(tables: Tables, *, is_stored: bool) -> Unstated:
    """Turn on those options of pictures that the fleet can use. The backbone must have been read."""
    match tables:
        case {"fleet": {"front": {"kind": "model", "file": Backbone() as file, "window": 1}}}:
            picture = Model(1, 1, file=file).picture
        case _:
            picture = None
    if picture is None:
        return {}
    checks_view = min(picture[:2]) >= SIGNATURE_SIDE_MIN and _can_check_view(tables)
    return _add(tables["fleet"], {"front.low_light": True, "front.check_view": checks_view}, is_stored)


def stated_overrides(unstated: Unstated) -> list[str]:
    """Return the overrides with which a stored fleet keeps these values."""
    return [f"fleet.{key}={as_toml(value)}" for key, value in unstated.items() if value != _FORMER[key]]


def keeping_lines(before: Unstated, now: Unstated) -> Iterator[str]:
    """Yield what a fleet file must say to keep each default of an earlier build that has changed since."""
    for key, value in before.items():
        if now.get(key, value) != value:
            yield former_line(key)


def former_line(key: str) -> str:
    """Return the line that gives an option its former default, and where to write it."""
    table, _, name = key.rpartition(".")
    return f"{name} = {as_toml(_FORMER[key])} {'in fleet.front' if table else 'under [fleet]'}"


def _can_check_view(tables: Tables) -> bool:
    """Tell whether boards share signatures, and no layers or models are made for the features without them."""
    model = tables.get("model")
    if not isinstance(model, dict):
        return False
    is_sized = "layers" in model or "weights" in model or "ask" in tables["fleet"]
    return learner_named(model.get("kind")).shares_samples or (model.get("means") is True and not is_sized)


def _add(fleet: dict[str, Any], defaults: Mapping[str, Any], is_stored: bool) -> Unstated:
    unstated = {}
    for key, value in defaults.items():
        outer, _, name = key.rpartition(".")
        table = fleet[outer] if outer else fleet
        if name not in table:
            unstated[key] = table[name] = _FORMER[key] if is_stored else value
    return unstated
