"""Forward `data.file = "FLEET.toml"` to the package that runs boards, which otherwise lies above this one."""

from __future__ import annotations

from gossamer.errors import Problem, RunError
from gossamer.experiment import Experiment
from gossamer.models._dataset import Dataset


def read_fleet_data(experiment: Experiment) -> tuple[Dataset | None, list[Problem]]:
    """Return the samples of a fleet, or what is wrong with its traces. Raises ExperimentError, BuildError."""
    from gossamer.fleet import fleet_dataset

    try:
        return fleet_dataset(experiment), []
    except RunError as error:
        return None, [Problem(error.where or "", "data.file", error.what, error.mend)]
