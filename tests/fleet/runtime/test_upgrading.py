"""Boards that ran the last release keep their lessons under this firmware, with its image and with a rebuilt one."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import NamedTuple

import pytest

from gossamer.cli import main
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.twin.boards import build_board
from gossamer.spec.constants import Note, Trouble
from tests.compatibility.releases import run_released
from tests.fleet.runtime.test_mixed_firmware import BEFORE_ENCRYPTION, EXAMPLES, Mixed, build_released
from tests.fleet.sensors import FLEET, RATE_HZ, notes_of, write_fleet

pytestmark = pytest.mark.long

APP = Path(__file__).parents[1] / "keyed_app.c"
NETWORK = FLEET.format(rate=RATE_HZ).replace('background = "quiet"', "")
FLEETS = {"bursts": NETWORK.replace("[model]", "[model]\nbursts = true"), "periodic": NETWORK, "examples": EXAMPLES}
LESSONS = b"0" * 5 + b"1" * 7


class Knowledge(NamedTuple):
    """What a board has right after its start."""

    samples: list[bytes]
    rounds: int
    answer: str
    trouble: int


@pytest.fixture(scope="module")
def projects(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a folder with a project for each learner, whose `out` the release has built."""
    folder = tmp_path_factory.mktemp("projects")
    for name, text in FLEETS.items():
        write_fleet(folder / name, 20, ()).write_text(text)
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        run_released(
            BEFORE_ENCRYPTION,
            "import gossamer.cli\n"
            "assert 'released' in gossamer.cli.__file__\n"
            f"for name in {list(FLEETS)}:\n"
            "    assert gossamer.cli.main(['fleet', 'build', f'{name}/fleet.toml', '--out', f'{name}/out']) == 0",
        )
    return folder


@pytest.fixture(scope="module")
def released(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build_released(BEFORE_ENCRYPTION, tmp_path_factory.mktemp("released"), APP)


def start_alone(air: Mixed, flash: bytes, image: bytes) -> Knowledge:
    """Start board 0 from a flash, without a neighbour that could return what it has lost."""
    board = air.boards[0]
    (board.folder / "flash.bin").write_bytes(flash)
    (board.folder / "experiment.bin").write_bytes(image)
    (board.folder / "journal.bin").unlink()
    air.heres.clear()
    air.start(board)
    air.wait(2)
    air.type_keys(board, b"?")
    (answer,) = (event.text for event in air.run(air.ms + 1000) if event.kind == Line.TEXT and "class" in event.text)
    air.stop(board)
    here = air.heres[0]
    samples = sorted(notes_of(board.folder, Note.SAMPLE))
    return Knowledge(samples, here.rounds, answer[-1], here.trouble & ~Trouble.SENSOR)


@pytest.mark.parametrize("name", FLEETS)
def test_a_board_keeps_its_lessons(name: str, projects: Path, released: Path, tmp_path: Path) -> None:
    project = shutil.copytree(projects / name, tmp_path / name)
    old_image = (project / "out/experiment.bin").read_bytes()
    assert main(["fleet", "build", str(project / "fleet.toml"), "--out", str(project / "out")]) == 0
    new_image = (project / "out/experiment.bin").read_bytes()
    air = Mixed(released, {0, 1}, project / "fleet.toml", tmp_path / "run")
    air.programs = build_board(APP), released
    for board in air.boards:
        (board.folder / "experiment.bin").write_bytes(old_image)
    with air:
        air.wait(5)
        for key in LESSONS:
            air.type_keys(air.boards[0], bytes([key]))
            air.wait(1)
        air.wait(700)  # Periodic rounds save their weights every ten minutes.
        for board in air.boards:
            air.stop(board)
        flash = (air.boards[0].folder / "flash.bin").read_bytes()
        before = start_alone(air, flash, old_image)
        assert (len(before.samples), before.answer, before.trouble) == (len(LESSONS), "0", 0) and before.rounds > 0
        air.old.clear()
        assert start_alone(air, flash, old_image) == before
        assert start_alone(air, flash, new_image) == before
