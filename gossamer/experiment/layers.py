"""Define the layers of [model]."""

from typing import Annotated, Any, ClassVar, Literal

import numpy as np
from pydantic import BeforeValidator, ConfigDict, Discriminator, Field, Tag

from gossamer.experiment.section import Count16, Section
from gossamer.spec import rng
from gossamer.spec.constants import DEEP_LAYERS_MAX, PAD_BITS, LayerKind, Padding
from gossamer.spec.nn import Layer, Shape


def _both(value: Any) -> Any:
    """Read one number as height and width."""
    if isinstance(value, int) and not isinstance(value, bool):
        return value, value
    if not isinstance(value, tuple) or len(value) != 2:
        raise ValueError("give one number, or [height, width]")
    return value


def _fused(value: Any) -> Any:
    if value in ("sigmoid", "tanh", "relu6", "hard_sigmoid", "hard_swish"):
        raise ValueError(f'{value} is a layer of its own; put {{ kind = "{value}" }} after this one')
    return value


def _sides(value: Any) -> Any:
    """Read numbers as the pads at the top, bottom, left and right."""
    if value in ("valid", "same"):
        return value
    pads = value if isinstance(value, tuple) else (value,)
    if len(pads) not in (1, 2, 4) or not all(type(pad) is int and 0 <= pad < 1 << PAD_BITS for pad in pads):
        forms = "one number, [height, width] or [top, bottom, left, right]"
        raise ValueError(f"give 'valid', 'same', {forms}, from 0 to {(1 << PAD_BITS) - 1}")
    return tuple(pad for pad in pads for _ in range(4 // len(pads))) if any(pads) else "valid"


_Pair = tuple[Count16, Count16]  # height, width
Size = Annotated[_Pair, BeforeValidator(_both, json_schema_input_type=Count16 | _Pair)]
Activation = Annotated[Literal["none", "relu"], BeforeValidator(_fused)]
PaddingName = Literal["valid", "same"]
Pads = Annotated[
    PaddingName | tuple[int, ...], BeforeValidator(_sides, json_schema_input_type=PaddingName | int | tuple[int, ...])
]
Epsilon = Annotated[float, Field(ge=1e-12, le=1)]
Rate = Annotated[float, Field(ge=0, lt=1)]
LayerName = Annotated[str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$")]


class _Layer(Section):
    name: LayerName | None = None
    """Name of the layer, for use in `train.trainable` and in the `from` of a later layer."""

    def layer(self, size: Shape) -> Layer:
        """Return the layer for an input of this shape."""
        raise NotImplementedError


class DenseLayer(_Layer):
    """A fully connected layer. It flattens its input."""

    kind: Literal["dense"]
    width: Count16
    """Number of outputs."""
    bias: bool = True
    """Whether the layer adds a trained number to each output channel."""
    activation: Activation = "none"
    """Activation function on the layer's output."""

    def layer(self, size: Shape) -> Layer:
        return Layer(LayerKind.DENSE, relu=self.activation == "relu", outputs=self.width, bias=self.bias)


class _Window(_Layer):
    padding: Pads = "valid"
    """`valid` adds no padding. `same` pads the input so that its size is kept at stride 1. One number, `[height,
    width]` or `[top, bottom, left, right]` pads by so many positions, which must be fewer than the window has."""

    def window(self, kernel: tuple[int, int], stride: tuple[int, int]) -> dict[str, Any]:
        """Return what all layers with windows have."""
        if isinstance(self.padding, tuple):
            return {"kernel": kernel, "stride": stride, "padding": Padding.EXPLICIT, "pads": self.padding}
        return {"kernel": kernel, "stride": stride, "padding": Padding[self.padding.upper()]}


class ConvLayer(_Window):
    """A 2D convolution."""

    kind: Literal["conv"]
    filters: Count16
    """Number of output channels."""
    kernel: Size
    """Size of the kernel, as `[height, width]` or one number for both."""
    stride: Size = (1, 1)
    """Stride, as `[height, width]` or one number for both."""
    groups: Count16 = 1
    """Number of groups into which the input and output channels are split."""
    bias: bool = True
    """Whether the layer adds a trained number to each output channel."""
    activation: Activation = "none"
    """Activation function on the layer's output."""

    def layer(self, size: Shape) -> Layer:
        window = self.window(self.kernel, self.stride)
        relu = self.activation == "relu"
        return Layer(LayerKind.CONV, relu=relu, outputs=self.filters, groups=self.groups, bias=self.bias, **window)


class DepthwiseLayer(_Window):
    """A depthwise convolution, which filters each channel separately."""

    kind: Literal["depthwise"]
    kernel: Size
    """Size of the kernel, as `[height, width]` or one number for both."""
    multiplier: Count16 = 1
    """Number of output channels per input channel."""
    bias: bool = True
    """Whether the layer adds a trained number to each output channel."""
    stride: Size = (1, 1)
    """Stride, as `[height, width]` or one number for both."""
    activation: Activation = "none"
    """Activation function on the layer's output."""

    def layer(self, size: Shape) -> Layer:
        window = self.window(self.kernel, self.stride)
        outputs = size.channels * self.multiplier
        relu = self.activation == "relu"
        return Layer(LayerKind.CONV, relu=relu, outputs=outputs, groups=size.channels, bias=self.bias, **window)


class GroupNormLayer(_Layer):
    """Group normalization."""

    kind: Literal["group_norm"]
    groups: Count16 = 1
    """Number of groups into which the channels are split."""
    epsilon: Epsilon = 1e-5
    """Added to the variance before its root is taken."""
    activation: Activation = "none"
    """Activation function on the layer's output."""

    def layer(self, size: Shape) -> Layer:
        epsilon = float(np.float32(self.epsilon))
        return Layer(LayerKind.NORM, relu=self.activation == "relu", groups=self.groups, epsilon=epsilon)


class BatchNormLayer(_Layer):
    """Batch normalization. Training it takes the activations' memory for every sample of a batch."""

    kind: Literal["batch_norm"]
    momentum: Rate = 0.1
    """Share of each batch in the running statistics, as in PyTorch. Keras's momentum is 1 minus this."""
    epsilon: Epsilon = 1e-5
    """Added to the variance before its root is taken."""
    activation: Activation = "none"
    """Activation function on the layer's output."""

    def layer(self, size: Shape) -> Layer:
        rate24, epsilon = rng.probability24(self.momentum), float(np.float32(self.epsilon))
        return Layer(LayerKind.BATCH_NORM, relu=self.activation == "relu", rate24=rate24, epsilon=epsilon)


class _Pool(_Window):
    pools: ClassVar[LayerKind]
    size: Size
    """Size of the window, as `[height, width]` or one number for both."""
    stride: Size | None = None
    """Stride, as `[height, width]` or one number for both. The default is `size`."""

    def layer(self, size: Shape) -> Layer:
        return Layer(self.pools, **self.window(self.size, self.stride or self.size))


class MaxPoolLayer(_Pool):
    """Max pooling."""

    pools = LayerKind.POOL_MAX
    kind: Literal["max_pool"]


class AveragePoolLayer(_Pool):
    """Average pooling. Padding does not count in the average."""

    pools = LayerKind.POOL_AVERAGE
    kind: Literal["average_pool"]


class GlobalAveragePoolLayer(_Layer):
    """The mean of each channel."""

    kind: Literal["global_average_pool"]

    def layer(self, size: Shape) -> Layer:
        return Layer(LayerKind.POOL_AVERAGE, kernel=size[:2], stride=(1, 1))


class SourcedLayer(_Layer):
    """A layer that reads the output of an earlier one."""

    model_config = ConfigDict(validate_by_name=True, validate_by_alias=True)

    from_: Annotated[LayerName, Field(alias="from")]
    """Name of the earlier layer."""


class BranchLayer(SourcedLayer):
    """Continues from the output of an earlier layer. A later `add` or `multiply` joins the two branches."""

    kind: Literal["branch"]

    def layer(self, size: Shape) -> Layer:
        return Layer(LayerKind.BRANCH)


class MultiplyLayer(SourcedLayer):
    """Multiplies the output of an earlier layer by its input, which has that shape or one number per channel."""

    kind: Literal["multiply"]

    def layer(self, size: Shape) -> Layer:
        return Layer(LayerKind.MULTIPLY)


class AddLayer(SourcedLayer):
    """A residual connection, which adds the output of an earlier layer."""

    kind: Literal["add"]
    activation: Activation = "none"
    """Activation function on the layer's output."""

    def layer(self, size: Shape) -> Layer:
        return Layer(LayerKind.ADD, relu=self.activation == "relu")


class FlattenLayer(_Layer):
    """Flattens its input. It is not needed before a dense layer."""

    kind: Literal["flatten"]

    def layer(self, size: Shape) -> Layer:
        return Layer(LayerKind.FLATTEN)


class DropoutLayer(_Layer):
    """Dropout, which is active only in training."""

    kind: Literal["dropout"]
    rate: Rate
    """Probability that a value is dropped."""

    def layer(self, size: Shape) -> Layer:
        return Layer(LayerKind.DROPOUT, rate24=rng.probability24(self.rate))


class ChannelDropoutLayer(_Layer):
    """Dropout of whole channels, which is active only in training."""

    kind: Literal["channel_dropout"]
    rate: Rate
    """Probability that a channel is dropped."""

    def layer(self, size: Shape) -> Layer:
        return Layer(LayerKind.CHANNEL_DROPOUT, rate24=rng.probability24(self.rate))


class ReluLayer(_Layer):
    """ReLU or leaky ReLU. A layer's own `activation = "relu"` takes less memory."""

    kind: Literal["relu"]
    slope: Rate = 0.0
    """Factor of negative inputs."""

    def layer(self, size: Shape) -> Layer:
        return Layer(LayerKind.RELU, rate24=rng.probability24(self.slope))


class Relu6Layer(_Layer):
    """Limits its input to the range from 0 to 6."""

    kind: Literal["relu6"]

    def layer(self, size: Shape) -> Layer:
        return Layer(LayerKind.RELU6)


class HardSigmoidLayer(_Layer):
    """The function `relu6(x + 3) / 6`."""

    kind: Literal["hard_sigmoid"]

    def layer(self, size: Shape) -> Layer:
        return Layer(LayerKind.HARD_SIGMOID)


class HardSwishLayer(_Layer):
    """The function `x * relu6(x + 3) / 6`."""

    kind: Literal["hard_swish"]

    def layer(self, size: Shape) -> Layer:
        return Layer(LayerKind.HARD_SWISH)


class SigmoidLayer(_Layer):
    """The logistic function."""

    kind: Literal["sigmoid"]

    def layer(self, size: Shape) -> Layer:
        return Layer(LayerKind.SIGMOID)


class TanhLayer(_Layer):
    """The hyperbolic tangent."""

    kind: Literal["tanh"]

    def layer(self, size: Shape) -> Layer:
        return Layer(LayerKind.TANH)


LayerSection = (
    DenseLayer
    | ConvLayer
    | DepthwiseLayer
    | GroupNormLayer
    | MaxPoolLayer
    | AveragePoolLayer
    | GlobalAveragePoolLayer
    | AddLayer
    | FlattenLayer
    | DropoutLayer
    | SigmoidLayer
    | TanhLayer
    | BatchNormLayer
    | BranchLayer
    | MultiplyLayer
    | ChannelDropoutLayer
    | ReluLayer
    | Relu6Layer
    | HardSigmoidLayer
    | HardSwishLayer
)

Widths = Annotated[tuple[Count16, ...], Field(min_length=2, max_length=DEEP_LAYERS_MAX + 1)]
Tables = Annotated[
    tuple[Annotated[LayerSection, Field(discriminator="kind")], ...], Field(min_length=1, max_length=DEEP_LAYERS_MAX)
]


def _form(value: Any) -> str:
    is_table = isinstance(value, tuple) and any(isinstance(item, dict | Section) for item in value)
    return "<tables>" if is_table else "<widths>"


Layers = Annotated[
    Annotated[Widths, Tag("<widths>")] | Annotated[Tables, Tag("<tables>")],
    Discriminator(_form),
]


def _all(value: Any) -> Any:
    """Say what may be trained; pydantic would know of the word only."""
    if value != "all":
        raise ValueError("give 'all', a number N for the last N layers with parameters, or a list of layer names")
    return value


def _trainable_form(value: Any) -> str:
    return {int: "<last>", tuple: "<names>"}.get(type(value), "<word>")


Trainable = Annotated[
    Annotated[Literal["all"], BeforeValidator(_all), Tag("<word>")]
    | Annotated[Count16, Tag("<last>")]
    | Annotated[tuple[LayerName, ...], Tag("<names>"), Field(min_length=1)],
    Discriminator(_trainable_form),
]
