"""The timed twin shows what a sketch does: it delays no rounds, and charges only for the flash that a board writes."""

from __future__ import annotations

import struct
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from gossamer.fleet.esp_idf.sdkconfig import INBOX, sketch_radio_options
from gossamer.fleet.folder.folder import JOURNAL, FleetFolder
from gossamer.fleet.protocol.journal import read_journal
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.trial.trial import TryRequest, open_try
from gossamer.fleet.twin.boards import Air
from gossamer.fleet.twin.radio.espnow import RadioModel, Work
from gossamer.spec.constants import METRIC_WORDS, Note
from tests.fleet.sensors import notes_of
from tests.fleet.twin.test_espnow import MTU, message

Taught = tuple[Air, list[int]]
TAUGHT_MS = 120_000


@contextmanager
def teachers(folder: Path) -> Iterator[Air]:
    """Start three boards, which each get 300 rows of seven features."""
    random = np.random.default_rng(0)
    (folder / "data").mkdir()
    for name in "abc":
        labels = np.arange(300) % 4
        rows = np.column_stack([random.normal(size=(300, 7)) + 2 * np.eye(7)[labels], labels])
        np.savetxt(folder / f"data/{name}.csv", rows, "%.3f," * 7 + "c%d", header="t,u,v,w,x,y,z,label", comments="")
    (folder / "fleet.toml").write_text(
        'name = "seven"\n[fleet]\nclasses = ["c0", "c1", "c2", "c3"]\nfeatures = 7\nscaling = "data"\n'
        "keep = 600\ntrial.timed = true\n"
    )
    request = TryRequest(folder / "fleet.toml", [], None, None, None, None, folder / "run", 0.5)
    with open_try(request, print) as trying:
        yield trying.air


@pytest.fixture(scope="module")
def taught(tmp_path_factory: pytest.TempPathFactory) -> Taught:
    """Return boards that have finished their burst, and the time of each step."""
    steps_ms: list[int] = []
    with teachers(tmp_path_factory.mktemp("taught")) as air:
        air.after_step, air.idle_step_ms = steps_ms.append, 1000
        list(air.run(TAUGHT_MS))
    return air, steps_ms


def total(folder: Path, word: str) -> int:
    at = 4 * list(METRIC_WORDS).index(word)
    return sum(struct.unpack_from("<I", report, at)[0] for report in notes_of(folder, Note.REPORT))


@pytest.mark.long
def test_three_teachers_get_nearly_all_of_their_rounds_and_replay(taught: Taught) -> None:
    """Collisions and the flash still cost a few rounds, even with steps of 5 ms."""
    air, _ = taught
    for board in air.boards:
        rounds = notes_of(board.folder, Note.ROUND)
        (planned,) = struct.unpack_from("<4xI", rounds[-1])
        assert planned > 100 and len(rounds) >= 0.9 * planned
    evicted, merged = (
        sum(total(board.folder, f"messages_{fate}") for board in air.boards) for fate in ("evicted", "merged")
    )
    assert evicted < 0.05 * merged
    assert [board.difference for board in replay(FleetFolder.read(air.boards[0].folder.parent))] == [None] * 3


@pytest.mark.long
def test_steps_are_fine_only_while_boards_exchange_data(taught: Taught) -> None:
    air, steps_ms = taught
    entries = read_journal(air.boards[0].folder / JOURNAL).entries
    first_ms, *_, last_ms = (entry.ms for entry in entries if entry.kind is Note.ROUND)
    assert sum(first_ms < ms < last_ms for ms in steps_ms) == pytest.approx((last_ms - first_ms) / 25, rel=0.05)
    later = Counter(np.diff([ms for ms in steps_ms if ms > TAUGHT_MS - 40_000]).tolist())
    assert later[1000] > 20 and later[250] > 10 and later.total() < 120  # Greetings shorten the steps for 3 s.


@pytest.mark.long
def test_a_sketch_erases_only_the_sectors_that_it_fills(taught: Taught) -> None:
    """The samples and the checkpoints may each have erased one sector more."""
    for board in taught[0].boards:
        sectors = np.fromfile(board.folder / "flash.bin", np.uint8).reshape(-1, 4096)
        filled = set(np.flatnonzero((sectors != 255).any(axis=1)).tolist())
        assert filled <= set(board.erases) and board.erases.total() <= len(filled) + 2
        assert min(board.erases) == 0 and max(board.erases) > 64 and board.journal_erases == 0


@pytest.mark.long
def test_another_application_erases_a_sector_for_each_4_kb_of_its_journal(tmp_path: Path) -> None:
    with teachers(tmp_path) as air:
        board = air.boards[0]
        air.stop(board)
        air.radio = RadioModel(replace(sketch_radio_options(), is_fixed=False), 3, MTU, 2, ids=air.ids)
        air.start(board)
        list(air.run(45_000))
    assert board.journal_erases == pytest.approx((board.folder / JOURNAL).stat().st_size / 4096, rel=0.15)
    assert board.journal_erases > 10


@pytest.mark.parametrize("is_sketch", [True, False])
def test_only_a_journal_keeps_a_board_from_its_inbox(is_sketch: bool) -> None:
    """A note of 40 kB takes ten erases, in which 14 frames come. The inbox holds 12."""
    radio = RadioModel(replace(sketch_radio_options(), is_fixed=is_sketch), 2, MTU, 2)
    singles = [work for seq in range(14) for work in message(1, 1, seq)]
    radio.step({0: [Work(0, piece_bytes=40_000)], 1: singles}, 2000)
    assert radio.report().lost[INBOX] == (0 if is_sketch else 2)
