"""Say how hard a trial has strained the radio channel, and what the writes to flash have cost the sensors."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from gossamer.util.text import counted

OVERLOAD: Final = 0.9  # A channel that is busy for this share of a minute has no room for a command.
_USE_TIMING: Final = "to see the effect, set fleet.trial = { timed = true } and run on the PC"


@dataclass(frozen=True)
class Strain:
    """The figures of a trial. Unless it `is_timed`, they are predictions that did not affect the boards."""

    is_timed: bool
    channel_load: float | None  # The busy share of the busiest minute; None if the boards do not use ESP-NOW.
    gaps: tuple[int, ...]  # How often each board has lost readings while it wrote flash.
    freezing_hint: str = ""

    def describe_load(self) -> str:
        """Say how busy the channel was."""
        return f"the boards need {self.channel_load:.0%} of the channel in their busiest minute"

    def describe_gaps(self) -> str:
        """Say how often readings were lost."""
        verb = "left" if self.is_timed else "would leave"
        boards = [str(number) for number, count in enumerate(self.gaps) if count]
        where = f" of {'boards' if len(boards) > 1 else 'board'} {', '.join(boards)}" if boards else ""
        return f"writes to flash {verb} {counted(sum(self.gaps), 'gap')} in the readings{where}"

    def warnings(self) -> Iterator[str]:
        """Yield what would trouble real boards, with its remedy."""
        hint = "" if self.is_timed else f"; {_USE_TIMING}"
        if self.channel_load is not None and self.channel_load >= OVERLOAD:
            fix = f"choose a smaller model, fewer policy.bits or fewer fleet.peers, or use a broker{self.freezing_hint}"
            yield f"the radio is overloaded: {self.describe_load()}, so frames are late; {fix}{hint}"
        if any(self.gaps):
            fix = "read the sensor's FIFO through read_block, or enlarge the driver's buffers"
            yield f"{self.describe_gaps()}, and windows with a gap are skipped; {fix}{hint}"
