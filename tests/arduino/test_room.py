"""The room and the stand-in core have the twin's radio and flash."""

from collections import Counter

import pytest

from tests.arduino.boards import Board
from tests.arduino.building import needs_core
from tests.arduino.fleets import ROWS
from tests.arduino.room import EVERYBODY, Room

PACKETS = 1000


def heard(
    room: Room, monkeypatch: pytest.MonkeyPatch, channels: list[int], to: int | None = None, seconds: float = 60
) -> Counter[str]:
    """Let a board on each channel send at once. Return what a further board on channel 1 and the senders are told."""
    told: Counter[str] = Counter()

    def tell(board: Board, word: str, *_: object) -> None:
        told[word] += word != "packet" or board is listener

    monkeypatch.setattr(Board, "tell", tell)
    listener, *senders = (room.plug(channel=channel) for channel in (1, *channels))
    room.loss = 0
    for sender in senders * PACKETS:
        room.transmit(sender, to or listener.chip.mac, bytes(250))
    room.run(seconds)
    return +told


@pytest.mark.parametrize("channels", [[1], [1, 6]])
def test_a_lone_sender_loses_no_broadcast(room, monkeypatch, channels):
    assert heard(room, monkeypatch, channels, EVERYBODY) == {"packet": PACKETS, "delivered": PACKETS * len(channels)}


def test_broadcasts_collide_unnoticed(room, monkeypatch):
    """By Bianchi's analysis, a packet meets its rival in about 2 of 33 cases."""
    told = heard(room, monkeypatch, [1, 1], EVERYBODY)
    assert 1 - told["packet"] / (2 * PACKETS) == pytest.approx(2 / 33, abs=0.02)
    assert told["delivered"] == 2 * PACKETS


def test_addressed_packets_take_turns(room, monkeypatch):
    """Espressif measured 214 kbit/s, which is 107 full packets in a second."""
    assert heard(room, monkeypatch, [1, 1], seconds=1) == pytest.approx({"packet": 107, "delivered": 107}, abs=1)


def test_a_packet_for_an_absent_board_is_sent_four_times(room, monkeypatch):
    """With its headers, a packet of 250 bytes lasts 2.536 ms at 1 Mbit/s."""
    assert heard(room, monkeypatch, [1], to=1) == {"lost": PACKETS}
    assert room.boards[1].chip.send_us == 4 * PACKETS * 2536


@needs_core
@pytest.mark.long
def test_the_flash_takes_the_times_of_the_data_sheet(room, calls):
    """An erase takes 70 ms, and a page 0.8 ms."""
    flashes = {}, {"erase_us": 0}, {"page_us": 0}, {"page_us": 256}
    boards = [room.plug(calls, **flash) for flash in flashes]
    for channel, board in enumerate(boards, 1):
        board.do(f"channel {channel}", "begin", ROWS[0])
    room.run(1)
    usual_us, no_erases_us, no_writes_us, quick_writes_us = (board.chip.flash_us for board in boards)
    written_bytes = quick_writes_us - no_writes_us  # At a microsecond each.
    assert usual_us - no_erases_us == 70_000 * boards[0].chip.erases > 0
    assert usual_us - no_writes_us == pytest.approx(800 * written_bytes / 256, rel=0.02) and written_bytes > 100
