"""Follow the level of a pin or the LED, and decide whether it meets an expectation."""

from __future__ import annotations

from collections import deque
from itertools import pairwise
from typing import Final, NamedTuple

KEPT: Final = 100_000  # So many entries of each kind are kept, which bounds the memory of a long test.


class Level(NamedTuple):
    """A level, and the time at which it began. `is_high` is None while the pin is not driven."""

    ms: int
    is_high: bool | None
    is_from_boot: bool = False


class Levels:
    """The levels that no expectation has passed yet. The present one is always among them."""

    def __init__(self) -> None:
        self._unread = deque([Level(0, None, is_from_boot=True)], maxlen=KEPT)

    @property
    def now(self) -> Level:
        """The present level."""
        return self._unread[-1]

    def drive(self, level: Level) -> None:
        """Take the next level. If it only repeats the present one, that keeps its time."""
        if level.is_high == self.now.is_high:
            level = level._replace(ms=self._unread.pop().ms)
        elif level.is_from_boot and (self.now.is_high is None or self.now.ms == level.ms):
            self._unread.pop()  # The steps in which a pin is set up are no changes.
        self._unread.append(level)

    def skip(self) -> None:
        """Forget all but the present level."""
        self._unread = deque([self.now], maxlen=KEPT)

    def take_change(self, is_high: bool, since_ms: int) -> Level | None:
        """Return the first change to a level from a time on, and forget those before it. A boot changes nothing."""
        while (level := self._unread[0]).is_high != is_high or level.is_from_boot or level.ms < since_ms:
            if len(self._unread) == 1:
                return None
            self._unread.popleft()
        return level

    def other_than(self, is_high: bool, since_ms: int) -> Level | None:
        """Return the first other level that the pin has had from a time on, unless it is yet to be set up."""
        ended = [  # A pulse can begin and end within the first millisecond.
            level
            for level, after in pairwise(self._unread)
            if after.ms > since_ms or (level.ms == since_ms and not level.is_from_boot)
        ]
        for level in *ended, self.now:
            if level.is_high != is_high and not (level.is_from_boot and level.is_high is None):
                return level
        return None


def level_name(is_high: bool | None) -> str:
    """Return the words for a pin's level."""
    return {True: "high", False: "low", None: "not driven"}[is_high]
