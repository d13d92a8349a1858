"""Put training samples into a new project, for `gossamer new --with-samples`."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer._util.git import add_lines
from gossamer.fleet import SAMPLES_FILE, Given, dump_samples

_LINE: Final = (
    f'samples = "{SAMPLES_FILE}" # boards rehearse these; whoever has the firmware or a board can read them\n'
)


def write_samples(fleet_file: Path, given: Given, samples: Mapping[str, NDArray[np.uint8]]) -> None:
    """Make boards rehearse these samples. The fleet file must name its weights already. Raises OSError."""
    add_lines(fleet_file.with_name(".gitignore"), "These hold training samples.", [f"/{SAMPLES_FILE}"])
    fleet_file.with_name(SAMPLES_FILE).write_bytes(dump_samples(given, samples))
    text = re.sub(r"(?m)^weights = .*\n", lambda line: line[0] + _LINE, fleet_file.read_text("utf-8"), count=1)
    fleet_file.write_text(text, "utf-8", newline="\n")
