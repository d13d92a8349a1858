"""Store weights together with what they mean: layers, class names, feature scaling and front end (SPEC.md 15.1)."""

from __future__ import annotations

import io
import json
import zipfile
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Final, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.experiment import Experiment, MisfitError
from gossamer.fleet.config.converting import network_of
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.config.weights import WEIGHTS_FILE as WEIGHTS_FILE
from gossamer.fleet.config.weights import layer_options
from gossamer.fleet.image.outlines import OUTLINE_ROWS, U8, outlines_by_class
from gossamer.fleet.image.trained_on import COUNT_MAX, TrainedOn
from gossamer.fleet.traces.targets import for_outlines
from gossamer.spec.constants import Task
from gossamer.spec.front import BYTES_PER_UNIT as BYTES_PER_UNIT
from gossamer.spec.nn import Model, ordered_sum
from gossamer.util.formats import check_format
from gossamer.util.interface import Interface
from gossamer.util.packed import check_unpacked, unpacked_bytes

F32 = NDArray[np.float32]
FORMAT: Final = 1
_ZERO_BYTE: Final = 128  # The byte of an input that is 0.


@dataclass(frozen=True, eq=False)
class Given:
    """Hold trained weights, and everything that must be the same for them to work on a board."""

    weights: F32  # [P]
    scaling: F32  # the mean and the gain of each feature, [2, features], as in a fleet's image
    model: dict[str, Any]  # `layers` and, if it is set, `input`, as in the table [model]
    classes: tuple[str, ...]
    front: dict[str, Any] | None  # from `front_of`; None if the weights were trained on a table
    interface: Interface | None = None  # This and `samples` come from a run; a weights file has neither.
    samples: F32 | None = None  # Some of the training samples as the model reads them, [n, features].
    notes: tuple[str, ...] = ()  # What the owner should know about how the weights were chosen.
    features: tuple[str, ...] = ()  # The names of a row's features, if the fleet had any.
    rows: frozenset[int] = frozenset()  # Checksums of the training rows. Only files up to release 0.12.0 hold them.
    added: tuple[str, ...] = ()  # These classes have outputs, but were not trained. A weights file has none.
    outlines: dict[str, U8] = field(default_factory=dict)  # Where the training samples of a class lie, [4, features].
    is_from_tables: bool = False  # `gossamer new` trained them, and left those checksums beside the tables.
    labels: NDArray[np.integer] | None = None  # The outputs that `samples` belong to, unless those are private.
    trained_on: TrainedOn = field(default_factory=TrainedOn)  # A weights file holds only its counts.
    target: str = ""  # The name of the number that these weights answer with, if they do (SPEC.md 16.18).

    @classmethod
    def of_fleet(cls, fleet: Fleet, scaling: F32, weights: F32) -> Self:
        """Describe weights that were trained on a fleet's features with this scaling."""
        names = fleet.own.features if isinstance(fleet.own.features, tuple) else ()
        model, target = _model_of(fleet.rules), fleet.own.target or ""
        return cls(weights, scaling, model, fleet.own.classes, front_of(fleet), features=names, target=target)

    @classmethod
    def of_experiment(cls, experiment: Experiment, interface: Interface, weights: F32) -> Self:
        """Describe the weights of all layers of an experiment's model. Raises RunError if boards cannot use them."""
        if experiment.network.task is not Task.CLASSIFICATION:
            raise RunError(f"was trained for the task {experiment.train.task}, but fleets learn classes or one number")
        if interface.by_sample:
            what = "was trained with data.scaling = 'sample', but fleets scale each feature by itself"
            raise RunError(what, None, 'train it with data.scaling = "standard"')
        if interface.prescaled_set is not None:
            what = f"was trained on the set {interface.prescaled_set!r}, whose built-in scaling is not recorded"
            raise RunError(what, None, "train it on a file of your own")
        classes = interface.classes or tuple(map(str, range(experiment.network.classes)))
        if interface.board_scaling is not None:
            return cls(weights, interface.board_scaling, _model_of(experiment), classes, dict(interface.front or {}))
        centre, unit = interface.affine()
        scaling = np.array([centre, BYTES_PER_UNIT / unit], np.float32)
        return cls(weights, scaling, _model_of(experiment), classes, None, interface)

    @property
    def network(self) -> Model:
        """The layers, none of them frozen. Raises ValueError, MisfitError."""
        return network_of(self.model)

    def with_outlines(self, samples: U8, names: NDArray[np.str_]) -> Self:
        """Add outlines of the training samples, from their features as boards store them and their classes' names."""
        return replace(self, outlines=outlines_by_class(for_outlines(samples) if self.target else samples, names))

    def with_outlines_of_inputs(self, inputs: F32, labels: NDArray[np.integer]) -> Self:
        """Add outlines of the training samples, from the model's inputs [n, features] and the outputs' numbers."""
        stored = np.clip(np.rint(inputs * BYTES_PER_UNIT) + _ZERO_BYTE, 0, 255).astype(np.uint8)
        return self.with_outlines(stored, np.array(self.classes)[labels])

    def with_samples(self, samples: Mapping[str, U8]) -> Self:
        """Choose the training samples that an image with these weights holds, by class."""
        return replace(self, trained_on=replace(self.trained_on, samples=samples))

    def dumps(self) -> bytes:
        """Return the contents of a weights file. Equal values give equal bytes."""
        about = {"format": FORMAT, "model": self.model, "classes": self.classes, "front": self.front}
        if self.features:
            about["features"] = self.features
        if self.target:
            about["target"] = self.target
        if self.is_from_tables:
            about["from_tables"] = True
        if self.trained_on.counts:
            about["counts"] = dict(self.trained_on.counts)
        content = io.BytesIO()
        arrays: dict[str, Any] = {}
        if self.outlines:
            about["outlined"], arrays["outlines"] = list(self.outlines), np.array(list(self.outlines.values()))  # ty: ignore[invalid-assignment]
        np.savez(content, about=json.dumps(about), weights=self.weights, scaling=self.scaling, **arrays)
        return content.getvalue()

    @classmethod
    def read(cls, path: Path) -> Self:
        """Read a weights file. Raises RunError."""
        check_unpacked(unpacked_bytes(path), path)
        try:
            with path.open("rb") as stream, np.lib.npyio.NpzFile(stream, allow_pickle=False) as file:
                about = json.loads(str(file["about"]))
                check_format(about["format"], FORMAT, path)
                weights, scaling = (file[name].astype(np.float32) for name in ("weights", "scaling"))
                rows = frozenset(map(int, file.get("rows", ())))
                outlines = dict(zip(map(str, about.get("outlined", ())), file.get("outlines", ()), strict=True))
            front = None if about["front"] is None else dict(about["front"])
            names = tuple(map(str, about.get("features", ())))
            classes = tuple(map(str, about["classes"]))
            given = cls(weights, scaling, about["model"], classes, front, features=names, rows=rows, outlines=outlines)  # ty: ignore[invalid-argument-type]
            model = given.network
            counts = dict(about.get("counts", {}))
        except (OSError, EOFError, ValueError, TypeError, KeyError, MisfitError, zipfile.BadZipFile) as error:
            fix = f"name the {WEIGHTS_FILE} that `gossamer fit` or `gossamer fleet fetch` wrote"
            raise RunError("is not a weights file, or is damaged", str(path), fix) from error
        features = model.input.numbers
        are_outlines = all((one.shape, one.dtype) == ((OUTLINE_ROWS, features), np.uint8) for one in outlines.values())
        if (weights.shape, scaling.shape) != ((model.parameters,), (2, features)) or not are_outlines:
            raise RunError("is damaged: its arrays do not fit its layers", str(path), "restore it")
        if not all(
            name in classes and type(count) is int and 0 <= count <= COUNT_MAX for name, count in counts.items()
        ):
            raise RunError("is damaged: its counts of samples do not fit its classes", str(path), "restore it")
        given = replace(given, target=str(about.get("target", "")))
        return replace(given, is_from_tables=bool(about.get("from_tables")), trained_on=TrainedOn(counts))


def front_of(fleet: Fleet) -> dict[str, Any]:
    """Return the options that decide what a fleet's features mean. A backbone is identified by its content."""
    return fleet.own.front.meaning()


def mean_of(weights: list[F32]) -> F32:
    """Return the mean of several boards' weights, with the same bits on every machine."""
    mean: F32 = ordered_sum(np.stack(weights)) / np.float32(len(weights))
    return mean


def _model_of(experiment: Experiment) -> dict[str, Any]:
    model: dict[str, Any] = json.loads(json.dumps(layer_options(experiment.values()["model"])))
    return model
