"""Boards as processes of this PC: they learn from labels, teach each other, and outlive a power cut."""

from __future__ import annotations

import subprocess
import zlib
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import data_key
from gossamer.fleet.protocol.sealing import seal, unseal
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.replay.run_folder import links_of
from gossamer.fleet.twin.boards import Air, Event
from gossamer.spec.constants import COORDINATOR, MessageType, Note
from gossamer.spec.messages import Metrics
from gossamer.spec.wire import Frame, Header, pack_frame, parse_frame
from tests.fleet.sensors import KEY, notes_of, open_air, parts_of, write_fleet

pytestmark = pytest.mark.long


def share_right(air: Air, events: Iterable[Event], board: int) -> float:
    """Return the share of windows whose guess is what they mostly were."""
    trace, right = air.boards[board].trace, []
    for event in events:
        if event.board == board and event.kind == "W":
            within = trace.truth[(trace.ms > event.ms - 640) & (trace.ms <= event.ms)].mean()
            if within < 0.1 or within > 0.6:
                right.append((within > 0.5) == event.values[0])
    return float(np.mean(right))


@pytest.fixture(scope="module")
def file(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return write_fleet(tmp_path_factory.mktemp("fleet"), 150, labelled=(0,))


def test_a_board_that_was_told_nothing_learns_from_the_other(file: Path, tmp_path: Path) -> None:
    with open_air(file, tmp_path) as air:
        events = list(air.run(150_000))
        late = [event for event in events if event.ms > 100_000]
        assert [share_right(air, late, board) > 0.95 for board in (0, 1)] == [True, True]
        assert {event.values[1] for event in events if event.kind == "L"} == {0}  # every label found its window
        assert {event.board for event in events if event.kind == "L"} == {0}


def test_the_same_happens_again(file: Path, tmp_path: Path) -> None:
    """However busy this PC is: time is virtual."""
    runs = []
    for name in "ab":
        with open_air(file, tmp_path / name) as air:
            runs.append(list(air.run(40_000)))
    assert runs[0] == runs[1]


def test_what_was_learned_outlives_a_power_cut(file: Path, tmp_path: Path) -> None:
    with open_air(file, tmp_path) as air:
        board = air.boards[0]
        list(air.run(60_000))
        kept = (tmp_path / "0" / "flash.bin").read_bytes()
        air.stop(board)
        air.start(board)
        assert (tmp_path / "0" / "flash.bin").read_bytes() == kept
        after = list(air.run(62_000))
        assert any(event.kind == "W" and event.board == 0 and event.values[2] > 0 for event in after)
        assert not [event for event in after if event.board == 0 and event.values == ("knows nothing",)]


def test_the_last_label_counts(file: Path, tmp_path: Path) -> None:
    """Somebody takes back what was said of the same time: the sample changes its class, and there is no second one."""
    folder = tmp_path / "corrected"
    (folder / "traces").mkdir(parents=True)
    for name in ("main.c", "fleet.toml"):
        (folder / name).write_text((file.parent / name).read_text())
    lines = (file.parent / "traces/0.csv").read_text().splitlines()
    said = [at for at, line in enumerate(lines) if ",shaken," in line]
    for at in said:
        lines[at + 20] = lines[at + 20].replace(",,", ",quiet,")  # 0.4 s later
    (folder / "traces/0.csv").write_text("\n".join(lines) + "\n")
    with open_air(folder / "fleet.toml", tmp_path / "run") as air:
        labels = [event.values for event in air.run(60_000) if event.kind == "L"]
    assert labels[:2] == [(1, 0, 3000), (0, 0, 3000)]
    newest = {data[:2]: data[2] for data in notes_of(tmp_path / "run/0", Note.SAMPLE)}
    assert set(newest.values()) == {0}


def test_a_silent_sensor_is_told_and_its_gaps_are_no_windows(file: Path, tmp_path: Path) -> None:
    folder = tmp_path / "silent"
    (folder / "traces").mkdir(parents=True)
    for name in ("main.c", "fleet.toml"):
        (folder / name).write_text((file.parent / name).read_text())
    rows = (file.parent / "traces/1.csv").read_text().splitlines()
    kept = [row for row in rows[1:] if not 10_000 < int(row.split(",")[0]) < 90_000]
    (folder / "traces/0.csv").write_text("\n".join([rows[0], *kept]) + "\n")
    with open_air(folder / "fleet.toml", tmp_path / "run") as air:
        events = list(air.run(100_000))
    windows = [event.ms for event in events if event.kind == "W"]
    assert not [ms for ms in windows if 10_100 < ms < 90_600] and max(windows) > 99_000
    said = [event for event in events if event.kind == "T" and "sensor" in event.values[0]]
    assert ["silent for a minute" in said[0].values[0], "works again" in said[1].values[0]] == [True, True]
    assert 70_000 <= said[0].ms < 71_000 and 90_000 <= said[1].ms < 91_000


def test_strangers_and_nonsense_change_nothing(file: Path, tmp_path: Path) -> None:
    """A board that hears another fleet's frames, and noise, does what it does alone."""
    runs = []
    for name in ("alone", "noisy"):
        with open_air(file, tmp_path / name) as air:
            air.stop(air.boards[1])
            draw, events = np.random.default_rng(3), []
            for step in range(1, 120):
                if name == "noisy":
                    there = pack_frame(Frame(MessageType.HELLO, 1, COORDINATOR, 9, step, bytes(18)), bytes(32))
                    data = pack_frame(Frame(MessageType.SEGMENT, 1, 0, 9, step, bytes(60)), bytes(32))
                    air.boards[0].coming += [there, data, draw.bytes(int(draw.integers(0, 300)))]
                events += list(air.run(250 * step))
            runs.append(events)
    [said] = [event for event in runs[1] if "another fleet" in str(event.values)]
    runs[1].remove(said)
    assert runs[0] == runs[1] and len(runs[0]) > 50


def test_two_boards_with_one_number_say_so_and_stop_sharing(file: Path, tmp_path: Path) -> None:
    air = open_air(file, tmp_path)
    (tmp_path / "0/identity.bin").write_bytes((tmp_path / "1/identity.bin").read_bytes())
    with air:
        texts = [event.values[0] for event in air.run(62_000) if event.kind == "T"]
    assert len([text for text in texts if "another board has the same number" in text]) == 2


def test_a_sensor_full_of_gaps_is_told(tmp_path: Path, file: Path) -> None:
    air = open_air(file, tmp_path)
    trace = air.boards[0].trace
    (tmp_path / "0/trace.bin").write_bytes(replace(trace, is_read=trace.ms % 500 < 400).pack())  # windows take 640 ms
    with air:
        air.stop(air.boards[1])
        [event] = [event for event in air.run(62_000) if event.kind != "L"]
    assert "full of gaps" in event.values[0] and event.ms > 60_000


@pytest.mark.parametrize("last", [[np.nan], [1e30], []], ids=["no number", "huge", "missing"])
def test_a_neighbour_whose_last_weight_is_nonsense_is_told_and_ignored(
    last: list[float], file: Path, tmp_path: Path
) -> None:
    with open_air(file, tmp_path, "policy.name=dpsgd", "policy.bits=32") as air:
        key, events = data_key(FleetFolder.read(tmp_path).image, KEY), list(air.run(70_000))
        while air.ms < 130_000:
            for at, data in enumerate(air.boards[1].coming):
                if (frame := parse_frame(data, key)).type == MessageType.SEGMENT:
                    spoiled = unseal(frame, key)[:-4] + np.array(last, "<f4").tobytes()
                    spoiled = seal(frame.type, frame.src, frame.dst, spoiled, key)
                    air.boards[1].coming[at] = pack_frame(replace(frame, payload=spoiled), key)
            events += air.run(air.ms + 250)
    assert {event.board for event in events if "a neighbour's messages are invalid" in str(event.values)} == {1}
    assert share_right(air, [event for event in events if event.ms > 110_000], 1) > 0.9


def neighbours(board: Path) -> list[int]:
    return [int(number) for number in np.frombuffer(notes_of(board, Note.PEERS)[-1], "<u2")[1:]]


def test_boards_with_links_hear_those_and_no_others(tmp_path: Path) -> None:
    file = write_fleet(tmp_path / "fleet", 70, labelled=(0, 1, 2, 3), boards=4)
    with open_air(file, tmp_path, "fleet.links=[[3, 1], [0, 1], [1, 0]]", "fleet.round_every_s=10") as air:
        list(air.run(70_000))
    heard = [sorted({Header.of(frame).src for frame in notes_of(board.folder, Note.FRAME)}) for board in air.boards]
    assert heard == [neighbours(board.folder) for board in air.boards] == [[1], [0, 3], [], [1]]


@pytest.mark.parametrize(("boards", "peers"), [(4, 3), (4, 2), (6, 5), (6, 8), (7, 4)])
def test_a_record_shows_the_links_that_boards_choose(boards: int, peers: int, tmp_path: Path) -> None:
    file = write_fleet(tmp_path / "fleet", 3, (), boards)
    with open_air(file, tmp_path, f"fleet.peers={peers}", "fleet.round_every_s=1") as air:
        list(air.run(2000))
    chosen = [
        (board.number, other) for board in air.boards for other in neighbours(board.folder) if other > board.number
    ]
    assert links_of(FleetFolder.read(tmp_path).fleet, boards) == chosen


def test_plateau_halves_the_rate_when_patience_ends(file: Path, tmp_path: Path) -> None:
    with open_air(file, tmp_path, "schedule.policy=plateau", "schedule.patience=2", "fleet.round_every_s=1") as air:
        list(air.run(100_000))
    rate, best, bad = 0.05, np.inf, 0
    for words in (Metrics.parse(data).words for data in notes_of(tmp_path / "0", Note.REPORT)):
        assert words["lr"] == pytest.approx(rate)
        if loss := words["train_loss"]:  # else it only listened
            best, bad = (loss, 0) if loss < best else (best, bad + 1)
        if bad > 2:
            rate, bad = max(0.005, rate / 2), 0
    assert rate == 0.005


def test_boards_go_on_from_the_flash_of_an_earlier_version(tmp_path: Path) -> None:
    """Once decrypted, their messages are those of that version, to the bit, and their journals go on, too."""
    subprocess.run(["tar", "-xf", Path(__file__).parents[2] / "stored/fleet-flash.tar.gz", "-C", tmp_path], check=True)
    stored = FleetFolder.read(tmp_path / "flash")
    program, _, key, traces, _ = parts_of(write_fleet(tmp_path / "fleet", 100, (0, 1)), tmp_path / "new")
    sent = [0, 0]

    def note(frame: bytes) -> list[bytes]:
        if frame[1] == MessageType.SEGMENT:
            tag_key = data_key(stored.image, key)
            parsed = parse_frame(frame, tag_key)
            plain = pack_frame(replace(parsed, payload=unseal(parsed, tag_key)), tag_key)
            sent[frame[4]] = zlib.crc32(plain, sent[frame[4]])
        return [frame]

    with Air(program, stored.image, key, traces, tmp_path / "flash") as air:
        air.fate = note
        rounds = [event.values[0] for event in air.run(45_000) if (event.board, event.kind) == (0, "R")]
    assert rounds == [5, 6, 7]
    assert sent == [3980062247, 3816878085]
    assert [(board.rounds > 3, board.difference) for board in replay(stored)] == [(True, None)] * 2
