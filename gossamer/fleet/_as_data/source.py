"""Forward `data.file = "FLEET.toml"` to the package that runs boards, which otherwise lies above this one."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import numpy as np

from gossamer.errors import Problem, RunError
from gossamer.experiment import WINDOWS_ORDERED, Experiment
from gossamer.fleet._as_data.tables import load_sampled_fleet
from gossamer.fleet._config.weights import layer_options
from gossamer.fleet._config.window_order import reads_by_reading
from gossamer.models._dataset import Dataset


def read_fleet_data(experiment: Experiment, reading: int) -> tuple[Dataset | None, list[Problem]]:
    """Return the samples of a fleet, or what is wrong with its traces. Raises ExperimentError, BuildError."""
    from gossamer.fleet._as_data.dataset import fleet_dataset

    try:
        dataset = fleet_dataset(experiment, reading)
    except RunError as error:
        return None, [Problem(error.where or "", "data.file", error.what, error.mend)]
    if reading < WINDOWS_ORDERED or experiment.data.fleet_weights:  # A fleet's weights expect the order of its boards.
        return dataset, []
    return _in_model_order(experiment, dataset), []


def _in_model_order(experiment: Experiment, dataset: Dataset) -> Dataset:
    """Put raw windows in the order of their readings if the model's input has that shape."""
    front = load_sampled_fleet(Path(experiment.data.files[0])).own.front
    if not reads_by_reading(layer_options(experiment.values()["model"]), dict(front)):
        return dataset
    order = np.arange(front.features).reshape(front.channels, front.window).T.ravel()
    return replace(dataset, x=np.ascontiguousarray(dataset.x[:, order]), board_order=tuple(order.tolist()))
