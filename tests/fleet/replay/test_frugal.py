"""Frugal boards in a fleet: their memory, frames that interleave or come during training, replay and restarts."""

from __future__ import annotations

import struct
from collections import defaultdict
from itertools import zip_longest
from pathlib import Path

import numpy as np
import pytest

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.image.memory import check_fit
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.replay.twin import KEY, Twin
from gossamer.fleet.trial.what_if import History
from gossamer.fleet.twin import boards
from gossamer.native import CHECKED
from gossamer.spec.constants import MessageType, Note
from gossamer.spec.messages import Metrics
from gossamer.spec.wire import Frame, Header, pack_frame
from tests.archives import unpack
from tests.fleet.sensors import APP, notes_of, parts_of, write_fleet
from tests.messages import mentions

pytestmark = pytest.mark.long

GROUPS = 'boards.groups=[{nodes = "0-1", frugal = true}, {nodes = "2", last_layers = 1}]'
SETS = (
    GROUPS,
    "fleet.round_every_s=1",
    "policy.bits=32",
    "link.mtu_bytes=221",
    "link.reassembly=1",
    "train.local_steps=60",
)


@pytest.fixture(scope="module")
def program() -> Path:
    """Build the board as the chip has it, without a gradient."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(boards, "FAST", (*CHECKED, "-DGS_LANES=1"))
        return boards.build_board(APP)


def interleaved(frames: list[bytes]) -> list[bytes]:
    """Take one frame of each sender in turn."""
    by_sender = defaultdict(list)
    for frame in frames:
        by_sender[Header.of(frame).src].append(frame)
    return [frame for turn in zip_longest(*by_sender.values()) for frame in turn if frame]


def reports_of(board: Path) -> list[dict[str, int]]:
    return [Metrics.parse(data).words for data in notes_of(board, Note.REPORT)]


@pytest.fixture(scope="module")
def lived(program: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Four boards get their neighbours' frames interleaved, board 0 one by one; board 1 loses some, and its power."""
    folder = tmp_path_factory.mktemp("lived")
    file = write_fleet(folder / "fleet", 70, labelled=(0, 2, 3), boards=4)
    with boards.Air(program, *parts_of(file, folder / "run", *SETS)[1:]) as air:
        late: list[list[bytes]] = [[] for _ in air.boards]
        for step in range(1, 1400):
            list(air.run(50 * step))
            for board, frames in zip(air.boards, late, strict=True):
                frames += board.coming
                due = step % 2 if board.number == 0 else len(frames) if step % 20 == 0 else 0
                board.coming[:], frames[:] = interleaved(frames[:due]), frames[due:]
            if step % 60 == 0:
                del air.boards[1].coming[4:5]
            if step == 900:
                air.stop(air.boards[1])
                air.start(air.boards[1])
    return folder / "run"


def test_every_round_replays_with_frames_that_came_during_training(lived: Path) -> None:
    steps = {struct.unpack("<II", data) for data in notes_of(lived / "0", Note.PROGRESS)}
    assert len(steps) > 1 and not notes_of(lived / "3", Note.PROGRESS)
    for board in replay(FleetFolder.read(lived)):
        assert (board.difference, board.gaps) == (None, [])
        assert board.rounds == len(reports_of(lived / str(board.node))) > 40


def test_interleaved_messages_are_all_merged(lived: Path) -> None:
    """Board 3 is not frugal, and loses messages because it has one place for incomplete ones."""
    dropped = [sum(words["dropped_reassembly"] for words in reports_of(lived / board)) for board in "023"]
    assert dropped[:2] == [0, 0] and dropped[2] > 0
    assert sum(words["messages_merged"] for words in reports_of(lived / "2")) > 60


def test_a_board_without_labels_learns_from_its_neighbours(lived: Path) -> None:
    folder = FleetFolder.read(lived)
    history = History(folder)
    assert history.as_it_was([replay(folder)[1].weights]).accuracy > 0.9
    assert history.run(folder.fleet, seed=1).accuracy > 0.9


def test_a_board_that_diverges_keeps_quiet_and_replays(program: Path, tmp_path: Path) -> None:
    file = write_fleet(tmp_path / "fleet", 50, labelled=(0, 1))
    sets = "boards.frugal=true", "fleet.round_every_s=5", "train.lr=1e30"
    with boards.Air(program, *parts_of(file, tmp_path, *sets)[1:]) as air:
        list(air.run(50_000))
    diverged = [words for words in reports_of(tmp_path / "0") if words["diverged"]]
    assert diverged and not any(words["frames_sent"] for words in diverged)
    assert [board.difference for board in replay(FleetFolder.read(tmp_path))] == [None, None]


def test_the_mean_is_exact_whichever_message_overtakes_another(tmp_path: Path) -> None:
    """A board without samples gets two whole messages and most of a third; frames end in the middle of values."""
    fleet = load_fleet(write_fleet(tmp_path, 10, ()), ["boards.frugal=true", "policy.bits=32", "link.mtu_bytes=221"])
    twin = Twin(build_fleet_image(fleet), fleet.rules.network, [])
    values = np.random.default_rng(1).normal(size=(3, 162)).astype("<f4")
    messages = [struct.pack("<BBHffI", 0, 32, 0, 3, 0, 0) + own.tobytes() for own in values]

    def frame(src: int, number: int, length: int = 183) -> tuple[Note, bytes]:
        payload = messages[src - 1][183 * number :][:length]
        return Note.FRAME, pack_frame(Frame(MessageType.SEGMENT, src, 0, 0, 1 + number, payload, number, 4), KEY)

    order = [(1, 0), (2, 0), (2, 1), (3, 0), (3, 1), (3, 2), (2, 2), (1, 1), (2, 3), (1, 2), (1, 3), (3, 3, 50)]
    notes = [(Note.CHAPTER, bytes(20)), (Note.PEERS, struct.pack("<4H", 3, 1, 2, 3)), (Note.ROUND, bytes(8))]
    assert all(twin.follow(*note) for note in [*notes, *(frame(*each) for each in order), (Note.MERGE, bytes(4))])
    whole = (3 * 183 - 16) // 4  # the third message's last frame is too short, and is dropped
    expected = np.concatenate([values[:, :whole].mean(axis=0), values[:2, whole:].mean(axis=0)])
    np.testing.assert_allclose(twin.weights(), expected, atol=1e-6)


def test_stored_journals_of_frugal_boards_replay(tmp_path: Path) -> None:
    unpack(Path(__file__).parents[2] / "stored/fleet-frugal.tar.gz", tmp_path)
    assert notes_of(tmp_path / "fleet/0", Note.PROGRESS)
    found = replay(FleetFolder.read(tmp_path / "fleet"))
    assert [(board.rounds > 3, board.difference) for board in found] == [(True, None)] * 2


def test_a_fleet_in_which_no_board_trains_the_first_layer_is_warned(tmp_path: Path) -> None:
    fleet = load_fleet(write_fleet(tmp_path, 10, ()), ['boards.groups=[{nodes = "0-1", last_layers = 1}]'])
    image = build_fleet_image(fleet)
    assert mentions(check_fit(fleet, image, 2).report(), "warning: boards", "no node trains", "1 of 2 layers")
    assert "no node trains" not in check_fit(fleet, image, 3).report()
