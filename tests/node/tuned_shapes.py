"""Random models of the layers that tuned builds compute in blocks or lists, with their gradients from numpy."""

from __future__ import annotations

import random
from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from gossamer.experiment._sections import ModelSection, TrainSection
from gossamer.experiment.model_layers import network
from gossamer.spec.constants import Init
from gossamer.spec.nn import F32, Dropout, Network
from gossamer.spec.nn.train import train_batch
from tests.node.naive_nn import Shape

Table = dict[str, Any]
BATCH = 2
CHANNELS = (1, 3, 8, 8, 8, 12, 16, 16, 24, 32)  # whole blocks, a part of one, and both
SPECIAL = (np.inf, np.nan, -0.0, 3e38)
# Its activations are large enough to be taken in bands of rows.
LARGE: tuple[Shape, list[Table]] = (
    (33, 34, 1),
    [
        {"kind": "conv", "filters": 8, "kernel": 1, "activation": "relu"},
        {"kind": "depthwise", "kernel": (3, 2), "stride": (2, 1), "padding": "same", "activation": "none"},
        {"kind": "group_norm", "groups": 2, "activation": "relu"},
        {"kind": "conv", "filters": 24, "kernel": (2, 1), "padding": "same", "activation": "relu"},
        {"kind": "depthwise", "kernel": 2, "stride": (3, 2), "padding": "same", "activation": "none"},
    ],
)


def _window(draw: random.Random, size: list[int], kernels: tuple[int, ...]) -> Table:
    """Draw a window with any padding, and change `size` to that of its output."""
    kernel, stride = draw.choices(kernels, k=2), draw.choices((1, 1, 1, 1, 2, 3), k=2)
    pads: list[int] = []
    for axis in range(2):
        before = draw.randrange(kernel[axis])
        after = draw.randrange(max(0, kernel[axis] - size[axis] - before), kernel[axis])
        size[axis] = (size[axis] + before + after - kernel[axis]) // stride[axis] + 1
        pads += [before, after]
    return {"kernel": tuple(kernel), "stride": tuple(stride), "padding": tuple(pads)}


def _layers(draw: random.Random, shape: Shape) -> list[Table]:
    size, channels = list(shape[:2]), shape[2]
    layers: list[Table] = []
    for kind in ["conv", *draw.choices(["conv", "depthwise", "group_norm", "batch_norm", "relu", "relu6"], k=4)]:
        layer: Table = {"kind": kind, "name": f"l{len(layers)}", "activation": draw.choice(["none", "relu"])}
        before = *size, channels
        if kind == "conv":
            channels = draw.choice(CHANNELS)
            layer |= {"filters": channels, "bias": draw.random() < 0.6, **_window(draw, size, (1, 1, 1, 2, 3))}
        elif kind == "depthwise":
            layer |= {"bias": draw.random() < 0.6, **_window(draw, size, (1, 2, 3, 3, 3, 5, 6))}
        elif kind == "group_norm":
            layer["groups"] = draw.choice([n for n in range(1, channels + 1) if channels % n == 0])
        elif kind != "batch_norm":
            del layer["activation"]
        layers.append(layer)
        if len(layers) > 1 and before == (*size, channels) and draw.random() < 0.4:
            layers.append({"kind": "add", "name": f"l{len(layers)}", "from": layers[-2]["name"]})
    return layers


@dataclass
class Drawn:
    """Hold a model and a batch, with the names that `nn_cases.Samples` has for them."""

    network: Network
    w: F32
    stored: F32
    batch = BATCH
    feature_type = 1  # floats
    rows = np.arange(BATCH, dtype=np.uint16)
    labels = np.arange(BATCH, dtype=np.uint8)

    @property
    def frozen(self) -> F32:
        return self.network.frozen

    def expected(self) -> F32:
        """Return the loss and then the gradient."""
        dropout = Dropout(0, 0, 0, np.array([0]))
        with np.errstate(all="ignore"):
            done = train_batch(self.network, self.w[:, None], self.stored.T[:, :, None], self.labels[:, None], dropout)
        return np.concatenate([done.loss, done.gradient[:, 0]])


def drawn_model(seed: int) -> Drawn:
    """Draw a model. Seed 0 gives the large one, and every fifth has a number that a skipped product would hide."""
    draw = random.Random(seed)
    shape = draw.randint(1, 6), draw.randint(1, 7), draw.choice([1, 3, 8])
    shape, layers = (shape, _layers(draw, shape)) if seed else LARGE
    return _completed(shape, layers, seed, draw)


def listed_model(seed: int) -> Drawn:
    """Draw a convolution whose input or gradient is mostly zero, on a picture that may outgrow a list of terms."""
    draw = random.Random(seed)
    size = list(draw.choice([(4, 4), (5, 7), (19, 3), (37, 1), (9, 13), (2, 83)]))
    shape = size[0], size[1], 1
    first = {"kind": "conv", "filters": draw.choice([3, 4, 8, 8, 16]), "kernel": 1, "activation": "relu"}
    second = {"kind": "conv", "filters": draw.choice([8, 16, 16, 24, 10]), "bias": draw.random() < 0.7}
    layers = [first, second | {"activation": "none"} | _window(draw, size, (1, 2, 3, 3, 3, 4))]
    pool = {"kind": "average_pool", "size": 2, "padding": "same"}
    relu = {"kind": "relu"}  # Its gradient has zeros of both signs.
    return _completed(
        shape, layers + draw.choice([[], [relu], [pool, relu], [pool | {"kind": "max_pool"}]]), seed, draw
    )


def long_filter_model(seed: int) -> Drawn:
    """Draw a convolution with ReLU whose input is sparse, yet has too many terms in a window for one list."""
    layer = {"kind": "conv", "filters": (8, 10, 16)[seed % 3], "kernel": 3, "padding": "same", "activation": "relu"}
    drawn = _completed((4, 4, 64), [layer | {"bias": seed % 2 == 0}], 0, random.Random(seed))
    numbers = np.random.default_rng(seed)
    drawn.stored[:] = numbers.normal(0, 2, drawn.stored.shape) * (numbers.random(drawn.stored.shape) < 0.12)
    return drawn


def _completed(shape: Shape, layers: list[Table], seed: int, draw: random.Random) -> Drawn:
    """Add a head to the layers, and draw the weights and a batch."""
    numbers = np.random.default_rng(seed)
    tables: Any = (*layers, {"kind": "global_average_pool"}, {"kind": "dense", "width": 3})
    model = network(ModelSection(input=shape, layers=tables), TrainSection(batch=2, local_steps=1, lr=0.1))
    frozen = {block.layer for block in model.blocks[:-1] if seed and draw.random() < 0.1}
    model = replace(model, layers=tuple(replace(it, frozen=at in frozen) for at, it in enumerate(model.layers)))
    values = model.initial(seed, Init.HE)
    values += numbers.normal(0, 0.15, len(values)).astype(np.float32)
    x = numbers.normal(0, 2, (BATCH, model.input.numbers)).astype(np.float32)
    x[numbers.random(x.shape) < draw.choice([0, 0.5, 0.9])] = draw.choice([0.0, -0.0])
    if seed % 5 == 4:
        spoiled = draw.choice([values, x.reshape(-1)])
        spoiled[draw.randrange(len(spoiled))] = draw.choice(SPECIAL)
    return Drawn(Network(model, model.part(values, True)), model.part(values, False), x)
