"""Take the layers of a fleet from the weights that it starts from, where its file leaves them out."""

from __future__ import annotations

import json
import zipfile
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import numpy as np

from gossamer.errors import ExperimentError, GossamerError, Problem
from gossamer.experiment._load import frozen_tables
from gossamer.experiment.architectures import ARCHITECTURE_OPTIONS
from gossamer.experiment.data import DataSection
from gossamer.experiment.derived import Derived
from gossamer.experiment.kept_files import record_info
from gossamer.experiment.model_layers import MisfitError
from gossamer.experiment.quantity_layers import narrowed
from gossamer.fleet.config.converting import ConversionError, Rewriter
from gossamer.util.settings import read_toml

WEIGHTS_FILE: Final = "weights.npz"
SOURCES: Final = "name a folder of `gossamer run`, `fit`, `fleet try`, `fleet watch` or `fleet fetch`"
MODEL_FILE_WAYS: Final = (
    "train a new network on its rows with `gossamer new NAME --from arduino TABLE`, which usually does better; or give "
    "the loaded Keras or PyTorch model and its rows to `gs.run`, and name that run's folder; to run the model without "
    "learning, use `gossamer codegen`"
)
_MODEL_SUFFIXES: Final = (".tflite", ".onnx", ".keras", ".h5", ".hdf5", ".pb", ".pt", ".pth", ".safetensors", ".h")


def layer_options(model: Mapping[str, Any]) -> dict[str, Any]:
    """Return those options of a table [model] that describe the layers."""
    return {key: model[key] for key in ("layers", "input", "architecture", *ARCHITECTURE_OPTIONS) if key in model}


def is_model_file(path: Path) -> bool:
    """Tell by its name whether a file holds a model of Keras, TensorFlow, PyTorch or ONNX."""
    return path.suffix.lower() in _MODEL_SUFFIXES or (path / "saved_model.pb").is_file()


def with_outputs(model: Mapping[str, Any], count: int) -> dict[str, Any] | None:
    """Return the options of the layers with more outputs; None if they have enough, or the last one is not dense."""
    *hidden, last = model["layers"]
    if isinstance(last, int):
        return {**model, "layers": [*hidden, count]} if last < count else None
    if last["kind"] == "dense" and last["width"] < count:
        return {**model, "layers": [*hidden, last | {"width": count}]}
    return None


def layers_of(source: Path, front: Any, order: Any, classes: Any = None) -> dict[str, Any] | None:
    """Return `layers`, and `input` if it is set, with which boards run a weights file or a run; None if it has none.

    `front`, `order` and `classes` are those options as the fleet file has them, which may be wrong.
    Raises ExperimentError for a model file, and for the run of a model that boards cannot compute.
    """
    if is_model_file(source):
        what = f"{source.name} is a model file, which boards cannot train"
        raise ExperimentError([Problem(str(source), "model.weights", what, MODEL_FILE_WAYS)])
    try:
        model, has_front = _read(source)
        rewriter = Rewriter(model)
    except OSError, EOFError, ValueError, TypeError, KeyError, ExperimentError, MisfitError, zipfile.BadZipFile:
        _refuse_draft(source.parent if source.suffix == ".npy" else source)
        return None
    rewriter.fold()
    if not has_front and order != "by_channel" and isinstance(front, dict) and front.get("kind") == "raw":
        channels, window = front.get("channels"), front.get("window")
        if isinstance(channels, int) and isinstance(window, int) and rewriter.slides_over_readings(channels, window):
            with suppress(ConversionError):  # Reading the weights reports it.
                rewriter.read_by_channel()
    wider = with_outputs(rewriter.model, len(classes)) if isinstance(classes, list) else None
    return wider or rewriter.model


def _refuse_draft(folder: Path) -> None:
    from gossamer.models.modules.obstacles import check_inference
    from gossamer.results.recorded import read_info, read_recorded_experiment

    try:
        experiment = read_recorded_experiment(folder, read_info(folder))
    except GossamerError:  # It is no run.
        return
    check_inference(experiment)


def _read(source: Path) -> tuple[dict[str, Any], bool]:
    """Return the options of the layers, and whether they were trained on a fleet's features."""
    folder = source.parent if source.suffix == ".npy" else source
    file = folder / WEIGHTS_FILE if folder.is_dir() else folder
    if file.is_file():
        with file.open("rb") as stream, np.lib.npyio.NpzFile(stream, allow_pickle=False) as archive:
            about = json.loads(str(archive["about"]))
        model = layer_options(about["model"])
        return narrowed(model) if about.get("target") else model, about["front"] is not None
    tables = read_toml(file := folder / "experiment.toml").tables
    if (derived := Derived.of(record_info(file))) is not None:
        tables = derived.added_to(tables)
    return layer_options(tables["model"]), DataSection(**frozen_tables(tables["data"])).kind == "fleet"
