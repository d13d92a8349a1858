"""Stand in for Espressif's esp-emu: take the flags and commands of its guides, refuse all else; run the host's node.

    esp_emu_stand_in.py GOSSAMER_NODE FLAGS...

Source: espressif/esp-emulator, docs/guides/CLI.md and HOST-INTERFACES.md, version 1.3. The chip's flash is in memory:
the file is read once. Where its parts are: docs/hardware/boards.md.

STAND_IN_PROGRAMS lists what runs for other images, as JSON: [image, command, environment] each; the command finds its
line and the flash as tests/hil/measure_here.c does. With --cosim-tcp the board is that of esp_emu_bus.py.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import mmap
import os
import re
import select
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

IDENTITY, EXPERIMENT, CHECKPOINTS, SLOT_BYTES = 0xF0000, 0x100000, 0x300000, 0x80000
CHIPS = ["esp32", "esp32c3", "esp32c5", "esp32c6", "esp32h2", "esp32p4", "esp32s3", "esp32s31"]
NET = re.compile(r"user(,(hostfwd=[^,]+|restrict=yes|dns=[^,]+|mdns-nat=yes|net=[^,]+))*")


def address(text: str) -> tuple[str, int]:
    host, port = text.rsplit(":", 1)
    return host, int(port)


def net(text: str) -> str:
    if not NET.fullmatch(text):
        raise ValueError(text)
    return text


class Chip:
    """Hold the flash, and run the node that is in it."""

    def __init__(self, program: str, image: bytes, folder: Path) -> None:
        assert image[0] == 0xE9, "no image of a program at 0"
        size = 1 << 20 << (image[3] >> 4)  # the header has it, however long the file is
        (folder / "flash").write_bytes(image[:size].ljust(size, b"\xff"))
        with (folder / "flash").open("r+b") as file:
            self.flash = mmap.mmap(file.fileno(), size)
        self.is_new = True  # neither started nor held yet
        self.lock = threading.Lock()
        self._node = -1
        self._program = program
        self._folder = folder
        self._process: subprocess.Popen[bytes] | None = None
        self.line: socket.socket | None = None

    def boot(self) -> None:
        """Start the node from the flash."""
        self.halt()
        for path, command, environment in json.loads(os.environ.get("STAND_IN_PROGRAMS", "[]")):
            if self.flash.find(Path(path).read_bytes()) == 0:
                self.line, theirs = socket.socketpair()
                with theirs:
                    environment |= {"GS_LINE": "1", "GS_FLASH": str(self._folder / "flash")}
                    self._process = subprocess.Popen(command, env=environment, stdin=theirs, stdout=theirs)
                return
        magic, self._node, image_bytes, key = struct.unpack_from("<4sII32s", self.flash, IDENTITY)
        assert magic == b"GSID"
        for slot in range(2):
            at = CHECKPOINTS + slot * SLOT_BYTES
            length = int.from_bytes(self.flash[at : at + 4], "little")
            if length != 0xFFFFFFFF:
                self._slot(slot).write_bytes(self.flash[at + 4 : at + 4 + length])
        image = self._folder / "image"
        image.write_bytes(self.flash[EXPERIMENT : EXPERIMENT + image_bytes])
        self.line, theirs = socket.socketpair()
        command = [self._program, str(self._node), str(image), str(theirs.fileno()), str(self._folder)]
        self._process = subprocess.Popen(command, pass_fds=[theirs.fileno()])
        theirs.close()
        self.line.sendall(key)

    def halt(self) -> None:
        """Hold it in reset: what it wrote is in the flash."""
        if self._process is not None:
            self._process.kill()
            self._process.wait()
            self.keep()
        self._process, self.line, self.is_new = None, None, False

    def keep(self) -> None:
        """Bring the flash up to date."""
        for slot in range(2):
            if self._process is not None and self._slot(slot).exists():
                data = self._slot(slot).read_bytes()
                at = CHECKPOINTS + slot * SLOT_BYTES
                self.flash[at : at + 4 + len(data)] = len(data).to_bytes(4, "little") + data

    def _slot(self, number: int) -> Path:
        return self._folder / f"node-{self._node:05}.{number}"


def answer(chip: Chip, command: str) -> str:
    match command.split(" "):
        case ["ping"]:
            return "ok"
        case ["reset"] | ["reset", "--soft"] | ["en", "high"]:
            chip.boot()
        case ["en", "low"]:
            chip.halt()
        case ["read-region", offset, length, path]:
            chip.keep()
            first, end = int(offset, 0), int(offset, 0) + int(length, 0)
            if end > len(chip.flash):
                return "err: outside the flash"
            Path(path).write_bytes(chip.flash[first:end])
        case ["write-region", offset, path]:
            data = Path(path).read_bytes()
            chip.flash[int(offset, 0) : int(offset, 0) + len(data)] = data
        case _:
            return f"err: unknown command: {command}"
    return "ok"


def control(chip: Chip, server: socket.socket) -> None:
    while True:
        client, _ = server.accept()
        with client, client.makefile("rw", encoding="utf-8") as lines:
            for line in lines:
                if line.strip():
                    with chip.lock:
                        lines.write(answer(chip, line.rstrip("\n")) + "\n")
                    lines.flush()


def uart(chip: Chip, server: socket.socket) -> None:
    """Serve one client after the other; the node starts with the first, as it says HELLO only now and then."""
    while True:
        client, _ = server.accept()
        with chip.lock:
            if chip.is_new:
                chip.boot()
        with client, contextlib.suppress(ConnectionError):
            while True:
                line = chip.line
                ready = select.select([client, line] if line else [client], [], [], 0.02)[0]
                if line is not chip.line:
                    continue
                if client in ready:
                    data = client.recv(65536)
                    if not data:
                        break
                    if line:
                        line.sendall(data)
                if line in ready:
                    client.sendall(line.recv(65536))


def console(options: argparse.Namespace) -> None:
    """Print what a program says on UART0 until --exit-on has come, or the time is over."""
    said = Path(os.environ["STAND_IN_SAYS"]).read_text("utf-8")
    assert options.firmware.read_bytes()[0] == 0xE9, "no image of a program at 0"
    print(said, flush=True)
    if options.exit_on not in said:
        time.sleep(options.timeout)


def seconds(text: str) -> float:
    found = re.fullmatch(r"(\d+)(m?s)", text)
    if found is None:
        raise ValueError(text)
    return int(found[1]) / (1000 if found[2] == "ms" else 1)


def main() -> None:
    parser = argparse.ArgumentParser("esp-emu", allow_abbrev=False)
    parser.add_argument("--version", action="version", version="esp-emu 1.3.0")
    parser.add_argument("--chip", required=True, choices=os.environ.get("STAND_IN_CHIPS", " ".join(CHIPS)).split())
    parser.add_argument("--firmware", required=True, type=Path)
    parser.add_argument("--net", type=net)
    parser.add_argument("--uart-tcp", type=address)
    parser.add_argument("--control-tcp", type=address)
    parser.add_argument("--cosim-tcp", type=address)
    parser.add_argument("--exit-on")
    parser.add_argument("--timeout", type=seconds)
    options = parser.parse_args(sys.argv[2:])
    if options.cosim_tcp is not None:
        from esp_emu_bus import Board

        board = Board(options.firmware)
        threading.Thread(target=control, args=(board, socket.create_server(options.control_tcp)), daemon=True).start()
        board.serve(socket.create_server(options.cosim_tcp))
        return
    if options.uart_tcp is None:
        console(options)
        return
    with tempfile.TemporaryDirectory() as folder:
        chip = Chip(sys.argv[1], options.firmware.read_bytes(), Path(folder))
        print("esp-emu: the chip runs", flush=True)
        threading.Thread(target=control, args=(chip, socket.create_server(options.control_tcp)), daemon=True).start()
        uart(chip, socket.create_server(options.uart_tcp))


if __name__ == "__main__":
    main()
