"""What boards cannot do, although a PC can (docs/start/ci.md)."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

OF_EXPERIMENTS: Final = ("ram", "flash", "clock", "period", "radio", "battery", "firmware", "draft")
OF_FLEETS: Final = ("ram", "flash", "stack", "pin", "radio")


@dataclass(frozen=True)
class Obstacle:
    """One finding of `--check-boards`. Its `message` has what is needed, what boards have, and the fix."""

    name: str  # By this, a user accepts it.
    message: str
    needed: float | None = None
    available: float | None = None
    is_final: bool = True  # False if further rounds of the run could still remove it.
    has_figures: bool = True  # False for a finding that is no matter of quantity.

    @property
    def is_unchecked(self) -> bool:
        """Whether this is no finding, but a check that could not be made. The message says why."""
        return self.has_figures and self.needed is None
