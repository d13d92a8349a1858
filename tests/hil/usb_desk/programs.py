"""What a mock board runs after a reset. A program has `receive(data)`, `poll()` and `stop()`."""

import functools
import socket
import struct
import subprocess
import tempfile
import time
from contextlib import suppress
from pathlib import Path

from gossamer.native import FIRMWARE, core_sources, executable
from gossamer.toolchain import esp32s3
from tests.hil.measure_here import build_measure

IDENTITY_AT, IMAGE_AT = 0xF0000, 0x100000  # docs/hardware/boards.md


class Text:
    """Print the same text at an interval, or else whenever something is received."""

    connection = None

    def __init__(self, board, text, every_s=None):
        self._board, self._text, self._every_s = board, text, every_s
        self._next_s = 0.0

    def receive(self, data):
        if self._every_s is None:
            self._board.print(self._text)

    def poll(self):
        if self._every_s is not None and time.monotonic() >= self._next_s:
            self._next_s = time.monotonic() + self._every_s
            self._board.print(self._text)

    def stop(self):
        pass


class Process:
    """Run a program of this machine. `{line}` in its arguments or environment is the descriptor of its serial line."""

    def __init__(self, board, command, environment=None):
        self._board = board
        self.connection, theirs = socket.socketpair()
        with theirs:
            line = str(theirs.fileno())
            self._process = subprocess.Popen(
                [str(word).replace("{line}", line) for word in command],
                env={name: str(value).replace("{line}", line) for name, value in (environment or {}).items()},
                pass_fds=[theirs.fileno()],
                stderr=subprocess.DEVNULL,
            )
        self.connection.setblocking(False)
        self._unsent = bytearray()

    def receive(self, data):
        self._unsent += data

    def poll(self):
        if self.connection is None:
            return
        try:
            with suppress(BlockingIOError):
                if self._unsent:
                    del self._unsent[: self.connection.send(self._unsent)]
            with suppress(BlockingIOError):
                if not (data := self.connection.recv(1 << 16)):
                    raise ConnectionError
                self._board.print(data)
        except ConnectionError:
            self.stop()

    def stop(self):
        self._process.kill()
        self._process.wait()
        if self.connection is not None:
            self.connection.close()
            self.connection = None


def usual_firmware(board, flash_us=None):
    """Run this machine's build of the program in a board's flash; None for one that is not Gossamer's.

    `flash_us` has the times to erase a sector and to program a page, on a clock that counts nothing else.
    """
    head = board.flash[: 1 << 18]
    magic, node, image_bytes, key = struct.unpack_from("<4sII32s", board.flash, IDENTITY_AT)
    if not head.startswith(b"\xe9"):
        return None
    if b"selftest ends" in head[:4096]:
        return Text(board, _selftest_output())
    if mhz := _clock_of_measure(head):
        words = f"ESP32-S3, MAC {board.mac.replace(':', '')}, {mhz}001 kHz measured"
        environment = {"GS_LINE": "{line}", "GS_FLASH": board.flash_file, "GS_WORDS": words}
        if flash_us:
            environment |= {"GS_FLASH_US": "{},{}".format(*flash_us), "GS_MHZ": mhz}
        return Process(board, [_built(board.desk.folder, build_measure)], environment)
    if magic != b"GSID" or b"kHz measured" not in head:
        return None
    image = board.folder / "image"
    image.write_bytes(board.flash[IMAGE_AT : IMAGE_AT + image_bytes])
    program = Process(board, [node_program(), node, image, "{line}", board.folder])
    program.receive(key)
    return program


@functools.cache
def node_program():
    return executable("gossamer-node", [*core_sources(), FIRMWARE / "port/host/main.c"])


@functools.cache
def _built(folder, build):
    return build(folder)


@functools.cache
def _selftest_output():
    from gossamer.twin_emu.checks.selftest import on_qemu

    return on_qemu().encode("latin-1")


def _clock_of_measure(head):
    if b"kHz measured" not in head[:1024]:  # The node has this text, too, but further back.
        return None
    return next((mhz for mhz in (160, 240) if head.startswith(_measure_image(mhz))), None)


@functools.cache
def _measure_image(clock_mhz):
    with tempfile.TemporaryDirectory() as folder:
        return esp32s3.write_program(esp32s3.build_measure(clock_mhz), Path(folder)).read_bytes()
