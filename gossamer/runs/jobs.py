"""Load an experiment and its data, with everything that is wrong with them at once."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path

from gossamer._results.recorded import as_begun
from gossamer.errors import ExperimentError
from gossamer.experiment import Experiment, load_data, load_experiment, place_problems
from gossamer.job import Job


def prepare(path: Path, overrides: Sequence[str], warn: Callable[[str], None], resumed: Path | None = None) -> Job:
    """Load an experiment and its data; `warn` is told what is allowed but rarely meant.

    `resumed` is the folder of a run that goes on. Raises: ExperimentError, whose problems have their lines.
    """
    from gossamer import models

    experiment = load(path, overrides)
    if resumed is not None:
        experiment = as_begun(experiment, resumed)
    for text in experiment.warnings():
        warn(text)
    try:
        job = models.prepare(experiment)
    except ExperimentError as error:
        raise place_problems(error, path, overrides) from error
    for text in job.warnings:
        warn(text)
    return job


def load(path: Path, overrides: Sequence[str]) -> Experiment:
    """Load an experiment; if it is wrong, what is wrong with its data's files is told as well."""
    try:
        return load_experiment(path, overrides)
    except ExperimentError as error:
        data = load_data(path, overrides)
        if data is None or data.file is None:
            raise
        from gossamer import models

        raise ExperimentError([*error.problems, *models.file_problems(data)]) from error
