"""Find the scaling of the inputs and of the targets with which saved weights were trained.

A run keeps it in the `model.npz` beside its weights. That file also holds samples, so a copy of the weights takes only
the scaling along, as `NAME.scaling.json`.
"""

from __future__ import annotations

import json
import zipfile
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Self

import numpy as np

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment._model import Experiment
from gossamer.spec.constants import Task
from gossamer.spec.nn import Model
from gossamer.util.interface import Interface

SUFFIX: Final = ".scaling.json"


@dataclass(frozen=True, eq=False)
class TrainedScaling:
    """How weights read their inputs, and what their outputs mean. They adopt the data's scaling for what is absent."""

    inputs: Interface | None = None
    targets: tuple[float, ...] = ()  # The constants of a regression: whether it standardizes, the means, the spreads.

    @classmethod
    def of(cls, interface: Interface, config: Mapping[str, int | float]) -> Self:
        """Return the scaling of a job with this interface and these words."""
        model = Model.from_words(config)
        return cls(interface, model.constants if model.task is Task.REGRESSION else ())

    @classmethod
    def read(cls, file: Path) -> Self:
        """Read a `model.npz`, or what `dumps` returned. Raises ExperimentError."""
        try:
            if file.name.endswith(SUFFIX):
                stored = json.loads(file.read_bytes())
                inputs = None if stored["inputs"] is None else Interface.from_stored(stored["inputs"])
                return cls(inputs, tuple(map(float, stored["targets"])))
            with file.open("rb") as stream, np.lib.npyio.NpzFile(stream, allow_pickle=False) as arrays:
                about = json.loads(arrays["about"].item())
            return cls.of(Interface.from_stored(about["interface"]), about["config"])
        except (OSError, EOFError, ValueError, TypeError, KeyError, AttributeError, zipfile.BadZipFile) as error:
            what = f"the scaling of the first weights cannot be read from {file}"
            fix = "restore that file, or move the weights into another folder"
            raise ExperimentError([Problem("", "model", what, fix)]) from error

    def dumps(self) -> bytes:
        """Return the content of a `NAME.scaling.json`."""
        return json.dumps({"inputs": self.inputs and self.inputs.stored(), "targets": self.targets}).encode()


def scaling_file(weights: str | Path) -> Path | None:
    """Return the file that has the scaling of a file of weights, if there is one."""
    beside = Path(weights).with_suffix(SUFFIX), Path(weights).with_name("model.npz")
    return next((file for file in beside if file.is_file()), None)


def scaling_files(experiment: Experiment) -> list[Path]:
    """List the files with the scaling of an experiment's first weights."""
    return [file for weights in experiment.model.files.values() if (file := scaling_file(weights))]


def brings_scaling(experiment: Experiment) -> bool:
    """Tell whether an experiment's first weights may be scaled differently than its files of data."""
    try:
        trained = [TrainedScaling.read(file) for file in scaling_files(experiment)]
    except ExperimentError:
        return True
    return experiment.data.file is not None and any(one.inputs or one.targets for one in trained)


def copy_scaling(weights: str | Path, copy: Path) -> None:
    """Write the scaling of a file of weights, if it has one, beside its copy. Raises OSError, ExperimentError."""
    if file := scaling_file(weights):
        copy.with_suffix(SUFFIX).write_bytes(TrainedScaling.read(file).dumps())
