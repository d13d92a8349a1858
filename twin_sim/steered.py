"""Simulate nodes in lockstep whose weights can be replaced between rounds. All their other state is left alone."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from gossamer import native
from gossamer.job import Job
from gossamer.spec.nn import F32
from gossamer.twin_sim.batteries import with_batteries
from gossamer.twin_sim.lockstep import LockstepPlace
from gossamer.twin_sim.native import NativePlace


class _Native(NativePlace):
    def replace_weights(self, weights: F32) -> None:
        for node, column in enumerate(weights.T):
            self._nodes.weights_of(node)[:] = column


class _Numpy(LockstepPlace):
    def replace_weights(self, weights: F32) -> None:
        scored = self._scored()
        for node, column in enumerate(weights.T):
            scored.get(node, self._w[:, node])[:] = column


class Steered:
    """A simulation that has been started. Weights are [P, N]."""

    def __init__(self, job: Job, folder: Path) -> None:
        self._engine = _Native(job, folder) if native.available() else _Numpy(job, folder)
        self.place = with_batteries(self._engine, job, folder)  # ty: ignore[invalid-argument-type]
        self.rounds_done = 0

    def weights(self) -> F32:
        """Return a copy of the present weights."""
        return self._engine.weights()

    def step(self, start: F32 | None = None) -> list[int]:
        """Run the next round, from the weights `start` if there are any. Return the CRC of each node's weights."""
        if start is not None:
            self._engine.replace_weights(start)
        rows = self.place.round(self.rounds_done)
        self.rounds_done += 1
        return [row["weights_crc"] for row in rows]


@contextmanager
def steered(job: Job) -> Iterator[Steered]:
    """Start a simulation that records nothing. Raises GossamerError."""
    with TemporaryDirectory(prefix="gossamer-") as folder:
        simulation = Steered(job, Path(folder))
        with simulation.place:
            simulation.place.start(0)
            yield simulation
