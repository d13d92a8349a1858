"""The library watches its radio, which the sketch may use too."""

import pytest

from tests.arduino.building import needs_core
from tests.arduino.fleets import QUIZ, ROWS

pytestmark = [pytest.mark.long, needs_core]


@pytest.fixture
def pair(room, either):
    """A board that has joined a network on channel 6, and one that was given this channel."""
    joined, other = room.plug(either), room.plug(either)
    joined.do("join", "begin")
    other.do("channel 6", "power 8", "begin")
    room.until(lambda: joined.ask("peers") == other.ask("peers") == 1)
    return joined, other


def test_a_board_learns_alone_until_esp_now_starts(room, calls):
    teacher, pupil = room.plug(calls, lacks_esp_now=True), room.plug(calls)
    pupil.do("begin")
    teacher.do("begin", *ROWS, "wait 35000", *QUIZ)
    assert teacher.said.count("ESP-NOW cannot be started") == 4 and "cannot send" not in teacher.said
    assert pupil.ask("peers") == 0
    teacher.chip.lacks_esp_now = False
    room.until(lambda: pupil.send(QUIZ) == ["1"] * 3, 15)


@pytest.mark.parametrize("pause_ms", [0, 20_000])
@pytest.mark.parametrize(("off", "on"), [("off", "on"), ("stop", "start")])
def test_a_board_learns_again_after_wifi_restarts(room, pair, off, on, pause_ms):
    teacher, pupil = pair
    pupil.do(off, f"wait {pause_ms}", on, "wait 2000")
    assert (pupil.chip.channel, pupil.chip.power) == (6, 32)
    teacher.do(*ROWS)
    room.until(lambda: pupil.send(QUIZ) == ["1"] * 3)
    room.skim(600)
    assert teacher.ask("peers") == pupil.ask("peers") == 1 and "antenna" not in teacher.said


@pytest.mark.parametrize(("dbm", "quarters"), [(1, 0), (2, 8), (20, 80), (21, 0)])
def test_the_power_is_taken_from_2_to_20_dbm(room, calls, dbm, quarters):
    board = room.plug(calls)
    board.do(f"power {dbm}")
    assert (board.ask("begin"), board.chip.power) == (quarters > 0, quarters)


def test_a_board_says_once_that_its_peers_have_vanished(room, pair):
    joined, other = pair
    room.skim(900)
    assert other.said.count("Gossamer: ") == 1
    other.lines.clear()
    joined.chip.router_channel = 1
    joined.do("join")
    room.skim(900)
    assert len(other.lines) == 1 and "channel 6" in other.said
    joined.chip.router_channel = 6
    joined.do("join")
    room.skim(600)
    assert len(other.lines) == 2 and "heard again" in other.said


def test_a_board_whose_callback_the_sketch_takes_names_the_fix(room, pair):
    _, other = pair
    other.do("take-callback")
    room.skim(900)
    assert "onPacket" in other.said


def test_a_board_that_takes_the_sketchs_callback_names_the_fix(room, calls):
    board = room.plug(calls)
    board.do("take-callback", "begin")
    assert "onPacket" in board.said


@pytest.mark.parametrize("length", [1, 12, 250])
def test_foreign_packets_reach_the_sketch_whatever_they_begin_with(room, calls, length):
    board, peer, stranger = (room.plug(calls) for _ in range(3))
    board.do("on-packet", "begin", "off", "on")
    stranger.do("on")
    board.answers.clear()
    peer.do("begin", *ROWS)
    room.loss = 0
    for first in range(256):
        room.transmit(stranger, board.chip.mac, (bytes([first]) + 20 * b"arage is open")[:length])
        room.run(0.15)
    assert board.answers == [f"from 09: {length} bytes, first {first}" for first in range(256)]
    board.do(*QUIZ)


def test_a_sync_returns_the_sketchs_station_to_its_channel(room, calls):
    mains, board = room.plug(calls), room.plug(calls)
    mains.do("channel 6", "begin")
    board.do("on", "channel 6", "battery", "begin", "sync")
    assert board.chip.channel == 1
