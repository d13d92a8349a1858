"""What the terminal and the page say about bursts, from notes whose figures were worked out by hand."""

from __future__ import annotations

import math
import re
import struct
from contextlib import suppress
from pathlib import Path
from unittest.mock import Mock

import pytest

from gossamer.errors import RunError
from gossamer.fleet.broker.burst_log import BurstLog
from gossamer.fleet.broker.watch import watching
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.protocol.journal import Entry
from gossamer.fleet.protocol.owner import Heard, Owner
from gossamer.report import BurstPart, read_bursts
from gossamer.report.bursts import bursts_section
from gossamer.spec.constants import BurstEvent, Note
from tests.archives import unpack
from tests.messages import mentions


def note(log: BurstLog, board: int, at_s: int, event: str, number: int, sent_bytes: int = 0) -> str | None:
    line = log.add_note(board, 1000 * at_s, f"{at_s} s", struct.pack("<III", BurstEvent[event], number, sent_bytes))
    log.write()
    return line


def train(log: BurstLog, board: int, *rates: float, loss: float = 0.5) -> None:
    for rate in rates:
        log.add_round(board, Mock(words={"lr": rate, "train_loss": loss, "test_correct": 0, "test_count": 0}))


def table(folder: Path) -> list[list[str]]:
    page = bursts_section(read_bursts(folder), 3).replace("&nbsp;", " ")
    return [re.findall(r"<td[^>]*>(.*?)</td>", row) for row in page.split("<tr>")[2:]]


def test_a_board_has_one_line_per_burst_and_the_page_adds_up_the_boards(tmp_path: Path) -> None:
    log = BurstLog(tmp_path)
    assert mentions(note(log, 0, 2, "MEANS", 7, 1000), "means")
    assert note(log, 0, 3, "MEANS", 7, 1500) is None
    note(log, 1, 4, "MEANS", 1)  # A new board does not know the burst's number yet.
    assert note(log, 0, 10, "JOINED", 7, 2000) is None
    train(log, 0, 1, 1, 0.25)
    train(log, 0, 0.25, loss=math.nan)
    note(log, 1, 12, "MEANS", 8, 100)
    assert mentions(note(log, 0, 15, "FINISHED", 7, 5000), "burst 7", "3 rounds", "4 kB")
    assert note(log, 0, 16, "ADOPTED", 7, 5200) is None
    assert mentions(note(log, 1, 18, "ADOPTED", 7, 300), "burst 7", "neighbour")
    assert read_bursts(tmp_path)[0].parts[1] == BurstPart(means_ms=4000, adopted_ms=18_000, sent_bytes=300)
    assert table(tmp_path) == [["7", "10 s", "1", "2 of 3", "8.0 s", "1 to 0.25", "4.5 kB"]]


def test_bursts_are_followed_through_a_restart_of_a_board_and_of_the_watcher(tmp_path: Path) -> None:
    log = BurstLog(tmp_path)
    note(log, 0, 1, "JOINED", 1, 8000)
    note(log, 0, 5, "JOINED", 2, 9000)
    note(log, 0, 9, "ADOPTED", 2, 200)
    note(BurstLog(tmp_path), 0, 60, "JOINED", 3, 700)
    assert [(row[3], row[6]) for row in table(tmp_path)] == [
        ("cut short", "1 kB"),
        ("1 of 3", "200 B"),
        ("not finished", "0 B"),
    ]


def test_a_late_write_stores_the_bursts_as_they_were_at_the_last_note(tmp_path: Path) -> None:
    log = BurstLog(tmp_path)
    log.add_note(0, 1000, "1 s", struct.pack("<III", BurstEvent.JOINED, 1, 0))
    train(log, 0, 0.5)
    log.add_note(1, 2000, "2 s", struct.pack("<III", BurstEvent.JOINED, 1, 0))
    train(log, 0, 0.25)
    log.write()
    assert read_bursts(tmp_path)[0].parts[0].rates == [0.5]


def test_only_the_latest_bursts_are_kept_and_a_damaged_file_is_named(tmp_path: Path) -> None:
    log = BurstLog(tmp_path)
    for number in range(1, 53):
        note(log, 0, number, "ADOPTED", number)
    assert [burst.number for burst in read_bursts(tmp_path)] == list(range(3, 53))
    (tmp_path / "bursts.json").write_text('{"format": 1, "bursts": [{}]}')
    with pytest.raises(RunError, match=r"bursts\.json.*delete"):
        read_bursts(tmp_path)


def test_the_bursts_that_version_0_10_stored_are_shown(tmp_path: Path) -> None:
    """The fleet trains for eight rounds at a constant rate of 0.125. The other figures were read from the file."""
    unpack(Path(__file__).parents[2] / "stored/fleet-hidden.tar.gz", tmp_path)
    (burst,) = read_bursts(tmp_path / "run")
    assert burst.parts == {
        0: BurstPart(joined_ms=56_500, finished_ms=70_500, sent_bytes=6913, rates=[0.125] * 8),
        1: BurstPart(joined_ms=56_750, finished_ms=70_750, adopted_ms=71_750, sent_bytes=7232, rates=[0.125] * 8),
    }
    assert table(tmp_path / "run")[0][:4] == ["1", "56.5 s", "2", "2 of 3"]


def test_a_burst_that_is_not_yet_written_is_stored_when_the_watcher_is_interrupted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    unpack(Path(__file__).parents[2] / "stored/fleet-hidden.tar.gz", tmp_path)
    monkeypatch.setattr("gossamer.fleet.broker.watch.WRITE_EVERY_S", math.inf)
    notes = [Entry(0, Note.BURST, struct.pack("<III", BurstEvent.JOINED, number, 0)) for number in (4, 5)]
    monkeypatch.setattr(Owner, "hear", Mock(side_effect=[Heard(0, told=(entry,)) for entry in notes]))
    out = tmp_path / "out"
    with suppress(KeyboardInterrupt), watching(FleetFolder.read(tmp_path / "run"), bytes(32), out, "try") as watcher:
        watcher.hear(1000, b"")
        watcher.hear(2000, b"")
        assert [burst.number for burst in read_bursts(out)] == [4]
        raise KeyboardInterrupt
    assert [burst.number for burst in read_bursts(out)] == [4, 5]
