"""Journals of a fleet are computed again: whole, changed, with gaps, and with other settings."""

from __future__ import annotations

import shutil
import struct
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.protocol.journal import append_pieces, file_pieces
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.trial.what_if import History
from gossamer.spec.constants import METRIC_WORDS, Note
from tests.fleet.sensors import notes_of, open_air, write_fleet
from tests.messages import mentions

pytestmark = pytest.mark.long

HEAD = 17  # bytes of a piece ahead of its data (SPEC.md 15.7)
Said = pytest.CaptureFixture[str]


@pytest.fixture(scope="module")
def lived(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Three boards lose frames of messages in four fragments, and get others late; two lose their power, twice."""
    folder = tmp_path_factory.mktemp("lived")
    file = write_fleet(folder / "fleet", 150, labelled=(0, 1), boards=3)
    sets = "fleet.round_every_s=1", "policy.name=dpsgd", "policy.bits=32", "link.mtu_bytes=220"
    with open_air(file, folder / "run", *sets) as air:
        late: list[bytes] = []
        for step in range(1, 600):
            list(air.run(250 * step))
            if step in (124, 177, 332, 361):
                air.stop(air.boards[step % 2])
                air.start(air.boards[step % 2])
            if coming := air.boards[2].coming:
                coming[:], late = late + coming[:-1], coming[-1:]  # so that a message is open when a chapter begins
            if step % 7 == 0:
                del air.boards[0].coming[1:2]
    return folder / "run"


@pytest.fixture
def copy(lived: Path, tmp_path: Path) -> Path:
    return Path(shutil.copytree(lived, tmp_path / "copy"))


def edit(board: Path, kind: Note, which: int, change: Callable[[bytearray], object]) -> None:
    """Change one of the pieces of a kind, as if the board had written it so; an empty one is left out."""
    path = board / "journal.bin"
    pieces = [(ms, bytearray(piece)) for ms, piece in file_pieces(path.read_bytes())]
    change([piece for _, piece in pieces if piece[1] == kind][which])
    path.unlink()
    append_pieces(path, [(ms, bytes(piece)) for ms, piece in pieces if piece])


def flip(at: int) -> Callable[[bytearray], None]:
    return lambda piece: piece.__setitem__(at, piece[at] ^ 64)


def test_every_round_has_the_same_bits(lived: Path) -> None:
    for board in replay(FleetFolder.read(lived)):
        assert (board.difference, board.gaps, board.is_torn) == (None, [], False)
        assert board.rounds == len(notes_of(lived / str(board.node), Note.REPORT)) > 80
        assert board.confirmed > 0.95 * board.frames > 200


def test_a_difference_is_named_by_node_round_and_tensor(copy: Path, capfd: Said) -> None:
    edit(copy / "2", Note.REPORT, 5, flip(HEAD + 4 * len(METRIC_WORDS) + 4 * 3))
    edit(copy / "0", Note.REPORT, -1, flip(HEAD + 4 * len(METRIC_WORDS)))
    assert main(["fleet", "replay", str(copy)]) == 1
    assert "node 2, round 5, layer 2 bias" in capfd.readouterr().out
    assert main(["fleet", "fetch", str(copy), "-o", str(copy / "fetched")]) == 2
    assert mentions(capfd.readouterr().err, "weights", "node 2, round 5")


def test_another_sample_gives_other_weights_on_its_board_alone(copy: Path) -> None:
    edit(copy / "1", Note.SAMPLE, 0, flip(HEAD + 4))
    found = [board.difference and board.difference.what for board in replay(FleetFolder.read(copy))]
    assert found == [None, "layer 1 weights", None]


def test_a_frame_that_its_sender_did_not_compute_is_named(copy: Path) -> None:
    sender, seq = struct.unpack_from("<4xH6xI", notes_of(copy / "2", Note.FRAME)[9])
    edit(copy / "2", Note.FRAME, 9, flip(HEAD + 60))
    assert str(replay(FleetFolder.read(copy))[2].difference).endswith(f"frame {seq} of node {sender}")


def test_behind_a_gap_it_goes_on_with_the_next_chapter(copy: Path, capfd: Said) -> None:
    """Board 2 never lost its power: its second chapter came because the first was long."""
    (again,) = struct.unpack_from("<I", notes_of(copy / "2", Note.CHAPTER)[1], 8)
    rounds = len(notes_of(copy / "2", Note.REPORT))
    edit(copy / "2", Note.MERGE, 7, bytearray.clear)
    assert main(["fleet", "replay", str(copy)]) == 0
    line = capfd.readouterr().out.splitlines()[2]
    assert line.startswith(f"node 2: {7 + rounds - again} rounds") and rounds > again
    assert mentions(line, "gap in round 7", f"{again - 7} rounds")
    assert main(["fleet", "fetch", str(copy), "-o", str(copy / "fetched")]) == 0
    assert mentions(capfd.readouterr().err, "note: board 2", f"{again - 7} rounds", "gap")


def test_damage_is_a_gap_and_a_torn_end_is_told(copy: Path) -> None:
    data = (copy / "0/journal.bin").read_bytes()
    (copy / "0/journal.bin").write_bytes(data[:9000] + data[9003:-5])
    (copy / "1/journal.bin").unlink()
    first, last = replay(FleetFolder.read(copy))
    assert (len(first.gaps), first.is_torn, first.difference) == (1, True, None)
    relayed = sum(frame[4] == 2 for frame in notes_of(copy / "0", Note.FRAME))
    assert first.confirmed == relayed < first.frames  # Nothing confirms the frames of board 1.
    assert (last.difference, last.skipped) == (None, 0)
    assert main(["fleet", "replay", str(copy), "--seeds", "1"]) == 0


def test_a_journal_that_is_cut_short_or_is_none_does_not_stop_the_others(copy: Path, capfd: Said) -> None:
    (copy / "0/journal.bin").write_bytes((copy / "0/journal.bin").read_bytes()[:10])
    assert main(["fleet", "replay", str(copy)]) == 0
    lines = capfd.readouterr().out.splitlines()
    assert lines[0].endswith("its end is truncated") and lines[-1].endswith("of 2 of 3 nodes: the same bits")
    shutil.copy(copy / "1/flash.bin", copy / "1/journal.bin")  # samples and checkpoints
    assert main(["fleet", "replay", str(copy)]) == 2
    told, error = capfd.readouterr()
    assert "of 1 of 3 nodes: the same bits" in told and "1/journal.bin: is not a journal" in error


@pytest.mark.parametrize(
    ("spoil", "says"),
    [
        (lambda at: edit(at / "0", Note.CHAPTER, 0, flip(0)), "it has format 65, but this version reads up to 1"),
        (lambda at: (at / "fleet.json").write_text('{"format": 3}'), "it has format 3"),
        (lambda at: (at / "fleet.json").write_text("[]"), "is damaged"),
        (lambda at: (at / "fleet.json").unlink(), "is not a fleet folder"),
        (lambda at: (at / "experiment.bin").write_text("dear"), "is not a fleet image"),
        (lambda at: (at / "experiment.bin").unlink(), "has no experiment.bin; restore it"),
        (lambda at: (at / "1/journal.bin").write_text("dear"), "is not a journal"),
        (lambda at: [shutil.rmtree(at / n) for n in "012"], "has no journals"),
        (lambda at: [(at / n / "journal.bin").write_text("") for n in "012"], "no journal has a complete round"),
        (lambda at: [(at / n / "journal.bin").replace(at / "0/journal.bin") for n in "12"], "or from other boards"),
    ],
)
def test_what_cannot_be_replayed_is_told(spoil: Callable[[Path], object], says: str, copy: Path, capfd: Said) -> None:
    spoil(copy)
    assert main(["fleet", "replay", str(copy)]) == 2
    [line] = capfd.readouterr().err.splitlines()
    assert says in line


def test_what_would_have_been(lived: Path, capfd: Said) -> None:
    """Without sharing, the board that was told nothing knows nothing."""
    assert main(["fleet", "replay", str(lived), "--set", "policy.name=local", "--seeds", "3"]) == 0
    was, same, alone, _ = (line[10:].split() for line in capfd.readouterr().out.splitlines()[-4:])
    assert float(was[0]) == float(same[0]) == 100 > float(alone[0])
    assert float(same[6]) == pytest.approx(float(was[2]), rel=0.02) and float(alone[6]) == 0
    assert main(["fleet", "replay", str(lived), "--set", "fleet.keep=10"]) == 2


def test_an_undisturbed_life_with_its_own_seed_is_what_was(tmp_path: Path) -> None:
    with open_air(write_fleet(tmp_path / "fleet", 100, (0,), boards=1), tmp_path) as air:
        list(air.run(100_000))
    folder = FleetFolder.read(tmp_path)
    history, [board] = History(folder), replay(folder)
    assert board.weights is not None
    assert history.as_it_was([board.weights]) == history.run(folder.fleet, 1) != history.run(folder.fleet, 2)


def test_journals_of_format_1_open(tmp_path: Path, capfd: Said) -> None:
    subprocess.run(["tar", "-xf", Path(__file__).parents[2] / "stored/fleet.tar.gz", "-C", tmp_path], check=True)
    assert main(["fleet", "replay", str(tmp_path / "fleet")]) == 0
    assert "rounds of 2 of 2 nodes: the same bits" in capfd.readouterr().out
