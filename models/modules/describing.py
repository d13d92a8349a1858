"""Work out the layout of `model.module` from its modules and a few samples."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor, nn

from gossamer.errors import RunError
from gossamer.experiment._sections import ModelSection
from gossamer.experiment.module_layout import ModuleLayout
from gossamer.models.dataset import Dataset
from gossamer.models.modules.probing import Probe, held_layers, probe
from gossamer.util.seeding import seeded
from gossamer.util.user_code import authors_traceback

PROBED_SAMPLES: Final = 4
_EXACT_BELOW: Final = 2**24  # Nodes hold samples as float32.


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


def describe(modules: Sequence[nn.Module], model: ModelSection, dataset: Dataset, has_classes: bool) -> ModuleLayout:
    """Return the layout of a module, or of one for each node. Raises RunError."""
    rows = dataset.x[:PROBED_SAMPLES] * np.float32(dataset.feature_scale) + np.float32(dataset.feature_offset)
    hooks = model.rule_hooks or ()
    distinct = list({id(module): module for module in modules}.values())
    form, first = _form(distinct[0], model, dataset, rows, is_lenient="predict" in hooks)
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
        raise RunError(f"{what}\n{authors_traceback(error)}", "model.module") from error


def _form(
    module: nn.Module, model: ModelSection, dataset: Dataset, rows: NDArray[Any], *, is_lenient: bool
) -> tuple[Form, Probe]:
    """Return the first form that the module takes, and its probe. The types are the data's own, float32 and int64."""
    width = dataset.x.shape[1]
    axes = tuple(map(int, dataset.axes)) if dataset.axes and np.prod(dataset.axes) == width else (width,)
    shapes = [(axes, False)]
    if model.input is not None:
        height, columns, channels = model.input
        if height * columns * channels != width:
            what = f"has {height * columns * channels} numbers, but a sample of {dataset.name} has {width}"
            raise RunError(what, "model.input", "correct it, or remove it")
        firsts = [(channels, height, columns), *[(channels, columns)] * (height == 1)]
        shapes = shapes if axes in firsts else [*((shape, True) for shape in firsts), *shapes]
    is_whole = dataset.feature_scale == 1 and bool((rows == np.floor(rows)).all())
    dtypes = dict.fromkeys([*filter(None, [model.dtype]), "float32", *["int64"] * is_whole])
    forms = [Form(shape, dtype, is_last) for shape, is_last in shapes for dtype in dtypes]
    tried = ((one, probed(module, one, rows, is_lenient=True)) for one in forms)
    likely = forms[0 if is_lenient or _has_embedding(module) else list(dtypes).index("float32")]
    form, found = next((pair for pair in tried if pair[1].changed is not None), (likely, None))
    if "int" in form.dtype and max(-float(dataset.x.min()), float(dataset.x.max())) >= _EXACT_BELOW:
        what = f"has whole numbers of {_EXACT_BELOW:,} or more, which nodes cannot hold exactly"
        raise RunError(what, dataset.name, "number the tokens from 0")
    return form, found or probed(module, form, rows, is_lenient=is_lenient)


def _has_embedding(module: nn.Module) -> bool:
    return any(isinstance(part, nn.Embedding | nn.EmbeddingBag) for part in module.modules())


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
