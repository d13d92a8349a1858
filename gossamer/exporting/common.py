"""Hold what all kinds of export share: how they report, what they return, and how they write a memory plan."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from gossamer.codegen.output import refuse_foreign
from gossamer.errors import GossamerError

_UNITS: Final = {"": 1, "k": 1 << 10, "m": 1 << 20}


@dataclass(frozen=True)
class Listener:
    """Receive the lines of an export while it runs, since a check can take a while."""

    say: Callable[[str], None]  # the report
    warn: Callable[[str], None]
    note: Callable[[str], None]


@dataclass(frozen=True)
class Written:
    """Hold what an export wrote, and what that takes on the device."""

    files: tuple[Path, ...]
    arena_bytes: int
    flash_bytes: int
    equal: bool = True  # False if a check found a difference
    fast_bytes: int = 0  # of the constants that take internal RAM, too
    cycles: int | None = None  # modelled, for QIO flash and a 32 KB cache; only a check for the ESP32-S3 finds them
    timings: tuple[Mapping[str, Any], ...] = ()  # the details of each model, for JSON
    warnings: tuple[str, ...] = ()
    quantization: Mapping[str, Any] | None = None  # what --quantize measured, for JSON
    shortfall: str | None = None  # says how the model misses --min-snr, or why none was written


def number_of_bytes(text: str | None, option: str) -> int | None:
    """Read a number of bytes, such as 65536, 64k or 2M (of 1024)."""
    if text is None:
        return None
    found = re.fullmatch(r"(\d{1,12})\s*([kKmM]?)(?:i?[bB])?", text)
    if not found:
        raise GossamerError(f"{text!r} is not a number of bytes", option, "write it as 65536, 64k or 2M")
    return int(found[1]) * _UNITS[found[2].lower()]


@dataclass(frozen=True)
class PlanPage:
    """Hold the page of --plan from before the C is written until after it. Raises GossamerError if it cannot be."""

    path: Path
    content: bytes

    def __post_init__(self) -> None:
        refuse_foreign({self.path: self.content}, "--plan")

    def write(self, listener: Listener) -> Path:
        """Write the page and return its path."""
        self.path.parent.mkdir(parents=True, exist_ok=True)
        self.path.write_bytes(self.content)
        listener.say(f"wrote {self.path}")
        return self.path
