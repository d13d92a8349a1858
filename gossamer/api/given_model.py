"""Put the options of a Keras or PyTorch model in its place: the layers of nodes if they have them, or else its code."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from numpy.typing import NDArray

from gossamer.api.models import Taken, is_model, take
from gossamer.errors import ExperimentError, Problem
from gossamer.experiment import TAGS, names_rules
from gossamer.models.frameworks import pytorch

MODULE_FILE: Final = "given_model.py"
STATE_FILE: Final = "given_model.npz"
# The types that a module may get. PyTorch can do little with the wider unsigned ones.
_DTYPES: Final = {name: name for name in ("int64", "int32", "int16", "int8", "uint8", "bool")}
_DTYPES.update(dict.fromkeys(("uint16", "uint32", "uint64"), "int64"))


def has_modules(section: Any) -> bool:
    """Tell whether [model] has a PyTorch module or a list of them, or names one in a file."""
    model = section.get("layers", section.get("module")) if isinstance(section, Mapping) else section
    return names_rules(model) or any(map(pytorch.is_model, model if isinstance(model, list | tuple) else [model]))


def put_model(
    sections: dict[str, Any], samples: NDArray[Any] | None, options: Mapping[str, Any], files: dict[str, bytes]
) -> Taken | None:
    """Replace a model in the sections by options. Return what nodes take over of it, or else add its code to `files`.

    `samples` are some of the data, if those are arrays. Raises GossamerError.
    """
    section = sections.get("model")
    own: dict[str, Any] = dict(section) if isinstance(section, Mapping) else {"layers": section}
    model = own.pop("layers", None)
    if not (is_model(model) or has_modules(section)):
        if isinstance(section, Sequence) and not isinstance(section, str):
            sections["model"] = {"layers": list(section)}
        return None
    if "weights" in own:
        fix = "remove it, and give the model a run's weights with run.load_into(model)"
        raise ExperimentError([Problem("", "model.weights", "has no effect beside a Keras or PyTorch model", fix)])
    model = own.pop("module", model)
    if is_model(model) and not _rules_use_module(sections, options):
        try:
            return _put_layers(sections, own, model, samples)
        except Exception:  # Tracing a module can fail in any way. Running it shows its real mistakes.
            if not pytorch.is_model(model) or "batch_norm" in own:
                raise
    if samples is not None and samples.dtype.name in _DTYPES:
        own.setdefault("dtype", _DTYPES[samples.dtype.name])
    sections["model"] = own | ({"module": model} if isinstance(model, str) else _as_code(model, files))
    return None


def _put_layers(sections: dict[str, Any], own: dict[str, Any], model: Any, samples: NDArray[Any] | None) -> Taken:
    train = sections.get("train")
    task = train.get("task") if isinstance(train, Mapping) else None
    shape = None if samples is None else samples.shape[1:]
    if pytorch.is_model(model):
        from gossamer.models.modules.probing import copy_of

        with suppress(Exception):  # Tracing may leave its proxies in a module, which could then no longer be run.
            model = copy_of(model)
    taken = take(model, shape, own.get("input"), task or "classification", own.get("batch_norm"))
    others = {key: value for key, value in own.items() if key != "batch_norm"}
    sections["model"] = {**others, "input": list(taken.input), "layers": taken.layers(), "weights": "weights.npy"}
    if (learning := taken.trainable()) is not None and isinstance(train, Mapping):
        sections["train"] = {"trainable": learning, **train}
    return taken


def _as_code(model: Any, files: dict[str, bytes]) -> dict[str, str]:
    listed = model if isinstance(model, list | tuple) else [model]
    if wrong := [type(one).__name__ for one in listed if not pytorch.is_model(one)]:
        what = f"has a {wrong[0]}, where the engine torch needs a PyTorch module"
        raise ExperimentError([Problem("", "model", what, "give a module, its class, or a function of the seed")])
    from gossamer.models.modules.as_file import NAME, module_as_files

    files[MODULE_FILE], files[STATE_FILE] = module_as_files(model)
    return {"module": f"{MODULE_FILE}:{NAME}", "state": STATE_FILE}


def _rules_use_module(sections: Mapping[str, Any], options: Mapping[str, Any]) -> bool:
    """Tell whether a rule class needs the user's own module, with its names and its hidden features."""
    for role, key in TAGS.items():
        table = sections.get(role)
        rules = options.get(f"{role}.{key}", table.get(key) if isinstance(table, Mapping) else None)
        if (isinstance(rules, type) or names_rules(rules)) and _hooks_of(rules, role):
            return True
    return False


def _hooks_of(rules: type | str, role: Any) -> frozenset[str]:
    from gossamer.rules import Rules, RulesError
    from gossamer.rules.drafts.program import load_or_draft
    from gossamer.rules.drafts.usage import hooks_of
    from gossamer.rules.identity import UNLABELLED

    if isinstance(rules, type):
        return hooks_of(rules) if issubclass(rules, Rules) else frozenset()
    try:
        return load_or_draft("", rules, Path(), role, True, UNLABELLED).hooks
    except RulesError:  # Loading the experiment reports this.
        return frozenset()
