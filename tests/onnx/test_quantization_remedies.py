"""The remedies of `--quantize` keep the float model's function, and bring LiteRT's int8 nearer to ONNX Runtime."""

from __future__ import annotations

import subprocess
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import onnx
import onnxruntime
import pytest
from ai_edge_litert.interpreter import Interpreter, OpResolverType

import gossamer as gs
from gossamer.codegen.formats.write import write
from gossamer.codegen.ir import Array, Graph
from gossamer.codegen.program import compile_graph
from gossamer.codegen.quantization.calibration import Calibrated, Wanted, calibrate
from gossamer.codegen.quantization.equalization import equalize
from gossamer.codegen.quantization.input_scales import normalize_inputs, with_normalizations
from gossamer.codegen.quantization.ranges import choose_ranges, extremes_of, observe
from gossamer.codegen.quantization.samples import Samples
from gossamer.codegen.quantization.simulator import Simulator
from tests.onnx.nets import Net, converted, random_net
from tests.onnx.test_quantization_loss import dense, normal, sound
from tests.outside import outside
from tests.tflite.single import tflite_micro

MEANS, SPREADS = np.float32([101_000, 21, 3.3]), np.float32([900, 4, 0.1])  # Pa, °C and V


def in_float(model: onnx.ModelProto, x: Array) -> Array:
    session = onnxruntime.InferenceSession(model.SerializeToString())
    return np.concatenate([np.moveaxis(session.run(None, {"x": one[None]})[0], 1, -1) for one in x])


def in_int8(content: bytes, x: Array) -> Array:
    """Run a .tflite file on LiteRT, with the scales that LiteRT reads from it; x has the channels first."""
    model = Interpreter(model_content=content, experimental_op_resolver_type=OpResolverType.BUILTIN_REF)
    model.allocate_tensors()
    (given,), (made,), outputs = model.get_input_details(), model.get_output_details(), []
    scales, zero_points = (given["quantization_parameters"][key] for key in ("scales", "zero_points"))
    for one in np.moveaxis(x, 1, -1):
        model.set_tensor(given["index"], np.clip(np.rint(one / scales) + zero_points, -128, 127).astype("i1")[None])
        model.invoke()
        outputs.append(model.get_tensor(made["index"]))
    scale, zero_point = made["quantization"]
    return (np.concatenate(outputs).astype(np.float32) - zero_point) * scale


def snr_db(exact: Array, found: Array) -> float:
    return float(10 * np.log10(exact.var(0).mean() / np.square(found.reshape(exact.shape) - exact).mean()))


def folded(net: Net) -> Graph:
    return compile_graph(converted(net.model())).graph


def gain_db(net: Net, x: Array) -> tuple[float, tuple[str, ...]]:
    """Calibrate on the first half of x. Return the gain on the other half over plain extremes, and the remedies."""
    (given, new), graph = np.split(x, 2), folded(net)
    samples = Samples.of([np.moveaxis(given, 1, -1)[:, None]])
    better, extremes = calibrate(graph, samples, Wanted()), extremes_of(observe(graph, samples.inputs))
    plain = Calibrated(graph, extremes, extremes, samples, better.reference).to_int8()
    before, after = (
        snr_db(in_float(net.model(), new), in_int8(write(one), new))
        for one in (plain, with_normalizations(better.to_int8(), better.normalizations))
    )
    return after - before, better.remedies


def uneven(activation: tuple[Any, ...], width: float = 300) -> Net:
    net, widths = Net([1, 3, 8, 8]), np.float32([width, *[1] * 7]).reshape(-1, 1, 1, 1)
    net.then("Conv", net.weights(8, 3, 3, 3) * widths).then(*activation)
    return net.then("Conv", net.weights(8, 1, 3, 3) / widths, group=8).then("Conv", net.weights(4, 8, 1, 1))


@pytest.mark.parametrize("activation", [("Relu",), ("LeakyRelu",)])
def test_equalization(activation: tuple[Any, ...]) -> None:
    gain, remedies = gain_db(uneven(activation), normal(48, 3, 8, 8))
    assert gain > 20 and "equalization" in remedies


def test_bias_correction() -> None:
    """One large weight makes the steps coarse, and the others all round down."""
    weights = np.full((1, 64), 0.0115, np.float32)
    weights[0, 0] = 1
    gain, remedies = gain_db(Net([1, 64]).then("Gemm", weights, transB=1), 3 + normal(200, 64))
    assert gain > 5 and remedies == ("bias correction",)


def test_balanced_rounding() -> None:
    weights = np.full((1, 1, 7, 7), 0.0115, np.float32)
    weights[0, 0, 3, 3] = 1
    gain, remedies = gain_db(Net([1, 1, 8, 8]).then("Conv", weights), normal(100, 1, 1, 1) + normal(100, 1, 8, 8) / 50)
    assert gain > 6 and "balanced rounding" in remedies


def test_ranges_end_where_an_activation_saturates() -> None:
    net = Net([1, 16])
    net.then("Gemm", net.weights(32, 16) * 30, transB=1).then("Tanh")
    gain, remedies = gain_db(dense(net, 4, 32), np.sign(normal(200, 16)))
    assert gain > 2 and "ranges of least error" in remedies


def test_ranges_leave_out_rare_peaks() -> None:
    net = Net([1, 2, 24, 24]).then("Conv", np.float32([[1, 0], [0, 1]]).reshape(2, 2, 1, 1))
    net.then("Conv", net.weights(2, 2, 1, 1))
    graph, x = folded(net), normal(400, 1, 24, 24, 2)
    x[0, 0, 0, 0, 0] = 12
    inner = graph.operators[0].output
    roomy, tight = choose_ranges(graph, [x], extremes_of(observe(graph, [x])))
    assert roomy[inner][1] >= 12 > tight[inner][1] > 4
    assert all(tight[end] == roomy[end] for end in (*graph.inputs, *graph.outputs))


def test_ranges_leave_room_for_what_few_samples_do_not_show() -> None:
    x = normal(600, 16)
    graph, model = folded(sound()), sound().model()
    samples = Samples.of([x[:16, None]])
    better, extremes = calibrate(graph, samples, Wanted()), extremes_of(observe(graph, samples.inputs))
    plain = replace(better, ranges=extremes)
    before, after = (snr_db(in_float(model, x), in_int8(write(one.to_int8()), x)) for one in (plain, better))
    assert after > before + 2


def test_no_remedy_is_kept_that_does_not_help() -> None:
    weights = np.float32([[127, -64], [5, 127]]) / 128  # int8 holds them exactly
    assert gain_db(Net([1, 2]).then("Gemm", weights, transB=1), normal(100, 2))[1] == ()


@pytest.mark.long
@pytest.mark.parametrize("first", [0, 12])
def test_remedies_keep_the_function_of_random_networks(first: int) -> None:
    changed = 0
    for seed in range(first, first + 12):
        graph = folded(random_net(seed))
        x = normal(24, *graph.inputs[0].shape) * np.resize(SPREADS, graph.inputs[0].shape[-1]) / 100 + 1
        exact = np.stack([outputs[0] for outputs in tflite_micro(graph, [[one] for one in x])])
        normalized, normalizations = normalize_inputs(graph, [x])
        variants = [(graph, x), *((normalized, one.apply(x)) for one in normalizations.values())]
        variants += [(found[0], x)] if (found := equalize(graph, observe(graph, [x]))) else []
        for variant, given in variants:
            assert np.abs(Simulator(variant).run([given])[0] - exact).max() <= 1e-4 * np.abs(exact).max(), seed
        changed += len(variants) - 1
    assert changed >= 3


def series(padding: int = 0) -> tuple[Net, Array]:
    """Return a model that normalizes three sensors itself, and samples."""
    net = Net([1, 3, 12]).then("Sub", MEANS[:, None]).then("Div", SPREADS[:, None])
    net.then("Conv", net.weights(8, 3, 3), pads=[padding] * 2).then("Relu").then("Conv", net.weights(2, 8, 3))
    return net, normal(120, 3, 12) * SPREADS[:, None] + MEANS[:, None]


@pytest.mark.parametrize("padding", [0, 1])
def test_inputs_in_different_units(padding: int) -> None:
    gain, remedies = gain_db(*series(padding))
    assert gain > 25 and "normalized inputs" in remedies


def test_a_split_hard_swish_is_reported_beside_normalized_inputs() -> None:
    spreads = np.float32([40, 1, 1]).reshape(3, 1, 1)
    widths = np.float32([3000, *[0.1] * 7]).reshape(-1, 1, 1, 1)
    net = Net([1, 3, 6, 6]).then("Div", spreads)
    net.then("Conv", net.weights(8, 3, 1, 1) * widths).then("HardSwish")
    net.then("Conv", net.weights(8, 1, 3, 3) / widths, group=8)
    samples = Samples.of([np.moveaxis(normal(60, 3, 6, 6) * spreads, 1, -1)[:, None]])
    calibrated = calibrate(folded(net), samples, Wanted(min_snr_db=25))
    assert "HARD_SWISH" not in [operator.kind for operator in calibrated.graph.operators]
    assert {"split HARD_SWISH", "normalized inputs"} <= set(calibrated.remedies)


def test_a_model_that_works_with_one_scale_keeps_it() -> None:
    net = dense(Net([1, 3]).then("Mul", np.float32([1, 1, 8])), 4, 3)
    assert "normalized inputs" not in gain_db(net, normal(200, 3) / np.float32([1, 1, 8]))[1]


CALLER = """
#include <math.h>
#include <stdalign.h>
#include <stdio.h>
#include "model.h"
int main(void) {
    static const float scales[] = MODEL_IN_SCALES;
    static const int32_t zero_points[] = MODEL_IN_ZERO_POINTS;
    static alignas(16) uint8_t arena[MODEL_ARENA_BYTES];
    int8_t in[MODEL_IN_COUNT], out[MODEL_OUT_COUNT];
    for (float real, c = 0; scanf("%f", &real) == 1;) {
        in[(int)c] = (int8_t)fmaxf(-128, fminf(127, roundf(real / scales[(int)c]) + (float)zero_points[(int)c]));
        if (++c < MODEL_IN_COUNT) continue;
        c = 0;
        model_invoke(in, out, arena);
        for (unsigned k = 0; k < MODEL_OUT_COUNT; k++) printf("%d ", out[k]);
    }
}
"""


@pytest.mark.long
def test_sensors_through_the_header(tmp_path: Path) -> None:
    model, data = (outside(f"quantizer/inputs/sensor_units.{suffix}") for suffix in ("onnx", "npz"))
    assert gs.export(model, out=tmp_path, quantize=data, with_core=True, check=True).warnings == ()
    (tmp_path / "main.c").write_text(CALLER)
    subprocess.run(["cc", *map(str, tmp_path.glob("*.c")), "-lm", "-o", "main"], cwd=tmp_path, check=True)
    x = np.load(data)["x"]
    said = subprocess.check_output([tmp_path / "main"], input=" ".join(map(str, x.flat)), text=True)
    classes = np.array(said.split(), int).reshape(len(x), 3).argmax(1)
    assert np.mean(classes == in_float(onnx.load(model), x).argmax(1)) >= 0.98


@pytest.mark.long
@pytest.mark.parametrize("option", ["stream", "weights_file"])
def test_options_that_need_one_scale(option: str, tmp_path: Path) -> None:
    net, x = series()
    onnx.save(net.model(), tmp_path / "net.onnx")
    assert gs.export(tmp_path / "net.onnx", out=tmp_path, quantize=x, precision="int8", **{option: True}).warnings
    assert "MODEL_IN_SCALE " in (tmp_path / "model.h").read_text()
    calibrated = calibrate(folded(net), Samples.of([np.moveaxis(x, 1, -1)[:, None]]), Wanted())
    scaled = with_normalizations(calibrated.to_int8(), calibrated.normalizations)
    (tmp_path / "scaled.tflite").write_bytes(write(scaled))
    with pytest.raises(gs.GossamerError, match=f"a scale for each channel.*--{option.replace('_', '-')}"):
        gs.export(tmp_path / "scaled.tflite", out=tmp_path, **{option: True})


@pytest.mark.long
def test_uneven_channels_before_a_depthwise_layer(tmp_path: Path) -> None:
    model, data = (outside(f"quantizer/inputs/uneven_channels.{suffix}") for suffix in ("onnx", "npz"))
    assert gs.export(model, out=tmp_path, quantize=data, check=True).warnings == ()
    x = np.load(data)["x"]
    exact, found = in_float(onnx.load(model), x), in_int8((tmp_path / "model.tflite").read_bytes(), x)
    assert 10 * np.log10(np.square(exact).sum() / np.square(found - exact).sum()) >= 38.9
