"""Ask a Keras or PyTorch model that was written as files how it scales its samples, and how it orders its classes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from gossamer.errors import ExperimentError
from gossamer.experiment import as_toml_line, load_experiment
from gossamer.experiment.trained_scaling import TrainedScaling
from gossamer.models.prepare import deal
from gossamer.models.taken_outputs import Naming, name_outputs
from gossamer.models.taken_scaling import may_scale, scaling_of_model
from gossamer.preparing import job_of, prepare

# A study's experiment may leave these options to its cases. They do not change a model's answers.
_REQUIRED: Final[dict[str, dict[str, Any]]] = {
    "experiment": {"nodes": 1, "rounds": 1},
    "train": {"batch": 1, "lr": 0.1, "local_steps": 1},
    "policy": {"name": "local"},
    "topology": {"kind": "full"},
}


def scaling_in(path: Path, sections: Mapping[str, Mapping[str, Any]], overrides: Sequence[str]) -> TrainedScaling:
    """Return `scaling_of_model` for an experiment's file, which has these sections."""
    stand_ins = [
        f"{name}.{key}={as_toml_line(value)}"
        for name, options in _REQUIRED.items()
        for key, value in options.items()
        if key not in sections.get(name, {}) and not (key == "local_steps" and "local_epochs" in sections.get(name, {}))
    ]
    try:
        experiment = load_experiment(path, [*stand_ins, *overrides])
        if not may_scale(experiment):
            return TrainedScaling()
        job = job_of(experiment, deal(experiment))
    except ExperimentError:
        return TrainedScaling()  # Running the experiment reports this, with whatever else is wrong.
    return scaling_of_model(job)


def naming_in(path: Path, overrides: Sequence[str]) -> Naming:
    """Return `name_outputs` for an experiment's file. Raises ExperimentError."""
    try:
        job = prepare(load_experiment(path, overrides))
    except ExperimentError:
        return Naming()
    return name_outputs(job)
