"""Split large convolutions into two ranges of output rows, one for each core.

Each half is lowered as an operator of its own, so it computes the same bits as the whole. Both read the same input and
the same weights; they write separate parts of the output and of the scratch.

A layer that writes the model's output is not split. No depthwise layer runs in place and each half has its own scratch,
so the arena can grow. A task of higher priority than the caller's can delay the helper.

The modelled time assumes 10 µs for each signal between the cores, and ignores their competition for RAM banks, the
caches and the PSRAM. The helper and the preload have run in the whole-chip emulator, which has no cache and so cannot
confirm their gain.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Final

from gossamer.codegen.esp32s3.placement import sizes_of
from gossamer.codegen.ir import ConvOptions, DType, Graph, Operator
from gossamer.codegen.lower import Call, Lowered, Struct
from gossamer.codegen.lower.calls import lower
from gossamer.codegen.lower.convolution import read_convolution
from gossamer.codegen.vector.target import _callers, vectorize

_ALIGN: Final = 16  # vector kernels store whole vectors, so the halves must not share one
_WORTH_CYCLES: Final = 20_000  # waking the other core and waiting for it takes a few thousand
_PRODUCTS_PER_CYCLE, _CYCLES_PER_OUTPUT = 12, 3  # roughly
_MORE_CONSTANTS: Final = 1.125  # at most, where the halves lay their weights out differently


@dataclass(frozen=True, eq=False, kw_only=True)
class Split(Call):
    """Call a kernel twice at the same time; `parameters` lists both halves' own."""

    halves: tuple[Struct, Struct]
    offsets: tuple[int, ...]  # of the second half, in bytes: in the input, the output, and the scratch if there is one


@dataclass(frozen=True)
class _Half:
    make: Callable[[int], Lowered]  # with so much scratch, or with what it needs at least
    input_offset: int
    output_offset: int


class Splitter:
    """Hold the halves of a graph's large layers, whose scratch is chosen later."""

    def __init__(self, graph: Graph, lowered: Sequence[Lowered], *, has_vectors: bool) -> None:
        self._has_vectors = has_vectors
        self._unaligned = _callers(graph, lowered)
        self._halves = {id(step.operator): self._halved(step.operator) for step in lowered if _is_large(step)}

    def within(self, steps: Sequence[Lowered], limits: Sequence[int]) -> list[Lowered]:
        """Return the steps with their large calls split; `limits` has the scratch that each call may take."""
        numbers = iter(limits)
        return [self.split(step, next(numbers)) if isinstance(step, Call) else step for step in steps]

    def saved_cycles(self, operator: Operator) -> int:
        """Estimate what a layer gains from the second core."""
        return _cycles(operator) // 2 if self._halves.get(id(operator)) else 0

    def _halved(self, operator: Operator) -> tuple[_Half, ...]:
        _, rows, columns, channels = operator.output.shape
        cuts = [
            row for row in range(-(-rows // 2), min(rows, rows * 3 // 4 + 1)) if row * columns * channels % _ALIGN == 0
        ]
        if not cuts or id(operator.output) in self._unaligned:  # the caller's buffer may begin anywhere
            return ()
        halves = self._half(operator, 0, cuts[0]), self._half(operator, cuts[0], rows)
        return () if None in halves else tuple(half for half in halves if half)

    def _half(self, operator: Operator, begin: int, end: int) -> _Half | None:
        source, output = operator.input(0), operator.output
        windows = read_convolution(operator, axis=3 if operator.kind == "DEPTHWISE_CONV_2D" else 0).rows
        top = begin * windows.stride - windows.pad
        bottom = (end - 1) * windows.stride - windows.pad + windows.reach
        first, last = max(0, top), min(windows.size, bottom)
        if first >= last:
            return None
        rows = replace(source, shape=(1, last - first, *source.shape[2:]))
        options = replace(operator.options_as(ConvOptions), row_padding=(first - top, bottom - last))
        own = replace(output, shape=(1, end - begin, *output.shape[2:]))
        half = replace(operator, inputs=[rows, *operator.inputs[1:]], outputs=[own], options=options)
        offsets = first * source.bytes // windows.size, begin * output.bytes // windows.count
        call = lower(half)
        if not self._has_vectors:
            return _Half(lambda _: call, *offsets)
        is_aligned = id(source) not in self._unaligned and offsets[0] % _ALIGN == 0
        found = vectorize(Graph("half", [half], [] if is_aligned else [rows], []), [call])
        return _Half(lambda limit: found.within([limit])[0], *offsets)

    def split(self, whole: Call, limit_bytes: int) -> Call:
        """Return the call with two halves if it is large, and else as it is."""
        halves = self._halves.get(id(whole.operator))
        if not halves:
            return whole
        first, second = (half.make(limit_bytes // 2 // _ALIGN * _ALIGN) for half in halves)
        assert isinstance(first, Call) and isinstance(second, Call)
        both = Struct(whole.parameters.ctype, {"halves": [first.parameters, second.parameters]})
        grows = _constant_bytes(both) > _MORE_CONSTANTS * _constant_bytes(whole.parameters) + 256
        is_alike = first.kernel == second.kernel == whole.kernel and bool(first.scratch_bytes) == bool(
            second.scratch_bytes
        )
        if grows or not is_alike:
            return whole
        scratch_offset = -(-first.scratch_bytes // _ALIGN) * _ALIGN
        return Split(
            whole.operator,
            whole.kernel,
            both,
            whole.inputs,
            whole.outputs,
            scratch_offset + second.scratch_bytes,
            reads_past=max(first.reads_past, second.reads_past),
            halves=(first.parameters, second.parameters),
            offsets=(halves[1].input_offset, halves[1].output_offset, *[scratch_offset] * bool(scratch_offset)),
        )


def _is_large(step: Lowered) -> bool:
    operator = step.operator
    if not isinstance(step, Call) or operator.kind not in ("CONV_2D", "DEPTHWISE_CONV_2D"):
        return False
    output = operator.output
    if {operator.input(0).dtype, output.dtype} != {DType.INT8} or output.shape[0] != 1:
        return False
    return _cycles(operator) >= _WORTH_CYCLES


def _cycles(operator: Operator) -> int:
    output = operator.output
    products = output.size * operator.input(1).size // output.shape[-1]
    return products // _PRODUCTS_PER_CYCLE + output.size * _CYCLES_PER_OUTPUT


def _constant_bytes(struct: Struct) -> int:
    return sum(sizes_of(struct.tables()).values())
