"""Turn [model] and train.trainable into the model of SPEC.md 3, or say what does not fit."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from typing import Any, Final

from gossamer.experiment._sections import ModelSection, TrainSection
from gossamer.experiment.layers import LayerSection, SourcedLayer
from gossamer.experiment.module_layout import ModuleLayout
from gossamer.spec.constants import LayerKind, Task
from gossamer.spec.nn import Fault, Layer, Model, Shape, faults, faults_of_layer
from gossamer.spec.tasks import task_of
from gossamer.util.suggestions import allowed_names, similar_names

Finding = tuple[tuple[str | int, ...], str, str | None]

# How the words of SPEC.md 3.1 are called in the file, where it is not the same.
_WINDOW: Final = {"kernel_height": "kernel", "kernel_width": "kernel"}
_POOL: Final = {"kernel_height": "size", "kernel_width": "size"}
_KEYS: Final[dict[str, dict[str, str]]] = {
    "dense": {"outputs": "width"},
    "conv": {"outputs": "filters", **_WINDOW},
    "depthwise": {"outputs": "multiplier", **_WINDOW},
    "max_pool": _POOL,
    "average_pool": _POOL,
}


class MisfitError(Exception):
    """Carry what does not fit."""

    def __init__(self, *findings: Finding) -> None:
        super().__init__()
        self.findings = findings


def incomplete(model: ModelSection) -> Iterator[Finding]:
    """Yield why the section does not describe one list of layers."""
    if model.axes is not None and model.input is None:
        yield ("model", "axes"), "needs model.input", "add that: [height, width, channels]"
    if model.module is not None:
        starts = () if model.layout is None else ("node_weights", "node_init")  # Without it, layers may yet replace it.
        for key in ("layers", "architecture", "weights", *starts):
            if getattr(model, key) is not None:
                yield ("model", key), "does not apply to model.module, which brings its layers and weights", "remove it"
    elif own := [key for key in ("state", "batch_norm", "dtype", "hash", "layout") if getattr(model, key) is not None]:
        yield ("model", own[0]), "applies only to model.module", "remove it"
    elif model.architecture is None:
        if model.layers is None:
            yield ("model", "layers"), "is missing", "add it to [model]"
    elif model.layers is not None:
        yield ("model",), "has both layers and architecture", "give one of the two"
    else:
        for key, form in (("input", "[height, width, channels]"), ("classes", "the number of classes")):
            if getattr(model, key) is None:
                yield ("model", key), "is missing", f"add it to [model]: {form}"


def network(model: ModelSection, train: TrainSection) -> Model:
    """Return the model with its frozen layers marked; raises MisfitError."""
    if missing := list(incomplete(model)):
        raise MisfitError(*missing)
    task = Task[(train.task or "classification").upper()]
    if model.module is not None:
        return _of_module(model, train, task)
    given = model.all_layers
    tables = not isinstance(given[0], int)
    if tables and model.input is None:
        raise MisfitError((("model", "input"), "is missing", "add it to [model]: [height, width, channels]"))
    if not tables and model.input is not None:
        mend = "remove it, as the first width is the input size; or describe each layer with a table"
        raise MisfitError((("model", "input"), "applies only when the layers are given as tables", mend))
    if model.input is None:
        built = Model.dense(tuple(width for width in given if isinstance(width, int)))
    else:
        sections = [layer for layer in given if not isinstance(layer, int)]
        built = Model(Shape(*model.input), tuple(_layers(sections, Shape(*model.input))))
    if model.architecture == "fomo" and task is not Task.DETECTION:
        raise MisfitError((("model", "architecture"), "'fomo' is a detector", 'set train.task = "detection"'))
    found = [_placed(fault, model) for fault in faults(built.input, built.layers, task)]
    if task_of(task).takes_logits and built.layers[-1].kind is LayerKind.SIGMOID:
        what = f"is a sigmoid, which the loss of '{train.task}' applies itself"
        found.append((("model", "layers", len(built.layers) - 1), what, "remove it"))
    if found:
        raise MisfitError(*found)
    frozen = _frozen(built, model, train)
    layers = (replace(layer, frozen=number in frozen) for number, layer in enumerate(built.layers))
    return Model(built.input, tuple(layers), task, _task_options(task, train.task_options or {}))


def _of_module(model: ModelSection, train: TrainSection, task: Task) -> Model:
    """Return the layers that hold a module's tensors. Raises MisfitError, without findings if it could not be run."""
    if model.layout is None:
        raise MisfitError
    if train.trainable != "all":
        raise MisfitError((("train", "trainable"), "does not apply to model.module", "use requires_grad_(False) there"))
    if task_of(task).has_grid:
        raise MisfitError((("train", "task"), f"'{train.task}' needs a model that nodes can compute", None))
    return _of_layout(model.layout, task, _task_options(task, train.task_options or {}))


@lru_cache(maxsize=8)  # A run asks dozens of times, and a deep module has hundreds of layers.
def _of_layout(layout: ModuleLayout, task: Task, options: tuple[float, ...]) -> Model:
    size, layers = layout.input, layout.layers()
    if found := [
        (("model", "module"), f"its {fault.word} {fault.what}", fault.mend) for fault in faults(size, layers, task)
    ]:
        raise MisfitError(*found)
    return Model(size, layers, task, options)


def _task_options(task: Task, given: Mapping[str, Any]) -> tuple[float, ...]:
    """Return the values of all of a task's options, in its order."""
    defaults = task_of(task).options
    for name, value in given.items():
        key = ("train", "task_options", name)
        if name not in defaults:
            known = (
                allowed_names(defaults, similar_names(name, defaults))
                if defaults
                else "remove it: the task has no options"
            )
            raise MisfitError((key, f"is not an option of the task '{task.name.lower()}'", known))
        if isinstance(defaults[name], bool):
            if not isinstance(value, bool):
                raise MisfitError((key, f"is {value!r}", "allowed true or false"))
        elif type(value) not in (int, float) or not 1e-6 <= value <= 1e6:
            raise MisfitError((key, f"is {value!r}", "allowed a number from 1e-6 to 1e6"))
    return tuple(float(given.get(name, default)) for name, default in defaults.items())


def _layers(sections: Sequence[LayerSection], size: Shape) -> Iterator[Layer]:
    """Give the layers up to the first that does not fit; `faults` finds it again."""
    places: dict[str, int] = {}
    shapes = [size]
    for number, section in enumerate(sections):
        layer = section.layer(shapes[-1])
        if isinstance(section, SourcedLayer):
            if section.from_ not in places:
                known = f"earlier names: {', '.join(places)}" if places else "give an earlier layer a name"
                raise MisfitError(
                    (("model", "layers", number, "from"), f"no earlier layer is named '{section.from_}'", known)
                )
            layer = replace(layer, source=places[section.from_])
        if section.name is not None:
            if section.name in places:
                what = f"'{section.name}' is already the name of model.layers[{places[section.name]}]"
                raise MisfitError((("model", "layers", number, "name"), what, "names must differ"))
            places[section.name] = number
        yield layer
        if any(faults_of_layer(number, layer, shapes)):
            return
        shapes.append(layer.output_after(shapes))


def _placed(fault: Fault, model: ModelSection) -> Finding:
    """Say a fault with the keys of the file."""
    if model.architecture is not None and not fault.word.startswith("input_"):
        return _of_architecture(fault, model)
    if fault.layer is None and fault.word == "layers":
        key: tuple[str | int, ...] = ("model", "layers")
    elif fault.layer is None:
        key = ("model", "input") if model.input is not None else ("model", "layers", 0)
    elif model.input is None:
        key = ("model", "layers", fault.layer + 1)
    else:
        section = model.all_layers[fault.layer]
        kind = "" if isinstance(section, int) else section.kind
        word = _KEYS.get(kind, {}).get(fault.word, fault.word)
        key = ("model", "layers", fault.layer, "from" if word == "source" else word)
    return key, fault.what, fault.mend


def _of_architecture(fault: Fault, model: ModelSection) -> Finding:
    """Say a fault of layers that the user has not written, with the options that they can change."""
    if fault.layer is None:
        return ("model", "architecture"), f"the layers of '{model.architecture}' {fault.what}", fault.mend
    mend = "give a larger input" if fault.word.startswith("kernel") else "lower model.width, or give a smaller input"
    return ("model", "input"), f"does not suit layer {fault.layer + 1} of '{model.architecture}': {fault.what}", mend


def _frozen(built: Model, model: ModelSection, train: TrainSection) -> set[int]:
    """Return the layers that do not train."""
    owners = [block.layer for block in built.blocks]
    key = ("train", "trainable")
    match train.trainable:
        case int(count):
            if count > len(owners):
                what = f"is {count}, but only {len(owners)} layers have parameters"
                raise MisfitError((key, what, f"allowed 1 .. {len(owners)}, or 'all'"))
            return set(owners[:-count])
        case tuple(names):
            named = {
                layer.name: number
                for number, layer in enumerate(model.all_layers)
                if not isinstance(layer, int) and layer.name is not None and number in owners
            }
            for place, name in enumerate(names):
                if name not in named:
                    known = (
                        allowed_names(named, similar_names(name, named))
                        if named
                        else "name the layers, or give a number N for the last N layers"
                    )
                    raise MisfitError(((*key, place), f"no layer with parameters is named '{name}'", known))
                if name in names[:place]:
                    raise MisfitError(((*key, place), f"names '{name}' twice", "leave one out"))
            return set(owners) - {named[name] for name in names}
        case _:
            return set()
