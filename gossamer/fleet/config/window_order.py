"""Give layers the same meaning in fleets as in experiments (docs/fleets/front-ends.md).

An input of `[1, readings, channels]` takes a window reading after reading. The front end `raw` gives it channel after
channel. A fleet therefore gets equivalent layers for that order, and an experiment on its samples gets those reordered.
"""

from __future__ import annotations

import json
import zipfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import numpy as np

from gossamer.experiment.model_layers import MisfitError
from gossamer.fleet.config.converting import Rewriter

# The interface of a run whose samples were reordered has this among the options of its front end.
REORDERED: Final = {"order": "by_reading"}


def reads_by_reading(model: Mapping[str, Any], front: Any) -> bool:
    """Tell whether the options `layers` and `input` expect another order than a table `fleet.front` gives.

    Both may be invalid.
    """
    match front:
        case {"kind": "raw", "channels": int(channels), "window": int(window)}:
            try:
                return Rewriter(model).slides_over_readings(channels, window)
            except ValueError, TypeError, IndexError, StopIteration, MisfitError:
                return False
    return False


def by_channel(model: Mapping[str, Any]) -> dict[str, Any]:
    """Return the layers that boards run in the place of those that read by reading. Raises ConversionError."""
    rewriter = Rewriter(model)
    rewriter.read_by_channel()
    return rewriter.model


def was_reordered(source: Path) -> bool:
    """Tell whether `model.weights` names a run that learned a fleet's windows reading after reading."""
    folder = source.parent if source.suffix == ".npy" else source
    try:
        with (folder / "model.npz").open("rb") as stream, np.lib.npyio.NpzFile(stream, allow_pickle=False) as file:
            front = json.loads(file["about"].item())["interface"]["front"]
        return bool(front and REORDERED.items() <= front.items())
    except OSError, EOFError, ValueError, TypeError, KeyError, AttributeError, zipfile.BadZipFile:
        return False  # Reading the weights reports a damaged run.
