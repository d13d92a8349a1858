"""The `fleet.front` table of a fleet file."""

from __future__ import annotations

from dataclasses import fields
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final, Literal, get_type_hints

from pydantic import Field, InstanceOf, PlainSerializer, create_model, model_validator

from gossamer.errors import GossamerError
from gossamer.experiment._explain import Finding, explain_choice
from gossamer.experiment.section import Section
from gossamer.fleet.config.backbone_file import read_backbone
from gossamer.spec.constants import Front
from gossamer.spec.fronts import Backbone, FrontEnd, front_class
from gossamer.util.files import bundled

STORED_BACKBONE: Final = "backbone.tflite"  # in the folder of a fleet
# The speech models that `file` can name. The last is the default.
SPEECH_MODELS: Final = ("english_1", "english_2", "english_3")
_BUILT_IN: Final = bundled("models") / "speech"
_MEAN_OF_MAX: Final = 64
_STEP_MAX: Final = 1024
_MAKE: Final = "`gossamer fleet backbone` makes one"
_KINDS: Final = {kind.name.lower(): front_class(kind) for kind in Front}
# A dump names the file's content, so that a copy equals the original and an edited file does not.
_File = Annotated[InstanceOf[Backbone], PlainSerializer(lambda file: f"{file.name} (CRC {file.crc:08x})")]


@cache
def front_options(kind: Front) -> dict[str, Any]:
    """Return name -> type of the options that a front end has beyond those of all front ends."""
    own = front_class(kind)
    return {field.name: get_type_hints(own)[field.name] for field in fields(own)[len(fields(FrontEnd)) :]}


_OPTIONS: Final = {name: type_ for kind in Front for name, type_ in front_options(kind).items()} | {
    "file": _File,
    "region": Annotated[tuple[float, ...], Field(strict=False)],
}

if TYPE_CHECKING:

    class _Registered(Section):
        kind: str
        file: Backbone | None = None
        low_light: bool | None = None
        check_view: bool | None = None
        region: tuple[float, ...] | None = None

else:  # the keys that come from the front ends' classes; an option that is left out has its class's default
    _Registered = create_model(
        "_Registered",
        __base__=Section,
        kind=(Literal[tuple(_KINDS)], ...),
        **{name: (type_ | None, None) for name, type_ in _OPTIONS.items()},
    )


class FrontSection(_Registered):
    """The front end, which turns a window of sensor readings into features."""

    channels: Annotated[int, Field(ge=1)]
    """Number of values per reading. It is 1 for sound; `model` takes it from the backbone where it can."""
    rate_hz: Annotated[int, Field(ge=1)]
    """Readings per second. It is 8000 for sound, and defaults to 1 for pictures. For `raw` with `window = 1`, it can
    be a fraction: 0.1 stands for one reading per second, with a ten times longer `step`."""
    window: Annotated[int, Field(ge=1)]
    """Readings per window. It defaults to 10240 for sound; `model` takes it from the backbone where it can."""
    step: Annotated[int, Field(ge=1)]
    """Readings from the start of one window to the next. It defaults to 640 for sound, and to 1 for pictures."""
    mean_of: Annotated[int, Field(ge=1, le=_MEAN_OF_MAX)] = 1
    """Number of consecutive windows whose features are averaged."""

    @model_validator(mode="before")
    @classmethod
    def _add_defaults(cls, table: Any) -> Any:
        return _with_defaults(table, is_event=False)

    @property
    def number(self) -> Front:
        """Return the kind as images name it."""
        return Front[self.kind.upper()]

    @property
    def definition(self) -> FrontEnd:
        """Return the front end with these options."""
        given = {name: getattr(self, name) for name in front_options(self.number) if getattr(self, name) is not None}
        return front_class(self.number)(self.channels, self.window, step=self.step, rate_hz=self.rate_hz, **given)

    def meaning(self) -> dict[str, Any]:
        """Return the options that decide what the features mean. A backbone is identified by its content."""
        options = {name: value for name, value in self.model_dump(exclude={"file"}).items() if value}
        if not self.is_sound and self.mean_of == 1:
            del options["step"]
        return options | ({"file": f"CRC {self.file.crc:08x}"} if self.file else {})

    @property
    def features(self) -> int:
        """Return how many features a window has."""
        return self.definition.features

    @property
    def span(self) -> int:
        """Return how many readings one answer covers."""
        return self.window + (self.mean_of - 1) * self.step

    @property
    def is_sound(self) -> bool:
        """Tell whether the readings are audio samples."""
        return front_class(self.number).is_sound

    @property
    def picture(self) -> tuple[int, int, int] | None:
        """Return the height, width and colours of a picture; None if the readings are not pictures."""
        return self.definition.picture


def _class_of(table: Any) -> type[FrontEnd] | None:
    """Return the class that a table names before it is validated, if any."""
    kind = table.get("kind") if isinstance(table, dict) else None
    return _KINDS.get(kind) if isinstance(kind, str) else None


def _with_defaults(table: Any, *, is_event: bool) -> Any:
    front = _class_of(table)
    return table if front is None else _with_whole_rate({**front.defaults(table, is_event), **table})


def _with_whole_rate(table: dict[str, Any]) -> dict[str, Any]:
    """Express single readings that are seconds apart by the step, because an image holds a whole rate."""
    rate_hz, step = table.get("rate_hz"), table.get("step", 1)
    is_single = (table["kind"], table.get("window")) == ("raw", 1) and isinstance(step, int)
    if is_single and isinstance(rate_hz, float) and 0 < step / _STEP_MAX <= rate_hz < 1:
        return table | {"rate_hz": 1, "step": round(step / rate_hz)}
    return table


def complete_front(fleet: Any, folder: Path, *, is_stored: bool) -> list[Finding]:
    """Read the backbone that the table [fleet] names, and add the defaults of `front`, both in place.

    `folder` has the fleet file. A stored fleet has its own copy of the backbone. After a finding the table is unusable.
    """
    table = fleet.get("front") if isinstance(fleet, dict) else None
    if (front := _class_of(table)) is None:  # a wrong kind is reported alone, as it decides which keys are needed
        given = table.get("kind") if isinstance(table, dict) else None
        return [] if given is None else [explain_choice(("fleet", "front", "kind"), given, list(_KINDS))]
    assert isinstance(table, dict)
    key, name, kind = ("fleet", "front", "file"), table.get("file"), table["kind"]
    if "file" in front_options(Front[kind.upper()]):
        if kind == "words" and name in SPEECH_MODELS and not (folder / name).is_file():
            path, fix = _BUILT_IN / f"{name}.tflite", "install Gossamer again"
        elif isinstance(name, str):
            other = f'or write "{SPEECH_MODELS[-1]}", which is built in' if kind == "words" else _MAKE
            path, fix = folder / name, f"correct the path; {other}"
        else:
            return [(key, "is missing" if name is None else f"is {name!r}", f"name an int8 .tflite file: {_MAKE}")]
        try:
            table["file"] = read_backbone(name, folder / STORED_BACKBONE if is_stored else path)
        except FileNotFoundError as error:
            return [(key, f"{error.filename} does not exist", "restore it" if is_stored else fix)]
        except GossamerError as error:
            return [(key, f"{name} {error.what}", error.mend)]
        if refusal := front.refuses(table["file"]):
            return [(key, f"{name} has the input {list(table['file'].shape)}", refusal)]
    elif name is not None:
        return [(key, f"does not apply to the front end '{kind}'", 'remove it, or choose "words" or "model"')]
    fleet["front"] = _with_defaults(table, is_event=fleet.get("labels", "event") == "event")
    if isinstance(rate_hz := fleet["front"].get("rate_hz"), float) and 0 < rate_hz < 1:
        fix = f"below 1, it needs the front end 'raw' with window = 1, and a sample at least every {_STEP_MAX} s"
        return [
            (("fleet", "front", "rate_hz"), f"is {rate_hz:g}", f"{fix}; slower tables can be played at rate_hz = 1")
        ]
    return []


def check_front(front: FrontSection) -> list[Finding]:
    """Return the problems within `fleet.front`."""
    definition, own = front.definition, front_options(front.number)
    found: list[Finding] = [
        (("fleet", "front", name), f"does not apply to the front end '{front.kind}'", "remove it")
        for name in _OPTIONS
        if name not in own and getattr(front, name) is not None
    ]
    limits = definition.limits(front.file).items()
    beyond = [(name, f"<= {greatest}") for name, greatest in limits if getattr(front, name) > greatest]
    for name, allowed in beyond or definition.problems():
        value = getattr(definition, name)
        shown = f"[{', '.join(f'{number:g}' for number in value)}]" if isinstance(value, tuple) else value
        found.append((("fleet", "front", name), f"is {shown}", f"allowed {allowed}"))
    return found
