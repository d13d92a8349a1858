"""Store the training samples that `model.samples` puts into the image.

They are the owner's data, so they have a file of their own, which can stay behind when the weights are shared.
"""

from __future__ import annotations

import io
import json
import zipfile
from collections.abc import Mapping
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.errors import RunError
from gossamer.fleet.image.trained_on import U8, by_class
from gossamer.fleet.image.weights_file import Given
from gossamer.util.formats import check_format
from gossamer.util.packed import check_unpacked, unpacked_bytes

SAMPLES_FILE: Final = "samples.npz"
FORMAT: Final = 1
_FIX: Final = "name the file that `gossamer new --with-samples` wrote with these weights, or remove model.samples"


def dump_samples(given: Given, samples: Mapping[str, U8]) -> bytes:
    """Return the contents of a file of samples, which have the scaling of `given`. Equal values give equal bytes."""
    about = {"format": FORMAT, "classes": list(samples), "front": given.front, "features": given.features}
    labels = np.repeat(np.arange(len(samples), dtype=np.uint8), [len(rows) for rows in samples.values()])
    content = io.BytesIO()
    rows = np.concatenate(list(samples.values()))
    np.savez(content, about=json.dumps(about), samples=rows, labels=labels, scaling=given.scaling)
    return content.getvalue()


def read_samples(path: Path, given: Given) -> dict[str, U8]:
    """Return the samples of a file by class. Raises RunError unless they mean to `given` what they meant then."""
    if given.samples is not None and given.labels is None:
        raise RunError("would undo the privacy of the run that model.weights names", str(path), "remove model.samples")
    check_unpacked(unpacked_bytes(path), path)
    try:
        with path.open("rb") as stream, np.lib.npyio.NpzFile(stream, allow_pickle=False) as file:
            about = json.loads(str(file["about"]))
            check_format(about["format"], FORMAT, path)
            samples, labels, scaling = (file[name] for name in ("samples", "labels", "scaling"))
        classes = [str(name) for name in about["classes"]]
        front, features = about["front"], tuple(about["features"])
    except (OSError, EOFError, ValueError, TypeError, KeyError, zipfile.BadZipFile) as error:
        raise RunError("is not a file of samples, or is damaged", str(path), _FIX) from error
    are_bytes = samples.dtype == labels.dtype == np.uint8
    has_shape = labels.ndim == 1 and scaling.ndim == 2 and samples.shape == (len(labels), scaling.shape[1])
    if not (are_bytes and has_shape and len(labels) and labels.max() < len(classes)):
        raise RunError("is damaged: its arrays do not fit each other", str(path), _FIX)
    is_renamed = bool(features and given.features) and features != given.features
    if is_renamed or front != given.front or not np.array_equal(scaling, given.scaling):
        raise RunError("has other features or another scaling than model.weights", str(path), _FIX)
    if unknown := [name for name in classes if name not in given.classes]:
        raise RunError(f"has the class {unknown[0]!r}, on which model.weights was not trained", str(path), _FIX)
    return by_class(samples, np.array(classes)[labels])
