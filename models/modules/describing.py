"""Work out the layout of `model.module` from its modules and a few samples."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor, nn

from gossamer.errors import ExperimentError, RunError
from gossamer.experiment._sections import ModelSection
from gossamer.experiment.box_files import BOX_FORMATS
from gossamer.experiment.data import DataSection
from gossamer.experiment.module_layout import ModuleLayout
from gossamer.models.axes import in_model_order
from gossamer.models.data import load
from gossamer.models.dataset import Dataset
from gossamer.models.files import Purpose, read
from gossamer.models.modules.probing import Probe, copy_of, held_layers, probe
from gossamer.models.scaling import row_blocks
from gossamer.spec.constants import ELEMENTS_MAX
from gossamer.spec.tasks import TaskDefinition
from gossamer.util.seeding import seeded
from gossamer.util.user_code import authors_traceback

PROBED_SAMPLES: Final = 4
_EXACT_BELOW: Final = 2**24  # Nodes hold samples as float32.
# The type in which a module gets an array of each type. PyTorch can do little with the wider unsigned ones.
_MODULE_TYPES: Final = {
    **{name: name for name in ("int64", "int32", "int16", "int8", "uint8", "bool")},
    **dict.fromkeys(("uint16", "uint32", "uint64"), "int64"),
    **dict.fromkeys(("float16", "float32", "float64"), "float32"),
}


@dataclass(frozen=True)
class Form:
    """How a module gets samples that nodes hold as rows of floats."""

    shape: tuple[int, ...]
    dtype: str
    channels_last: bool

    def of(self, rows: Tensor) -> Tensor:
        """Turn rows [..., d] into samples [..., *shape]."""
        outer = rows.shape[:-1]
        if self.channels_last:
            rows = rows.view(*outer, *self.shape[1:], self.shape[0]).movedim(-1, len(outer))
        return rows.reshape(*outer, *self.shape).to(getattr(torch, self.dtype)).contiguous()


@dataclass(frozen=True)
class Samples:
    """An experiment's samples before their scaling."""

    dataset: Dataset
    dtype: str | None  # of their array, if a module should get them in it

    @property
    def axes(self) -> tuple[int, ...]:
        """The shape of one."""
        axes, width = self.dataset.axes, self.dataset.x.shape[1]
        return tuple(map(int, axes)) if axes and np.prod(axes) == width else (width,)

    def rows(self, model: ModelSection) -> NDArray[Any]:
        """Return a few, as nodes give them to a model."""
        dataset = in_model_order(model, self.dataset)
        return dataset.x[:PROBED_SAMPLES] * np.float32(dataset.feature_scale) + np.float32(dataset.feature_offset)


def read_samples(data: DataSection, seed: int, task: type[TaskDefinition]) -> Samples | None:
    """Read the data, unless that takes a model. Raises ExperimentError."""
    if data.set is not None:
        return Samples(load(data.set), None)
    if data.kind in (*BOX_FORMATS, "fleet"):
        return None
    outputs = len(data.label) if isinstance(data.label, tuple) else 1
    stand_in = task(1, (1, 1, outputs), tuple(map(float, task.options.values())))
    unscaled, purpose = data.model_copy(update={"scaling": "none"}), Purpose.of_experiment(data, seed, module_outputs=0)
    dataset, problems = read(unscaled, task=stand_in, purpose=purpose, features_max=ELEMENTS_MAX)
    if dataset is None:
        raise ExperimentError(problems)
    own = _MODULE_TYPES.get(dataset.array_type)
    is_kept = data.scaling == "none" or (data.scaling == "auto" and own != "uint8")  # Those bytes are an image's.
    return Samples(dataset, own if is_kept else None)


def describe(modules: Sequence[nn.Module], model: ModelSection, samples: Samples, has_classes: bool) -> ModuleLayout:
    """Return the layout of a module, or of one for each node. Raises RunError."""
    dataset, rows, hooks = samples.dataset, samples.rows(model), model.rule_hooks or ()
    distinct = list({id(module): module for module in modules}.values())
    form, first = _form(distinct[0], model, samples, rows, is_lenient="predict" in hooks)
    probes = {id(module): probed(module, form, rows, is_lenient="predict" in hooks) for module in distinct[1:]}
    probes[id(distinct[0])] = first
    layers = [held_layers(module, probes[id(module)]) for module in modules]
    if len(set(layers)) > 1:
        layers = [held_layers(module, probes[id(module)], is_mixed=True) for module in modules]
    architectures = tuple(dict.fromkeys(layers))
    if not all(any(one.requires_grad for one in module.parameters()) for module in distinct):
        raise RunError("has nothing to train", "model.module", "leave a parameter with requires_grad = True")
    known = model.classes or (dataset.classes if has_classes and "predict" in hooks else None)
    return ModuleLayout(
        **vars(form),
        outputs=known or _outputs(list(probes.values()), "predict" in hooks),
        architectures=architectures,
        nodes=tuple(map(architectures.index, layers)) if len(architectures) > 1 else (),
    )


def probed(module: nn.Module, form: Form, rows: NDArray[Any], *, is_lenient: bool) -> Probe:
    """Probe a module. Its errors become RunError, unless rules call it in their own way and this `is_lenient`."""
    x = form.of(torch.tensor(rows, dtype=torch.float32))
    try:
        with seeded(0):
            return probe(module, x)
    except Exception as error:
        if is_lenient:
            return Probe()
        what = f"{type(module).__name__} fails on a batch of {form.dtype} with shape {list(x.shape)}"
        lacks_axes = not form.channels_last and any(
            isinstance(part, nn.Conv1d | nn.Conv2d) for part in module.modules()
        )
        fix = "if the data have their channels last, or are flat, add model.input = [height, width, channels]"
        raise RunError(f"{what}\n{authors_traceback(error)}" + f"\n{fix}" * lacks_axes, "model.module") from error


def _form(
    module: nn.Module, model: ModelSection, samples: Samples, rows: NDArray[Any], *, is_lenient: bool
) -> tuple[Form, Probe]:
    """Return the first form that the module takes, and its probe. Raises RunError."""
    dataset, axes = samples.dataset, samples.axes
    shapes = [(axes, False)]
    if model.input is not None:
        height, columns, channels = model.input
        if height * columns * channels != (width := dataset.x.shape[1]):
            what = f"has {height * columns * channels} numbers, but a sample of {dataset.name} has {width}"
            raise RunError(what, "model.input", "correct it, or remove it")
        firsts = [(channels, height, columns), *[(channels, columns)] * (height == 1)]
        if model.axes is not None or axes not in firsts:
            shapes = [*((shape, True) for shape in firsts), (axes if model.axes is None else model.input, False)]
    dtypes = _dtypes(model, samples)
    forms = [Form(shape, dtype, is_last) for shape, is_last in shapes for dtype in dtypes]
    tried = ((one, probed(module, one, rows, is_lenient=True)) for one in forms)
    likeliest = "int64" if _embeddings(module) else dtypes[0] if is_lenient else "float32"
    likely = next((one for one in forms if one.dtype == likeliest), forms[0])
    form, found = next((pair for pair in tried if pair[1].changed is not None), (likely, None))
    if "int" in form.dtype and max(-float(dataset.x.min()), float(dataset.x.max())) >= _EXACT_BELOW:
        what = f"has whole numbers of {_EXACT_BELOW:,} or more, which nodes cannot hold exactly"
        raise RunError(what, dataset.name, "number the tokens from 0")
    return form, found or probed(module, form, rows, is_lenient=is_lenient)


def _dtypes(model: ModelSection, samples: Samples) -> list[str]:
    """List the types to try, all of which hold the samples exactly. Raises RunError if `model.dtype` does not."""
    x, is_unscaled = samples.dataset.x, (samples.dataset.feature_scale, samples.dataset.feature_offset) == (1, 0)

    def holds(dtype: str) -> bool:
        with np.errstate(invalid="ignore"):
            return dtype == "float32" or (
                is_unscaled and all((x[at].astype(dtype) == x[at]).all() for at in row_blocks(x))
            )

    if model.dtype is None:
        names = samples.dtype, "float32", "int64"
        return list(filter(holds, dict.fromkeys(filter(None, names))))
    if not holds(model.dtype):
        raise RunError(f"is {model.dtype}, which cannot hold the samples of {samples.dataset.name}", "model.dtype")
    return [model.dtype]


def _embeddings(module: nn.Module) -> list[nn.Module]:
    return [part for part in module.modules() if isinstance(part, nn.Embedding | nn.EmbeddingBag)]


def takes_tokens(module: nn.Module, layout: ModuleLayout, rows: NDArray[Any]) -> bool:
    """Tell whether a module gets whole numbers, or looks up its samples' values rather than only their positions."""
    if "float" not in layout.dtype or not _embeddings(module):
        return "float" not in layout.dtype
    x = Form(layout.shape, layout.dtype, layout.channels_last).of(torch.tensor(rows, dtype=torch.float32))

    def looked_up(samples: Tensor) -> list[Any]:
        copy, indices = copy_of(module).eval(), []
        for part in _embeddings(copy):
            part.register_forward_pre_hook(lambda _, given: indices.extend(one.tolist() for one in given[:1]))
        with suppress(Exception), torch.no_grad(), seeded(0):  # `describe` reports its errors.
            copy(samples)
        return indices

    return looked_up(x) != looked_up(torch.zeros_like(x))


def _outputs(probes: Sequence[Probe], has_predict: bool) -> int:
    if wrong := [one.result for one in probes if one.outputs is None]:
        fix = "return one row for each sample, or define predict(self, model, x) in a rule class"
        if has_predict:
            fix = "state the number of outputs of your `predict` as model.classes"
        raise RunError(f"returns {wrong[0]} for {PROBED_SAMPLES} samples", "model.module", fix)
    counts = sorted({one.outputs or 0 for one in probes})
    if len(counts) > 1:
        what = f"has modules with {' and '.join(map(str, counts))} outputs"
        raise RunError(what, "model.module", "give all of them one output for each class or target")
    return counts[0]
