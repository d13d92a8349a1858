"""Hand a PyTorch module to the compiler through PyTorch's ONNX exporter, and run it for comparison."""

from __future__ import annotations

import importlib.util
import io
import logging
import warnings
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, redirect_stderr, redirect_stdout
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import GossamerError
from gossamer.models.frameworks.pytorch import evaluating, is_model
from gossamer.models.frameworks.steps import first_sentence, packages_of
from gossamer.util.installing import install_extra


def is_exportable(value: Any) -> bool:
    """Tell whether a value is a PyTorch module, or a program of torch.export."""
    return is_model(value) or ("torch" in packages_of(value) and hasattr(value, "graph_signature"))


def as_array(value: Any) -> Any:
    """Return a tensor as an array, wherever it is and whether it has a gradient; other values as they are."""
    return value.numpy(force=True) if "torch" in packages_of(value) and hasattr(value, "numpy") else value


class TorchModel:
    """Hold a module or an exported program, with an example of its inputs. Raises GossamerError if these do not fit."""

    def __init__(self, source: Any, example: Any) -> None:
        import torch

        self._source = source
        self._module = source if is_model(source) else source.module()
        if example is None and not is_model(source) and source.example_inputs:
            example = source.example_inputs[0]
        given = tuple(example) if isinstance(example, tuple | list) else (example,)
        if not given or not all(isinstance(one, torch.Tensor | np.ndarray) for one in given):
            mend = "give a tensor for each argument of `forward`, as in gs.export(module, torch.zeros(1, 3, 96, 96))"
            raise GossamerError("a PyTorch module needs an example of its input", "example", mend)
        self.example = tuple(map(_as_tensor, given))
        state = {name: buffer.clone() for name, buffer in self._module.named_buffers()}
        try:
            self.run(list(map(as_array, self.example)))
        except Exception as error:  # the user's `forward` runs here
            shapes = ", ".join(f"{list(one.shape)} of {str(one.dtype).removeprefix('torch.')}" for one in self.example)
            what = f"the module fails on {shapes}: {first_sentence(error)}"
            raise GossamerError(what, "example", "give what `forward` takes, with a batch of 1") from error
        for name, buffer in self._module.named_buffers():
            if name in state and not np.array_equal(as_array(buffer), as_array(state[name]), equal_nan=True):
                what = f"`forward` changes the buffer {name}, which the C would not remember"
                mend = "pass the state in and return it; call eval() before torch.export.export"
                raise GossamerError(what, "source", mend)

    def run(self, inputs: list[NDArray[Any]]) -> list[NDArray[Any]]:
        """Return the outputs of the forward pass, in the order in which the exporter lists them."""
        import torch

        tensors = [torch.tensor(values).to(like) for values, like in zip(inputs, self.example, strict=True)]
        with self._evaluating(), torch.no_grad():
            leaves = torch.utils._pytree.tree_leaves(self._module(*tensors))
        return [as_array(leaf) for leaf in leaves if leaf is not None]

    def save(self, path: Path) -> None:
        """Write it as an ONNX file with the example's shapes. Raises GossamerError."""
        import torch

        if not all(map(importlib.util.find_spec, ("onnx", "onnxscript"))):
            what = "PyTorch's exporter needs the packages onnx and onnxscript"
            raise GossamerError(what, "source", install_extra("torch"))
        example = tuple(one.clone() for one in self.example)
        try:
            with self._evaluating(), _quiet():
                torch.onnx.export(self._module, example, path, external_data=False, verbose=False)
        except Exception as error:
            what = f"PyTorch {torch.__version__} cannot export it to ONNX: {first_sentence(error.__cause__ or error)}"
            mend = "rewrite that part of `forward`, without shapes or branches that depend on values"
            raise GossamerError(what, "source", mend) from error

    def _evaluating(self) -> Any:
        """Select evaluation mode; an exported program keeps the mode in which it was made."""
        return evaluating(self._module) if is_model(self._source) else nullcontext()


def _as_tensor(value: Any) -> Any:
    import torch

    if isinstance(value, np.ndarray):
        return torch.tensor(value.astype(np.float32) if value.dtype == np.float64 else value)
    return value.detach()


@contextmanager
def _quiet() -> Iterator[None]:
    """Drop the exporter's progress, its partial graphs, and its warnings about its own internals."""
    disabled = logging.root.manager.disable
    logging.disable(logging.ERROR)
    try:
        with warnings.catch_warnings(), redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
            warnings.simplefilter("ignore")
            yield
    finally:
        logging.disable(disabled)
