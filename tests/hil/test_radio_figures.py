"""The radio's rates and losses, from stand-ins that answer as firmware/port/esp_idf/measure/main/main.c does."""

import struct
import zlib
from collections import Counter

import pytest

from gossamer.errors import RunError
from gossamer.hil.measuring import radio
from gossamer.hil.measuring.radio import RadioBoard, measure_broadcasts, measure_unicasts
from gossamer.spec.constants import EVERYBODY
from gossamer.spec.wire import cobs_decode, cobs_encode
from tests.hil.streams import Stream
from tests.link.clock import Clock


def frame(letter, first, second, damage=0):
    words = struct.pack("<III", ord(letter), first, second)
    return b"\0" + cobs_encode(words + struct.pack("<I", zlib.crc32(words) ^ damage)) + b"\0"


class Program(Stream):
    """Send bursts of 50 packets, and receive a share of each other board's. Wrong frames precede each answer."""

    def __init__(self, clock, air, number, packet_us, shares):
        super().__init__()
        self.clock, self.air, self.number, self.packet_us, self.shares = clock, air, number, packet_us, shares

    def send(self, data):
        letter, first, second = struct.unpack_from("<c3xII", cobs_decode(bytes(data[1:-1])))
        assert data == frame(letter, first, second)
        answer = 200_000, 90_000
        if letter == b"s":
            self.air[self.number, first] += (packets := min(second, 50))
            answer = packets, packets * self.packet_us
        elif letter == b"c":
            answer = [int(self.air[first, to] * self.shares[first]) for to in (self.number, EVERYBODY)]
        self.said += frame(letter, 1, 1, damage=1) + frame("x", 1, 1)
        self.clock.after(0.25, lambda: self.said.extend(frame(letter, *answer)))


def test_boards_share_2000_packets_or_45_seconds_and_send_to_the_next_that_they_heard(monkeypatch):
    clock, air = Clock(monkeypatch, radio), Counter()
    hardware = [(4000, {1: 0, 2: 0.5}), (8000, {0: 1, 2: 0.75}), (100_000, {0: 0.5, 1: 1})]
    boards = [RadioBoard(Program(clock, air, at, *own), "board", at, 7) for at, own in enumerate(hardware)]
    assert (boards[0].free_bytes, boards[0].block_bytes) == (200_000, 90_000)
    broadcasts = measure_broadcasts(boards, lambda sender: None)
    figures = [(sent.packets, sent.kbps, round(sent.loss_percent)) for sent in broadcasts.values()]
    assert figures == [(666, 500, 25), (666, 250, 50), (150, 20, 38)]  # A packet has 2,000 bits.
    unicasts = measure_unicasts(broadcasts, lambda sender: None)
    assert [sent.received for sent in unicasts.values()] == [{boards[2]: 333}, {boards[2]: 666}, {boards[0]: 75}]


@pytest.mark.parametrize(
    ("said", "words", "after_s"),
    [(b"", "seen: nothing", 15.5), (b"Guru", "seen: Guru", 15.5), (b"does not start: no RAM\n", "start: no RAM", 0.5)],
)
def test_a_board_that_does_not_join_is_quoted(monkeypatch, said, words, after_s):
    clock, stream = Clock(monkeypatch, radio), Stream(said)
    stream.send = len
    with pytest.raises(RunError, match=words):
        RadioBoard(stream, "board", 0, 7)
    assert clock.passed_s == after_s
