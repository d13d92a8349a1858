"""Simulate a job without recording it."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from tempfile import TemporaryDirectory

from gossamer.job import Job
from gossamer.place import tell_nobody
from gossamer.spec.nn import F32


def final_weights(job: Job, threads: int | None = None, engine: str | None = None) -> F32:
    """Return all nodes' weights [P, N] after the last round. Raises GossamerError."""
    from gossamer import native, twin_sim

    engine = engine or ("native" if native.available() else "numpy")
    with (
        TemporaryDirectory(prefix="gossamer-") as folder,
        twin_sim.open_place(job, "sim", engine, Path(folder), threads) as place,
    ):
        place.start(0)
        for number in range(job.experiment.experiment.rounds):
            place.round(number)
        weights = place.weights()
    assert weights is not None  # The simulator always knows them.
    return weights


def reported_weights(job: Job, rounds: Mapping[int, int]) -> dict[int, F32]:
    """Return the weights [P] with which free-running nodes ended a round each, by node. Raises GossamerError."""
    from gossamer.twin_sim.events import EventPlace

    wanted = set(rounds.values())
    found: dict[int, F32] = {}
    with EventPlace(job, tell_nobody) as place:
        weights_after = place.keep_weights(wanted.__contains__)
        place.start(0)
        for number in range(max(wanted) + 1):
            place.round(number)
            if number in wanted:
                weights = weights_after(number)
                found |= {node: weights[:, node].copy() for node, last in rounds.items() if last == number}
    return found
