"""Turn the trained network into a streaming int8 model."""

from __future__ import annotations

import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import numpy as np
import torch
from torch import Tensor as Values
from torch.nn.functional import linear

from gossamer.codegen.formats.read import parse_model
from gossamer.codegen.formats.write import write_marked
from gossamer.codegen.ir import Activation, ConvOptions, DType, Graph, PoolOptions, Tensor
from gossamer.codegen.passes import fold, shapes
from gossamer.codegen.passes.streaming import stream
from gossamer.codegen.quantization.quantize_model import measure_ranges
from gossamer.codegen.quantization.quantizer import fitted, to_int8
from gossamer.extras.backbones.layers import Layers
from gossamer.extras.speech.network import LAYERS, WINDOW, Ear
from gossamer.extras.speech.validation import Embed
from gossamer.fleet.config.backbone_file import read_backbone
from gossamer.fleet.image.backbone import runnable
from gossamer.spec.fronts import F32
from gossamer.spec.fronts.tables import BANDS
from gossamer.spec.fronts.words import LEVELS
from gossamer.spec.learners.examples import SPREAD

DESCRIPTION: Final = "By `gossamer models speech`."
_NAME: Final = "the speech model"


@torch.no_grad()
def centre(ear: Ear, talk: Values) -> None:
    """Move the origin of the features to their mean in these windows of running talk.

    One limit serves all commands, and those that resemble ordinary talk set it. Measured from there, the commands that
    do not resemble it get higher cosines, while the others keep theirs.
    """
    ear.output.bias -= ear.eval()(talk)[0].mean(dim=(0, 1))


@torch.no_grad()
def export(ear: Ear, windows: Values) -> bytes:
    """Return a .tflite file; the ranges come from these levels [n, WINDOW, BANDS]."""
    samples = [[window[None, :, None].numpy()] for window in windows]
    graph, ranges = measure_ranges(_graph(ear), samples, _NAME)
    step = float(ear.eval()(windows)[0].square().mean().sqrt()) / float(SPREAD)
    ranges[graph.inputs[0]], ranges[graph.outputs[0]] = LEVELS, (-128 * step, 127 * step)
    whole = to_int8(graph, {tensor: fitted(np.array(ends)) for tensor, ends in ranges.items()})
    return write_marked(stream(fold.fold(shapes.infer(whole)), None, _NAME).graph, DESCRIPTION)


@contextmanager
def embedder(content: bytes) -> Iterator[Embed]:
    """Yield a function that runs an exported model's generated C. Raises ModelError, BuildError."""
    with tempfile.TemporaryDirectory(prefix="gossamer-") as folder:
        path = Path(folder) / "speech.tflite"
        path.write_bytes(content)
        model = runnable(read_backbone(_NAME, path))

        def embed(levels: F32) -> F32:
            inputs = np.rint(levels / model.scale + model.zero_point).clip(-128, 127).astype(np.int8)
            return model(inputs.reshape(1, len(levels), -1))[0, WINDOW // levels.shape[1] :].astype(np.float32)

        yield embed


def frozen(content: bytes) -> Callable[[Values], Values]:
    """Return a function from levels [n, WINDOW, BANDS] to an exported model's features, much faster than its C."""
    constants = constants_of(content)

    def features(levels: Values) -> Values:
        x = levels.clamp(*LEVELS)
        for layer, (weights, biases) in zip(LAYERS, constants, strict=False):
            x = linear(layer.gathered(x), weights, biases).relu()
        return linear(x[:, 0], *constants[-1])

    return features


def constants_of(content: bytes) -> list[tuple[Values, Values]]:
    """Return the weights [out, taps * in] and the biases of each of an exported model's convolutions."""
    convolutions = [operator for operator in parse_model(content, _NAME).operators if operator.kind == "CONV_2D"]
    return [(_real(operator.input(1)).flatten(1), _real(operator.input(2))) for operator in convolutions]


def _real(tensor: Tensor) -> Values:
    assert tensor.data is not None
    return torch.from_numpy((tensor.data * tensor.scaling()[0]).astype(np.float32))


def _graph(ear: Ear) -> Graph:
    net = Layers(Tensor("levels", (1, WINDOW, 1, BANDS), DType.FLOAT32))

    def convolved(x: Tensor, weights: Values, biases: Values, options: ConvOptions) -> Tensor:
        constants = (net.constant(values.numpy(), DType.FLOAT32) for values in (weights[:, :, None], biases))
        return net.add("CONV_2D", [x, *constants], options)

    x = net.source
    for layer, weights, biases in ear.folded():
        if layer.smooths > 1:
            x = net.add("AVERAGE_POOL_2D", [x], PoolOptions(window=(layer.smooths, 1)))
        options = ConvOptions(stride=(layer.stride, 1), dilation=(layer.dilation, 1), activation=Activation.RELU)
        x = convolved(x, weights, biases, options)
    return net.graph(convolved(x, ear.output.weight.detach()[:, None], ear.output.bias.detach(), ConvOptions()))
