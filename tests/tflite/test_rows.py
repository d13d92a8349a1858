"""Layers that run in place or row by row compute what tflite-micro does, within the limit of RAM."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.codegen.arena.storage import Region
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import host, oracle
from gossamer.codegen.ir import AxisOptions, FusedOptions, Graph, ModelError, Padding
from gossamer.codegen.passes import fold, shapes
from gossamer.codegen.passes.streaming import stream
from gossamer.codegen.program import Program, Settings, Target, compile_graph
from gossamer.codegen.rows.schedule import Pace, Stage, schedule
from gossamer.codegen.rows.strips import Strip
from gossamer.native import CHECKED
from tests.node.test_parts_checked import run_checked
from tests.tflite.cameras import Net, camera_net, inverted_residuals, limited
from tests.tflite.single import int8, random_inputs


def test_a_residual_block_by_hand() -> None:
    """The input of a block waits one row for the depthwise layer, which needs a row above and one below."""
    x, y, wide, deep, z = (int8(name, (1, 10, 4, 2)) for name in ("x", "y", "wide", "deep", "z"))
    stages = [Stage((x,), y), Stage((y,), wide), Stage((wide,), deep, 1, 3, 1), Stage((y, deep), z)]
    found = schedule(stages, [z])
    assert found is not None
    assert found.paces == {y: Pace(1, 1, 1), wide: Pace(1, 1, 2), deep: Pace(1, 0, 0), z: Pace(1, 0, None)}
    assert found.steps == range(-1, 10) and found.times(4).steps == range(-1, 3)


def test_readers_of_different_speeds_share_no_line_buffer() -> None:
    x, y, same, third = (int8("", (1, rows, 4, 2)) for rows in (4, 4, 4, 2))
    assert schedule([Stage((x,), y), Stage((y,), same), Stage((y,), third, stride=3)], [same, third]) is None


@pytest.mark.long
def test_every_row_is_computed_once() -> None:
    strips = [call for seed in range(8) for call in limited(camera_net(seed), 0).calls if isinstance(call, Strip)]
    assert len(strips) > 20
    for call in strips:
        pace, height = call.pace, call.operator.output.shape[1]
        rows = [step * pace.per_step + pace.ahead + row for step in call.schedule.steps for row in range(pace.per_step)]
        assert rows[0] <= 0 and rows == list(range(rows[0], rows[-1] + 1))
        assert pace.kept is not None or rows[-1] >= height - 1


def test_a_depthwise_layer_runs_in_place() -> None:
    net = Net((1, 20, 10, 2))
    program = compile_graph(net.graph(net.conv(net.conv(net.conv(net.source, 16), None, (3, 3)), 2)))
    assert program.arena.peak_bytes == (20 + 2) * 10 * 16 + 48  # two rows ahead, and the offsets of nine taps


@pytest.mark.long
def test_rows_only_where_the_limit_requires_them() -> None:
    whole = compile_graph(inverted_residuals())
    assert not whole.layout.loops
    assert not compile_graph(inverted_residuals(), Settings(ram_limit_bytes=whole.arena.peak_bytes)).layout.loops
    roomy = compile_graph(inverted_residuals(), Settings(ram_limit_bytes=whole.arena.peak_bytes, psram=True))
    assert not roomy.layout.loops and not roomy.psram.peak_bytes


def with_a_skip() -> Graph:
    """Make a model with two tensors of 32,768 bytes, and two of 8,192 that a global mean keeps whole."""
    net = Net((1, 32, 32, 3))
    skip = net.conv(net.source, 8)
    x = net.conv(net.conv(net.conv(skip, 32), None, (3, 3)), 8)
    mean = net.pool(x, "AVERAGE_POOL_2D", (32, 32), (1, 1), Padding.VALID)
    return net.graph(net.conv(net.add("MUL", [skip, mean], FusedOptions()), 1))


def test_psram_takes_only_what_rows_cannot_shrink() -> None:
    with pytest.raises(ModelError, match="even row by row"):
        compile_graph(with_a_skip(), Settings(ram_limit_bytes=7_000))
    program = compile_graph(with_a_skip(), Settings(ram_limit_bytes=7_000, psram=True))
    moved = [place for place in program.layout.in_arena if place.region is Region.PSRAM]
    assert program.layout.loops and program.arena.peak_bytes <= 7_000
    assert {place.size_bytes for place in moved} == {8_192}


@pytest.mark.long
@pytest.mark.parametrize("target", Target)
def test_with_psram_every_limit_is_met_with_the_same_files(target: Target) -> None:
    """A build may list the files of the kernels, so a limit must not change them."""
    for seed in range(3):
        graph = camera_net(seed)
        whole = compile_graph(graph, Settings(target=target))
        for limit in (0, whole.arena.peak_bytes // 5, whole.arena.peak_bytes // 2, whole.arena.peak_bytes - 16):
            program = compile_graph(graph, Settings(target=target, ram_limit_bytes=limit, psram=True))
            assert program.arena.peak_bytes <= limit
            assert {call.kernel for call in program.calls} == {call.kernel for call in whole.calls}


@pytest.mark.long
@pytest.mark.parametrize("target", Target)
def test_a_refusal_names_a_limit_that_holds(target: Target) -> None:
    graph = inverted_residuals()
    with pytest.raises(
        ModelError, match=r"even row by row, the arena needs ([\d,]+) bytes, the limit is 100;"
    ) as refused:
        compile_graph(graph, Settings(target=target, ram_limit_bytes=100))
    needed = int(str(refused.value).split("needs ")[1].split()[0].replace(",", ""))
    program = compile_graph(graph, Settings(target=target, ram_limit_bytes=needed))
    assert program.arena.peak_bytes <= needed < compile_graph(graph).arena.peak_bytes / 2


@pytest.mark.long
def test_rows_make_room_for_fast_bytes() -> None:
    settings = Settings(target=Target.ESP32S3, ram_limit_bytes=18_000, fast_bytes=2_000)
    program = compile_graph(inverted_residuals(), settings)
    assert program.layout.loops and program.placement.fast_bytes > 1_500
    assert program.arena.peak_bytes + program.placement.fast_bytes <= 18_000


def test_the_command_says_what_runs_row_by_row(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    model, page = tmp_path / "net.tflite", tmp_path / "plan.html"
    model.write_bytes(write(inverted_residuals()))
    assert main(["codegen", str(model), "-o", str(tmp_path / "out"), "--ram-limit", "12k", "--plan", str(page)]) == 0
    said = capsys.readouterr().out
    assert "row by row: operators " in said and "least possible" not in said
    text = page.read_text()
    assert "RAM against time" in text and "12k, this export" in text and ">none<" in text


@pytest.mark.long
def test_every_tensor_can_be_compared_within_a_limit(tmp_path: Path) -> None:
    model = tmp_path / "net.tflite"
    model.write_bytes(write(inverted_residuals()))
    assert main(["codegen", str(model), "-o", str(tmp_path), "--ram-limit", "12k", "--layers", "--samples", "1"]) == 0


def streamed() -> Graph:
    """Make a model with state, whose invocations take several rows that widen in between."""
    net = Net((1, 40, 8, 2))
    x = net.conv(net.source, 2, (3, 3), padding=Padding.VALID)
    x = net.conv(net.conv(net.conv(x, 64), 64), 2)
    graph = net.graph(net.conv(x, 2, (3, 1), padding=Padding.VALID))
    return stream(fold.fold(shapes.infer(graph)), 8, "streamed").graph


def of_all_kinds(is_real: bool) -> Graph:
    net = Net((1, 61, 12, 3), is_real=is_real)
    x = net.pool(net.conv(net.source, 16, (3, 3)), "AVERAGE_POOL_2D", (3, 2), (1, 1), Padding.VALID)
    x = net.pool(
        net.pad(x, ((1, 1), (1, 1)), -np.inf if is_real else -128), "MAX_POOL_2D", (3, 3), (1, 1), Padding.VALID
    )
    y = net.add("MUL", [net.conv(x, None, (5, 3)), net.constant(x, np.arange(16) - 8)], FusedOptions())
    y = net.add("ADD", [x, y], FusedOptions())
    y.quantization = x.quantization
    return net.graph(net.conv(net.add("CONCATENATION", [x, y], AxisOptions(3), keeps_scale=True), 2))


def disagreeing(programs: Sequence[Program], graphs: Sequence[Graph], flags: Sequence[str]) -> list[str]:
    """Name the programs whose outputs differ from tflite-micro's, with their ends outside of the arena or in it."""
    inputs = [random_inputs(graph, 3) for graph in graphs]
    answers = oracle.run_many([(write(graph), sets) for graph, sets in zip(graphs, inputs, strict=True)])
    wrong = []
    for model, sets, answer in zip(host.build(programs, flags), inputs, answers, strict=True):
        assert isinstance(answer, oracle.Answer), answer
        expected = [output.tobytes() for outputs in answer.outputs for output in outputs]
        for run in (model, model.inside()):
            if [output.tobytes() for given in sets for output in run.invoke([*map(np.copy, given)])] != expected:
                wrong.append(model.program.settings.name)
    return wrong


def check_networks(seeds: Sequence[int] = range(20), flags: Sequence[str] = CHECKED) -> None:
    graphs = [streamed(), of_all_kinds(False), of_all_kinds(True)]
    shares = [0, 0, 0, *((0, 0.5, 0, 1, 0.2)[seed % 5] for seed in seeds)]
    graphs += [camera_net(seed, is_real=seed % 4 == 3) for seed in seeds]
    programs = [
        limited(*pair, Settings(f"net{number}")) for number, pair in enumerate(zip(graphs, shares, strict=True))
    ]
    for number, graph in enumerate([streamed(), with_a_skip(), *graphs[3:7]]):
        limit = compile_graph(graph).arena.peak_bytes // 4
        programs.append(compile_graph(graph, Settings(f"moved{number}", ram_limit_bytes=limit, psram=True)))
        graphs.append(graph)
    assert any(program.layout.loops and program.psram.peak_bytes for program in programs)
    assert programs[0].layout.loops and programs[0].layout.state_bytes
    assert all(isinstance(call, Strip) for program in programs[1:3] for call in program.calls)
    assert any(each.layout.begin(call.inputs[0]) for each in programs for call in each.calls)  # in place
    assert not (wrong := disagreeing(programs, graphs, flags)), wrong


@pytest.mark.usefixtures("together")
def test_a_few_networks_agree() -> None:
    check_networks([1, 8], ())


@pytest.mark.long
@pytest.mark.slow
def test_random_networks_agree_under_sanitizers() -> None:
    done = run_checked("gcc", "-c", "from tests.tflite.test_rows import *; check_networks()")
    assert done.returncode == 0, done.stderr[-4000:]
