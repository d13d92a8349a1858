"""Compare the generated C with LiteRT's reference kernels, on systems for which tflite-micro has no build.

The two round some products differently, so this finds wrong code but cannot confirm every bit.
"""

from __future__ import annotations

import importlib.metadata
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Final

import numpy as np

from gossamer.codegen.inspection.oracle import Array, Inputs, OracleError

# Of an output's spread, as root mean squares. Other rounding stays far below it, and one wrong layer far above.
_DEVIATION_MAX: Final = 0.1
_STEPS_MAX: Final = 1.0  # always allowed for integers, whose spread may be only a step or two


def name() -> str:
    """Return what the reference is called in a report."""
    return f"the reference kernels of LiteRT {importlib.metadata.version('ai-edge-litert')}"


def run(model: bytes, inputs: Inputs) -> list[list[Array]]:
    """Return the outputs of a .tflite model for each set of inputs in turn. Raises OracleError."""
    return list(map(runner(model), inputs))


def runner(model: bytes) -> Callable[[Sequence[Array]], list[Array]]:
    """Return a function that invokes a .tflite model, which keeps its state. Both raise OracleError."""
    from ai_edge_litert.interpreter import Interpreter, OpResolverType

    with _refusing():
        judge = Interpreter(model_content=model, experimental_op_resolver_type=OpResolverType.BUILTIN_REF)
        judge.allocate_tensors()

    def invoke(values: Sequence[Array]) -> list[Array]:
        with _refusing():
            for detail, value in zip(judge.get_input_details(), values, strict=True):
                judge.set_tensor(detail["index"], value.reshape(detail["shape"]))
            judge.invoke()
            return [np.array(judge.get_tensor(detail["index"])) for detail in judge.get_output_details()]

    return invoke


@contextmanager
def _refusing() -> Iterator[None]:
    try:
        yield
    except (RuntimeError, ValueError) as error:
        mend = "check the model on x86-64 Linux, where tflite-micro is the reference"
        raise OracleError(f"LiteRT does not run it: {str(error).splitlines()[0]}", None, mend) from error


def compare(ours: Sequence[Sequence[Array]], theirs: Sequence[Sequence[Array]]) -> tuple[bool, str]:
    """Tell whether all outputs are as close as rounding allows, and how many elements differ by how much."""
    is_close, elements, different, greatest = True, 0, 0, 0.0
    for mine, judged in zip(zip(*ours, strict=True), zip(*theirs, strict=True), strict=True):
        found, wanted = (np.concatenate([array.ravel() for array in own]).astype(np.float64) for own in (mine, judged))
        same = (found == wanted) | (np.isnan(found) & np.isnan(wanted))
        apart = np.abs(np.subtract(found, wanted, out=np.zeros_like(found), where=~same))
        finite = wanted[np.isfinite(wanted)]
        spread = float(finite.std()) if len(finite) else 0.0
        allowed = max(_DEVIATION_MAX * spread, _STEPS_MAX if mine[0].dtype.kind in "iu" else 0)
        is_close &= bool(np.sqrt(np.mean(apart**2)) <= allowed)
        elements, different = elements + len(same), different + int((~same).sum())
        greatest = max(greatest, float(apart.max()))
    return is_close, f"{different:,} of {elements:,} elements differ" + f", by up to {greatest:.3g}" * bool(different)
