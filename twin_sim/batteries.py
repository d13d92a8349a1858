"""Drain the nodes' batteries by the modelled energy of each lockstep round, wherever the nodes run (SPEC.md 7.3)."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import Any, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.experiment import drains, reads_charge
from gossamer.job import Job
from gossamer.place import Place, Row
from gossamer.record import is_run, read_run
from gossamer.timing.clock import Clock
from gossamer.timing.cost import capacities_j
from gossamer.timing.network import Counts
from gossamer.timing.workload import Workload
from gossamer.twin_sim.watching import NodeStates, watch


def with_batteries(place: Place, job: Job, folder: Path, workload: Workload | None = None) -> Place:
    """Return a place whose nodes leave when their batteries are empty; `place` itself if they have none.

    A caller that has the job's `workload` passes it, so that it is not worked out again.
    """
    return _OnBatteries(place, job, folder, workload) if drains(job.experiment) else place


class _OnBatteries:
    """A `gossamer.place.Place` around another. It tells the plan who has left, and how much charge the others have.

    It keeps no state of its own in the run's folder: the recorded rows say what has been spent.
    """

    def __init__(self, place: Place, job: Job, folder: Path, workload: Workload | None) -> None:
        self._place = place
        self._job = job
        self._folder = folder
        self._given_workload = workload
        self._capacity_j = capacities_j(job.experiment)
        self._spent_j = np.zeros_like(self._capacity_j)
        self._empty_from: dict[int, int] = {}
        self._tells_charge = reads_charge(job.experiment)

    @property
    def facts(self) -> Mapping[str, Any]:
        return self._place.facts

    def __enter__(self) -> Self:
        self._place.__enter__()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._place.__exit__(kind, error, trace)

    def start(self, committed: int) -> int:
        if (workload := self._given_workload or Workload.of(self._job)) is None:
            what = "the rules fail when they are tried out beforehand, so their energy cannot be modelled"
            raise RunError(what, "energy.battery_mah", "run without it to see whether they fail in a real round")
        self._workload = workload
        self._clock = Clock(self._job.experiment, workload)
        recorded_j = np.zeros((0, len(self._spent_j)))
        if committed and is_run(self._folder):
            run = read_run(self._folder)
            recorded_j = self._clock.price(Counts.of(run.columns, run.extra, workload)).all_joules
        self._restore(recorded_j[:committed])  # a place asks who was present in those rounds
        first = self._place.start(committed)
        self._restore(recorded_j[:first])
        return first

    def round(self, r: int) -> Sequence[Row]:
        self._publish()
        rows = self._place.round(r)
        self._spend(r, self._clock.price(Counts.of_rows([rows], self._workload), r).all_joules[0])
        return rows

    def watch(self, wanted: Callable[[int], bool]) -> Callable[[int], NodeStates]:
        return watch(self._place, wanted)

    def save(self) -> None:
        self._place.save()

    def weights(self) -> NDArray[np.float32] | None:
        return self._place.weights()

    def _restore(self, recorded_j: NDArray[np.float64]) -> None:
        self._spent_j[:], self._empty_from = 0, {}
        for number, joules in enumerate(recorded_j):
            self._spend(number, joules)  # ty: ignore[invalid-argument-type]
        self._publish()

    def _spend(self, number: int, joules: NDArray[np.float64]) -> None:
        had_power = self._spent_j < self._capacity_j
        self._spent_j += joules
        for node in np.flatnonzero(had_power & (self._spent_j >= self._capacity_j)).tolist():
            self._empty_from[node] = number + 1

    def _publish(self) -> None:
        """Tell the plan before every round, since a simulation that runs beside this place shares it."""
        batteries = self._job.plan.batteries
        batteries.empty_from = self._empty_from
        if self._tells_charge:
            batteries.charge = np.maximum(1 - self._spent_j / self._capacity_j, 0).astype(np.float32)
