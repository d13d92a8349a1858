"""The experiments on which benchmarks/cycle_table.py fits the clock's table, and those on which it judges it.

The first are random models on generated data. The others are networks that people use, and share nothing with them.
"""

from __future__ import annotations

import random
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np

from gossamer.errors import GossamerError
from gossamer.experiment import load_experiment
from gossamer.job import Job
from gossamer.preparing import prepare
from gossamer.spec.nn import Model
from gossamer.timing.calibration import BASE, HELD_OUT

ROOT = Path(__file__).parents[1]
CLASSES = 5
PRODUCTS_MAX = 400_000  # A random model has at most about so many in a step, so that it is quick to measure.
SHAPES = [(8, 8, 1), (12, 12, 3), (6, 6, 4), (16, 10, 1), (32, 1, 3), (4, 4, 16), (10, 10, 2), (5, 5, 8)]
WIDTHS = [3, 4, 6, 8, 8, 10, 12, 16, 16, 20, 24, 32]
ACTIVATIONS = ["relu", "relu6", "hard_swish", "hard_sigmoid", "sigmoid", "tanh"]
OPTIMIZERS = [
    [],
    ["train.momentum=0.9"],
    ["train.weight_decay=0.01"],
    ["train.momentum=0.9", "train.weight_decay=0.01"],
    ["train.optimizer=adam"],
    ["train.optimizer=adam"],
]

Layer = dict[str, Any]


def layer(kind: str, **options: Any) -> Layer:
    """Return a layer's table."""
    return {"kind": kind, **options}


def layers_option(layers: list[Layer]) -> str:
    """Return the option that gives a model these layers."""
    tables = (
        ", ".join(f"{key}={str(value).lower() if value is False else repr(value)}" for key, value in own.items())
        for own in layers
    )
    return f"model.layers=[{', '.join(f'{{{table}}}' for table in tables)}]"


def data_options(folder: Path, shape: tuple[int, ...], density: float, is_float: bool) -> list[str]:
    """Write samples whose neighbouring values are alike, and return the options that read them."""
    path = folder / f"{'x'.join(map(str, shape))}-{density}-{is_float}.npz"
    draw = np.random.default_rng(1)
    labels = np.arange(200) % CLASSES
    values = draw.normal(size=(CLASSES, *shape))[labels] + draw.normal(size=(len(labels), *shape))
    values += np.roll(values, 1, axis=1) + np.roll(values, 1, axis=2)
    if density < 1 or not is_float:
        values = np.maximum(values - np.quantile(values, 1 - density), 0)
    values /= np.abs(values).max()
    features = values.astype(np.float32) if is_float else np.ceil(255 * values).astype(np.uint8)
    np.savez(path, x=features, y=labels)
    return [f"data.file={str(path)!r}", *(['data.scaling="none"'] if is_float else [])]


def experiment_file(folder: Path) -> Path:
    """Write an experiment that lacks only its data and its model."""
    text = BASE.read_text("utf-8").replace('set = "digits"\n', "").replace("layers = [64, 24, 10]", 'init = "he"')
    (path := folder / "generated.toml").write_text(text.replace("test_fraction = 0.1", "test_fraction = 0.4"), "utf-8")
    return path


def _random_layers(draw: random.Random, shape: tuple[int, int, int]) -> Iterator[Layer]:
    """Yield a few stages, each of which is a convolution and some of what may follow one."""

    def relu() -> dict[str, str]:
        return {"activation": "relu"} if draw.random() < 0.6 else {}

    def size(side: int) -> list[int]:
        return [side, min(side, shape[1])]

    for stage in range(draw.randint(1, 3)):
        width, after = draw.choice(WIDTHS), draw.choice(["", "", "group_norm", "batch_norm", "activation"])
        window = {"kernel": size(draw.choice([1, 3, 3, 3, 5])), "padding": draw.choice(["same", "same", "valid"])}
        window |= {"stride": size(draw.choice([1, 1, 2]))} | ({} if after else relu())
        window |= {"bias": False} if "norm" in after and draw.random() < 0.5 else {}
        groups = {"groups": 2} if stage and draw.random() < 0.1 else {}
        is_depthwise = stage > 0 and draw.random() < 0.4
        yield layer("depthwise", **window) if is_depthwise else layer("conv", filters=width, **window, **groups)
        if after == "group_norm":
            yield layer(after, groups=draw.choice([1, 2, 4]), **relu())
        elif after == "batch_norm":
            yield layer(after, **relu())
        if after == "activation" or (after and draw.random() < 0.3):
            yield layer(draw.choice(ACTIVATIONS))
        extra, name = draw.random(), f"stage{stage}"
        if extra < 0.3:
            pool = {"size": size(2)} if draw.random() < 0.7 else {"size": size(3), "stride": size(draw.choice([1, 2]))}
            yield layer(draw.choice(["max_pool", "average_pool"]), **pool)
        elif extra < 0.42:
            yield layer(draw.choice(["dropout", "channel_dropout"]), rate=draw.choice([0.1, 0.3]))
        elif extra < 0.54:
            yield layer("conv", filters=width, kernel=1, name=name, **relu())
            yield layer("depthwise", kernel=size(3), padding="same")
            yield layer("add", **{"from": name}, **relu())
        elif extra < 0.66:
            yield layer("conv", filters=width, kernel=1, name=name, **relu())
            yield from (layer("global_average_pool"), layer("dense", width=width))
            yield from (layer("hard_sigmoid"), layer("multiply", **{"from": name}))
        elif extra < 0.74:
            yield layer("conv", filters=width, kernel=1, name=name, **relu())
            yield layer("depthwise", kernel=size(3), padding="same", name=f"main{stage}")
            yield from (layer("branch", **{"from": name}), layer("conv", filters=width, kernel=1))
            yield layer("add", **{"from": f"main{stage}"})
    if draw.random() < 0.4:
        yield layer("global_average_pool")
    if draw.random() < 0.35:
        yield layer(
            "dense", width=draw.choice([12, 24, 40]), **relu(), **({"bias": False} if draw.random() < 0.2 else {})
        )
    yield layer("dense", width=CLASSES)


def _random_options(draw: random.Random, folder: Path, is_perceptron: bool) -> list[str]:
    batch = draw.choice([1, 2, 5, 8, 12, 24] if is_perceptron else [2, 3, 4, 6])
    options = [f"train.batch={batch}", f"data.test_max={batch + draw.randint(1, 3)}", *draw.choice(OPTIMIZERS)]
    options += ["train.local_steps=1", "train.lr=0.005"]
    shape = draw.choice(SHAPES)
    options += data_options(folder, shape, draw.choice([0.2, 0.5, 1.0, 1.0]), draw.random() < 0.5)
    if not is_perceptron:
        return [*options, f"model.input={list(shape)}", layers_option(list(_random_layers(draw, shape)))]
    inputs, is_autoencoder = int(np.prod(shape)), draw.random() < 0.2
    hidden = [draw.choice([7, 12, 16, 24, 33, 48]) for _ in range(draw.randint(is_autoencoder, 2))]
    options += ["train.task=autoencoder"] if is_autoencoder else []
    return [*options, f"model.layers={[inputs, *hidden, inputs if is_autoencoder else CLASSES]}"]


def fitted_cases(folder: Path, count: int) -> Iterator[Job]:
    """Yield the same random experiments on every call. A fifth of them have perceptrons."""
    file = experiment_file(folder)
    for number in range(count):
        draw = random.Random(number)
        while True:
            try:
                experiment = load_experiment(file, _random_options(draw, folder, is_perceptron=number % 5 == 0))
            except GossamerError:  # Its windows or its groups do not fit.
                continue
            if _products(experiment.network) * experiment.train.batch <= PRODUCTS_MAX:
                break
        yield prepare(experiment)


def _products(model: Model) -> int:
    return sum(block.weights * model.shapes[block.layer + 1].numbers // block.outputs for block in model.blocks)


def _normalized(window: Layer, activation: str = "relu", **options: str) -> list[Layer]:
    """Return a convolution without a bias, a batch normalization, and any activation."""
    layers = [window | {"padding": "same", "bias": False}, layer("batch_norm")]
    if activation == "relu":
        layers[-1]["activation"] = activation
    elif activation:
        layers.append(layer(activation))
    layers[-1] |= options
    return layers


def _networks() -> Iterator[tuple[str, tuple[int, int, int], list[Layer]]]:
    """Yield small forms of well-known networks, without their heads."""
    separable = [*_normalized(layer("depthwise", kernel=3)), *_normalized(layer("conv", filters=48, kernel=1))]
    stem = _normalized(layer("conv", filters=48, kernel=[10, 4], stride=2))
    yield "DS-CNN", (25, 10, 1), [*stem, *separable, *separable, layer("dropout", rate=0.2)]
    residual = _normalized(layer("conv", filters=16, kernel=3), name="stem")
    residual += [
        *_normalized(layer("conv", filters=16, kernel=3)),
        *_normalized(layer("conv", filters=16, kernel=3), ""),
    ]
    residual.append(layer("add", activation="relu", name="block", **{"from": "stem"}))
    residual += _normalized(layer("conv", filters=32, kernel=3, stride=2), "", name="main")
    residual += [layer("branch", **{"from": "block"}), layer("conv", filters=32, kernel=1, stride=2)]
    yield "ResNet", (14, 14, 3), [*residual, layer("add", activation="relu", **{"from": "main"})]
    for name, activation in ("MobileNetV2", "relu6"), ("MobileNetV3", "hard_swish"):
        block = _normalized(layer("conv", filters=16, kernel=3, stride=2), activation, name="stem")
        block += _normalized(layer("conv", filters=64, kernel=1), activation)
        block += _normalized(layer("depthwise", kernel=3 if activation == "relu6" else 5), activation, name="wide")
        if activation == "hard_swish":
            block += [
                layer("global_average_pool"),
                layer("dense", width=16, activation="relu"),
                layer("dense", width=64),
            ]
            block += [layer("hard_sigmoid"), layer("multiply", **{"from": "wide"}), layer("channel_dropout", rate=0.1)]
        block += [*_normalized(layer("conv", filters=16, kernel=1), ""), layer("add", **{"from": "stem"})]
        yield name, (20, 20, 3), block
    series = [layer("conv", filters=18, kernel=[7, 1]), layer("relu", slope=0.1), layer("max_pool", size=[2, 1])]
    yield "CNN over time", (100, 1, 6), [*series, layer("conv", filters=36, kernel=[5, 1]), layer("tanh")]


def held_out_cases(folder: Path) -> Iterator[tuple[str, Job]]:
    """Yield experiments that fit nothing, with their names."""

    def job(file: Path, *options: str) -> Job:
        return prepare(load_experiment(file, options))

    for name, options in HELD_OUT.items():
        yield name, job(BASE, *options, "data.test_max=40")
    for name in "digits_gist", "digits_cnn":
        yield name, job(ROOT / f"examples/{name}.toml", "data.test_max=64", "train.local_steps=5")
    brief = ("train.batch=2", "train.local_steps=1", "data.test_max=3")
    yield "shapes_fomo", job(ROOT / "examples/shapes_fomo.toml", *brief)
    file = experiment_file(folder)
    brief = ("train.batch=3", "train.local_steps=1", "data.test_max=4", "train.lr=0.01")
    for name, shape, density in ("mobilenet_v1", (24, 24, 3), 1.0), ("lenet5", (28, 28, 1), 0.2):
        named = [f"model.architecture={name}", f"model.input={list(shape)}", f"model.classes={CLASSES}"]
        named += ["model.width=0.25"] if name == "mobilenet_v1" else []
        yield name, job(file, *data_options(folder, shape, density, False), *named, *brief)
    for name, shape, layers in _networks():
        whole = layers_option([*layers, layer("global_average_pool"), layer("dense", width=CLASSES)])
        yield name, job(file, *data_options(folder, shape, 1.0, True), f"model.input={list(shape)}", whole, *brief)
