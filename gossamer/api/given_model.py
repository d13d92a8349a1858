"""Put the options of a Keras or PyTorch model in its place: the layers of nodes if they have them, or else its code."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from numpy.typing import NDArray

from gossamer.api.models import Taken, is_model, take
from gossamer.errors import ExperimentError, GossamerError, Problem
from gossamer.experiment import TAGS, names_rules
from gossamer.models.frameworks import keras, pytorch

MODULE_FILE: Final = "given_model.py"
STATE_FILE: Final = "given_model.npz"
_NAMED: Final = "model.module"


def has_modules(section: Any) -> bool:
    """Tell whether [model] has a PyTorch module or a list of them, or names one in a file."""
    model = section.get("layers", section.get("module")) if isinstance(section, Mapping) else section
    return names_rules(model) or any(map(pytorch.is_model, model if isinstance(model, list | tuple) else [model]))


def with_named_module(tables: Mapping[str, Any], options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the tables with the module that an override names. It decides how the samples are stored."""
    section = tables.get("model")
    if not names_rules(source := options.get(_NAMED)):
        return dict(tables)
    own = section if isinstance(section, Mapping) else {}
    if own.get("module") == source:
        return dict(tables)
    return {**tables, "model": {key: own[key] for key in own.keys() & {"input"}} | {"module": source}}


def model_options(tables: Mapping[str, Any], options: Mapping[str, Any]) -> dict[str, Any]:
    """Select the overrides with which `put_model` and `with_named_module` give other files than without."""
    if names_rules(source := options.get(_NAMED)):
        return {_NAMED: source}
    if not has_modules(tables.get("model")) or _rules_use_module(tables, options) == _rules_use_module(tables, {}):
        return {}
    return {key: options[key] for key in map(".".join, TAGS.items()) if key in options}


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
    # Where only the data's files know the shape of a sample, loading the experiment translates the module.
    has_shape = samples is not None or "input" in own or not pytorch.is_model(model)
    if is_model(model) and has_shape and not _rules_use_module(sections, options):
        try:
            return _put_layers(sections, own, model, samples)
        except GossamerError:  # Loading the experiment finds the cause again, and tells it.
            if keras.is_model(model) or "batch_norm" in own:
                raise
    sections["model"] = own | ({"module": model} if isinstance(model, str) else _as_code(model, files))
    return None


def _put_layers(sections: dict[str, Any], own: dict[str, Any], model: Any, samples: NDArray[Any] | None) -> Taken:
    train = sections.get("train")
    task = train.get("task") if isinstance(train, Mapping) else None
    shape = None if samples is None else samples.shape[1:]
    taken = take(model, shape, own.get("input"), task or "classification", own.get("batch_norm"))
    others = {key: value for key, value in own.items() if key not in ("batch_norm", "dtype")}
    sections["model"] = others | taken.options() | {"weights": "weights.npy"}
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
        rules = options.get(f"{role}.{key}", table.get(key) if isinstance(table, Mapping) else table)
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
