"""Normalization layers in int8, and a trained detector from its run to boxes."""

from __future__ import annotations

import re
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import host, oracle
from gossamer.codegen.inspection.accuracy import quantize
from gossamer.codegen.program import compile_graph
from gossamer.codegen.quantization.quantize import quantize_network
from gossamer.spec.constants import LayerKind
from gossamer.spec.nn import Layer, forward
from tests.tflite.test_quantize import CONV, ROOT, network

NORM = LayerKind.NORM


@pytest.mark.long
def test_normalization_in_int8_is_near_its_floats_and_equal_to_tflite_micro() -> None:
    on_grid = (Layer(NORM, groups=3), CONV, Layer(NORM, relu=True, groups=4), Layer(LayerKind.ADD, source=1))
    dense = (Layer(NORM, groups=1), Layer(LayerKind.DENSE, outputs=24), Layer(NORM, groups=2))
    net, flat = network((*on_grid, *dense))
    draw = np.random.default_rng(0)
    for block in net.model.blocks:
        if net.model.layers[block.layer].kind is NORM:
            flat[block.at : block.at + block.size] = draw.uniform(-1.5, 1.5, block.size)
    samples = (draw.random((40, 432)) * draw.uniform(0.3, 1, (40, 1))).astype(np.float32)
    graph = quantize_network(net, flat, samples, "net")
    (model,), (tensor,), (output,) = host.build([compile_graph(graph)]), graph.inputs, graph.outputs
    inputs = [[quantize(row, tensor).reshape(tensor.shape)] for row in (*samples, np.zeros(432, np.float32))]
    found = np.stack([model.invoke(given)[0][0] for given in inputs])
    exact = forward(net, flat[:, None], samples.T[:, :, None])[..., 0].T
    assert np.abs((found[:-1].astype(np.float32) - output.zero_point) * output.scale - exact).max() < 0.03 * np.ptp(
        exact
    )
    assert np.array_equal(found, [theirs[0][0] for theirs in oracle.run(write(graph), inputs).outputs])


@pytest.mark.long
def test_the_example_learns_and_keeps_its_f1_in_int8(tmp_path: Path) -> None:
    run = gs.run(ROOT / "examples" / "shapes_fomo.toml", out=tmp_path / "run", show=False)
    assert run.metric.label == "F1" and run.final_score.min() > 0.93
    report = gs.export(run, out=tmp_path / "c", name="shapes", check=True).report
    before, after = map(float, re.findall(r"float ([\d.]+)%, int8 ([\d.]+)%", report)[0])
    assert before == pytest.approx(100 * run.final_score[0], abs=0.01) and abs(after - before) < 1.5
    assert "normalization layers run in float32" in report
    boxes = gs.export(run, out=tmp_path / "main", camera="0..1", boxes="fomo")
    assert "3 classes" in boxes.report
