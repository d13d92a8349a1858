"""Serve a fleet file as an experiment's data."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

from gossamer.errors import Problem, RunError
from gossamer.experiment import Experiment
from gossamer.fleet.as_data.from_weights import add_fleet_start
from gossamer.fleet.as_data.planning import add_burst_plan
from gossamer.fleet.as_data.tables import add_fleet_defaults, load_sampled_fleet, read_fleet, sampled_digest
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.config.inputs import input_files
from gossamer.fleet.config.weights import layer_options
from gossamer.fleet.config.window_order import REORDERED, reads_by_reading

if TYPE_CHECKING:
    from gossamer.models.dataset import Dataset
    from gossamer.trials.report import Found


class FleetSource:
    """The `DataSource` of fleet files. Loading an experiment imports neither the boards nor the studies."""

    load = staticmethod(load_fleet)
    add_defaults = staticmethod(add_fleet_defaults)
    add_start = staticmethod(add_fleet_start)
    add_plan = staticmethod(add_burst_plan)
    digest = staticmethod(sampled_digest)

    def files(self, path: Path) -> list[Path]:
        """Return the traces and the other files that the fleet file names."""
        return input_files(read_fleet(path))

    def read(self, experiment: Experiment) -> tuple[Dataset | None, list[Problem]]:
        """Return the samples that the boards store, or what is wrong with their traces."""
        from gossamer.fleet.as_data.dataset import fleet_dataset

        try:
            dataset = fleet_dataset(experiment)
        except RunError as error:
            return None, [Problem(error.where or "", "data.file", error.what, error.mend)]
        if experiment.data.fleet_weights:  # A fleet's weights expect its boards' order.
            return dataset, []
        return _in_model_order(experiment, dataset), []

    def describe_features(self, path: Path, is_reordered: bool) -> dict[str, Any]:
        """Return the options of the front end."""
        front = load_sampled_fleet(path).own.front.meaning()
        return front | REORDERED if is_reordered else front

    def write_best(self, found: Found, folder: Path, warn: Callable[[str], None]) -> list[str]:
        """Write `best.toml`, or remove that of an earlier study if no case runs on a fleet's data."""
        from gossamer.fleet.as_data.best_settings import best_of_experiments, write_winners

        return write_winners(best_of_experiments(found, warn), folder)


def _in_model_order(experiment: Experiment, dataset: Dataset) -> Dataset:
    """Put raw windows in the order of their readings if the model's input has that shape."""
    front = load_sampled_fleet(Path(experiment.data.files[0])).own.front
    if not reads_by_reading(layer_options(experiment.values()["model"]), dict(front)):
        return dataset
    order = np.arange(front.features).reshape(front.channels, front.window).T.ravel()
    return replace(dataset, x=np.ascontiguousarray(dataset.x[:, order]), order=tuple(order.tolist()))
