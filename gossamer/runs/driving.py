"""Drive a place through the rounds that a record lacks."""

from __future__ import annotations

import signal
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from types import FrameType, TracebackType
from typing import Any, Final, Protocol, Self

from gossamer.errors import RunError
from gossamer.place import Place, Row
from gossamer.record import Recorder
from gossamer.runs.evictions import without_evictions
from gossamer.spec.nn import Bool

SAVE_EVERY_S: Final = 5.0


class Progress(Protocol):
    """Follow a run; a context manager."""

    def __enter__(self) -> Self: ...

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None: ...

    def advance(self, done: int, rows: Sequence[Row]) -> None:
        """Show that `done` rounds are committed, the last with `rows`."""
        ...


class Stop:
    """Turn the first interrupt, termination or hangup into a request; the second aborts. A context manager.

    Before the first round there is nothing to finish: the first aborts. Only the main thread hears signals.
    """

    def __init__(self, say: Callable[[str], None]) -> None:
        self._say = say
        self.requested = False
        self.in_rounds = False
        self._before: dict[int, Any] = {}

    def __enter__(self) -> Self:
        if threading.current_thread() is not threading.main_thread():
            return self
        numbers = [signal.SIGINT, signal.SIGTERM]
        # Closing the terminal would otherwise leave the run key in emulated flash files. Under nohup, the run goes on.
        hangup = getattr(signal, "SIGHUP", None)
        if hangup is not None and signal.getsignal(hangup) == signal.SIG_DFL:
            numbers.append(hangup)
        for number in numbers:
            self._before[number] = signal.signal(number, self._handle)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        for number, handler in self._before.items():
            signal.signal(number, handler)

    @contextmanager
    def aborting(self) -> Iterator[None]:
        """Let the first interrupt abort some work that has no rounds to finish."""
        in_rounds = self.in_rounds
        self.in_rounds = False
        try:
            yield
        finally:
            self.in_rounds = in_rounds

    def _handle(self, number: int, frame: FrameType | None) -> None:
        if self.requested or not self.in_rounds:
            self._say("aborted")
            raise KeyboardInterrupt
        self.requested = True
        self._say("\nstopping after this round; interrupt again to abort")


def drive(
    place: Place,
    recorder: Recorder,
    stop: Stop,
    follow: Callable[[int, int], Progress],
    is_reached: Callable[[Sequence[Row]], bool] = lambda rows: False,
) -> None:
    """Run the missing rounds, or until `is_reached` accepts one. `follow` is given how many there are and are done.

    Rows reach the disk before the place saves: so what a place can continue from is never ahead of the record.
    """
    rounds = recorder.experiment.experiment.rounds
    first = place.start(recorder.committed)
    if not 0 <= first <= recorder.committed:
        raise RunError(
            f"the backend continues from round {first}",
            str(recorder.folder),
            "this is a bug in the backend's implementation",
        )
    recorder.truncate(first)
    recorder.reopen()
    recorder.facts(place.facts)
    recorder.event("started" if first == 0 else "resumed")
    stop.in_rounds = True
    honest = recorder.experiment.honest_mask
    saved_s = time.monotonic()
    with follow(rounds, first) as progress:
        for number in range(first, rounds):
            rows = without_evictions(recorder.experiment, number, place.round(number))
            recorder.keep_round_weights(place)
            recorder.append(rows)
            progress.advance(recorder.committed, rows if honest.all() else _without_tests_of_liars(rows, honest))
            now_s = time.monotonic()
            is_last = recorder.committed == rounds or is_reached(rows)
            if stop.requested or is_last or now_s - saved_s >= SAVE_EVERY_S:
                recorder.sync()
                place.save()
                saved_s = now_s
            if is_last:
                break
            if stop.requested:
                recorder.event("interrupted")
                break
    recorder.facts(place.facts)


def _without_tests_of_liars(rows: Sequence[Row], honest: Bool) -> list[Row]:
    return [row if honest[row["node"]] else {**row, "test_count": 0} for row in rows]
