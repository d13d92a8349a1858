"""Let who asked for a run or a study hear how it goes."""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from types import TracebackType
from typing import TYPE_CHECKING, Any, Self

from gossamer.place import Row
from gossamer.report import event_words
from gossamer.results.standing import Scores
from gossamer.runs.driving import Progress
from gossamer.spec.metric import ACCURACY, Metric

if TYPE_CHECKING:
    from gossamer.hil import Port
    from gossamer.runs.findings import StudyEnding

type Serve = Callable[[AbstractContextManager[Any]], Any]  # It enters a server, and later leaves it.


class Watcher:
    """Hear how a run goes; this one says nothing of it."""

    metric: Metric = ACCURACY  # of the run that is followed
    scores: Scores | None = None  # its nodes' last ones, where it is resumed

    def warn(self, text: str) -> None:
        """Hear what is allowed but rarely meant."""

    def say(self, text: str) -> None:
        """Hear what happens on the way."""

    def conclude(self, text: str) -> None:
        """Hear a line of what came out."""

    def sum_up(self, ending: StudyEnding) -> None:
        """Hear what a study found."""

    def board(self, port: Port, text: str) -> None:
        """Hear what a board is doing."""

    def building(self, text: str) -> AbstractContextManager[None]:
        """Go through the building of something that may take long."""
        return nullcontext()

    def follow(self, rounds: int, done: int) -> Progress:
        """Follow the rounds of a run, of which some may be done."""
        return _Unseen()


class Terminal(Watcher):
    """Write all that happens on the way to standard error; what came out is left to others."""

    def warn(self, text: str) -> None:
        """Write a warning."""
        self.say(f"warning: {text}")

    def say(self, text: str) -> None:
        """Write a line."""
        print(text, file=sys.stderr, flush=True)

    def board(self, port: Port, text: str) -> None:
        """Write a line behind its port."""
        from gossamer.runs.progress import print_board

        print_board(port, text)

    def building(self, text: str) -> AbstractContextManager[None]:
        """Write what is built, once it takes long."""
        from gossamer.runs.progress import building

        return building(text)

    def follow(self, rounds: int, done: int) -> Progress:
        """Draw a bar, or write a line every tenth."""
        from gossamer.runs.progress import progress_for

        return progress_for(rounds, done, self.metric, self.scores)


class _Unseen:
    """Show nothing (`Progress`)."""

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None: ...

    def advance(self, done: int, rows: Sequence[Row]) -> None: ...


def in_words(number: int, kind: str, details: Mapping[str, Any]) -> str:
    """Say an event of a round in a line: `round 7: lost node 3: it was ended by SIGKILL`."""
    return f"round {number}: {event_words({**details, 'event': kind})}"
