"""Hold the first weights that loading an experiment takes from its PyTorch module, for as long as the process lives.

They are then a file like any other `model.weights`. Runs and studies copy it into their folders, whatever its size.
"""

from __future__ import annotations

from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from gossamer.errors import RunError
from gossamer.experiment.trained_scaling import SUFFIX, TrainedScaling
from gossamer.util.digests import contents_hash
from gossamer.util.files import write_changed

_PREFIX: Final = "gossamer-taken-"


@cache
def _folder() -> TemporaryDirectory[str]:
    return TemporaryDirectory(prefix=_PREFIX, ignore_cleanup_errors=True)


def store_weights(npy: bytes, scaling: TrainedScaling) -> str:
    """Write the content of a `.npy` file, with the scaling of its weights, and return its path. Raises RunError."""
    contents = {"weights.npy": npy, f"weights{SUFFIX}": scaling.dumps()}
    try:
        folder = Path(_folder().name, contents_hash(contents)).resolve()
        write_changed(folder, contents)
    except OSError as error:
        what = f"its weights cannot be written: {error.strerror or error}"
        raise RunError(what, "model.module", "name another folder in TMPDIR") from error
    return str(folder / "weights.npy")


def are_taken(weights: str | Path) -> bool:
    """Tell whether a file is one of `store_weights`."""
    return Path(weights).parent.parent.name.startswith(_PREFIX)
