"""Let searches run in the test's own process."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import nullcontext
from typing import Any

import pytest


class Backwards:
    """Make calls here, the last one first; after `interrupt_after` trainings, raise KeyboardInterrupt."""

    def __init__(self) -> None:
        self.trainings = 0
        self.interrupt_after: int | None = None

    def map(self, function: Callable[..., Any], calls: Sequence[tuple[Any, ...]]) -> Iterator[tuple[int, Any]]:
        for number in reversed(range(len(calls))):
            if function.__name__ == "train":
                if self.trainings == self.interrupt_after:
                    raise KeyboardInterrupt
                self.trainings += 1
            yield number, function(*calls[number])


@pytest.fixture
def here(monkeypatch: pytest.MonkeyPatch) -> Backwards:
    workers = Backwards()
    monkeypatch.setattr("gossamer.fitting.run.on_cores", lambda jobs: nullcontext(workers))
    return workers
