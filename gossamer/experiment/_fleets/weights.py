"""Take the layers of a fleet from the weights that it starts from, where its file leaves them out."""

from __future__ import annotations

import json
import tomllib
import zipfile
from pathlib import Path
from typing import Any, Final

import numpy as np

WEIGHTS_FILE: Final = "weights.npz"
SOURCES: Final = "name a folder of `gossamer run`, `fit`, `fleet try`, `fleet watch` or `fleet fetch`"


def layers_of(source: Path) -> dict[str, Any] | None:
    """Return `layers`, and `input` if it is set, of a weights file or a run; None if they cannot be read."""
    folder = source.parent if source.suffix == ".npy" else source
    file = folder / WEIGHTS_FILE if folder.is_dir() else folder
    try:
        if file.is_file():
            with file.open("rb") as stream, np.lib.npyio.NpzFile(stream, allow_pickle=False) as archive:
                model = json.loads(str(archive["about"]))["model"]
        else:
            model = tomllib.loads((folder / "experiment.toml").read_text("utf-8"))["model"]
        return {"layers": model["layers"]} | ({"input": model["input"]} if "input" in model else {})
    except (OSError, EOFError, ValueError, TypeError, KeyError, zipfile.BadZipFile):
        return None
