"""Let a run on a fleet's file resume with the defaults that it began with."""

from __future__ import annotations

from contextlib import suppress

from gossamer.experiment._experiment_file import load_experiment
from gossamer.experiment._model import Experiment
from gossamer.fleet._config.converting import ConversionError, network_of
from gossamer.fleet._config.weights import layer_options
from gossamer.fleet._config.window_order import by_channel


def without_fleet_weights(experiment: Experiment) -> Experiment:
    """Load an experiment again without its fleet's weights, if it has them only by default. Raises ExperimentError."""
    if experiment._inheritance.source is None:
        return experiment
    path, overrides = experiment._inheritance.source
    return load_experiment(path, [*overrides, "data.fleet_weights=false"])


def without_burst_plan(experiment: Experiment, recorded: Experiment) -> Experiment:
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
