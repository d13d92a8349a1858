"""Simulate a job without recording it."""

from __future__ import annotations

from pathlib import Path
from tempfile import TemporaryDirectory

from gossamer.job import Job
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
