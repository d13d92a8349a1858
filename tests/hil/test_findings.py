"""The findings of `board list --check` for a stand-in that answers as firmware/selftest/measure.c does."""

import zlib

import pytest

from gossamer.errors import RunError
from gossamer.hil import check, stream
from gossamer.hil.check import Findings, Programs, Subject, Talk, examine
from tests.hil.streams import Stream
from tests.link.clock import Clock

MANY = bytes(1 + at % 255 for at in range(1, 65536)) + b"\0"


class Board(Stream):
    """Answer after fixed times, but with `spoiled` answers to some requests."""

    def __init__(self, clock, spoiled):
        super().__init__()
        self.clock, self.spoiled, self.program, self.kept, self.taken, self.passes = clock, spoiled, None, 0, b"", 0
        self.subject = Subject("board", lambda program: setattr(self, "program", program), lambda: self, print, 2)

    def send(self, data):
        request = b"?" if b"GOSSAMER?" in data else bytes(data[:1])
        if self.taken or request == b"r":
            request, self.taken = b"r", self.taken + data
            if len(self.taken) <= 65536:
                return len(data)
        after_s, answer = self.answer(request)
        self.clock.after(after_s, lambda: self.said.extend(self.spoiled.get(request, answer)))
        return len(data)

    def answer(self, request):
        match request:
            case b"?" if self.program == "test":
                return 0, b"selftest 2 begins\nselftest ends\n"
            case b"?":
                return 1.5, b"ESP32-S3, %d000 kHz measured\n\0" % self.program  # It is asked again meanwhile.
            case b"f":  # The cycles of 4 sectors of 45 ms, and of 64 pages of 500 and of 25 us.
                self.passes += 1
                return 1, b"flash %d 5120000 256000 right\n\0" % (28_800_000 if self.passes > 1 else 9)
            case b"p":
                return 0.004, MANY[:191] + b"\0"
            case b"s":
                return 0.512, MANY
            case b"r":
                taken, self.taken = self.taken[1:], b""
                return 0.256, b"taken %d\n\0" % zlib.crc32(taken)
            case b"k":
                return 0, b"kept %d %d\n\0" % (self.kept, max(self.kept - 1, 0))
        self.kept += 2
        return 0, b"put %d\n\0put %d\n\0" % (self.kept - 1, self.kept)


@pytest.fixture
def board(monkeypatch):
    return Board(Clock(monkeypatch, check, stream), {})


def findings(board):
    examine(board.subject, Programs({240: "test", 160: "test"}, {240: 240, 160: 160}, []), found := Findings())
    return dict(found.lines), found.faults


def test_speeds_are_measured(board):
    rows, faults = findings(board)
    assert faults == 2 and "FAULT" in rows["arithmetic, 240 MHz"]  # Its self-test has no groups.
    assert (rows["clock, 240 MHz"], rows["clock, 160 MHz"]) == ("240,000 kHz measured", "160,000 kHz measured")
    assert rows["flash"] == "45 ms to erase a sector, 512 KB/s written, 10,240 KB/s read (modelled: 70 ms and 320 KB/s)"
    assert rows["answers"] == "192 bytes after 4.0 ms"
    assert (rows["from the board"], rows["to the board"]) == ("128 KB/s", "256 KB/s")
    assert rows["checkpoints"].startswith("8 resets") and board.kept == 16


@pytest.mark.parametrize(
    ("request_", "answer", "row", "words"),
    [
        (b"?", b"161700 kHz measured\n\0", "clock, 160 MHz", "161,700 kHz"),
        (b"f", b"flash 1 2 x right\n\0", "flash", "corrupted"),
        (b"f", b"flash 1 2 3 wrong\n\0", "flash", "differs"),
        (b"f", b"fault 28 1\n\0", "flash", "it says: fault 28 1"),
        (b"p", MANY[:191], "answers", "after 191 bytes, for 10 s"),
        (b"s", MANY[::-1], "from the board", "corrupted"),
        (b"r", b"taken 1\n\0", "to the board", "for the board arrives corrupted"),
        (b"k", b"kept 1\n\0", "checkpoints", "corrupted"),
        (b"k", b"kept 0 1\n\0", "checkpoints", "up to 2, but has 0 and 1 after reset 1"),
        (b"k", b"kept 2 0\n\0", "checkpoints", "up to 2, but has 0 and 2 after reset 1"),
        (b"w", b"put 1\n\0failed 2\n\0put 3\n\0", "checkpoints", "cannot be written"),
    ],
    ids=lambda value: value[:20],
)
def test_a_wrong_answer_is_a_fault(board, request_, answer, row, words):
    board.spoiled[request_] = answer
    text = findings(board)[0][row]
    assert text.startswith("FAULT") and words in text


def test_a_slow_board_has_twice_the_time_to_answer_and_to_listen(board):
    board.program = 160
    talk, began_s = Talk(board.subject), board.clock.passed_s
    board.spoiled[b"?"] = b"boot\n"
    with pytest.raises(RunError, match="says nothing; seen: boot / boot"):
        Talk(board.subject)
    assert board.clock.passed_s - began_s == 2 * 5.5
    board.has_room, board.send = False, Stream().recv  # which always blocks
    with pytest.raises(RunError, match="takes nothing"):
        talk.send(b"p")
    assert board.clock.passed_s - began_s == 2 * 5.5 + 2 * 60
