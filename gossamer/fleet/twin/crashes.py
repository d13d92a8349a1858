"""Explain the crash of a board's program on this PC (firmware/port/pc/parts/gs_crash.c)."""

from __future__ import annotations

import struct
from pathlib import Path
from typing import Final

from gossamer.crashes.symbols import Symbols
from gossamer.errors import RunError, describe_ending

_PLACES_SHOWN: Final = 4


def crash_error(message: bytes, status: int, program: Path, where: str) -> RunError:
    """Return the error for a board's last message, which is a text, a zero byte and the addresses of the calls."""
    cause, _, packed = message.partition(b"\0")
    places = _places(program, [address for (address,) in struct.iter_unpack("<I", packed)])
    fix = f"see {', called from '.join(places)}" if places else "see its output above"
    return RunError(f"its program {describe_ending(status)}: {cause.decode('utf-8', 'replace')}", where, fix)


def _places(program: Path, addresses: list[int]) -> list[str]:
    """Return the innermost lines of the application, which alone has line tables; none without addr2line."""
    frames = Symbols(program).decode([hex(address) for address in addresses]) or []
    calls = [call for frame in frames for call in frame if call.place]
    places = dict.fromkeys(f"{Path(call.place).name} in {call.function.partition('.')[0]}" for call in calls)
    return list(places)[:_PLACES_SHOWN]
