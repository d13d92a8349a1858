"""Store weights together with what they mean: layers, class names, feature scaling and front end (SPEC.md 15.1)."""

from __future__ import annotations

import io
import json
import zipfile
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.experiment import WEIGHTS_FILE as WEIGHTS_FILE
from gossamer.experiment import (
    Experiment,
    Fleet,
    MisfitError,
    ModelSection,
    TrainSection,
    frozen_tables,
    load_sampled_fleet,
    network,
)
from gossamer.formats import check_format
from gossamer.spec.constants import Task
from gossamer.spec.nn import Model, ordered_sum

if TYPE_CHECKING:
    from gossamer.models import Dataset

F32 = NDArray[np.float32]
FORMAT: Final = 1
BYTES_PER_UNIT: Final = 32  # a model's input changes by 1 when the byte of a feature changes by this much


@dataclass(frozen=True, eq=False)
class Given:
    """Hold trained weights, and everything that must be the same for them to work on a board."""

    weights: F32  # [P]
    scaling: F32  # the mean and the gain of each feature, [2, features], as in a fleet's image
    model: dict[str, Any]  # `layers` and, if it is set, `input`, as in the table [model]
    classes: tuple[str, ...]
    front: dict[str, Any] | None  # from `front_of`; None if the weights were trained on a table

    @classmethod
    def of_fleet(cls, fleet: Fleet, scaling: F32, weights: F32) -> Self:
        """Describe weights that were trained on a fleet's features with this scaling."""
        return cls(weights, scaling, _model_of(fleet.rules), fleet.own.classes, front_of(fleet))

    @classmethod
    def of_experiment(cls, experiment: Experiment, dataset: Dataset, weights: F32) -> Self:
        """Describe the weights of all layers, trained on a data set. Raises RunError if boards cannot use them."""
        if experiment.network.task is not Task.CLASSIFICATION:
            raise RunError(f"was trained for the task {experiment.train.task}, but fleets classify")
        if dataset.scaling is not None and dataset.scaling.by_sample:
            raise RunError("was trained with data.scaling = 'sample', but fleets scale each feature by itself")
        if dataset.board_scaling is not None:
            front = front_of(load_sampled_fleet(Path(experiment.data.files[0])))
            return cls(weights, dataset.board_scaling, _model_of(experiment), dataset.class_names, front)
        width = dataset.x.shape[1]
        if dataset.scaling is not None:
            shift, divisor = dataset.scaling.shift, dataset.scaling.divisor
        elif experiment.data.set is not None and dataset.x.dtype != np.uint8:
            raise RunError(f"was trained on the set {dataset.name!r}, whose built-in scaling is not recorded")
        else:
            shift, divisor = np.zeros(width), np.ones(width)
        shift = shift - divisor * dataset.feature_offset / dataset.feature_scale
        scaling = np.array([shift, BYTES_PER_UNIT * dataset.feature_scale / divisor], np.float32)
        classes = dataset.class_names or tuple(map(str, range(dataset.classes)))
        return cls(weights, scaling, _model_of(experiment), classes, None)

    @property
    def network(self) -> Model:
        """The layers, none of them frozen. Raises ValueError, MisfitError."""
        return network(ModelSection(**frozen_tables(self.model)), TrainSection(batch=1, local_steps=1, lr=1.0))

    def dumps(self) -> bytes:
        """Return the contents of a weights file. Equal values give equal bytes."""
        about = {"format": FORMAT, "model": self.model, "classes": self.classes, "front": self.front}
        content = io.BytesIO()
        np.savez(content, about=json.dumps(about), weights=self.weights, scaling=self.scaling)
        return content.getvalue()

    @classmethod
    def read(cls, path: Path) -> Self:
        """Read a weights file. Raises RunError."""
        try:
            with path.open("rb") as stream, np.lib.npyio.NpzFile(stream, allow_pickle=False) as file:
                about = json.loads(str(file["about"]))
                check_format(about["format"], FORMAT, path)
                weights, scaling = (file[name].astype(np.float32) for name in ("weights", "scaling"))
            front = None if about["front"] is None else dict(about["front"])
            given = cls(weights, scaling, about["model"], tuple(map(str, about["classes"])), front)
            model = given.network
        except (OSError, EOFError, ValueError, TypeError, KeyError, MisfitError, zipfile.BadZipFile) as error:
            fix = f"name the {WEIGHTS_FILE} that `gossamer fit` or `gossamer fleet fetch` wrote"
            raise RunError("is not a weights file, or is damaged", str(path), fix) from error
        if (weights.shape, scaling.shape) != ((model.parameters,), (2, model.input.numbers)):
            raise RunError("is damaged: its arrays do not fit its layers", str(path), "restore it")
        return given


def front_of(fleet: Fleet) -> dict[str, Any]:
    """Return the options that decide what a fleet's features mean. A backbone is identified by its content."""
    front = fleet.own.front
    options = {name: value for name, value in front.model_dump(exclude={"file"}).items() if value}
    if not front.is_sound and front.mean_of == 1:
        del options["step"]
    return options | ({"file": f"CRC {front.file.crc:08x}"} if front.file else {})


def mean_of(weights: list[F32]) -> F32:
    """Return the mean of several boards' weights, with the same bits on every machine."""
    mean: F32 = ordered_sum(np.stack(weights)) / np.float32(len(weights))
    return mean


def _model_of(experiment: Experiment) -> dict[str, Any]:
    values = experiment.values()["model"]
    model: dict[str, Any] = json.loads(json.dumps({key: values[key] for key in ("input", "layers") if key in values}))
    return model
