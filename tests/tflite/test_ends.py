"""Inputs and outputs inside the arena: the same results, from no more memory than a model needs at once."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from gossamer.codegen.arena.memory import Buffer, join
from gossamer.codegen.emit import emit
from gossamer.codegen.inspection import host
from gossamer.codegen.inspection.check import random_inputs
from gossamer.codegen.lower import supported
from gossamer.codegen.program import Settings, compile_graph
from gossamer.native import find_compiler
from tests.tflite.random_graphs import random_graph
from tests.tflite.reals import small_net


@pytest.mark.long
def test_results_are_the_same_inside() -> None:
    graphs = [*(random_graph(seed, supported()) for seed in range(500, 540)), *map(small_net, range(4))]
    programs = [compile_graph(graph, Settings(f"net{number}")) for number, graph in enumerate(graphs)]
    for program, outside in zip(programs, host.build(programs), strict=True):
        assert program.ends is not None
        alone = sum(tensor.bytes for tensor in (*program.graph.inputs, *program.graph.outputs))
        assert program.arena.peak_bytes <= program.ends.size_bytes
        assert program.ends.lower_bound_bytes <= program.ends.size_bytes < program.arena.peak_bytes + alone + 64
        inside = outside.inside()
        for given in random_inputs(program.graph, 6):
            for expected, found in zip(outside.invoke(given), inside.invoke(given), strict=True):
                assert expected.tobytes() == found.tobytes()


@pytest.mark.parametrize("seed", [3, 94, 132])
def test_tensors_move_aside_for_the_ends_within_the_smallest_arena(seed: int) -> None:
    """Models in which ends fit badly between the tensors, and the best plan for all needs more without the ends."""
    program = compile_graph(random_graph(seed, supported()))
    assert program.ends is not None and program.ends.size_bytes == program.ends.lower_bound_bytes
    ends = [place.offset + place.size_bytes for place in program.layout.in_arena]
    assert max(ends) <= program.arena.peak_bytes == program.arena.lower_bound_bytes


def test_buffers_join_without_moving_others() -> None:
    """Two stand at 0 and 64, with 32 bytes between; what is alive with both fits there, what is longer goes above."""
    there = [Buffer("a", 32, 0, 1), Buffer("b", 32, 1, 2)]
    assert join(there, [0, 64], [Buffer("long", 48, 1, 1), Buffer("short", 32, 0, 2)]) == [96, 32]


@pytest.mark.parametrize("language", ["c", "c++"])
def test_headers_tell_where_ends_lie(tmp_path: Path, language: str) -> None:
    if language == "c++" and shutil.which("c++") is None:
        pytest.skip("no C++ compiler: apt-get install g++")
    program = compile_graph(small_net(3), Settings("net"))
    assert program.ends is not None
    (tmp_path / "net.h").write_text(emit(program)["net.h"])
    (tmp_path / "main.c").write_text(
        '#include "net.h"\n#include <stdio.h>\n'
        "static uint8_t arena[NET_FULL_ARENA_BYTES];\n"
        "int main(void) { float *in = net_input(arena); float *out = net_output(arena);\n"
        'printf("%d %d", (int)((uint8_t *)in - arena), (int)((uint8_t *)out - arena)); return 0; }\n'
    )
    flags = ["-x", language, "-Wall", "-Wextra", "-Werror", "-pedantic"]
    subprocess.run([*find_compiler().command, *flags, "main.c", "-o", "main"], check=True, cwd=tmp_path)
    said = subprocess.run([tmp_path / "main"], capture_output=True, check=True, text=True).stdout
    assert tuple(map(int, said.split())) == (*program.ends.inputs, *program.ends.outputs)
