"""A board with its radio off answers and takes lessons, and `sync()` brings it in step with a board on mains."""

import itertools

import pytest

from tests.arduino.boards import C3, FILES, S3
from tests.arduino.building import build, example, needs_core
from tests.arduino.fleets import LESSONS, QUIZ, ROWS, WAKE
from tests.arduino.room import Room

pytestmark = [pytest.mark.long, needs_core]

DONE, NO_PEER, TIMEOUT, FAILED = range(4)


@pytest.fixture
def mains(room, either):
    board = room.plug(either)
    board.do("begin")
    return board


def sync(board, limit_ms=120_000):
    """Return how a sync ends, and its seconds. It must leave the radio off."""
    began_s = board.room.now_s
    end = board.ask(f"sync-within {limit_ms}")
    assert board.chip.channel == 0
    return end, board.room.now_s - began_s


def test_lessons_reach_a_board_that_the_teacher_never_meets(room, either, mains):
    teacher, pupil = room.plug(either), room.plug(either)
    teacher.do(*WAKE, *ROWS, "wait 60000", "sleep")
    assert teacher.chip.radio_us == 0 == mains.ask("peers")
    teacher.do(*WAKE, "sync", "sleep")
    pupil.do(*WAKE, "sync", "sleep")
    mains.do(*QUIZ, "sleep")
    for board in teacher, pupil:
        board.chip.radio_us = 0
        board.do(*WAKE, *QUIZ)
        assert board.chip.radio_us == 0


def test_teachers_of_one_class_each_need_one_sync_each(room, either, mains):
    for first in range(3):
        room.plug(either).do(*WAKE, *ROWS[first::3] * 3, "sync", "sleep")  # An outline needs eight samples.
        room.run(300)
    mains.do(*QUIZ)


def test_a_sync_gives_up_soon_after_its_peer_has_gone(room, calls):
    mains, board = room.plug(calls), room.plug(calls)
    mains.do("begin")
    board.do(*WAKE, *ROWS)
    board.answers.clear()
    board.type(["sync-within 120000"])
    room.run(4)
    mains.cut_power()
    room.run(21)
    assert board.answers == [str(NO_PEER)] and board.chip.channel == 0


def test_a_sync_without_news_is_short_and_writes_nothing(room, either, mains):
    teachers = room.plug(either), room.plug(either)
    for turn in range(6):
        teachers[turn % 2].do(*WAKE, *(ROWS[turn::2] if turn < 2 else ()), "sync", "sleep")
        room.run(300)
    mains.lines.clear()
    before = [(board.chip.writes, board.chip.erases, board.chip.steps) for board in room.boards]
    for board in teachers * 12:
        board.do(*WAKE)
        end, seconds = sync(board)
        assert end == DONE and seconds < 3
        board.do(*QUIZ, "sleep")
        room.run(1800)
    assert [(board.chip.writes, board.chip.erases, board.chip.steps) for board in room.boards] == before
    assert not mains.said


def test_a_board_that_stays_awake_syncs_again_and_loses_no_heap(room, either, mains):
    board = room.plug(either)
    board.do(*WAKE, "sync")
    heap = board.ask("heap")
    for rows in ROWS[:9], (), ROWS[9:]:
        board.do(*rows, "sync", "wait 30000")
    assert board.ask("heap") == heap and board.ask("peers") == board.chip.channel == 0
    mains.do(*QUIZ)


def test_a_sync_passes_on_that_lessons_are_forgotten(room, either, mains):
    board = room.plug(either)
    swapped = [row.replace("dry", "wet") if "dry" in row else row.replace("wet", "dry") for row in ROWS]
    board.do(*WAKE, *swapped, "sync", "sleep")
    assert mains.send(QUIZ) == ["0", "1", "0"]
    board.do(*WAKE, "forget", "sync", "sleep")
    board.do(*WAKE, *ROWS, "sync", "sleep")
    mains.do(*QUIZ)


def test_a_sync_finds_no_peer_in_another_battery_board_or_on_another_channel(room, either, mains):
    board, other = room.plug(either), room.plug(either)
    for one in board, other:
        one.do("channel 6", *WAKE, *ROWS)
    other.type(["sync"])
    end, seconds = sync(board)
    assert end == NO_PEER and seconds < 4 and "same channel" in board.said
    mains.cut_power()
    mains.do("channel 6", "begin")
    assert sync(board)[0] == DONE


@pytest.mark.parametrize(("chip", "hardware"), [("ESP32S3", {}), ("ESP32C3", C3)], ids=["S3", "C3"])
def test_a_sync_keeps_its_limit_and_a_later_one_finishes(room, plants, calls, chip, hardware):
    mains, board = room.plug(calls), room.plug(build(plants, chip=chip), **hardware)
    mains.do("begin")
    board.do(*WAKE, *ROWS)
    for limit_ms in 0, 500, 1000, 2000, 3000, 4000:
        end, seconds = sync(board, limit_ms)
        assert end == TIMEOUT or (end, limit_ms) == (NO_PEER, 0)
        assert seconds <= limit_ms / 1000 + 0.25
        board.do("sleep")
        room.run(300)
        board.do(*WAKE)
    assert "raise its limit" in board.said and sync(board)[0] == DONE
    mains.do(*QUIZ)


@pytest.mark.parametrize("fault", ["the peer goes", "nothing can be sent"])
def test_a_sync_that_breaks_off_is_not_called_done(room, either, mains, fault):
    board = room.plug(either)
    board.do(*WAKE, *ROWS)
    began_s, before, mains.chip.packets = room.now_s, len(board.answers), 0
    board.type(["sync-within 60000"])
    room.run(5, lambda: mains.chip.packets and board.chip.packets)
    if fault == "the peer goes":
        mains.cut_power()
    else:
        board.chip.cannot_send = True
    room.run(began_s + 60.25 - room.now_s)
    assert int(board.answers[before]) in (NO_PEER, TIMEOUT) and board.chip.channel == 0
    board.chip.cannot_send = False
    mains.do("begin")
    board.do("sync")
    room.until(lambda: mains.send(QUIZ) == ["1"] * 3, 2)


@pytest.mark.parametrize(
    ("before", "fix"),
    [
        (["battery"], "call Gossamer.begin()"),
        (["begin"], "keepRadioOff()"),
        (["channel 14", *WAKE], "from 1 to 11"),
        (["power 72", *WAKE], "2 to 20 dBm"),
    ],
)
def test_a_sync_that_cannot_start_names_the_fix(room, calls, before, fix):
    board = room.plug(calls)
    board.do(*before)
    channel = board.chip.channel
    assert board.ask("sync-within 9000") == FAILED and fix in board.said and board.chip.channel == channel


def test_a_sync_without_heap_fails_at_once_and_the_board_goes_on(room, calls):
    mains, board = room.plug(calls), room.plug(calls)
    mains.do("begin")
    board.do(*WAKE)
    board.chip.wifi_bytes = board.ask("heap") - 2000
    end, seconds = sync(board)
    assert end == FAILED and seconds < 0.3 and "70 kB" in board.said
    board.do(*ROWS)
    board.chip.wifi_bytes = S3["wifi_bytes"]
    assert sync(board)[0] == DONE
    mains.do(*QUIZ)


def test_a_sync_beside_a_board_with_the_same_number_fails_at_once(room, either):
    mains, board = room.plug(either), room.plug(either)
    mains.do("number 7", "begin")
    board.do("number 7", *WAKE, *ROWS)
    end, seconds = sync(board)
    assert end == FAILED and seconds < 3 and "same number" in board.said


def test_a_sync_leaves_the_sketchs_connection_alone(room, either, mains):
    mains.do("join")
    room.plug(either).do(*WAKE, *ROWS, "join", "sync", "joined", "off", "join", "sync", "joined")


def test_a_sync_returns_the_sketchs_station_to_its_channel(room, calls):
    mains, board = room.plug(calls), room.plug(calls)
    mains.do("channel 6", "begin")
    board.do("on", "channel 6", *WAKE, "sync")
    assert board.chip.channel == 1


def test_no_nonce_repeats_after_sleeps_and_power_cuts(room, either, mains):
    board = room.plug(either)
    starts = []
    for wake in range(12):
        board.do(*WAKE, f"row {wake},20,dry", f"row {99 - wake},20,wet", "sync")
        starts.append(board.nonces[-1][2:-4])  # between the sender and the counter
        board.do("sleep")
        if wake % 3 == 0:
            board.cut_power()
    nonces = board.nonces + mains.nonces
    assert len(set(starts)) == 12 and len(set(nonces)) == len(nonces)


@pytest.mark.parametrize(
    "gap_s", [0, pytest.param(7, marks=pytest.mark.slow), 200], ids=["together", "overlapping", "apart"]
)
def test_twelve_boards_share_one_on_mains(room, either, mains, gap_s):
    boards = [room.plug(either) for _ in range(12)]
    for hour in range(4):
        for at, board in enumerate(boards):
            board.chip.radio_us = board.chip.steps = 0
            board.type([*WAKE, *(ROWS[at % 2 :: 2] if hour == 0 and at < 4 else ()), "sync", "sleep"])
            room.run(gap_s)
        room.run(600)
    for board in boards:
        assert set(board.answers) == {"1"}, board.said
        assert board.chip.steps == 0 and board.chip.radio_us < 5e6
        board.do(*WAKE, *QUIZ, "sleep")


@pytest.mark.parametrize("percent", [pytest.param(0, marks=pytest.mark.slow), 50], ids=["before", "torn"])
@pytest.mark.parametrize("victim", [pytest.param(0, marks=pytest.mark.slow), 1], ids=["mains", "battery"])
def test_a_power_cut_at_any_write_of_a_sync_loses_no_lesson(room, either, mains, tmp_path, victim, percent):
    board = room.plug(either)
    board.do(*WAKE, *ROWS[0::3], *ROWS[1::3][:3], "sync", *ROWS[1::3][3:], "sleep")
    mains.do(*ROWS[2::3], "wait 60000")
    stores = [one.flash.read_bytes()[FILES] for one in room.boards]
    (tmp_path / "cut").mkdir()
    for cut in itertools.count(1):
        with Room(tmp_path / "cut") as again:
            mains, board = pair = again.plug(either), again.plug(either)
            for one, store in zip(pair, stores, strict=True):
                one.put(FILES.start, store)
            mains.do("begin")
            board.do(*WAKE)
            counts = [one.ask("samples") for one in pair]
            chip = pair[victim].chip
            chip.cut_in, chip.cut_percent = cut, percent
            board.send(["sync-within 40000"])
            if chip.cut_in:
                break
            mains.do("begin")
            board.do(*WAKE)
            assert pair[victim].ask("samples") >= counts[victim] >= (6, 12)[victim], cut
            board.do("sync", *QUIZ)
            mains.do(*QUIZ)
    assert cut > 3


def test_the_battery_example(room, plants, learn):
    program = build(plants, example(plants, "Battery"))
    mains, board = room.plug(learn), room.plug(program)
    assert board.send(LESSONS) == [f"taught {line.split(',')[2]}" for line in LESSONS]
    board.wait_for("sync: done")
    assert mains.send(["91,22"])[0].startswith("wet")
    board.chip.writes = board.chip.boots = board.chip.awake_us = 0
    room.run(2 * 3600 + 100)
    assert board.chip.boots == 24 and board.answers.count("sync: done") == 3
    assert board.chip.writes == 0 and board.chip.awake_us < 24 * 0.5e6
