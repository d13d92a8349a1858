"""Treat runs on a fleet's file that began with other defaults, or with samples that were read wrongly."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from gossamer.errors import GossamerError
from gossamer.experiment._data import FLEET_STARTS, HEADERS_CORRECTED, WINDOWS_ORDERED
from gossamer.experiment._experiment_file import load_experiment
from gossamer.experiment._model import Experiment
from gossamer.fleet._as_data.tables import load_sampled_fleet
from gossamer.fleet._config.converting import ConversionError, network_of
from gossamer.fleet._config.fleet import load_fleet
from gossamer.fleet._config.weights import layer_options
from gossamer.fleet._config.window_order import by_channel, reads_by_reading


def with_first_defaults(experiment: Experiment, recorded: Experiment, reading: int) -> Experiment:
    """Return an experiment with the defaults that its recorded run began with. Raises ExperimentError."""
    if not recorded.data.fleet_weights:
        experiment = _without_fleet_weights(experiment)
    if reading < FLEET_STARTS:
        experiment = _without_burst_plan(experiment, recorded)
    return experiment


def misreading(experiment: Experiment, reading: int) -> str | None:
    """Say what a version with this reading did wrong with a fleet's samples, if anything."""
    path = Path(experiment.data.files[0])
    if reading < HEADERS_CORRECTED:
        with suppress(GossamerError):  # The results can be summed up without the fleet.
            front = load_fleet(path).own.front
            if (front.kind, front.window) == ("raw", 1):
                return "may have given rows the labels of others"
    if reading < WINDOWS_ORDERED:
        with suppress(GossamerError):
            front = load_sampled_fleet(path).own.front
            if reads_by_reading(layer_options(experiment.values()["model"]), dict(front)):
                return "read the channels of raw windows scrambled"
    return None


def _without_fleet_weights(experiment: Experiment) -> Experiment:
    """Load an experiment again without its fleet's weights, if it has them only by default. Raises ExperimentError."""
    if experiment._inheritance.source is None:
        return experiment
    path, overrides = experiment._inheritance.source
    return load_experiment(path, [*overrides, "data.fleet_weights=false"])


def _without_burst_plan(experiment: Experiment, recorded: Experiment) -> Experiment:
    """Take from the record what the plan of a burst has changed, and layers that the fleet has converted since."""
    sections = {name: getattr(experiment, name) for name, _ in experiment._inheritance.planned}
    for name, key in experiment._inheritance.planned:
        then = getattr(recorded, name)
        if name == "topology":
            sections[name] = then
        elif hasattr(then, key):
            sections[name] = sections[name].model_copy(update={key: getattr(then, key)})
    if experiment.data.kind == "fleet" and experiment.network != recorded.network:
        with suppress(ConversionError):
            if network_of(by_channel(layer_options(recorded.values()["model"]))) == experiment.network:
                sections["model"] = recorded.model
    return experiment.model_copy(update=sections)
