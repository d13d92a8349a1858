"""Describe a board for a bug report. Only the fields named here are included, so no key or sample can get in."""

from __future__ import annotations

import platform
import re
import time
from collections.abc import Iterator, Sequence
from contextlib import closing
from typing import Final

import gossamer
from gossamer.crashes.reports import plain
from gossamer.errors import RunError
from gossamer.hil.idf.console import lines_after_restart
from gossamer.hil.idf.contents import Board, connected, read_board
from gossamer.hil.usb import UsbBench

_NVS_ENTRY_BYTES: Final = 32
_PRIVATE: Final = (b"wifi_ssid", b"wifi_pass", b"broker_uri", b"mqtt_user", b"mqtt_pass")
_SHORTEST: Final = 3  # a shorter value would match everywhere
# Wi-Fi's own lines name the network and its access point, and a crash can dump memory.
_TELLING: Final = re.compile(r"(?i)ssid|connected with|^[0-9a-f]{8}: (0x[0-9a-f]{8} ?)+$")
_HIDDEN: Final = "(hidden)"


def report_board(paths: Sequence[str], time_s: float) -> Iterator[str]:
    """Yield the lines of a report about the one connected board, which restarts. Raises RunError."""
    with closing(UsbBench(paths)) as bench:
        if len(ports := connected(bench, paths)) > 1:
            raise RunError(f"{len(ports)} boards are connected", None, f"choose one, as in --port {ports[0].path}")
        bench.take(ports[0])
        board = read_board(ports[0])
        yield from _facts(board)
        yield f"log of the first {time_s:g} s:"
        secrets, end_s = sorted(_secrets(board), key=len, reverse=True), time.monotonic() + time_s
        for line in lines_after_restart(bench, board.port, lambda: time.monotonic() > end_s):
            for secret in secrets:
                line = re.sub(re.escape(secret), _HIDDEN, line, flags=re.IGNORECASE)
            yield f"  {_HIDDEN if _TELLING.search(line) else line}"


def _facts(board: Board) -> Iterator[str]:
    flash, psram = ("unknown" if size is None else f"{size} MB" for size in (board.flash_mb, board.psram_mb))
    yield f"gossamer {gossamer.__version__}, Python {platform.python_version()}, {platform.platform()}"
    yield f"chip: {board.chip}; flash {flash}; PSRAM {psram}"
    yield f"program: {board.program or 'none of a fleet'}"
    yield f"partitions: {', '.join(f'{name} {at:#x}+{size:#x}' for name, (at, size) in board.table.items()) or 'none'}"
    if (identity := board.identity) is None:
        yield "identity: none"
    else:
        image = "" if identity.image_crc is None else f", release {identity.release}, image {identity.image_crc:08x}"
        yield f"identity: board {identity.number}{image}; newest release received: {board.newest_release}"


def _secrets(board: Board) -> Iterator[str]:
    """Yield the key and the network settings, in case the application logs them."""
    if board.identity is not None:
        yield board.identity.key.hex()
    nvs = board.heads["nvs"]
    for at in range(0, len(nvs), _NVS_ENTRY_BYTES):  # a string follows the entry that has its key at offset 8
        if nvs[at + 8 : at + 24].rstrip(b"\0") in _PRIVATE:
            value = nvs[at + _NVS_ENTRY_BYTES :].partition(b"\0")[0].decode(errors="replace")
            host = re.fullmatch(r"mqtts?://(.+?)(:\d+)?", value)
            parts = map(plain, (host[1] if host else value).split("\n"))  # as they would appear in the log's lines
            yield from (part for part in parts if len(part) >= _SHORTEST)
