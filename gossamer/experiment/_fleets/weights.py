"""Take the layers of a fleet from the weights that it starts from, where its file leaves them out."""

from __future__ import annotations

import json
import tomllib
import zipfile
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import numpy as np

from gossamer.experiment._architectures import ARCHITECTURE_OPTIONS
from gossamer.experiment._data import DataSection
from gossamer.experiment._fleets.converting import ConversionError, Rewriter
from gossamer.experiment._load import frozen_tables
from gossamer.experiment._network import MisfitError

WEIGHTS_FILE: Final = "weights.npz"
SOURCES: Final = "name a folder of `gossamer run`, `fit`, `fleet try`, `fleet watch` or `fleet fetch`"


def layer_options(model: Mapping[str, Any]) -> dict[str, Any]:
    """Return those options of a table [model] that describe the layers."""
    return {key: model[key] for key in ("layers", "input", "architecture", *ARCHITECTURE_OPTIONS) if key in model}


def only_adds_classes(model: Mapping[str, Any], trained: Sequence[str], classes: Sequence[Any]) -> bool:
    """Tell whether a fleet has all classes that a list of dense layers was trained on, and more."""
    is_dense = "layers" in model and all(isinstance(width, int) for width in model["layers"])
    return is_dense and 0 < len(trained) < len(classes) and all(name in classes for name in trained)


def layers_of(source: Path, front: Any, order: Any, classes: Any = None) -> dict[str, Any] | None:
    """Return `layers`, and `input` if it is set, with which boards run a weights file or a run; None if it has none.

    `front`, `order` and `classes` are those options as the fleet file has them, which may be wrong.
    """
    try:
        model, has_front, trained = _read(source)
        rewriter = Rewriter(model)
    except (OSError, EOFError, ValueError, TypeError, KeyError, MisfitError, zipfile.BadZipFile):
        return None
    is_rows = isinstance(front, dict) and front.get("kind") == "rows"
    if is_rows and isinstance(classes, list) and only_adds_classes(model, trained, classes):
        return model | {"layers": [*model["layers"][:-1], len(classes)]}
    rewriter.fold()
    if not has_front and order != "by_channel" and isinstance(front, dict) and front.get("kind") == "raw":
        channels, window = front.get("channels"), front.get("window")
        if isinstance(channels, int) and isinstance(window, int) and rewriter.slides_over_readings(channels, window):
            with suppress(ConversionError):  # Reading the weights reports it.
                rewriter.read_by_channel()
    return rewriter.model


def _read(source: Path) -> tuple[dict[str, Any], bool, list[str]]:
    """Return the options of the layers, whether they were trained on a fleet's features, and a file's classes."""
    folder = source.parent if source.suffix == ".npy" else source
    file = folder / WEIGHTS_FILE if folder.is_dir() else folder
    if file.is_file():
        with file.open("rb") as stream, np.lib.npyio.NpzFile(stream, allow_pickle=False) as archive:
            about = json.loads(str(archive["about"]))
        return layer_options(about["model"]), about["front"] is not None, about["classes"]
    tables = tomllib.loads((folder / "experiment.toml").read_text("utf-8"))
    return layer_options(tables["model"]), DataSection(**frozen_tables(tables["data"])).kind == "fleet", []
