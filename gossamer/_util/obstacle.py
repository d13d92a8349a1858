"""What boards cannot do, although a PC can (docs/start/ci.md)."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

OF_EXPERIMENTS: Final = ("ram", "flash", "clock", "period", "radio", "battery")
OF_FLEETS: Final = ("ram", "flash", "stack")


@dataclass(frozen=True)
class Obstacle:
    """One finding of `--check-boards`. Its `message` has what is needed, what boards have, and the fix."""

    name: str  # By this, a user accepts it.
    message: str
    needed: float | None = None  # None means that it could not be checked, and the message says why.
    available: float | None = None
    is_final: bool = True  # False if further rounds of the run could still remove it.
