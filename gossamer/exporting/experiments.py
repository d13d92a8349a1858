"""Export an experiment, for firmware that trains."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from gossamer.codegen import experiment
from gossamer.exporting.common import Listener, Written
from gossamer.runs.jobs import prepare
from gossamer.runs.places import check_translated
from gossamer.runs.private import check_recorded_default


def export_experiment(path: Path, overrides: Sequence[str], out: Path, listener: Listener) -> Written:
    """Write an experiment as C. Raises GossamerError."""
    job = prepare(path, overrides, listener.warn)
    check_translated(job.experiment)
    check_recorded_default(job, path, overrides)
    files = experiment.export_experiment(job, out)
    for file in files:
        listener.say(f"wrote {file}")
    return Written(tuple(files), experiment.arena_bytes(job.image), len(job.image))
