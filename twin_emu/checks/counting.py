"""Count the instructions of nodes' phases on emulated boards."""

from __future__ import annotations

import hashlib
import re
import subprocess
import tempfile
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer import toolchain
from gossamer.errors import NodeLostError
from gossamer.job import Job
from gossamer.twin_emu.firmware import node_image
from gossamer.twin_emu.place import EmuPlace


def count_phases(job: Job, rounds: int, *, wide_loads: bool = False) -> NDArray[np.int64]:
    """Run the first rounds of a job; return the instructions of every phase, [rounds, N, PHASES].

    A lost node is an error, whatever `emu.on_loss` says. For `wide_loads` see `node_image`. Raises RunError, CoreError,
    ToolchainError.
    """
    with (
        tempfile.TemporaryDirectory(prefix="gossamer-") as folder,
        EmuPlace(job, Path(folder), counted=True, wide_loads=wide_loads) as place,
    ):
        # A lost node would report zeros, and a revived one would count the loading of its shard again.
        place.tolerant = False
        place.revives = False
        try:
            place.start(0)
            return np.array([[row["ticks"] for row in place.round(number)] for number in range(rounds)], np.int64)
        except NodeLostError as error:  # Its hint is about logs and --resume, which a count does not have.
            hint = "count again, and raise emu.patience_s if the node is only slow"
            raise NodeLostError(error.nodes, error.what, error.where, hint) from error


def made_with() -> dict[str, Any]:
    """Say what counts depend on: the firmware's hash, compiler and emulator."""
    code = hashlib.sha256(node_image(counted=True).elf.read_bytes()).hexdigest()
    return {
        "firmware": code[:16],
        "compiler": toolchain.find().version(),
        "emulator": _version(toolchain.find_emulator(), r"version (\d+\.\d+\.\d+)"),
    }


def _version(program: Path | str, pattern: str) -> str:
    text = subprocess.run([str(program), "--version"], capture_output=True, text=True, check=True, timeout=30).stdout
    found = re.search(pattern, text)
    return found[found.lastindex or 0] if found else text.splitlines()[0]
