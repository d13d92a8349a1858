"""Print the modelled cycles of our ESP32-S3 code beside the figures that Espressif publishes for ESP-NN and ESP-DL.

Run: python benchmarks/cycles.py [FOLDER]   (FOLDER holds .tflite files, which are timed as whole models)

Our figures come from the cycle model; the peers' were measured on chips by Espressif. Every output is compared with
tflite-micro. docs/results/speed.md has the results. The comments on the tables below name the published sources.

We have no commit for the README of ESP-NN's development branch, on which its stricter estimates rest. ESP-DL pads both
sides equally, so our 5 x 5 layer uses SAME padding and our 7 x 7 layer a folded PAD. Our layers write to the arena;
writing the caller's buffer adds about 2 cycles per output.
"""

from __future__ import annotations

import argparse
import math
import statistics
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.export import compile_file
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import oracle
from gossamer.codegen.inspection.check import random_inputs
from gossamer.codegen.ir import (
    Activation,
    ConvOptions,
    DenseOptions,
    DType,
    Graph,
    Operator,
    Options,
    Padding,
    PoolOptions,
    Quantization,
    Tensor,
)
from gossamer.codegen.program import Program, Settings, Target, compile_graph
from gossamer.twin_emu.cycles import DEFAULT, IN_RAM, Board, time_model
from gossamer.twin_emu.cycles.board import CLOCK_MHZ
from gossamer.twin_emu.cycles.models import Timing

SETTINGS = Settings(target=Target.ESP32S3, fast_bytes=None)  # as on the command line
# Espressif measured most layers with their tensors in PSRAM, behind the largest data cache.
IN_PSRAM = Settings(target=Target.ESP32S3, psram=True, ram_limit_bytes=16)
PEERS_BOARD = Board(cache_kb=64, line_bytes=64, psram="octal")
MULTIPLYING = CONV, DEPTHWISE, DENSE = "CONV_2D", "DEPTHWISE_CONV_2D", "FULLY_CONNECTED"


@dataclass(frozen=True)
class Case:
    """Describe a published layer; shapes are those of TensorFlow Lite, without the batch."""

    name: str
    kind: str
    source: tuple[int, ...]
    weights: tuple[int, ...]
    published: int  # cycles
    stride: tuple[int, int] = (1, 1)
    padding: Padding = Padding.VALID
    activation: Activation = Activation.NONE
    estimated: int = 0  # cycles of a newer version for which only ratios are published
    pad: int = 0  # pixels on each side that a PAD adds first, where SAME does not give the peer's output shape


# Source: espressif/esp-nn at commit 01fbae5f, docs/performance.md; release 1.5.0 quotes the same speed-ups. The
# estimates divide that page's plain C cycles by the speed-ups that are reported for the development branch.
ESP_NN = (
    Case("1 x 1, 64 to 64, 10 x 10", CONV, (10, 10, 64), (64, 1, 1, 64), 331_008, estimated=123_000),
    Case("1 x 1, 16 to 16, 8 x 8", CONV, (8, 8, 16), (16, 1, 1, 16), 39_022, estimated=17_500),
    Case("depthwise 3 x 3, 16, 18 x 18", DEPTHWISE, (18, 18, 16), (1, 3, 3, 16), 184_176, estimated=88_000),
    Case(
        "depthwise 5 x 5, 4 to 32, 12 x 12",
        DEPTHWISE,
        (12, 12, 4),
        (1, 5, 5, 32),
        372_435,
        padding=Padding.SAME,
        estimated=340_000,
    ),
    Case("dense, 271 to 3", DENSE, (271,), (3, 271), 1_589, estimated=770),
    Case("3 x 3, 16 to 16, stride 2, 8 x 8", CONV, (8, 8, 16), (16, 3, 3, 16), 46_838, (2, 2), Padding.SAME),
    Case("dense, 384 to 512", DENSE, (384,), (512, 384), 171_671),
    Case("dense, 64 to 64, 16 rows", DENSE, (16, 64), (64, 64), 47_009),
    Case("dense, 160 to 32, 48 rows", DENSE, (48, 160), (32, 160), 105_845),
)
# Source: espressif/esp-dl at commit ebda7ce2, operator_performance.md, in microseconds at 240 MHz.
# The estimates take off the most that its pull request 331 gained on a layer of the same kind.
_GAINS = {CONV: 0.13654, DEPTHWISE: 0.12465}
_SAME, _RELU = Padding.SAME, Activation.RELU
ESP_DL = tuple(
    replace(
        case,
        published=case.published * CLOCK_MHZ,
        estimated=round(case.published * CLOCK_MHZ * (1 - _GAINS[case.kind])),
    )
    for case in (
        Case("1 x 1, 16 to 32, 20 x 20", CONV, (20, 20, 16), (32, 1, 1, 16), 422),
        Case("3 x 3, 32 to 16, stride 2, 19 x 23", CONV, (19, 23, 32), (16, 3, 3, 32), 482, (2, 2), _SAME),
        Case("5 x 5, 16 to 32, stride 2, 22 x 22", CONV, (22, 22, 16), (32, 5, 5, 16), 974, (2, 2), _SAME, _RELU),
        Case("3 x 3, 22 to 33, 19 x 23", CONV, (19, 23, 22), (33, 3, 3, 22), 3447, (1, 1), _SAME),
        Case("depthwise 3 x 3, 32, 100 x 50", DEPTHWISE, (100, 50, 32), (1, 3, 3, 32), 5542, activation=_RELU),
        Case(
            "depthwise 7 x 7, 25, 20 x 20", DEPTHWISE, (20, 20, 25), (1, 7, 7, 25), 918, (1, 2), activation=_RELU, pad=2
        ),
    )
)


def tensor(name: str, shape: tuple[int, ...], scales: Any, data: NDArray[Any] | None = None, axis: int = 0) -> Tensor:
    """Return a constant, or an int8 activation with a zero point of -3."""
    scales = np.atleast_1d(np.float32(scales))
    quantization = Quantization(scales, np.full(len(scales), -3 if data is None else 0, np.int32), axis)
    return Tensor(name, shape, DType.INT8 if data is None else DType(data.dtype.name), quantization, data)


def graph_of(case: Case) -> Graph:
    """Make a model of the layer, with random weights and per-channel scales that spread its outputs over int8.

    Copies before and after a convolution put its tensors into the arena, as in a whole model. They are not counted.
    """
    random = np.random.default_rng(0)
    axis = 3 if case.kind == DEPTHWISE else 0
    channels = case.weights[axis]
    deviation = 74 * 74 * math.sqrt(math.prod(case.weights) / channels)  # of a sum of uniform int8 products
    scales = 40 / deviation * 2 ** random.uniform(-0.5, 0.5, 1 if case.kind == DENSE else channels)
    w = tensor("w", case.weights, scales, random.integers(-127, 128, case.weights, np.int8), axis)
    b = tensor("b", (channels,), scales, random.integers(-500, 500, channels, np.int32))
    x = tensor("x", (1, *case.source), 1)
    if case.kind == DENSE:
        y = tensor("y", (math.prod(case.source[:-1]), channels), 1)
        return Graph("layer", [Operator(DENSE, [x, w, b], [y], DenseOptions())], [x], [y])
    size = [length + 2 * case.pad for length in case.source[:2]]
    lost = (0, 0) if case.padding is Padding.SAME else (case.weights[1] - 1, case.weights[2] - 1)
    out = [-(-(length - less) // step) for length, less, step in zip(size, lost, case.stride, strict=True)]
    y, source = tensor("y", (1, *out, channels), 1), replace(x, name="source")
    result, copy = replace(y, name="result"), PoolOptions(Padding.VALID, (1, 1), (1, 1))
    operators = [Operator("MAX_POOL_2D", [x], [source], copy)]
    if case.pad:
        sides = np.array([[0, 0], [case.pad] * 2, [case.pad] * 2, [0, 0]], np.int32)
        padded = tensor("padded", (1, *size, case.source[2]), 1)
        operators.append(
            Operator("PAD", [source, Tensor("sides", (4, 2), DType.INT32, None, sides)], [padded], Options())
        )
        source = padded
    multiplier = channels // case.source[2] if case.kind == DEPTHWISE else 1
    options = ConvOptions(case.padding, case.stride, (1, 1), multiplier, case.activation)
    operators += [Operator(case.kind, [source, w, b], [result], options), Operator("MAX_POOL_2D", [result], [y], copy)]
    return Graph("layer", operators, [x], [y])


def in_int16(graph: Graph) -> Graph:
    """Return a model of `graph_of` with int16 activations of the same ranges."""
    finer = Quantization(np.array([1 / 256], np.float32), np.zeros(1, np.int32))
    tensors: dict[Tensor | None, Tensor] = {}
    for each in (end for operator in graph.operators for end in (*operator.inputs, operator.output) if end):
        if each.data is None:
            tensors[each] = replace(each, dtype=DType.INT16, quantization=finer)
        elif each.name == "b" and each.quantization:
            tensors[each] = tensor("b", each.shape, each.quantization.scales / 256, each.data.astype(np.int64) * 256)
    operators = [
        replace(operator, inputs=[tensors.get(end, end) for end in operator.inputs], outputs=[tensors[operator.output]])
        for operator in graph.operators
    ]
    return Graph("layer", operators, [tensors[graph.inputs[0]]], [tensors[graph.outputs[0]]])


def checked(program: Program, model: bytes, board: Board) -> Timing:
    """Time a program. Exits if an output differs from tflite-micro's."""
    inputs = random_inputs(program.graph, 3)
    timing = time_model(program, board, inputs)
    for ours, theirs in zip(timing.outputs, oracle.run(model, inputs).outputs, strict=True):
        if any(a.tobytes() != b.tobytes() for a, b in zip(ours, theirs, strict=True)):
            raise SystemExit(f"{program.file}: an output differs from tflite-micro")
    return timing


def floor_of(graph: Graph) -> int:
    """Return the cycles that the multiplier alone needs, at 16 products per cycle."""
    layers = [operator for operator in graph.operators if operator.kind in MULTIPLYING]
    return sum(each.output.size * each.input(1).size // each.output.shape[-1] for each in layers) // 16


def layer_cycles(graph: Graph, settings: Settings, board: Board) -> int:
    """Time a model of `graph_of`, without its copies."""
    layers = checked(compile_graph(graph, settings), write(graph), board).layers
    return sum(layer.counts.cycles for layer in layers if layer.call.operator.kind != "MAX_POOL_2D")


def print_layers() -> None:
    """Print a row per published layer. Our leads are over the estimate where there is one."""
    leads = []
    headings = "".join(f"{word:>11}" for word in ("floor", "published", "estimated", "in RAM", "in PSRAM"))
    for peer, cases in (("ESP-NN, commit 01fbae5f", ESP_NN), ("ESP-DL, commit ebda7ce2", ESP_DL)):
        print(f"{peer:<36}{headings}{'leads':>14}")
        for case in cases:
            graph = graph_of(case)
            ours = layer_cycles(graph, SETTINGS, IN_RAM), layer_cycles(graph, IN_PSRAM, PEERS_BOARD)
            leads.append([(case.estimated or case.published) / cycles for cycles in ours])
            counts = floor_of(graph), case.published, case.estimated, *ours
            figures = "".join(f"{count:>11,}" if count else " " * 11 for count in counts)
            print(f"{case.name:<36}{figures}{leads[-1][0]:>7.2f}{leads[-1][1]:>7.2f}", flush=True)
        print()
    for place, some in zip(("RAM", "PSRAM"), zip(*leads, strict=True), strict=True):
        ahead, mean = sum(lead > 1 for lead in some), statistics.geometric_mean(some)
        print(f"in {place}: ahead on {ahead} of {len(some)} layers, by {mean:.2f} in the geometric mean")


def print_int16() -> None:
    """Print the same layers with int16 activations, beside their cycles with int8."""
    print(f"\n{'in internal RAM':<36}{'int8':>11}{'16 x 8':>11}{'ratio':>7}")
    for case in (*ESP_NN, *ESP_DL):
        graph = graph_of(case)
        narrow, wide = (layer_cycles(each, SETTINGS, IN_RAM) for each in (graph, in_int16(graph)))
        print(f"{case.name:<36}{narrow:>11,}{wide:>11,}{wide / narrow:>7.2f}", flush=True)


def print_models(folder: Path) -> None:
    """Print a row per model, with default options."""
    print(f"\n{'model':<36}{'floor':>11}{'in RAM':>11}{'QIO, 32 KB':>11}")
    for path in sorted(folder.glob("*.tflite")):
        program = compile_file(path, SETTINGS)
        if any(
            each.kind != "DEQUANTIZE" and each.outputs[0].dtype is DType.FLOAT32
            for each in program.graph.operators
            if each.outputs
        ):
            print(f"{path.stem:<36}skipped: it computes in float32")  # whose exp and log differ from the C library's
            continue
        cycles = [checked(program, path.read_bytes(), board).counts.cycles for board in (IN_RAM, DEFAULT)]
        print(f"{path.stem:<36}" + "".join(f"{count:>11,}" for count in (floor_of(program.graph), *cycles)), flush=True)


def main() -> None:
    """Print the layers, then the models."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", nargs="?", type=Path, metavar="FOLDER")
    folder = parser.parse_args().folder
    if folder and not any(folder.glob("*.tflite")):
        parser.error(f"{folder} holds no .tflite file")
    print_layers()
    print_int16()
    if folder:
        print_models(folder)


if __name__ == "__main__":
    main()
