"""The vector unit's layers in place and row by row, on the emulated chip, against tflite-micro."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

import numpy as np
import pytest

from gossamer.codegen.esp32s3.cores import Split
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import oracle
from gossamer.codegen.program import Program, Settings, Target, compile_graph
from gossamer.codegen.rows.strips import Strip
from gossamer.twin_emu.cycles import DEFAULT, time_model
from tests.emu.on_chip import run_together
from tests.tflite.cameras import camera_net, inverted_residuals, limited
from tests.tflite.single import random_inputs

pytestmark = pytest.mark.long


def agree(seeds: Sequence[int], offset: int = 3) -> list[Program]:
    graphs = [camera_net(seed) for seed in seeds]
    programs = [
        limited(graph, (0, 0.4, 1)[seed % 5 % 3], Settings(f"net{seed}", target=Target.ESP32S3))
        for seed, graph in zip(seeds, graphs, strict=True)
    ]
    inputs = [random_inputs(graph, 1) for graph in graphs]
    answers = oracle.run_many([(write(graph), sets) for graph, sets in zip(graphs, inputs, strict=True)])
    row = np.concatenate([sets[0][0].reshape(-1) for sets in inputs])
    (found,) = run_together(programs, row[np.newaxis], offset, is_windowed=False)
    for seed, answer in zip(seeds, answers, strict=True):
        expected = np.concatenate([output.reshape(-1) for output in answer.outputs[0]])
        assert np.array_equal(found[: len(expected)], expected), seed
        found = found[len(expected) :]
    return programs


@pytest.mark.slow
def test_random_networks() -> None:
    calls = [call for program in agree(range(1, 11)) for call in program.calls]
    assert any(isinstance(call, Strip) and call.slide for call in calls)


def test_half_the_ram_costs_little_and_combines_with_two_cores() -> None:
    graph = inverted_residuals(side=48)
    inputs = random_inputs(graph, 2)
    expected = oracle.run(write(graph), inputs).outputs
    whole = compile_graph(graph, Settings(target=Target.ESP32S3))
    limit = whole.arena.peak_bytes // 2
    half, both = (compile_graph(graph, Settings(target=Target.ESP32S3, ram_limit_bytes=limit, cores=n)) for n in (1, 2))
    assert any(whole.layout.begin(call.inputs[0]) for call in whole.calls)  # in place
    assert {Split, Strip} <= {type(call) for call in both.calls}
    timings = [time_model(program, DEFAULT, inputs) for program in (whole, half, both)]
    for timing in timings:
        assert np.array_equal(timing.outputs, expected)
    assert timings[1].counts.cycles < 1.15 * timings[0].counts.cycles
    for mine, theirs in zip(timings[1].layers, timings[0].layers, strict=True):  # each layer's cycles are its own
        assert 0.8 < mine.counts.cycles / theirs.counts.cycles < 2


def test_rows_save_most_of_the_time_that_psram_costs() -> None:
    graph = inverted_residuals(side=64)
    inputs = random_inputs(graph, 1)
    whole = compile_graph(graph, Settings(target=Target.ESP32S3))
    assert whole.planner is not None
    limit = whole.planner.smallest.arena_bytes * 9 // 10
    both, moved = (compile_graph(graph, replace(whole.settings, ram_limit_bytes=n, psram=True)) for n in (limit, 0))
    assert both.layout.loops and both.psram.peak_bytes and not moved.layout.loops
    fastest, mixed, slowest = (time_model(program, DEFAULT, inputs) for program in (whole, both, moved))
    assert np.array_equal(mixed.outputs, oracle.run(write(graph), inputs).outputs)
    assert mixed.counts.cycles < (fastest.counts.cycles + slowest.counts.cycles) / 2
