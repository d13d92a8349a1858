"""The signal operators on the emulated chip's vector unit, against tflite-micro."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from gossamer.codegen.export import write_program
from gossamer.codegen.ir import AxisOptions, Graph, Operator, Options, Tensor
from gossamer.codegen.program import Settings, Target, compile_graph
from gossamer.twin_emu.checks.inference import run_model, run_sources
from tests.emu.on_chip import agree
from tests.tflite import signals
from tests.tflite.reals import Drawn
from tests.tflite.signals import I16, I32, chained, extremes_of, rfft, signal, table
from tests.tflite.single import int32, of_operators, plain
from tests.tflite.test_signal import having

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]


def copying(source: Tensor, output: Tensor) -> list[Operator]:
    """Copy a tensor in a way that is not folded."""
    twice = replace(source, name=f"{source.name}_twice", shape=(2 * source.shape[0], *source.shape[1:]))
    half = [twice, int32("begin", [0] * len(source.shape)), int32("size", source.shape)]
    join = Operator("CONCATENATION", [source, source], [twice], AxisOptions(0))
    return [join, Operator("SLICE", half, [output], Options())]


def inside(graph: Graph, is_aligned: bool) -> Graph:
    """Let a model write into the arena, and read there or from the caller."""
    x, (y, *others) = graph.inputs[0], graph.outputs
    given, seen = replace(x, name="given"), replace(y, name="seen")
    return of_operators([*copying(given, x) * is_aligned, *graph.operators, *copying(y, seen)], [seen, *others])


def agree_inside(graphs: Sequence[Graph], is_windowed: bool = False) -> Counter[str]:
    """Every other model reads from the caller."""
    models = [inside(graph, number % 2 == 1) for number, graph in enumerate(graphs)]
    return agree(models, 4, is_windowed, judged=graphs, draw=extremes_of)


def window(shape: tuple[int, ...], shift: int) -> Graph:
    weights = table("w", np.resize([-32768, 32767, 4096, -1, 12345], shape[-1]))
    return signal("Window", [plain("x", shape, I16), weights], plain("y", shape, I16), shift=shift)


def test_windows_and_scales() -> None:
    graphs = [signals.auto_scale(Drawn(0), size) for size in (2, 8, 22, 42, 480)]
    graphs += [window((1,), 0), window((3, 24), 12), window((43,), 15), window((1, 21), 31), window((2, 8), 16)]
    assert agree_inside(graphs) == {"": 10}


@pytest.mark.slow
def test_transforms() -> None:
    """With and without a pass of pairs; frames that are padded, and that begin anywhere."""
    shapes = [(64, 64), (64, 5, 51), (128, 1), (128, 2, 128), (256, 201), (512, 480), (1024, 1024), (2048, 2048)]
    assert agree_inside([rfft(I16, *shape) for shape in shapes]) == {"": 8}


def test_energies_and_filters() -> None:
    graphs = [signals.energy(Drawn(0), size) for size in (1, 4, 13, 32, 257)]
    graphs += [*signals.heavy_filters(), *(signals.filters(Drawn(size), size, least=0) for size in (1, 21, 40))]
    assert agree_inside(graphs) == {"": 12}


def test_energies_outside_the_range_are_zeros() -> None:
    graph = inside(having(signals.energy(Drawn(0), 45), start_index=13, end_index=27), is_aligned=False)
    found = run_model(compile_graph(graph, Settings(target=Target.ESP32S3)), np.full((1, 90), 3, "<i2").view(np.int8))
    assert found.outputs.view("<u4").tolist() == [[0] * 13 + [18] * 14 + [0] * 18]


def test_what_stays_portable_says_why() -> None:
    weighted = signal("Window", [plain("x", [8], I16), plain("w", [8], I16)], plain("y", [8], I16), shift=3)
    cases = [
        (weighted, "its weights are not constant"),
        (window((2, 9), 12), "its frames are not a multiple of 8 samples"),
        (rfft(I16, 32, 32), "its length is not a power of 2 of at least 64"),
        (rfft(I16, 400, 400), "its length is not a power of 2 of at least 64"),
        (rfft(I32, 64, 64), "it is not a forward transform of int16"),
        (signals.irfft(I16, 64), "it is not a forward transform of int16"),
        (signals.filters(Drawn(0), 9), "it has negative weights"),
        (rfft(I16, 64, 64), "it writes an output of the model, which may begin anywhere"),
    ]
    for graph, reason in cases:
        assert [choice.reason for choice in compile_graph(graph, Settings(target=Target.ESP32S3)).choices] == [reason]


def spectrum() -> Graph:
    """Build what leads from 30 ms of sound to 40 filters."""
    bank = signals.bank(257, np.geomspace(20, 256, 42).astype(int) - 15, [2000] * 257, [2096] * 257)
    draw = Drawn(0)
    frame = [window((480,), 17), signals.auto_scale(draw, 480)]
    return chained([*frame, rfft(I16, 512, 480), signals.energy(draw, 257), bank])


def test_routines_serve_windowed_registers() -> None:
    assert agree_inside([spectrum()], is_windowed=True) == {"": 5}


@pytest.mark.parametrize(("target", "instructions"), [(Target.ESP32S3, 14_400), (Target.PORTABLE, 68_000)])
def test_a_spectrum_keeps_its_speed(target: Target, instructions: int) -> None:
    program = compile_graph(inside(spectrum(), is_aligned=False), Settings(target=target))
    noise = np.random.default_rng(0).integers(-9999, 9999, (1, 480), np.int16)
    assert run_model(program, noise.view(np.int8)).instructions < instructions


def test_a_front_end_builds_from_the_files_that_f7ac800_wrote(tmp_path: Path) -> None:
    program = compile_graph(spectrum(), Settings("front", target=Target.ESP32S3))
    assert [choice.reason for choice in program.choices].count("") == 4
    write_program(program, tmp_path, with_core=True)
    sources = [tmp_path / f"{name}.c" for name in ("front", "gs_signal_bank", "gs_signal_fft_int16", "gs_signal_frame")]
    assert sorted(tmp_path.glob("*.[cS]")) == sources
    job = """#include "front.h"
#define JOB_INVOKE(in, out, arena) front_invoke((const void *)(in), (void *)(out), arena)
#define JOB_ARENA_BYTES FRONT_ARENA_BYTES
"""
    noise = np.random.default_rng(0).integers(-9999, 9999, (1, 480), np.int16)
    assert run_sources(tmp_path, sources, job, noise.view(np.int8), 40 * 8).outputs.any()
