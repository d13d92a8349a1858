"""Choose which layers of a model the vector unit computes.

For a convolution, `_multiplying` tries the special cases first, and then the general kernels of layers.py, which are
chosen by the estimates in costs.py. Pools and elementwise operators are chosen in the table `_BY_KERNEL`. To add a
kernel for a convolution:

1. Write a module with a function that takes the `Window`, writes a `Routine` (assembly.py) and returns a `Layer`
   (places.py). It raises `NoKernelError` with the reason when it does not apply. streaming.py is the smallest example.
   Describe any new instruction in effects.py, or it will not be scheduled.
2. Try it in `_multiplying`, before the general case.
3. Add its shapes to tests/emu/test_vector_layers.py, which runs layers on the emulated chip and compares every bit.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass

from gossamer.codegen.ir import DType, Graph, Operator
from gossamer.codegen.lower import Alias, Call, Lowered
from gossamer.codegen.vector import ends as end_layers
from gossamer.codegen.vector import (
    layers,
    layers16,
    matmul,
    moves,
    normalization,
    packed,
    pooling,
    prelu,
    recurrent,
    spectra,
    streaming,
    transposed,
    values,
    values16,
)
from gossamer.codegen.vector.assembly import NoKernelError
from gossamer.codegen.vector.places import Ends, Sized

Lowering = Callable[[Call, Ends], Sized]

_KINDS = ("CONV_2D", "DEPTHWISE_CONV_2D", "FULLY_CONNECTED", "TRANSPOSE_CONV")
_INT16_KERNELS = ("gs_q8_vector16", "gs_q8_vector_pairs16", "gs_q8_vector_map16")
_SIGNAL_KINDS: Mapping[str, Lowering] = {
    "SignalWindow": spectra.lower_window,
    "SignalFftAutoScale": spectra.lower_auto_scale,
    "SignalRfft": spectra.lower_transform,
    "SignalIrfft": spectra.lower_transform,
    "SignalEnergy": spectra.lower_energy,
    "SignalFilterBank": spectra.lower_filters,
}
_BY_KERNEL: Mapping[str, Lowering] = {
    "gs_q8_max_pool": pooling.lower_greatest,
    "gs_q8_average_pool": pooling.lower_average,
    "gs_q8_sum": pooling.lower_mean,
    "gs_q8_add": values.lower_sum,
    "gs_q8_sub": values.lower_sum,
    "gs_q8_mul": values.lower_product,
    "gs_q8_map": values.lower_map,
    "gs_q8_add16": values16.lower_sum,
    "gs_q8_sub16": values16.lower_sum,
    "gs_q8_mul16": values16.lower_product,
    "gs_q8_rectify16": values16.lower_rectifier,
    "gs_q8_sum16": layers16.lower_mean,
    "gs_q8_prelu": prelu.lower_prelu,
    "gs_q8_matmul": matmul.lower_matmul,
    "gs_q8_normalize": normalization.lower_normalization,
    "gs_q8_lstm": recurrent.lower_lstm,
    "gs_q8_svdf8": recurrent.lower_svdf,
    "gs_q8_svdf16": recurrent.lower_svdf,
}
# These layers only move or convert values, so they are listed as choices only if they stay portable.
_UNLISTED: Mapping[str, Lowering] = {
    "gs_q8_copy": moves.lower_copy,
    "gs_q8_join": moves.lower_join,
    "gs_q8_shift": moves.lower_shift,
    "gs_q8_quantize": end_layers.lower_quantize,
    "gs_q8_requantize": values16.lower_conversion,
    "gs_q8_softmax": end_layers.lower_softmax,
    "gs_q8_softmax_to16": end_layers.lower_softmax,
}


@dataclass(frozen=True, eq=False)
class Choice:
    """Say of a layer whether the vector unit computes it, and if not, why."""

    operator: Operator
    reason: str  # empty where it does


@dataclass(frozen=True, eq=False)
class Vectorized:
    """Hold a model's steps, of which some can use more or less scratch."""

    steps: Sequence[Lowered]
    sized: Mapping[int, Sized]  # by the operator's identity
    choices: Sequence[Choice]
    withheld: frozenset[Operator] = frozenset()  # could run on the vector unit, but must not

    def without_int16(self, reason: str) -> Vectorized:
        """Leave the layers of int16 to the portable kernels."""
        calls = (make(0) for make in self.sized.values())
        left = frozenset(call.operator for call in calls if call.kernel in _INT16_KERNELS)
        sized = {key: self.sized[key] for key in self.sized.keys() - map(id, left)}
        choices = [Choice(each.operator, reason) if each.operator in left else each for each in self.choices]
        return Vectorized(self.steps, sized, choices, left)

    def within(self, limits: Sequence[int]) -> list[Lowered]:
        """Return the steps, whose calls, in order, get so much scratch each, or what they need at least."""
        numbers = iter(limits)
        found: list[Lowered] = []
        for step in self.steps:
            limit = next(numbers) if isinstance(step, Call) else 0
            make = self.sized.get(id(step.operator))
            found.append(make(limit) if make else step)
        return found


def vectorize(graph: Graph, lowered: Sequence[Lowered], *, in_strips: bool = False) -> Vectorized:
    """Find the calls that the vector unit can take over; `in_strips` if they compute a few rows at a time."""
    unaligned = _callers(graph, lowered)
    sized: dict[int, Sized] = {}
    choices = []
    for step in lowered:
        lower = _lowering(step) if isinstance(step, Call) else None
        if isinstance(step, Call) and lower:
            ends = Ends(id(step.inputs[0]) not in unaligned, id(step.operator.output) not in unaligned, in_strips)
            try:
                sized[id(step.operator)] = lower(step, ends)
            except NoKernelError as refused:
                choices.append(Choice(step.operator, str(refused)))
            else:
                choices += [Choice(step.operator, "")] * (lower not in (*_UNLISTED.values(), moves.lower_enlargement))
    return Vectorized(lowered, sized, choices)


def _lowering(call: Call) -> Lowering | None:
    """Return what writes the routines of a layer that the vector unit may take over."""
    if call.operator.kind in _KINDS:
        return _multiplying
    if call.operator.kind == "RESIZE_NEAREST_NEIGHBOR":  # other operators share its kernel
        return moves.lower_enlargement
    return _SIGNAL_KINDS.get(call.operator.kind) or _BY_KERNEL.get(call.kernel) or _UNLISTED.get(call.kernel)


def _multiplying(call: Call, ends: Ends) -> Sized:
    operator = call.operator
    if call.kernel == "gs_q8_conv16":
        return layers16.lower(call, ends)
    if call.inputs[0].dtype is not DType.INT8:
        raise NoKernelError(f"it takes {call.inputs[0].dtype.value}")
    if operator.input(1).bits not in (8, packed.BITS):
        raise NoKernelError(f"its weights have {operator.input(1).bits} bits")
    if operator.kind == "TRANSPOSE_CONV":
        return transposed.lower_transposed(call, ends)
    if operator.kind == "FULLY_CONNECTED":
        return layers.lower(layers.dense(operator), ends)
    window = layers.convolution(operator)
    if operator.kind == "DEPTHWISE_CONV_2D" and len(window.rows) == window.pixel:
        if streaming.fits(window, ends):
            with suppress(NoKernelError):
                return streaming.lower_depthwise(window)
        return layers.lower_depthwise(window, ends)
    return layers.lower(window, ends)


def _callers(graph: Graph, lowered: Sequence[Lowered]) -> set[int]:
    """Return the tensors (by identity) that are in the caller's buffers, which begin anywhere."""
    found = {id(tensor) for tensor in (*graph.inputs, *graph.outputs)}
    aliases = [step for step in lowered if isinstance(step, Alias)]
    for step in (*aliases, *reversed(aliases)):
        if id(step.source) in found or id(step.output) in found:
            found |= {id(step.source), id(step.output)}
    return found
