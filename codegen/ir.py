"""Hold a quantized model as a small typed graph, whatever file it came from.

A graph is a list of operators in an order that can run, over tensors with one fixed shape each. Readers build it,
passes rewrite it, `codegen.lower` turns every operator into one call of a kernel of the firmware core.

Source: the operators and their options are TensorFlow Lite's (schema version 3); names are kept.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum
from math import prod
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import GossamerError

Array = NDArray[Any]


class DType(Enum):
    """Element types; the value is numpy's name. Four-bit tensors are INT8 with `Tensor.bits` = 4."""

    BOOL = "bool"
    INT8 = "int8"
    UINT8 = "uint8"
    INT16 = "int16"
    INT32 = "int32"
    UINT32 = "uint32"
    INT64 = "int64"
    UINT64 = "uint64"
    FLOAT32 = "float32"

    @property
    def numpy(self) -> np.dtype[Any]:
        """Return the numpy type of one element."""
        return np.dtype(self.value)


class Padding(Enum):
    """Where a window operator reads beyond its input."""

    SAME = "same"
    VALID = "valid"


class Activation(Enum):
    """A clamp (or more) fused into an operator."""

    NONE = "none"
    RELU = "relu"
    RELU_N1_TO_1 = "relu_n1_to_1"
    RELU6 = "relu6"
    TANH = "tanh"
    SIGN_BIT = "sign_bit"


@dataclass(frozen=True, eq=False)
class Quantization:
    """Say that real = scale * (integer - zero_point); one pair, or one for each index of `axis`."""

    scales: NDArray[np.float32]  # [1], or [channels]
    zero_points: NDArray[np.int32]  # of the same length
    axis: int = 0

    @property
    def is_per_tensor(self) -> bool:
        """Tell whether one pair serves all elements."""
        return len(self.scales) == 1

    @property
    def scale(self) -> np.float32:
        """Return the only scale; meaningless if there are several."""
        scale: np.float32 = np.float32(self.scales[0])
        return scale

    @property
    def zero_point(self) -> int:
        """Return the only zero point; meaningless if there are several."""
        return int(self.zero_points[0])


@dataclass(eq=False)
class Tensor:
    """One value of the graph; compared by identity."""

    name: str
    shape: tuple[int, ...]
    dtype: DType
    quantization: Quantization | None = None
    data: Array | None = None  # constants only: of `shape` and `dtype`
    bits: int = 8  # of one element of an INT8 constant: 4, 2 or 1 when it holds no greater integers
    variable: bool = False  # keeps its value from one invocation to the next
    dynamic: bool = False  # the file leaves a dimension open; `shape` has 1 there until shapes are inferred
    index: int = -1  # in the file; -1 for what a pass made

    @property
    def size(self) -> int:
        """Count the elements."""
        return prod(self.shape)

    def scaling(self) -> tuple[NDArray[np.float32], NDArray[np.float32]]:
        """Return the scales and the zero points, shaped to broadcast against the tensor."""
        assert self.quantization is not None, self.name
        shape = [1] * len(self.shape)
        if not self.quantization.is_per_tensor:
            shape[self.quantization.axis] = -1
        return self.quantization.scales.reshape(shape), self.quantization.zero_points.astype(np.float32).reshape(shape)

    @property
    def bytes(self) -> int:
        """Count the bytes as an activation: whole elements, without gaps."""
        return self.size * self.dtype.numpy.itemsize

    @property
    def scale(self) -> np.float32:
        """Return the per-tensor scale. Raises AttributeError where there is no quantization."""
        assert self.quantization is not None and self.quantization.is_per_tensor, self.name
        return self.quantization.scale

    @property
    def zero_point(self) -> int:
        """Return the per-tensor zero point."""
        assert self.quantization is not None and self.quantization.is_per_tensor, self.name
        return self.quantization.zero_point


@dataclass(frozen=True)
class Options:
    """Options of an operator that has none; the base of the others."""


@dataclass(frozen=True)
class FusedOptions(Options):
    """ADD, SUB, MUL, DIV, L2_NORMALIZATION."""

    activation: Activation = Activation.NONE


@dataclass(frozen=True)
class ConvOptions(Options):
    """CONV_2D, DEPTHWISE_CONV_2D, TRANSPOSE_CONV; pairs are (rows, columns)."""

    padding: Padding = Padding.VALID
    stride: tuple[int, int] = (1, 1)
    dilation: tuple[int, int] = (1, 1)
    depth_multiplier: int = 1  # DEPTHWISE_CONV_2D
    activation: Activation = Activation.NONE
    # Padding for each side, instead of `padding`. No file has it: a reader emits PAD, which is folded before lowering.
    row_padding: tuple[int, int] | None = None  # above, below
    column_padding: tuple[int, int] | None = None  # left, right


@dataclass(frozen=True)
class DenseOptions(Options):
    """FULLY_CONNECTED."""

    activation: Activation = Activation.NONE
    keep_dims: bool = False
    shuffled: bool = False  # weights_format SHUFFLED4x16INT8


@dataclass(frozen=True)
class MatmulOptions(Options):
    """BATCH_MATMUL."""

    transposed: tuple[bool, bool] = (False, False)  # whether the last two axes of each input change places first


@dataclass(frozen=True)
class PoolOptions(Options):
    """AVERAGE_POOL_2D, MAX_POOL_2D."""

    padding: Padding = Padding.VALID
    stride: tuple[int, int] = (1, 1)
    window: tuple[int, int] = (1, 1)
    activation: Activation = Activation.NONE
    row_padding: tuple[int, int] | None = None  # as in ConvOptions
    column_padding: tuple[int, int] | None = None


@dataclass(frozen=True)
class ReduceOptions(Options):
    """MEAN, SUM, REDUCE_MAX, REDUCE_MIN; the axes are input 1."""

    keep_dims: bool = False


@dataclass(frozen=True)
class AxisOptions(Options):
    """CONCATENATION, PACK, UNPACK, GATHER; `count` where the schema has one (PACK, UNPACK)."""

    axis: int = 0
    count: int = 0
    activation: Activation = Activation.NONE
    batch_dims: int = 0


@dataclass(frozen=True)
class ReshapeOptions(Options):
    """RESHAPE; used when there is no input 1. SQUEEZE: the axes to drop, none for all of length 1."""

    shape: tuple[int, ...] = ()


@dataclass(frozen=True)
class SliceOptions(Options):
    """STRIDED_SLICE; bit i of a mask speaks of position i of the begin, end and stride inputs."""

    begin_mask: int = 0
    end_mask: int = 0
    ellipsis_mask: int = 0
    new_axis_mask: int = 0
    shrink_axis_mask: int = 0
    offset: bool = False


@dataclass(frozen=True)
class SplitOptions(Options):
    """SPLIT, SPLIT_V."""

    count: int = 1


@dataclass(frozen=True)
class SoftmaxOptions(Options):
    """SOFTMAX."""

    beta: float = 1.0


@dataclass(frozen=True)
class LeakyOptions(Options):
    """LEAKY_RELU."""

    alpha: float = 0.0


@dataclass(frozen=True)
class ResizeOptions(Options):
    """RESIZE_NEAREST_NEIGHBOR, RESIZE_BILINEAR; the size is input 1."""

    align_corners: bool = False
    half_pixel_centers: bool = False


@dataclass(frozen=True)
class MirrorOptions(Options):
    """MIRROR_PAD."""

    repeats_edge: bool = False  # SYMMETRIC; otherwise REFLECT


@dataclass(frozen=True)
class BlockOptions(Options):
    """DEPTH_TO_SPACE, SPACE_TO_DEPTH."""

    size: int = 1


@dataclass(frozen=True)
class SvdfOptions(Options):
    """SVDF."""

    rank: int = 1
    activation: Activation = Activation.NONE


@dataclass(frozen=True)
class LstmOptions(Options):
    """UNIDIRECTIONAL_SEQUENCE_LSTM."""

    activation: Activation = Activation.TANH
    cell_clip: float = 0.0
    projection_clip: float = 0.0
    time_major: bool = False


@dataclass(frozen=True)
class CumsumOptions(Options):
    """CUMSUM; the axis is input 1."""

    exclusive: bool = False
    reverse: bool = False


SCAN: Final = "SCAN"  # no operator of the schema: a file holds it as a WHILE


@dataclass(frozen=True)
class ScanOptions(Options):
    """SCAN, which runs a graph once for each row of a sequence, as a recurrent layer does.

    Its inputs are the sequence [steps, batch, features] and the initial states [batch, units]. The body takes a row
    and the states, and returns the new states. Output 0 is the first state after each step, or [1, batch, units] after
    the last one only. The other outputs are the other states after the last step.
    """

    body: Graph
    is_reversed: bool = False  # the last row comes first

    @property
    def is_recurrent(self) -> bool:
        """Tell whether a step reads the previous result. The loop over the frames of an STFT does not."""
        return any(self.body.inputs[1] in operator.inputs for operator in self.body.operators)


DETECTION: Final = "TFLite_Detection_PostProcess"


@dataclass(frozen=True)
class DetectionOptions(Options):
    """TFLite_Detection_PostProcess, by the names that the file has."""

    max_detections: int
    max_classes_per_detection: int
    num_classes: int
    nms_score_threshold: float
    nms_iou_threshold: float
    y_scale: float
    x_scale: float
    h_scale: float
    w_scale: float
    detections_per_class: int = 100
    use_regular_nms: bool = False


@dataclass(frozen=True)
class SignalOptions(Options):
    """SignalWindow, SignalRfft and their kin: integers, by the names that the file has."""

    values: Mapping[str, int] = field(default_factory=dict)

    def __getitem__(self, name: str) -> int:
        return self.values[name]


@dataclass(eq=False)
class Operator:
    """One operator; `inputs` may hold None where the schema lets one be left out."""

    kind: str  # the schema's name, such as CONV_2D; of a signal operator its own
    inputs: list[Tensor | None]
    outputs: list[Tensor]
    options: Options = field(default_factory=Options)
    index: int = -1  # in the file; -1 for what a pass made

    @property
    def output(self) -> Tensor:
        """Return the first output."""
        return self.outputs[0]

    def input(self, position: int) -> Tensor:
        """Return an input that must be there; raises OperatorError."""
        found = self.optional(position)
        if found is None:
            raise OperatorError(self, f"input {position} is missing", "the file is damaged: convert the model again")
        return found

    def optional(self, position: int) -> Tensor | None:
        """Return an input, or None where it was left out."""
        return self.inputs[position] if position < len(self.inputs) else None

    def constant(self, position: int) -> Array:
        """Return the value of an input that must be known now; raises OperatorError."""
        found = self.input(position)
        if found.data is None:
            raise OperatorError(
                self,
                f"input {position} ({found.name}) is computed at run time",
                "re-export with fixed shapes (batch_size=1) and constant parameters",
            )
        return found.data

    def options_as[O: Options](self, kind: type[O]) -> O:
        """Return the options, which are of this class."""
        assert isinstance(self.options, kind), (self.kind, self.options)
        return self.options


# The operators that files have for variables; a graph has `Graph.variables` instead.
VARIABLE_KINDS: Final = ("ASSIGN_VARIABLE", "CALL_ONCE", "READ_VARIABLE", "VAR_HANDLE")


@dataclass(eq=False)
class Variable:
    """Keep a value from one invocation to the next."""

    name: str
    before: Tensor  # its value when an invocation begins: no operator writes it
    after: Tensor  # the value it has at the end
    initial: Array  # before the first invocation; of the same shape and type

    @property
    def fill(self) -> int | None:
        """Return the byte that the initial value consists of, or None where bytes differ."""
        data = self.initial.tobytes()
        return data[0] if data and data == data[:1] * len(data) else None


@dataclass(frozen=True)
class Normalization:
    """How raw values, such as pixels of 0..255, become real ones. There is one number, or one for each channel."""

    mean: tuple[float, ...]
    deviation: tuple[float, ...]
    is_bgr: bool = False

    def __str__(self) -> str:
        def listed(values: tuple[float, ...]) -> str:
            return f"{values[0]:g}" if len(set(values)) == 1 else f"[{', '.join(f'{one:g}' for one in values)}]"

        return f"(x - {listed(self.mean)}) / {listed(self.deviation)}{' with blue first' if self.is_bgr else ''}"


@dataclass(frozen=True)
class Description:
    """What a model's file says about an input or an output."""

    name: str = ""  # The name that its author gave it. Converters replace that in the tensor's own name.
    normalization: Normalization | None = None


@dataclass(eq=False)
class Graph:
    """A model: operators in an order that can run."""

    name: str
    operators: list[Operator]
    inputs: list[Tensor]
    outputs: list[Tensor]
    sha256: str = ""  # of the file
    variables: list[Variable] = field(default_factory=list)
    notes: tuple[str, ...] = ()  # what its reader tells the user, such as a changed layout
    states: tuple[tuple[int, int], ...] = ()  # for the quantizer: numbers of an input, and of the output that it is fed
    is_rewritten: bool = False  # Its reader replaced parts of a .tflite file that tflite-micro cannot run.
    descriptions: Mapping[str, Description] = field(default_factory=dict)  # The keys are the names of tensors.

    def description(self, tensor: Tensor) -> Description:
        """Return what the file says about an input or an output, which may be nothing."""
        return self.descriptions.get(tensor.name, Description())

    @property
    def results(self) -> list[Tensor]:
        """List what the operators are there for: the outputs, and what variables become."""
        return [*self.outputs, *(variable.after for variable in self.variables)]

    def tensors(self) -> list[Tensor]:
        """List every tensor once, in the order of first use."""
        found: dict[int, Tensor] = {}
        for tensor in _mentioned(self):
            found.setdefault(id(tensor), tensor)
        return list(found.values())

    def all_operators(self) -> list[Operator]:
        """List the operators, and then those in the bodies of SCANs."""
        bodies = [one.options.body for one in self.operators if isinstance(one.options, ScanOptions)]
        return [*self.operators, *(operator for body in bodies for operator in body.operators)]

    def with_bodies(self, rewrite: Callable[[Graph], Graph]) -> Graph:
        """Return the graph with the body of each SCAN rewritten."""
        operators = [
            replace(one, options=replace(one.options, body=rewrite(one.options.body)))
            if isinstance(one.options, ScanOptions)
            else one
            for one in self.operators
        ]
        return replace(self, operators=operators)


def _mentioned(graph: Graph) -> Iterable[Tensor]:
    yield from graph.inputs
    yield from (variable.before for variable in graph.variables)
    for operator in graph.operators:
        yield from (tensor for tensor in operator.inputs if tensor is not None)
        yield from operator.outputs
    yield from graph.results


class OperatorError(Exception):
    """Say why an operator cannot be exported, and the mend; whoever knows the file makes it a ModelError."""

    def __init__(self, operator: Operator, reason: str, mend: str) -> None:
        self.operator = operator
        self.reason = reason
        self.mend = mend
        super().__init__(reason, mend)


_REASON_MOST = 300


class ModelError(GossamerError):
    """Report a model that cannot be read or exported."""

    @classmethod
    def of(cls, refused: OperatorError, file: str) -> ModelError:
        """Name the file, the operator's index, kind and output; what a damaged file makes long is cut.

        Converters name a tensor after everything that was fused into it: the first of it serves.
        """
        operator, reason = refused.operator, refused.reason
        if len(reason) > _REASON_MOST:
            reason = f"{reason[:_REASON_MOST]}..."
        name = f" {operator.outputs[0].name.split(';')[0]}" if operator.outputs else ""
        return cls(reason, f"{file}: operator {operator.index} ({operator.kind}){name}", refused.mend)


def shape_text(shape: Sequence[int]) -> str:
    """Write a shape as messages do: 1x32x32x3."""
    return "x".join(map(str, shape)) or "scalar"
