"""Count the instructions of the zoo's models on the emulated ESP32-S3-class processor, beside plain loops.

Run: python benchmarks/inference_emulated.py [MODEL...]   (names of the zoo, or .tflite files that take int8)

Plain are the convolutions and dense layers as tflite-micro's reference kernels have them (inference_plain.h), compiled
with the same compiler and flags and run on the same shapes and weights; what else a model has (pools, softmax, ...)
counts for ours only. "vectors" is the C and assembly of --target esp32s3, whose vector instructions the emulated
processor carries out. Instructions of an emulator are not cycles of a board: nothing here waits for memory.

Then it counts single layers of the shapes for which ESP-NN publishes cycles on an ESP32-S3. The two units differ: a
board takes more cycles than instructions, so docs/models/codegen.md compares these layers in modelled cycles.
"""

from __future__ import annotations

import argparse
import tempfile
from pathlib import Path

import numpy as np

from gossamer.codegen._inspection.check import random_inputs
from gossamer.codegen.export import compile_file
from gossamer.codegen.ir import (
    ConvOptions,
    DenseOptions,
    DType,
    Graph,
    Operator,
    Options,
    Padding,
    Quantization,
    Tensor,
)
from gossamer.codegen.program import Program, Settings, Target, compile_graph
from gossamer.models import zoo
from gossamer.twin_emu._checks.inference import run_model, run_sources
from gossamer.twin_emu._checks.model_check import SAMPLES_MOST

HERE = Path(__file__).parent
INPUTS = 2
HEADINGS = "products        plain            C      vectors  a product  times fewer"
KERNELS = {"CONV_2D": "plain_conv", "DEPTHWISE_CONV_2D": "plain_depthwise", "FULLY_CONNECTED": "plain_dense"}


def parameters(operator: Operator) -> tuple[dict[str, int], int]:
    """Return the fields of plain_t, and how many products a plain layer adds up, borders included."""
    weights, found = operator.input(1).shape, operator.output.shape
    if operator.kind == "FULLY_CONNECTED":
        return {"in_channels": weights[1], "out_channels": weights[0]}, weights[0] * weights[1]
    options, given = operator.options_as(ConvOptions), operator.input(0).shape
    fields = {"multiple": options.depth_multiplier}
    for at, (size, length, step) in enumerate((("height", "y", 0), ("width", "x", 1))):
        fields |= {f"in_{size}": given[1 + at], f"out_{size}": found[1 + at], size: weights[1 + at]}
        fields[f"stride_{length}"] = stride = options.stride[step]
        needed = (found[1 + at] - 1) * stride + weights[1 + at] - given[1 + at]
        fields[f"pad_{length}"] = max(needed, 0) // 2 if options.padding is Padding.SAME else 0
    fields |= {"in_channels": given[3], "out_channels": found[3]}
    depth = 1 if operator.kind == "DEPTHWISE_CONV_2D" else given[3]
    return fields, int(np.prod(found)) * weights[1] * weights[2] * depth


def plain_source(program: Program) -> tuple[str, int]:
    """Write a model's convolutions and dense layers as calls of plain loops; returns also their products."""
    lines, calls, products = ['#include "plain.h"', '#include "inference_plain.h"'], [], 0
    most = max(tensor.bytes for tensor in program.graph.tensors() if tensor.data is None)
    lines.append(f"static int8_t buffer[2][{most}];")
    for number, operator in enumerate(program.graph.operators):
        if operator.kind not in KERNELS:
            continue
        fields, count = parameters(operator)
        products += count
        weights = operator.constant(1).reshape(-1).tolist()
        values = ", ".join(
            f".{name} = {value}" for name, value in (fields | {"in_offset": 3, "out_offset": -5}).items()
        )
        lines.append(f"static const int8_t weights{number}[] = {{{', '.join(map(str, weights))}}};")
        lines.append(f"static const int32_t bias{number}[{fields['out_channels']}] = {{1}};")
        lines.append(f"static const plain_t layer{number} = {{{values}}};")
        side = len(calls) % 2
        given = [f"&layer{number}", f"buffer[{side}]" if calls else "in", f"weights{number}", f"bias{number}"]
        calls.append(f"    {KERNELS[operator.kind]}({', '.join(given)}, buffer[{1 - side}]);")
    used = {KERNELS[operator.kind] for operator in program.graph.operators if operator.kind in KERNELS}
    unused = [f"    (void){name};" for name in sorted(set(KERNELS.values()) - used)]
    lines += ["void plain_invoke(const int8_t *in, int8_t *out)", "{", *unused, *calls]
    lines += [f"    out[0] = buffer[{len(calls) % 2}][0];", "}"]
    return "\n".join(lines) + "\n", products


def compare(program: Program, vectors: Program, inputs: np.ndarray) -> tuple[int, float, float, float]:
    """Return the products of a model, and the instructions of one invocation: plain, portable C, with vectors."""
    ours, chips = run_model(program, inputs).instructions, run_model(vectors, inputs).instructions
    with tempfile.TemporaryDirectory() as folder:
        source, products = plain_source(program)
        (Path(folder) / "plain.c").write_text(source)
        (Path(folder) / "plain.h").write_text(
            "#include <stdint.h>\nvoid plain_invoke(const int8_t *in, int8_t *out);\n"
        )
        (Path(folder) / "inference_plain.h").write_text((HERE / "inference_plain.h").read_text())
        invoke = (
            '#include "plain.h"\n#define JOB_INVOKE(in, out, arena) ((void)(arena), plain_invoke(in, out))\n'
            "#define JOB_ARENA_BYTES 1\n"
        )
        plain = run_sources(Path(folder), [Path(folder) / "plain.c"], invoke, inputs, 1).instructions
    return products, plain, ours, chips


def row(name: str, products: int, plain: float, ours: float, vectors: float) -> str:
    """Lay out what was found."""
    return (
        f"{name:<24} {products:>10,} {plain:>12,.0f} {ours:>12,.0f} {vectors:>12,.0f}"
        f" {vectors / products:>10.2f} {ours / vectors:>12.1f}"
    )


# --- single layers ----------------------------------------------------------------------------------------------------

# Name, input, weights as TensorFlow Lite has them, and padding.
# Source: the table of kernels in the README of ESP-NN 1.2.3, and its tests/src/convolution_test.c.
LAYERS = (
    ("1 x 1, 64 to 64", (1, 10, 10, 64), (64, 1, 1, 64), Padding.VALID),
    ("1 x 1, 16 to 16", (1, 8, 8, 16), (16, 1, 1, 16), Padding.VALID),
    ("depthwise 3 x 3, 16", (1, 18, 18, 16), (1, 3, 3, 16), Padding.VALID),
    ("depthwise 5 x 5, 4 to 32", (1, 12, 12, 4), (1, 5, 5, 32), Padding.SAME),
    ("dense, 271 to 3", (1, 271), (3, 271), Padding.VALID),
)


def constant(name: str, data: np.ndarray, scales: np.ndarray, axis: int = 0) -> Tensor:
    """Return a constant with a scale, or one for each index of an axis."""
    quantization = Quantization(scales.astype(np.float32), np.zeros(len(scales), np.int32), axis)
    return Tensor(name, data.shape, DType(data.dtype.name), quantization, data)


def activation(name: str, shape: tuple[int, ...], scale: float) -> Tensor:
    """Return an int8 tensor that is computed."""
    return Tensor(name, shape, DType.INT8, Quantization(np.array([scale], np.float32), np.array([-3], np.int32)))


def layer(given: tuple[int, ...], weights: tuple[int, ...], padding: Padding, target: Target) -> Program:
    """Compile a model of one layer, with random weights."""
    random = np.random.default_rng(0)
    if len(weights) == 2:
        kind, options, out, channels = "FULLY_CONNECTED", DenseOptions(), (1, weights[0]), weights[0]
    else:
        depthwise = weights[0] == 1
        kind, channels = ("DEPTHWISE_CONV_2D", weights[3]) if depthwise else ("CONV_2D", weights[0])
        options: Options = ConvOptions(padding, depth_multiplier=channels // given[3] if depthwise else 1)
        lost = (0, 0) if padding is Padding.SAME else (weights[1] - 1, weights[2] - 1)
        out = (1, given[1] - lost[0], given[2] - lost[1], channels)
    x, y = activation("x", given, 0.02), activation("y", out, 0.2)
    axis = 3 if kind == "DEPTHWISE_CONV_2D" else 0
    scales = np.full(1 if len(weights) == 2 else channels, 0.01)
    w = constant("w", random.integers(-127, 128, weights, np.int8), scales, axis)
    b = constant("b", random.integers(-500, 500, channels, np.int32), 0.02 * scales)
    return compile_graph(
        Graph("layer", [Operator(kind, [x, w, b], [y], options)], [x], [y]), Settings(target=target), "layer"
    )


def main() -> None:
    """Print one row a model, then one row a layer."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("models", nargs="*", default=list(zoo.names()), metavar="MODEL")
    print(f"{'model':<24} {HEADINGS}")
    for name in parser.parse_args().models:
        entry = None if name.endswith(".tflite") else zoo.get(name)
        programs = [compile_file(entry.tflite if entry else Path(name), Settings(target=target)) for target in Target]
        if entry:
            inputs = np.load(entry.inputs)["x"][:INPUTS]
        else:  # as `gossamer codegen --check`
            inputs = np.array(random_inputs(programs[0].graph, SAMPLES_MOST))
        print(row(Path(name).stem, *compare(*programs, inputs)), flush=True)
    print(f"\n{'layer':<24} {HEADINGS}")
    for name, given, weights, padding in LAYERS:
        inputs = np.random.default_rng(1).integers(-128, 128, (INPUTS, *given[1:]), np.int8)
        programs = [layer(given, weights, padding, target) for target in Target]
        print(row(name, *compare(*programs, inputs)), flush=True)


if __name__ == "__main__":
    main()
