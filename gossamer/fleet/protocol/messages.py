"""The messages on the line between a fleet's board and the twin that runs it.

A message is a letter, a u32 length, and that many bytes. Numbers are little-endian. After a change here, `make format`
writes the C side, `firmware/port/pc/gs_line_messages.h`.
"""

from __future__ import annotations

import struct
from enum import Enum, StrEnum, unique
from typing import Any, Final, Self

_FORMATS: Final = {"bool": "?", "u8": "B", "u16": "H", "u32": "I", "f32": "f"}


class Way(Enum):
    """Who sends a message, and whether its fields follow the board's time, which is a u32 in ms."""

    TIMED = "From the board, after its time"
    UNTIMED = "From the board, without a time"
    TO_BOARD = "From the twin"
    BOTH = "In both directions, without a time"
    CALL = "The calls of gs_fleet.h, after their time. A board reports them on request, and its double repeats them"


@unique
class Line(StrEnum):
    """A kind of message, which equals its letter. One with `fields` has nothing else; others describe their data."""

    code: bytes
    way: Way
    meaning: str
    fields: dict[str, str]
    layout: struct.Struct
    has_time: bool

    def __new__(cls, letter: str, way: Way, meaning: str, fields: str = "") -> Self:
        """Make a member from its row below."""
        kind = str.__new__(cls, letter)
        kind._value_ = letter
        kind.code = letter.encode()
        kind.way = way
        kind.meaning = meaning
        kind.fields = {name: form for form, name in (field.split() for field in fields.split(",") if field)}
        kind.layout = struct.Struct("<" + "".join(_FORMATS[form] for form in kind.fields.values()))
        kind.has_time = way in (Way.TIMED, Way.CALL)
        return kind

    WINDOW = (
        "W",
        Way.TIMED,
        "The answer to a window.",
        "u8 label, f32 probability, u32 rounds, f32 distance, u8 likeliest, u8 reported",
    )
    VERDICT = "=", Way.TIMED, "The last window has another verdict than CLEAR.", "u8 verdict"
    ANSWER = (
        "A",
        Way.TIMED,
        "A question to the other boards has ended.",
        "u8 label, f32 probability, u32 waited_ms, u8 answers, u8 likeliest",
    )
    ROUND = "R", Way.TIMED, "A round has ended.", "u32 rounds, f32 accuracy"
    LABEL = "L", Way.TIMED, "The board was given a label.", "u8 label, u8 error, u32 reach_ms"
    PIN = "O", Way.TIMED, "An action has set an output.", "u8 pin, bool is_on, bool is_high, u8 cause, u8 label"
    GPIO = "V", Way.TIMED, "The application has set a pin.", "u8 pin, bool is_output, bool is_high"
    LIGHT = "*", Way.TIMED, "The LED has a colour, as 0xRRGGBB; 0 is dark.", "u32 colour"
    TEXT = "T", Way.TIMED, "A line of the log."
    NOTE = "N", Way.TIMED, "A piece for the journal."
    SENDS = "S", Way.TIMED, "The next frame is sent at this time."
    BUSY = "B", Way.TIMED, "A real board would spend this long on a write to its flash.", "u32 flash_us"
    GAP = "%", Way.TIMED, "A write to flash has left a gap in the readings, or would have on a timed board."
    FAILED = "X", Way.TIMED, "The reason why the fleet did not start."
    UNCROPPED = "/", Way.TIMED, "A picture was refused, because the application ignores fleet.front.region."
    RESET = "Z", Way.TIMED, "The board waits to be started again."
    SOURCE = "0", Way.TIMED, "The application has some way to deliver readings."
    DELIVERY = (
        "1",
        Way.TIMED,
        "The driver has delivered the READINGS that follow.",
        "u32 first_ms, u32 last_ms, u32 failures",
    )
    READINGS = "2", Way.TIMED, "An i16 for each channel of consecutive readings, or a picture."
    SETTING = "3", Way.TIMED, "How the driver has set its device up: two i32, and a text with fields for them."
    DEVICE_TROUBLE = "4", Way.TIMED, "Why the device gives no proper readings, in the same form."

    PAUSE = "P", Way.UNTIMED, "All is done until the time that was given."
    SLOW = "Q", Way.UNTIMED, "A task has computed for long."
    WAITS = "U", Way.UNTIMED, "A callback is still waiting at this pause.", "u32 called_ms"
    ERASED = "#", Way.UNTIMED, "A timed board has erased a sector of flash.bin.", "u32 sector"
    JOURNAL_ERASED = "+", Way.UNTIMED, "A timed board would have erased a sector of its journal."
    CRASH = "C", Way.UNTIMED, "The cause of a crash, a zero byte, and a u32 address for each call."
    ERROR = "E", Way.UNTIMED, "The reason why the program ends."
    MARGIN = "M", Way.UNTIMED, "The least free bytes so far as a u32, and a task's name, or none for the heap."
    SHORTAGE = (
        "^",
        Way.UNTIMED,
        "An allocation exceeds a board's heap (twin/heap.py). Without data, this is withdrawn.",
    )
    FAULT = "J", Way.UNTIMED, "A task's name, a zero byte, and what is wrong. The chip's console has the backtraces."

    START = "I", Way.TO_BOARD, "The first message to an emulated or real chip.", "u32 number, u32 ms"
    GO = "G", Way.TO_BOARD, "Go on until a time.", "u32 until_ms"
    SENDING = "~", Way.TO_BOARD, "The board's frames still wait for the channel until this time.", "u32 until_ms"
    TRACE = "Y", Way.TO_BOARD, "The name of a file in the board's folder, which is its trace from now on."
    DEVICE = "D", Way.TO_BOARD, "The state of the simulated device.", "bool is_unplugged, bool is_stalled"
    HOLD = "H", Way.TO_BOARD, "Hold an input whatever the trace says.", "u8 pin, bool is_held, bool is_high"
    KEY = ">", Way.TO_BOARD, "A key is typed on the USB console.", "u8 key"

    # Only boards on USB use this group; see port/esp_idf/hil. Its last five are the steps of a recording.
    READY = "5", Way.TIMED, "The board has booted, and waits for START.", "u8 reset_reason"
    PROGRESS = (
        "6",
        Way.TIMED,
        "The board has received so many messages, and taken so many steps from its queue.",
        "u32 received, u32 taken, u32 late_ms, bool is_opening, bool is_sensing",
    )
    PRESS = "7", Way.TO_BOARD, "Hold an input low for a time.", "u8 pin, u32 after_ms, u32 hold_ms"
    RADIO = "8", Way.TO_BOARD, "Pass the radio's frames, or drop them.", "bool is_on"
    LEVELS = "9", Way.TO_BOARD, "The levels of inputs 0 to 31 and 32 to 63.", "u32 ms, u32 low_pins, u32 high_pins"
    SENSED = "(", Way.TO_BOARD, "A u32 time, and an i16 for each channel of consecutive readings, or none for a gap."
    PIXELS = ")", Way.TO_BOARD, "A u32 time, a u32 offset, and that part of a picture."
    CUE = "?", Way.TO_BOARD, "Announce a lesson.", "u32 ms, u32 for_ms"
    TEACH = "!", Way.TO_BOARD, "Give a label.", "u32 ms, u8 label, u32 reach_ms"

    FRAME = "F", Way.BOTH, "A frame of the radio."
    AEAD = "K", Way.BOTH, "A job for the cipher, or its result; see gs_line_ask_aead."
    COSTS = "$", Way.BOTH, "A request for a double's costs, or those costs; see port/xtensa_fleet/main.c."

    CALL_INIT = "i", Way.CALL, "The nonce."
    CALL_SENSE = "s", Way.CALL, "An i16 for each channel, or a picture, or nothing for a gap."
    CALL_LABEL = "l", Way.CALL, "A label.", "u8 label, u8 error, u32 reach_ms"
    CALL_ADD = "a", Way.CALL, "A sample: its label as a u8, and its features."
    CALL_FORGET = "x", Way.CALL, "Forget a board's lessons.", "u16 board"
    CALL_NORMAL = "n", Way.CALL, "Learn what is normal.", "u32 for_ms"
    CALL_CUE = "c", Way.CALL, "A lesson is about to begin.", "u32 for_ms"
    CALL_UNDO = "u", Way.CALL, "Undo a lesson."
    CALL_FRAME = "f", Way.CALL, "Take the next frame."
    CALL_WORK = "w", Way.CALL, "Do a piece of learning."
    CALL_CLOSE = "q", Way.CALL, "End a question."
    CALL_AEAD = "k", Way.CALL, "The result of the cipher."

    def pack(self, **values: float) -> tuple[bytes, bytes]:
        """Return a message to a board, given its fields."""
        return self.code, self.layout.pack(*map(values.__getitem__, self.fields))

    def unpack(self, data: bytes) -> tuple[Any, ...]:
        """Return the fields of a message in their order, without its time."""
        return self.layout.unpack(data[TIME_BYTES:] if self.has_time else data)


PIN_CAUSES: Final = ("start", "class", "pulse_end", "shared")  # These are in the order of gs_pin_cause_t.
TIME_BYTES: Final = 4
_from_bytes: Final = int.from_bytes  # Looking this method up takes as long as calling it.
KINDS: Final = {kind.code: kind for kind in Line}


def time_of(data: bytes) -> int:
    """Return the time in ms with which a message begins."""
    return _from_bytes(data[:TIME_BYTES], "little")
