"""Decide which calls can compute a strip of rows, and lower them for that.

The kernels are those of whole layers, so the bits are the same. A kernel with windows is told at each step how many
rows it sees and computes. Any other kernel is lowered for a single row and called once for each.

Patches would overlap, and their borders would be computed twice. Strips keep the overlap in line buffers instead, which
are as wide as the image.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, fields, replace
from functools import cached_property
from typing import Final

from gossamer.codegen.ir import AxisOptions, DType, Graph, Operator, Tensor
from gossamer.codegen.lower import Call, lower
from gossamer.codegen.lower.calls import Function
from gossamer.codegen.lower.windows import windows_of
from gossamer.codegen.passes.time_axis import _ELEMENTWISE, _WINDOWED
from gossamer.codegen.rows.schedule import Pace, Schedule, Stage, row_bytes
from gossamer.codegen.vector.assembly import copy_rows
from gossamer.codegen.vector.columns import LANES
from gossamer.codegen.vector.places import Layer
from gossamer.codegen.vector.target import Choice, Vectorized, vectorize

_ROW_BY_ROW: Final = _ELEMENTWISE | {"SOFTMAX"}
# The members of a kernel's parameters that count its input rows, its output rows, and the rows of padding above.
_ROWS: Final = ("in_rows", "out_rows", "pad_rows")
_WINDOW_ROWS: Final = ("window.rows", "out_rows", "pad_rows")
_REAL_ROWS: Final = ("windows.rows", "windows.out_rows", "windows.pad_rows")
ROW_MEMBERS: Final = {
    "gs_q8_vector_t": ("rows", "out_rows", "pad_rows"),
    "gs_q8_conv_t": _WINDOW_ROWS,
    "gs_q8_depthwise_t": _WINDOW_ROWS,
    "gs_q8_conv16_t": _ROWS,
    "gs_q8_pool_t": _ROWS,
    "gs_f32_conv_t": _REAL_ROWS,
    "gs_f32_depthwise_t": _REAL_ROWS,
    "gs_f32_pool_t": _REAL_ROWS,
}
DENSE: Final = "gs_q8_dense_t"  # of a convolution of 1 x 1, which counts pixels instead


@dataclass(frozen=True, eq=False, kw_only=True)
class Strip(Call):
    """Call a kernel at each step of a group. Line buffers stand for the tensors that are not stored whole."""

    stage: Stage
    schedule: Schedule
    images: tuple[Tensor | None, ...]  # what each input and the output holds rows of; None if all steps read it whole
    slide: Function | None  # moves the kept rows of the output's line buffer to its front; None for memmove

    @property
    def pace(self) -> Pace:
        """Return the pace of its output."""
        return self.schedule.paces[self.stage.output]

    @property
    def kernel_calls(self) -> int:
        """Count how often its kernel runs in one invocation."""
        rows, pace = self.stage.output.shape[1], self.pace
        return -(-(rows + -pace.ahead % pace.per_step) // pace.per_step) if has_windows(self.operator) else rows


def stage_of(call: Call) -> Stage | None:
    """Describe a call that can compute a strip of rows."""
    operator, output = call.operator, call.operator.output
    if len(output.shape) != 4 or output.shape[0] != 1 or output.shape[1] < 2 or not output.size:
        return None
    if not set(call.inputs) <= set(operator.inputs):  # it stands for several operators
        return None
    if operator.kind in _WINDOWED:
        if call.parameters.ctype not in (*ROW_MEMBERS, DENSE):
            return None
        rows, _ = windows_of(operator)
        if operator.kind == "AVERAGE_POOL_2D" and (rows.pad or rows.pad_after):  # its divisor depends on the row
            return None
        return Stage(call.inputs[:1], output, rows.stride, rows.reach, rows.pad)
    joins_channels = operator.kind == "CONCATENATION" and operator.options_as(AxisOptions).axis % 4 == 3
    if operator.kind not in _ROW_BY_ROW and not joins_channels:
        return None
    sources = tuple(each for each in operator.inputs if each and len(each.shape) > 2 and each.shape[-3] > 1)
    is_plain = all(len(source.shape) == 4 and source.data is None for source in sources)
    return Stage(sources, output) if sources and is_plain else None


def has_windows(operator: Operator) -> bool:
    """Tell whether one call of the kernel computes a whole strip."""
    return operator.kind in _WINDOWED


class StripMaker:
    """Lower one call for strips. `unaligned` are the caller's tensors (by identity), or None without a vector unit."""

    def __init__(self, whole: Call, stage: Stage, unaligned: Collection[int] | None) -> None:
        self.whole, self.stage, self._unaligned = whole, stage, unaligned
        images = (*stage.sources, stage.output)
        self._seen = {image: image if has_windows(whole.operator) else _with_rows(image, 1) for image in images}

    @property
    def choices(self) -> list[Choice]:
        """Say whether the vector unit computes the strips."""
        return [replace(choice, operator=self.whole.operator) for choice in self._lowered.choices]

    @property
    def kernel(self) -> str:
        """Return the kernel that computes the strips."""
        (call,) = self._lowered.within([0])
        assert isinstance(call, Call)
        return call.kernel

    @property
    def is_vector_layer(self) -> bool:
        """Tell whether its kernel is gs_q8_vector."""
        return any(isinstance(sized, Layer) for sized in self._lowered.sized.values())

    def strip(self, schedule: Schedule, buffers: Mapping[Tensor, Tensor], scratch_bytes: int, has_copy: bool) -> Strip:
        """Make the call with at most so much scratch, or the least that it needs.

        `has_copy`: the program declares the vector unit's copy routines.
        """
        output = self.stage.output
        pace, size = schedule.paces[output], row_bytes(output)
        (call,) = self._lowered.steps
        assert isinstance(call, Call)
        if sized := self._lowered.sized.get(id(call.operator)):
            call = (replace(sized, strip_rows=pace.per_step) if isinstance(sized, Layer) else sized)(scratch_bytes)
        image_of = {seen: image for image, seen in self._seen.items()}
        ends = [image_of.get(tensor, tensor) for tensor in (*call.inputs, *call.outputs)]
        *inputs, result = (buffers.get(tensor, tensor) for tensor in ends)
        call = replace(call, operator=self.whole.operator, inputs=tuple(inputs), outputs=(result,))
        call = replace(call, in_place=(), lead_bytes=None)
        is_of_vectors = output.dtype is DType.INT8 and size % LANES == 0
        return Strip(
            **{field.name: getattr(call, field.name) for field in fields(Call)},
            stage=self.stage,
            schedule=schedule,
            images=tuple(tensor if tensor in self._seen else None for tensor in ends),
            slide=copy_rows(size, size) if has_copy and pace.kept and is_of_vectors else None,
        )

    @cached_property
    def _lowered(self) -> Vectorized:
        operator = self.whole.operator
        inputs = [tensor and self._seen.get(tensor, tensor) for tensor in operator.inputs]
        own = replace(operator, inputs=inputs, outputs=[self._seen[operator.output]])
        call = self.whole if has_windows(operator) else lower(own)
        assert isinstance(call, Call)
        if self._unaligned is None:
            return Vectorized([call], {}, [])
        anywhere = [tensor for tensor in call.inputs if id(tensor) in self._unaligned]
        anywhere += [
            seen for image, seen in self._seen.items() if id(image) in self._unaligned or row_bytes(image) % LANES
        ]
        return vectorize(Graph("strip", [call.operator], anywhere, []), [call], in_strips=True)


def line_buffers(schedule: Schedule) -> dict[Tensor, Tensor]:
    """Return the line buffer of each tensor that has one."""
    paces = schedule.paces.items()
    return {image: _with_rows(image, pace.kept + pace.per_step) for image, pace in paces if pace.kept is not None}


def _with_rows(image: Tensor, rows: int) -> Tensor:
    return replace(image, shape=(1, rows, *image.shape[2:]))
