"""A board in a room (room.py): a program for the stand-in core, its flash, and its serial monitor."""

from __future__ import annotations

import ctypes
import mmap
import os
import re
import struct
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

import numpy as np
from numpy.typing import ArrayLike

from gossamer.util.flash_chip import PAGE_PROGRAM_US, SECTOR_ERASE_US

if TYPE_CHECKING:
    from tests.arduino.room import Room

FLASH_BYTES: Final = 4 << 20
FILES: Final = slice(0x290000, 0x3F0000)
# Arduino's default scheme for 4 MB.
DEFAULT_SCHEME: Final = """\
nvs, data, nvs, 0x9000, 0x5000,
otadata, data, ota, 0xe000, 0x2000,
app0, app, ota_0, 0x10000, 0x140000,
app1, app, ota_1, 0x150000, 0x140000,
spiffs, data, spiffs, 0x290000, 0x160000,
coredump, data, coredump, 0x3f0000, 0x10000,
"""
# The first bytes that each file system leaves in a partition, by their offset.
FILE_SYSTEMS: Final = {
    "LittleFS": (0, b"\x01\0\0\0\xf0\x0f\xff\xf7littlefs"),
    "SPIFFS": (252, struct.pack("<HH", 0x0549, 0)),
    "FAT": (4096, b"\xeb\xfe\x90MSDOS5.0"),
}
PATIENCE_S: Final = 180
NEVER: Final = 2**63 - 1
# The times are assumptions for a small network, and the flash is that of the twin.
S3: Final = {
    "cores": 2,
    "boot_us": 300_000,
    "step_us": 1000,
    "window_us": 2000,
    "erase_us": SECTOR_ERASE_US,
    "page_us": PAGE_PROGRAM_US,
    "wifi_start_us": 100_000,
    "wifi_bytes": 50_000,
    "router_channel": 6,
}
# A C3 has no unit for floats. Its step has 900 weights (benchmarks/chips.py), and its window 7.8 million instructions.
C3: Final = {"cores": 1, "step_us": 25_000, "window_us": 49_000}
# The free blocks of a classic ESP32, in the order in which its heap uses them: what is left of DRAM, and the regions at
# 0x3FFE0440 and 0x3FFE4350 (ESP-IDF's heap/port/esp32/memory_layout.c). The last stands for the DRAM that Wi-Fi takes.
CLASSIC_RAM: Final = {"STUB_RAM": "27000,15000,110580,50000"}
_POWER_ON: Final = 1  # of esp_reset_reason_t
_FIELDS: Final = re.findall(r"int64_t (\w+);", (Path(__file__).parent / "core/chip.h").read_text("utf-8"))


class Chip(ctypes.Structure):
    """The settings and the totals that core/chip.h describes."""

    __slots__ = ()
    _fields_ = [(name, ctypes.c_int64) for name in _FIELDS]


class Board:
    """Typing into a board that sleeps or has no power starts it."""

    def __init__(self, room: Room, scheme: str, hardware: Mapping[str, int]) -> None:
        self.room = room
        self.flash = room.folder / f"{hardware['mac']:012x}.bin"
        self.flash.write_bytes(b"\xff" * FLASH_BYTES)
        self._files = {name: self.flash.with_suffix(f".{name.lower()}") for name in ("CHIP", "PARTITIONS", "SIGNAL")}
        self._files["PARTITIONS"].write_text(scheme)
        self._files["SIGNAL"].write_bytes(b"")
        self._files["CHIP"].write_bytes(bytes(Chip(**{**S3, **hardware})))
        with self._files["CHIP"].open("r+b") as file:
            self.chip = Chip.from_buffer(mmap.mmap(file.fileno(), 0))
        self.due_us = NEVER
        self.is_awake = False
        self.lines: list[tuple[float, str]] = []  # what the monitor shows, with the room's time in seconds
        self.answers: list[str] = []  # the lines of the sketch, without those of the library
        self.nonces: list[bytes] = []
        self._unfinished_line = ""
        self._news = b""
        self._process: subprocess.Popen[bytes] | None = None

    def upload(self, program: Path, environment: Mapping[str, str] | None = None) -> None:
        """Start a program with an empty serial monitor. The data in flash stays, as it does with the IDE's button."""
        self.close()
        files = {f"STUB_{name}": str(path) for name, path in (self._files | {"FLASH": self.flash}).items()}
        variables = {**os.environ, **files, **(environment or {})}
        self._process = subprocess.Popen([program], env=variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.lines, self.answers = [], []
        self.chip.reset_reason = _POWER_ON
        self.wake()

    def close(self) -> None:
        """End the program."""
        if self._process is not None:
            self._process.communicate()
        self._process, self._news, self.due_us, self.is_awake = None, b"", NEVER, False
        self.chip.channel = self.chip.power = 0

    def wake(self) -> None:
        """Start the board, unless it runs."""
        self.is_awake = True
        self.due_us = min(self.due_us, max(self.room.now_us, self.chip.now_us))

    def cut_power(self) -> None:
        self.tell("cut")
        self.take_turn(self.due_us)

    def put(self, offset: int, data: bytes) -> None:
        """Write into the flash behind the program's back."""
        with self.flash.open("r+b") as flash:
            flash.seek(offset)
            flash.write(data)

    def play(self, signal: ArrayLike) -> None:
        """Let `stub_read_signal` measure these rows from now on."""
        np.asarray(signal, np.float32).tofile(self._files["SIGNAL"])
        self.chip.signal_began_us = self.room.now_us

    @property
    def said(self) -> str:
        return "".join(f"{line}\n" for _, line in self.lines)

    def wait_for(self, text: str, seconds: float = PATIENCE_S) -> None:
        self.room.until(lambda: text in self.said, seconds)

    def type(self, lines: Sequence[str]) -> None:
        self.tell("type", data="".join(f"{line}\r\n" for line in lines).encode())

    def send(self, lines: Sequence[str]) -> list[str]:
        """Type lines, and return the sketch's answer to each, or those that came before it slept or lost its power."""
        before = len(self.answers)

        def is_done() -> bool:
            return len(self.answers) >= before + len(lines) or not self.is_awake

        self.type(lines)
        self.room.run(2 * PATIENCE_S, is_done)
        assert is_done(), self.said
        return self.answers[before:]

    def do(self, *lines: str) -> None:
        """Make calls of Calls.ino, which must all succeed."""
        answers = self.send(lines)
        assert answers == ["1"] * len(lines), f"{answers}\n{self.said[-2000:]}"

    def ask(self, line: str) -> int:
        """Return the result of one call of Calls.ino."""
        (answer,) = self.send([line])
        return int(answer)

    def tell(self, word: str, number: int = 0, data: bytes = b"") -> None:
        """Keep a message of core/room.cpp for the next turn, which is due now."""
        self._news += f"{word} {number} {len(data)}\n".encode() + data
        self.wake()

    def take_turn(self, horizon_us: int) -> None:
        """Run the program, at most up to a time."""
        assert self._process is not None and self._process.stdin is not None and self._process.stdout is not None
        self._process.stdin.write(b"from %d 0\n%buntil %d 0\n" % (self.due_us, self._news, horizon_us))
        self._process.stdin.flush()
        self._news, self.is_awake = b"", True
        while True:
            word, number, length = self._process.stdout.readline().split()
            data = self._process.stdout.read(int(length))
            match word:
                case b"due":
                    self.due_us = int(number)
                    return
                case b"send":
                    self.room.transmit(self, int(number), data)
                case b"print":
                    self._show(int(number) / 1e6, data.decode("utf-8", "replace"))
                case b"nonce":
                    self.nonces.append(data)
                case b"down":
                    self.is_awake = False
                case _:
                    raise AssertionError(f"{data.decode()}\n{self.said[-2000:]}")

    def _show(self, time_s: float, text: str) -> None:
        *lines, self._unfinished_line = (self._unfinished_line + text.replace("\r", "")).split("\n")
        self.lines += [(time_s, line) for line in lines]
        self.answers += [line for line in lines if not line.startswith("Gossamer: ")]
