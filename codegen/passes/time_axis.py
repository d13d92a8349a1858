"""Follow the time axis through a graph, and decide which operators can work on the newest rows alone.

Time is a tensor's first axis that is longer than 1, and a row is one index of it. An operator streams if shifting its
input by whole rows shifts its output, so that earlier output rows need not be computed again.

That holds for convolutions and pools with VALID padding in time, elementwise operators, dense layers per row,
concatenated channels and cropped skip connections. Causal padding is refused unless the outputs do not depend on it.
Padding at the end of time is always refused, and so are variables, LSTM, SVDF and the signal operators.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from gossamer.codegen.ir import (
    AxisOptions,
    ConvOptions,
    Graph,
    Operator,
    OperatorError,
    Padding,
    PoolOptions,
    Tensor,
)
from gossamer.codegen.passes.cuts import cuts_of
from gossamer.codegen.passes.move_rules import pairs
from gossamer.codegen.passes.shape_rules import integers

RESHAPING: Final = frozenset({"EXPAND_DIMS", "RESHAPE", "SQUEEZE"})
SLICING: Final = frozenset({"SLICE", "STRIDED_SLICE"})
PADDING: Final = frozenset({"PAD", "PADV2"})
_WINDOWED: Final = frozenset({"AVERAGE_POOL_2D", "CONV_2D", "DEPTHWISE_CONV_2D", "MAX_POOL_2D"})
_ELEMENTWISE: Final = frozenset(
    """
    ABS ADD CAST CEIL COS DEQUANTIZE DIV ELU EXP FLOOR FLOOR_DIV FLOOR_MOD HARD_SWISH LEAKY_RELU LOG LOGISTIC MAXIMUM
    MINIMUM MUL NEG PRELU QUANTIZE RELU RELU6 RELU_0_TO_1 RELU_N1_TO_1 ROUND RSQRT SIN SQRT SQUARE SQUARED_DIFFERENCE
    SUB TANH
    """.split()
)
_ALONG_LAST_AXIS: Final = frozenset({"L2_NORMALIZATION", "LOG_SOFTMAX", "SOFTMAX"})
_REDUCING: Final = frozenset({"ARG_MAX", "ARG_MIN", "MEAN", "REDUCE_MAX", "REDUCE_MIN", "SUM"})
_RETRAIN: Final = "train the model with VALID or causal padding in time, or end it earlier with --cut"


@dataclass(frozen=True)
class Flow:
    """Describe a tensor that streams."""

    stride: int = 1  # rows of the model's input per row of this tensor
    padded: int = 0  # leading rows that depend on causal padding, where a stream has real history instead


@dataclass(frozen=True)
class Step:
    """Describe an operator that streams: n output rows need the newest `(n - 1) * stride + reach` input rows."""

    stride: int = 1
    reach: int = 1  # the window, and the rows after the last window that no output uses yet
    shift: int = 0  # rows that the operator puts before the first (padding), or drops there if negative (slices)


@dataclass(frozen=True)
class Timeline:
    """Hold the tensors and operators that stream. The other operators see whole windows."""

    flows: dict[Tensor, Flow]
    steps: dict[Operator, Step]


def time_axis(tensor: Tensor) -> int:
    """Return the first axis that is longer than 1, or the rank if there is none."""
    return next((axis for axis, length in enumerate(tensor.shape) if length > 1), len(tensor.shape))


def rows_of(tensor: Tensor) -> int:
    """Return the length of the time axis."""
    return (*tensor.shape, 1)[time_axis(tensor)]


def follow(graph: Graph) -> Timeline:
    """Find what streams in a folded graph. Raises OperatorError where padding makes equal outputs impossible."""
    flows = {tensor: Flow() for tensor in graph.inputs if rows_of(tensor) > 1}
    steps = {}
    for operator in graph.operators:
        sources = [tensor for tensor in operator.inputs if tensor is not None and tensor in flows]
        if not sources or len(operator.outputs) > 1 or len({flows[tensor].stride for tensor in sources}) > 1:
            continue
        step = _step(operator, sources)
        if step is not None:
            padded = max(flows[tensor].padded for tensor in sources) + step.shift
            flows[operator.output] = Flow(flows[sources[0]].stride * step.stride, max(0, -(-padded // step.stride)))
            steps[operator] = step
    return Timeline(flows, steps)


def is_windowed(operator: Operator) -> bool:
    """Tell whether an operator is a convolution or a pool."""
    return operator.kind in _WINDOWED


def _step(operator: Operator, sources: list[Tensor]) -> Step | None:
    kind, x, y = operator.kind, sources[0], operator.output
    if kind in RESHAPING:  # rows may be grouped, as when a flat input becomes a spectrogram
        group, rest = divmod(rows_of(x), rows_of(y))
        return Step(group, group) if rows_of(y) > 1 and not rest else None
    if kind in _ELEMENTWISE:
        return Step() if all(_lines_up(tensor, y, tensor in sources) for tensor in operator.inputs if tensor) else None
    if kind == "CONCATENATION":
        is_across = operator.options_as(AxisOptions).axis % len(y.shape) > time_axis(x)
        return Step() if is_across and len(sources) == len(operator.inputs) else None
    if sources != [operator.inputs[0]]:
        return None
    if kind in _WINDOWED:
        return _window_step(operator)
    if kind in PADDING:
        return _padding_step(operator)
    if kind in SLICING:
        return _slice_step(operator)
    return Step() if _works_within_rows(operator) else None


def _lines_up(tensor: Tensor, output: Tensor, streams: bool) -> bool:
    """Tell whether an operand streams along the output's time axis, or is the same for all time."""
    axis = time_axis(output) - len(output.shape) + len(tensor.shape)
    if streams:
        return axis == time_axis(tensor)
    return tensor.data is not None and (axis < 0 or tensor.shape[axis] == 1)


def _works_within_rows(operator: Operator) -> bool:
    x = operator.input(0)
    axis, rank = time_axis(x), len(x.shape)
    if operator.kind in _REDUCING:
        return all(reduced % rank > axis for reduced in integers(operator, 1))
    if operator.kind == "FULLY_CONNECTED":
        is_constant = all(tensor is None or tensor.data is not None for tensor in operator.inputs[1:])
        width = operator.input(1).shape[-1]
        return is_constant and x.size // rows_of(x) % width == 0 and rows_of(operator.output) == rows_of(x)
    return operator.kind in _ALONG_LAST_AXIS and axis < rank - 1


def _window_step(operator: Operator) -> Step | None:
    x, options = operator.input(0), operator.options
    assert isinstance(options, ConvOptions | PoolOptions)
    axis = time_axis(x)
    if len(x.shape) != 4 or axis not in (1, 2) or operator.output.shape[axis] == 1:
        return None
    if isinstance(options, PoolOptions):
        window = options.window[axis - 1]
    else:
        window = (operator.input(1).shape[axis] - 1) * options.dilation[axis - 1] + 1
    stride = options.stride[axis - 1]
    reach = x.shape[axis] - (operator.output.shape[axis] - 1) * stride
    if reach < window:
        assert options.padding is Padding.SAME
        reason = "it has SAME padding in time, so its last rows change when the next rows arrive"
        raise OperatorError(operator, f"--stream is impossible: {reason}", _RETRAIN)
    return Step(stride, reach)


def _padding_step(operator: Operator) -> Step | None:
    x = operator.input(0)
    axis, around = time_axis(x), pairs(operator, 1, len(x.shape))
    before, after = around[axis]
    if after:
        reason = "it pads the end of the time axis, where a stream has its next rows"
        raise OperatorError(operator, f"--stream is impossible: {reason}", _RETRAIN)
    return Step(shift=before) if time_axis(operator.output) == axis else None


def _slice_step(operator: Operator) -> Step | None:
    x = operator.input(0)
    cuts, _ = cuts_of(operator)
    cut = cuts[time_axis(x)]
    if cut.count == 1 or any(one.step < 1 for one in cuts):
        return None
    return Step(cut.step, rows_of(x) - cut.start - (cut.count - 1) * cut.step, -cut.start)
