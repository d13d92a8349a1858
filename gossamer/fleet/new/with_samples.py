"""Put training samples into a new project, for `gossamer new --with-samples`.

Classes get places in proportion to their size, but a rare one gets at least a quarter of an equal share, if it has so
many samples.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.esp_idf.cmake import OUT
from gossamer.fleet.image.samples_file import SAMPLES_FILE, dump_samples
from gossamer.fleet.image.weights_file import Given
from gossamer.util.details import Detail
from gossamer.util.git import add_lines

_READERS: Final = "anybody with the firmware or a board can read them"
_LINE: Final = f'samples = "{SAMPLES_FILE}" # boards rehearse these training samples; {_READERS}\n'
_IN_README: Final = f"""
## Training samples in the firmware

Boards rehearse the samples of `{SAMPLES_FILE}`, so that they forget less while they learn lessons, and \
{_READERS}. Git ignores that file, the folder `{OUT}/` and the library's copy of the samples, so back up the first \
two in another way. It does not ignore `data/`. A clone builds without the samples, and warns. To do without them, \
remove `samples` from `fleet.toml`.
"""


def write_samples(fleet_file: Path, given: Given, samples: Mapping[str, NDArray[np.uint8]]) -> None:
    """Make boards rehearse these samples. The fleet file must name its weights already. Raises OSError."""
    ignore = fleet_file.with_name(".gitignore")
    _replace(ignore, f"Commit {OUT}/", f"Back up {OUT}/")
    add_lines(ignore, "These hold training samples.", [f"/{SAMPLES_FILE}", f"/{OUT}/"])
    fleet_file.with_name(SAMPLES_FILE).write_bytes(dump_samples(given, samples))
    _replace(fleet_file, r"(?m)^weights = .*\n", rf"\g<0>{_LINE}")
    _replace(fleet_file, "without this line, boards", "without this line and the next, boards")
    _replace(fleet_file, "remove `weights`,", "remove `weights` and `samples`,")
    _replace(fleet_file.with_name("README.md"), r"\Z", _IN_README)


def describe_samples(project: Path, lessons: str | None) -> list[str]:
    """Say that a project has samples. If it has none, name the option where there are `lessons` that it helps with."""
    if (project / SAMPLES_FILE).is_file():
        return [
            f"boards rehearse the training samples in {project / SAMPLES_FILE}, and {_READERS}",
            "git ignores that file and what is built from it, but not the folder data",
        ]
    if lessons is None:
        return []
    risk = f"boards then hold up to 64 kB of your samples, and {_READERS}"
    return [Detail(f"hint: with --with-samples, {lessons}; {risk}")]


def _replace(file: Path, pattern: str, template: str) -> None:
    file.write_text(re.sub(pattern, template, file.read_text("utf-8"), count=1), "utf-8", newline="\n")
