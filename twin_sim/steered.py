"""Simulate nodes whose weights can be replaced between rounds. All their other state is left alone."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import lru_cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, override

from gossamer import native
from gossamer.job import Job
from gossamer.place import Row
from gossamer.spec.nn import F32
from gossamer.twin_sim.batteries import with_batteries
from gossamer.twin_sim.events import EventPlace
from gossamer.twin_sim.lockstep import LockstepPlace
from gossamer.twin_sim.native import NativePlace

# It gets a round's number and the present weights, and returns those with which the round begins, or None to go on.
Steering = Callable[[int, Callable[[], F32]], F32 | None]
_ROUNDS_HELD: Final = 8  # Free-running nodes are in a few different rounds at a time.


class _Native(NativePlace):
    def replace_weights(self, weights: F32) -> None:
        for node, column in enumerate(weights.T):
            self._nodes.weights_of(node)[:] = column


class _Numpy(LockstepPlace):
    def replace_weights(self, weights: F32) -> None:
        scored = self._scored()
        for node, column in enumerate(weights.T):
            scored.get(node, self._w[:, node])[:] = column


class _Free(EventPlace):
    """Free-running nodes run ahead of the reported round, so each is steered as it ends a round of its own."""

    def __init__(self, job: Job, engine: str, threads: int | None, steering: Steering) -> None:
        super().__init__(job, engine=engine, threads=threads)
        self._start_of = lru_cache(_ROUNDS_HELD)(lambda number: steering(number, self.weights))
        self.weights_after = self.keep_weights(lambda number: True)

    def replace_weights(self, weights: F32) -> None:
        for node, column in enumerate(weights.T):
            self._nodes.weights_of(node)[:] = column

    @override
    def _keep(self, node: int, number: int) -> None:
        super()._keep(node, number)
        if (start := self._start_of(number + 1)) is not None:
            self._nodes.weights_of(node)[:] = start[:, node]


class Steered:
    """A simulation that has been started. Weights are [P, N]."""

    def __init__(self, job: Job, folder: Path, steering: Steering, engine: str, threads: int | None) -> None:
        self._engine: _Free | _Native | _Numpy
        if job.experiment.experiment.pace == "free":
            self._engine = _Free(job, engine, threads, steering)
        elif engine == "torch" or native.available():
            self._engine = _Native(job, folder, threads, engine)
        else:
            self._engine = _Numpy(job, folder)
        self._steering = steering
        self.place = with_batteries(self._engine, job, folder)  # ty: ignore[invalid-argument-type]
        self.rounds_done = 0

    def step(self) -> tuple[Sequence[Row], F32]:
        """Run the next round, and return each node's row and weights."""
        engine, number = self._engine, self.rounds_done
        is_free = isinstance(engine, _Free)
        if not (is_free and number) and (start := self._steering(number, engine.weights)) is not None:
            engine.replace_weights(start)
        rows = self.place.round(number)
        self.rounds_done += 1
        return rows, engine.weights_after(number) if isinstance(engine, _Free) else engine.weights()


@contextmanager
def steered(
    job: Job, steering: Steering | None = None, engine: str = "native", threads: int | None = None
) -> Iterator[Steered]:
    """Start a simulation that records nothing. Without a compiler, numpy stands in for `native`.

    Raises: GossamerError.
    """
    with TemporaryDirectory(prefix="gossamer-") as folder:
        simulation = Steered(job, Path(folder), steering or (lambda number, present: None), engine, threads)
        with simulation.place:
            simulation.place.start(0)
            yield simulation
