"""Let the saved state of a run serve the same experiment with more rounds."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import numpy as np

from gossamer.experiment import drains
from gossamer.job import Job
from gossamer.twin_sim.state import StateFile

_IMAGE_CRC: Final = slice(12, 16)  # SPEC.md 11


def carry_state_over(job: Job, run_dir: Path) -> None:
    """Prepare the simulator's state for the longer job. Raises RunError and OSError.

    Checkpoints name their image, which holds the number of rounds. Nodes outside the simulator therefore ignore
    theirs, and repeat the run from round 0.
    """
    native, in_numpy = (run_dir / "state" / f"{engine}.npz" for engine in ("native", "numpy"))
    if drains(job.experiment):  # The test in the last round has used charge that the longer run may keep.
        native.unlink(missing_ok=True)
        in_numpy.unlink(missing_ok=True)
    elif (stored := StateFile(native).load()) is not None:
        StateFile(native).save(stored | {"image_crc": np.frombuffer(job.image[_IMAGE_CRC], np.uint8)})
