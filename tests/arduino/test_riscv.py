"""gcc 14 compiles a library for RISC-V without a warning, and its boards compute the PC's bits in software floats."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

import numpy as np
import pytest

from gossamer.native import FAST, FIRMWARE, core_sources, executable
from gossamer.native._build import fleet_sources
from tests.arduino import riscv
from tests.arduino.building import HERE
from tests.arduino.fleets import write_library

pytestmark = [pytest.mark.long, riscv.needs_tools]

MOVES = """\
name = "moves"

[fleet]
classes = ["along", "across"]
labels = "state"
front = { kind = "motion", channels = 3, rate_hz = 50, window = 32, step = 16, pose = true }

[model]
"""
LEARNERS = {
    "hidden": "bursts = true\nlayers = [57, 4, 2]",
    "adam": 'bursts = true\nlayers = [57, 2]\n[train]\noptimizer = "adam"\nlocal_steps = 4',
    "means": "means = true",
    "examples": 'kind = "examples"',
}


def write_moves(folder: Path, learner: str) -> Path:
    readings = np.random.default_rng(0).integers(256, size=(1000, 3))
    ms = 20 * np.arange(1000)
    readings[np.arange(1000), ms // 10_000] += 10 * (ms % 300)
    (folder / "traces").mkdir()
    np.savetxt(folder / "traces/0.csv", np.column_stack([ms, readings]), "%d", ",", header="ms,x,y,z", comments="")
    return write_library(folder, MOVES + LEARNERS[learner])


@pytest.fixture(scope="module")
def program(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("riscv")
    library = write_moves(folder, "hidden")
    sources = library / "src/gossamer"
    for source in sources.glob("*.c"):  # This one program runs the images of all learners, with their policies.
        source.write_bytes(re.sub(rb"#define GS_ONLY_(LEARNER|POLICY) .*", b"", source.read_bytes()))
    flags = riscv.library_flags(library, folder)
    riscv.gcc(folder, *flags, "-std=gnu17", *sources.glob("*.[cS]"))
    objects = sorted(folder.glob("*.o"))
    riscv.gcc(folder, *flags, *riscv.cpp_flags(), *sources.glob("*.cpp"), library / "examples/Learn/Learn.ino")
    return riscv.link(folder / "boards", f"-I{sources}", HERE / "two_boards.c", *objects)


def output_of(command: list[str | Path], image: Path) -> list[str]:
    with image.open("rb") as stdin:
        return subprocess.check_output(command, stdin=stdin, text=True, timeout=600).splitlines()


@pytest.mark.parametrize("learner", LEARNERS)
def test_two_boards_send_learn_and_answer_the_same_bits_as_on_the_pc(
    program: Path, learner: str, tmp_path: Path
) -> None:
    write_moves(tmp_path, learner)
    image = tmp_path / "out/experiment.bin"
    sources = [
        HERE / "two_boards.c",
        *core_sources(),
        *fleet_sources(with_api=False),
        FIRMWARE / "port/bare/gs_flash.c",
    ]
    on_pc = executable("two_boards", sources, [*FAST, f"-I{FIRMWARE / 'fleet/include'}"])
    lines = output_of([riscv.EMULATOR, program], image)
    assert lines == output_of([on_pc], image)
    # Each board recognizes the class that only the other was taught.
    assert {line for line in lines if line.startswith("class")} == {"class 0 00000001", "class 1 00000000"}
