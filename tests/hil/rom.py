"""Answer as the serial loader in an ESP32-S3's ROM does, over a pty, with the troubles that lines and boards have.

Written from Espressif's "Serial Protocol" of esptool's documentation: SLIP frames; a command is 0, its number, length,
checksum, data; the answer is 1, the same number, length, value, data, then status and error.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import pty
import select
import struct
import threading
import time
import tty
import zlib
from collections.abc import Callable
from pathlib import Path

SYNC, FLASH_BEGIN, FLASH_DATA, FLASH_END, REG_READ, MD5, SECURITY = 0x08, 0x02, 0x03, 0x04, 0x0A, 0x13, 0x14
MEM_END, PACKED_BEGIN, PACKED_DATA, PACKED_END, READ_FLASH = 0x06, 0x10, 0x11, 0x12, 0xD2
MEM_DATA, CHANGE_BAUD = 0x07, 0x0F
REG_WRITE, WATCHDOG_CONFIG = 0x09, 0x60008098  # RTC_CNTL_WDTCONFIG0_REG, whose highest bit starts it
FLASH_BYTES = 4 << 20
SECTOR_BYTES = 4096
MAC = bytes.fromhex("348518aabbcc")
# The smallest image for the original ESP32, whose chip id is 0: two headers, one segment of four zeros, and a checksum.
ESP32_PROGRAM = struct.pack("<4BIB15xII4x11xB", 0xE9, 1, 2, 0x20, 0x40080000, 0xEE, 0x40080000, 4, 0xEF)


def slip(data: bytes) -> bytes:
    return b"\xc0" + data.replace(b"\xdb", b"\xdb\xdd").replace(b"\xc0", b"\xdb\xdc") + b"\xc0"


class Loader:
    """Answer esptool's commands; a subclass carries the bytes.

    `answers` False: it ignores all commands. `spoil` changes answers, given the command, how often it was answered, and
    the bytes. `cut_after`: it is unplugged after so many commands. A program sent to its memory is taken for esptool's
    faster loader, whose commands it has then.
    """

    def __init__(self, chip_id: int = 9, mac: bytes = MAC) -> None:
        self.chip_id = chip_id
        self.registers = {0x60007044: int.from_bytes(mac[2:], "big"), 0x60007048: int.from_bytes(mac[:2], "big")}
        self.answers = True
        self.misses = 0  # commands at first, as if it was not reset yet
        self.spoil: Callable[[int, int, bytes], bytes] = lambda command, times, data: data
        self.cut_after: int | None = None
        self.is_stub = False
        self.is_flashed = False
        self.watchdog_resets = 0
        self.flash = bytearray(b"\xff" * FLASH_BYTES)
        self.commands: list[int] = []
        self.written: list[int] = []  # where writing began
        self._at = 0
        self._unpacker = zlib.decompressobj()

    def _say(self, data: bytes) -> None:
        raise NotImplementedError

    def _take_all(self, coming: bytes) -> bytes | None:
        """Do the commands that are whole; return what is left, None when unplugged."""
        while coming.count(b"\xc0") >= 2:
            _, packet, coming = coming.split(b"\xc0", 2)
            if packet and not self._take(packet.replace(b"\xdb\xdc", b"\xc0").replace(b"\xdb\xdd", b"\xdb")):
                return None
        return coming

    def _take(self, packet: bytes) -> bool:
        if len(packet) < 8:  # how much of the flash came through
            return True
        zero, command, length, _ = struct.unpack_from("<BBHI", packet)
        data = packet[8 : 8 + length]
        self.commands.append(command)
        if self.cut_after is not None and len(self.commands) > self.cut_after:
            return False
        if not self.answers or zero or len(self.commands) <= self.misses:
            return True
        value, answer, status = self._do(command, data)
        answer += bytes([status, 0] if self.is_stub else [status, 0, 0, 0])
        whole = struct.pack("<BBHI", 1, command, len(answer), value) + answer
        for times in range(8 if command == SYNC else 1):
            self._say(self.spoil(command, times, slip(whole)))
        if command == MEM_END:
            self.is_stub = True
            self._say(slip(b"OHAI"))
        if command == READ_FLASH:
            at, size, piece = struct.unpack_from("<III", data)
            whole = bytes(self.flash[at : at + size])
            self._say(b"".join(slip(whole[i : i + piece]) for i in range(0, size, piece)))
            self._say(slip(hashlib.md5(whole).digest()))
        return True

    def _do(self, command: int, data: bytes) -> tuple[int, bytes, int]:
        if command == SYNC:
            self.is_stub = self.is_flashed = False  # it was reset
            return 0x20120707, b"", 0
        if command == SECURITY:
            return 0, struct.pack("<IB7xII", 0, 0, self.chip_id, 0)[:20], 0
        if command == REG_READ:
            return self.registers.get(struct.unpack("<I", data)[0], 0), b"", 0
        if command == REG_WRITE:
            address, value = struct.unpack_from("<II", data)
            if address == WATCHDOG_CONFIG and value >> 31:
                self.watchdog_resets += 1
        self.is_flashed = self.is_flashed or command in (FLASH_END, PACKED_END)
        if command in (FLASH_BEGIN, PACKED_BEGIN):
            erase_bytes, _, _, self._at = struct.unpack_from("<IIII", data)
            self._unpacker = zlib.decompressobj()
            erase_bytes += -erase_bytes % SECTOR_BYTES
            self.flash[self._at : self._at + erase_bytes] = b"\xff" * erase_bytes
            if erase_bytes:
                self.written.append(self._at)
        if command == FLASH_DATA:
            length, number = struct.unpack_from("<II", data)
            at = self._at + number * length
            # Programming only clears bits, so the padding of the last block changes nothing.
            bits = int.from_bytes(self.flash[at : at + length]) & int.from_bytes(data[16 : 16 + length])
            self.flash[at : at + length] = bits.to_bytes(length)
        if command == PACKED_DATA:
            piece = self._unpacker.decompress(data[16:])
            self.flash[self._at : self._at + len(piece)] = piece
            self._at += len(piece)
        if command == MD5:
            at, length = struct.unpack_from("<II", data)
            digest = hashlib.md5(self.flash[at : at + length])
            return 0, digest.digest() if self.is_stub else digest.hexdigest().encode(), 0
        return 0, b"", 0


class Rom(Loader, threading.Thread):
    """Be a board in its loader, on a pty without control lines. What a trouble does is set before `start`.

    `chatter` is said again and again, by itself. `program` is what the board says once it was flashed and is spoken to.
    """

    def __init__(self, path: Path, chip_id: int = 9, mac: bytes = MAC) -> None:
        Loader.__init__(self, chip_id, mac)
        threading.Thread.__init__(self, daemon=True)
        self.master, self._slave = pty.openpty()
        tty.setraw(self._slave)
        self.path = path
        path.symlink_to(os.ttyname(self._slave))
        self.chatter = b""
        self.program = b""
        self.trickle = False
        self._ended = threading.Event()

    def __enter__(self) -> Rom:
        self.start()
        return self

    def __exit__(self, *error: object) -> None:
        self._ended.set()
        self.join()
        self._unplug()

    def _unplug(self) -> None:
        self.path.unlink(missing_ok=True)
        for end in (self.master, self._slave):
            with contextlib.suppress(OSError):
                os.close(end)

    def run(self) -> None:
        coming = b""
        said_s = 0.0
        while not self._ended.is_set():
            if self.chatter and time.monotonic() - said_s > 0.1:
                said_s = time.monotonic()
                self._say(self.chatter)
            if not select.select([self.master], [], [], 0.05)[0]:
                continue
            coming += os.read(self.master, 1 << 16)
            if self.is_flashed and self.program and b"\xc0" not in coming:
                self._say(self.program)
                self.program = coming = b""
            rest = self._take_all(coming)
            if rest is None:
                self._unplug()
                return
            coming = rest

    def _say(self, data: bytes) -> None:
        with contextlib.suppress(OSError):
            for piece in [data[at : at + 1] for at in range(len(data))] if self.trickle else [data]:
                while piece:
                    piece = piece[os.write(self.master, piece) :]
                if self.trickle:
                    time.sleep(0.002)
