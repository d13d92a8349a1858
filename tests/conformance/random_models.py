"""Draw models of every kind of layer from a seed, as an experiment file describes them."""

from __future__ import annotations

import random
from dataclasses import replace
from typing import Any

import numpy as np

from gossamer.experiment._sections import ModelSection, TrainSection
from gossamer.experiment.model_layers import network
from gossamer.spec.constants import Init
from gossamer.spec.nn import F32, Network

Table = dict[str, Any]


class _Drawer:
    """Add layers one by one, and keep the shape that the next one reads."""

    def __init__(self, draw: random.Random, size: tuple[int, int, int]) -> None:
        self.draw = draw
        self.height, self.width, self.channels = size
        self.layers: list[Table] = []
        self.owners: list[str] = []  # names of layers with parameters
        self.count = 1  # of parameters, about

    def add(self, kind: str, **options: Any) -> None:
        self.layers.append({"kind": kind, **options})

    def own(self, kind: str, **options: Any) -> None:
        """Add a layer with parameters; now and then it gets a name."""
        if self.draw.random() < 0.5:
            options["name"] = f"l{len(self.layers)}"
            self.owners.append(options["name"])
        self.add(kind, activation=self.draw.choice(["none", "relu", "relu"]), **options)

    def window(self, most: int = 3) -> tuple[list[int], list[int], str]:
        """Draw a window that fits, and move on by it."""
        draw = self.draw
        padding = draw.choice(["valid", "same"])
        kernel, stride = [], []
        for axis in ("height", "width"):
            n = getattr(self, axis)
            k = draw.randint(1, most if padding == "same" else min(most, n))
            s = draw.choice([1, 1, 2, 3])
            setattr(self, axis, (n - k) // s + 1 if padding == "valid" else (n + s - 1) // s)
            kernel.append(k)
            stride.append(s)
        return kernel, stride, padding

    def divisor(self) -> int:
        return self.draw.choice([n for n in range(1, self.channels + 1) if self.channels % n == 0])

    # --- one layer, or a few that belong together ----------------------------------------------------------------

    def conv(self) -> None:
        groups = self.divisor()
        filters = groups * self.draw.randint(1, max(1, 8 // groups))
        kernel, stride, padding = self.window(4)
        self.own("conv", filters=filters, kernel=kernel, stride=stride, padding=padding, groups=groups)
        self.channels = filters

    def depthwise(self) -> None:
        multiplier = self.draw.randint(1, 2) if self.channels < 8 else 1
        kernel, stride, padding = self.window()
        self.own("depthwise", multiplier=multiplier, kernel=kernel, stride=stride, padding=padding)
        self.channels *= multiplier

    def group_norm(self) -> None:
        self.own("group_norm", groups=self.divisor())

    def pool(self) -> None:
        kind = self.draw.choice(["max_pool", "average_pool"])
        size, stride, padding = self.window()
        self.add(kind, size=size, stride=stride, padding=padding)

    def dropout(self) -> None:
        self.add("dropout", rate=self.draw.choice([0.1, 0.5, 0.0]))

    def residual(self) -> None:
        if not self.layers:
            self.conv()
        name = self.layers[-1].setdefault("name", f"l{len(self.layers) - 1}")
        kernel = [self.draw.randint(1, 3), self.draw.randint(1, 3)]
        self.own("conv", filters=self.channels, kernel=kernel, padding="same")
        if self.draw.random() < 0.5:
            self.group_norm()
        self.layers.append({"kind": "add", "from": name, "activation": self.draw.choice(["none", "relu"])})

    def padded(self) -> None:
        draw = self.draw
        kernel, stride = [draw.randint(2, 4), draw.randint(1, 4)], [draw.randint(1, 3), draw.randint(1, 2)]
        pads = []
        for axis, k, s in zip(("height", "width"), kernel, stride, strict=True):
            n, before = getattr(self, axis), draw.randrange(k)
            pads += [before, draw.randrange(max(0, k - n - before), k)]
            setattr(self, axis, (n + sum(pads[-2:]) - k) // s + 1)
        window = {"stride": stride, "padding": pads}
        match draw.choice(["conv", "conv", "depthwise", "max_pool", "average_pool"]):
            case "conv":
                self.channels = draw.choice([3, 8, 16])
                self.own("conv", filters=self.channels, kernel=kernel, bias=draw.random() < 0.5, **window)
            case "depthwise":
                self.own("depthwise", kernel=kernel, bias=draw.random() < 0.5, **window)
            case kind:
                self.add(kind, size=kernel, **window)

    def norm(self) -> None:
        self.own(self.draw.choice(["batch_norm", "batch_norm", "group_norm"]), epsilon=self.draw.choice([1e-5, 0.01]))

    def activation(self) -> None:
        kind = self.draw.choice(["relu", "relu", "relu6", "hard_swish", "hard_sigmoid", "channel_dropout"])
        options = {"relu": {"slope": self.draw.choice([0.0, 0.2])}, "channel_dropout": {"rate": 0.3}}
        self.add(kind, **options.get(kind, {}))

    def last_name(self) -> str:
        return self.layers[-1].setdefault("name", f"l{len(self.layers) - 1}")

    def fork(self) -> None:
        start = self.last_name()
        self.own("conv", filters=self.channels, kernel=1, bias=False)
        end = self.last_name()
        self.add("branch", **{"from": start})
        self.draw.choice([self.norm, self.activation, self.dropout])()
        self.add(self.draw.choice(["add", "multiply"]), **{"from": end})

    def gate(self) -> None:
        start = self.last_name()
        self.add("global_average_pool")
        self.own("dense", width=self.channels, bias=self.draw.random() < 0.5)
        self.add("hard_sigmoid")
        self.add("multiply", **{"from": start})

    def end(self, classes: int) -> None:
        draw = self.draw
        if draw.random() < 0.25:
            self.add("conv", filters=classes, kernel=1)
            self.add("global_average_pool")
            return
        if draw.random() < 0.3:
            self.add("flatten")
        if draw.random() < 0.4:
            self.own("dense", width=draw.randint(1, 24))
        self.add("dense", width=classes, name="logits")
        self.owners.append("logits")


def random_branching_model(draw: random.Random, size: tuple[int, int, int], classes: int, parts: int = 5) -> Table:
    """Return a [model] with branches, explicit padding, batch normalization and layers without a bias."""
    drawer = _Drawer(draw, size)
    drawer.conv()
    kinds = [drawer.padded, drawer.norm, drawer.activation, drawer.fork, drawer.gate, drawer.dropout, drawer.residual]
    for kind in draw.choices(kinds, [4, 2, 3, 2, 1, 1, 1], k=parts):
        kind()
    drawer.end(classes)
    return {"input": list(size), "layers": drawer.layers}


def branching_network(seed: int, frozen_share: float = 0.3, table: Table | None = None) -> tuple[Network, F32]:
    """Return such a model with three outputs and some frozen layers, and its parameters."""
    draw = random.Random(seed)
    table = table or random_branching_model(draw, (5, 6, 2), 3)
    layers = [{k: tuple(v) if isinstance(v, list) else v for k, v in layer.items()} for layer in table["layers"]]
    model = network(ModelSection(input=(5, 6, 2), layers=tuple(layers)), TrainSection(batch=2, local_steps=1, lr=0.1))
    frozen = {block.layer for block in model.blocks[:-1] if draw.random() < frozen_share}
    model = replace(model, layers=tuple(replace(it, frozen=at in frozen) for at, it in enumerate(model.layers)))
    values = model.initial(seed, Init.HE)
    values += np.random.default_rng(seed).normal(0, 0.15, len(values)).astype(np.float32)
    return Network(model, model.part(values, True)), model.part(values, False)


def random_model(draw: random.Random, size: tuple[int, int, int], classes: int) -> tuple[Table, Any]:
    """Return the keys of [model] that describe it, and train.trainable."""
    drawer = _Drawer(draw, size)
    kinds = [drawer.conv, drawer.depthwise, drawer.group_norm, drawer.pool, drawer.dropout, drawer.residual]
    for kind in draw.choices(kinds, [4, 2, 2, 2, 1, 2], k=draw.randint(1, 5)):
        kind()
    drawer.end(classes)
    owners = sum("activation" in layer and layer["kind"] != "add" for layer in drawer.layers)
    trainable: Any = "all"
    if draw.random() < 0.3:
        trainable = draw.randint(1, max(1, owners))
    elif drawer.owners and draw.random() < 0.2:
        trainable = draw.sample(drawer.owners, draw.randint(1, len(drawer.owners)))
    return {"input": list(size), "layers": drawer.layers}, trainable
