"""`gossamer fleet update --cable` compares a release with the one that the board says it runs."""

from __future__ import annotations

import shutil
import struct
from collections.abc import Iterator
from pathlib import Path

import pytest

from gossamer.cli import main
from tests.fleet.flashing import IDENTITY, IMAGE, Chip, plugged
from tests.fleet.hardware.test_flash import OUT, _project  # noqa: F401
from tests.fleet.releasing import HALF
from tests.fleet.sensors import change_learner
from tests.messages import mentions

pytestmark = pytest.mark.long

FILE = Path("home/fleet.toml")
WINDOW, PEERS, WIDER = "fleet.front.window=64", "fleet.peers=2", "model.layers=[17, 12, 2]"


class Accepting(Chip):
    """A board that runs the newest release in its flash, and says so."""

    def restart(self):
        numbers = [self.word(at + 8) if self.flash.startswith(b"GREL", at) else 0 for at in (IMAGE, IMAGE + HALF)]
        numbers[0] = numbers[0] or self.word(IDENTITY + 48)
        free = "first" if numbers[1] > numbers[0] else "second"
        running = f"I (400) gossamer: running release {max(numbers)}; the {free} half is free"
        self.log = f"{running}\nI (412) gossamer: board {self.number} runs"
        super().restart()

    def word(self, at):
        return struct.unpack_from("<I", self.flash, at)[0]


class Desk:
    def __init__(self, board, ports, capfd):
        self.board, self._ports, self._capfd = board, ports, capfd

    def run(self, *words, code=0):
        status = main(["fleet", *words])
        said = "".join(self._capfd.readouterr())
        assert status == code, said
        return said

    def build(self, *settings, replace=False):
        options = [*(f"--set={text}" for text in settings), *(["--replace"] if replace else [])]
        return self.run("build", str(FILE), "-o", str(OUT), *options)

    def flash(self, *settings):
        return self.run("flash", str(FILE), "--replace", *self._ports, *(f"--set={text}" for text in settings))

    def update(self, *options, code=0):
        return self.run("update", str(OUT), "--cable", "--node", "0", *self._ports, *options, code=code)

    def refused(self, *options):
        before = bytes(self.board.flash)
        (OUT / "release.bin").unlink(missing_ok=True)
        said = self.update(*options, code=2)
        assert self.board.flash == before and not (OUT / "release.bin").exists()
        return said


@pytest.fixture
def desk(capfd) -> Iterator[Desk]:
    """A board that was flashed with release 1."""
    board = Accepting(Path("port").absolute(), 1)
    with plugged(board) as ports:
        desk = Desk(board, ports, capfd)
        desk.flash()
        yield desk


def test_a_second_build_does_not_hide_a_loss(desk):
    desk.build(WINDOW, replace=True)
    assert mentions(desk.refused(), "all their samples", "--anew")
    desk.build(WINDOW, PEERS)
    said = desk.refused()
    assert mentions(said, "release 3", "their weights", "all their samples", "--anew") and "if any run" not in said
    assert "board 0 runs release 3" in (said := desk.update("--anew")) and "warning" not in said
    assert desk.board.flash[IMAGE + HALF + 6] == 100, "the untrained model is not compared with that of release 1"
    assert "already runs release 3" in desk.update()

    desk.build(WINDOW, "train.lr=0.04")
    assert mentions(desk.update(), "still run release 1 lose", "board 0 runs release 4")
    assert desk.board.flash[IMAGE + 6] == 5


def test_other_boards_may_run_a_later_release_than_the_one_at_the_cable(desk):
    desk.build(WIDER, replace=True)
    desk.build(PEERS, replace=True)
    assert mentions(desk.refused(), "if any run release 2, boards lose their weights", "--anew")


@pytest.mark.parametrize("is_received", [False, True])
def test_a_release_from_another_copy_of_the_folder_may_lose_everything(is_received, desk):
    shutil.copytree(OUT, "copy")
    if is_received:
        desk.build(WIDER, replace=True)
        desk.update("--anew")
    else:
        desk.flash(WIDER)
    shutil.rmtree(OUT)
    shutil.move("copy", OUT)
    for setting in "train.lr=0.04", "train.lr=0.03":
        assert mentions(desk.refused(), "release 2", "not in this folder")
        desk.build(setting)
    assert mentions(desk.refused(), "may lose everything", "--anew")


def test_another_learner_needs_another_program(desk):
    change_learner(FILE, "examples")
    said = desk.build(replace=True)
    assert mentions(said, "learner is part of the program", "fleet flash") and "fleet update" not in said
    for _ in range(2):
        assert mentions(desk.refused("--anew"), "'examples'", "release 1", "'network'", "fleet flash")
        desk.build("fleet.keep=200")

    desk.flash("fleet.keep=200")
    assert "GS_ONLY_LEARNER=GS_LEARNER_EXAMPLES" in (OUT / "program.cmake").read_text()
    assert mentions(desk.refused("--anew", "--to", "1"), "'network'", "release 3", "'examples'", "fleet flash")
    desk.build("fleet.keep=210")
    assert "board 0 runs release 4" in (said := desk.update()) and "warning" not in said


def test_a_learner_that_was_never_flashed_is_no_obstacle(desk):
    text = FILE.read_text()
    change_learner(FILE, "examples")
    desk.build(replace=True)
    FILE.write_text(text)
    desk.build(PEERS, replace=True)
    assert "board 0 runs release 3" in desk.update()
