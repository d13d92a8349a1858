"""Explain the crash of a board's program on this PC (firmware/port/pc/parts/gs_crash.c)."""

from __future__ import annotations

import re
import struct
import subprocess
from pathlib import Path
from typing import Final

from gossamer.errors import RunError, describe_ending

_PLACE: Final = re.compile(r"(\w+)\S* at (.+:[1-9]\d*)")
_PLACES_SHOWN: Final = 4
_DECODE_WAIT_S: Final = 10


def crash_error(message: bytes, status: int, program: Path, where: str) -> RunError:
    """Return the error for a board's last message, which is a text, a zero byte and the addresses of the calls."""
    cause, _, packed = message.partition(b"\0")
    places = _places(program, [address for (address,) in struct.iter_unpack("<I", packed)])
    fix = f"see {', called from '.join(places)}" if places else "see its output above"
    return RunError(f"its program {describe_ending(status)}: {cause.decode('utf-8', 'replace')}", where, fix)


def _places(program: Path, addresses: list[int]) -> list[str]:
    """Return the innermost lines of the application, which alone has line tables; none without addr2line."""
    if not addresses:
        return []
    command = ["addr2line", "-f", "-i", "-p", "-s", "-e", str(program), *map(hex, addresses)]
    try:
        done = subprocess.run(command, capture_output=True, text=True, errors="replace", timeout=_DECODE_WAIT_S)
    except OSError, subprocess.TimeoutExpired:
        return []
    places = dict.fromkeys(f"{line} in {function}" for function, line in _PLACE.findall(done.stdout))
    return list(places)[:_PLACES_SHOWN]
