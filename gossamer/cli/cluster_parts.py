"""Keep the parts of a cluster on the present experiment and the present code."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossamer.cli._check import prepare
from gossamer.errors import RunError
from gossamer.experiment import Experiment
from gossamer.job import Job
from gossamer.record import different_keys, is_run, read_run

_CODE_FILE: Final = "code.txt"  # In a run folder: the digest of the code with which a coordinator finished it.
_REBUILD: Final = (
    "run `docker build` in the folder that `gossamer emu manifest` wrote, with a tag that no other job has"
)


def prepare_part(path: Path, overrides: Sequence[str], code: str | None = None) -> Job:
    """Load the experiment of a cluster. Raises RunError if this image is not the one that its manifest describes."""
    from gossamer.twin_emu.clusters.manifest import CODE_VARIABLE, code_digest
    from gossamer.twin_emu.clusters.manifest_image import FILES_VARIABLE, files_digest

    if (wanted := code or os.environ.get(CODE_VARIABLE)) and wanted != (found := code_digest()):
        what = f"the image and its files come from different versions of gossamer ({found} and {wanted})"
        raise RunError(what, str(path), _REBUILD)
    if (wanted := os.environ.get(FILES_VARIABLE)) and wanted != files_digest(path.parent):
        raise RunError("the image has the data, weights or rules of another experiment", str(path), _REBUILD)
    return prepare(path, overrides)


def watch_edits(path: Path) -> Callable[[], bool]:
    """Return a function that tells whether a file has other contents than now."""

    def read() -> bytes | None:
        with suppress(OSError):
            return path.read_bytes()
        return None

    before = read()
    return lambda: read() not in (before, None, b"")  # An editor may be about to write it.


def folder_for(experiment: Experiment, out: Path) -> Path:
    """Return `out`, or `out` with a number if it holds another experiment, or a result of other code."""
    folder, number = out, 1
    while is_run(folder) and (different_keys(read_run(folder).experiment, experiment) or _has_other_code(folder)):
        number += 1
        folder = out.with_name(f"{out.name}-{number}")
    return folder


def note_code(folder: Path) -> None:
    """Record which code has finished a run. Raises OSError."""
    from gossamer.twin_emu.clusters.manifest import code_digest

    (folder / _CODE_FILE).write_text(code_digest(), "ascii", newline="\n")


def _has_other_code(folder: Path) -> bool:
    from gossamer.twin_emu.clusters.manifest import code_digest

    file = folder / _CODE_FILE
    return file.exists() and file.read_text("ascii", "replace") != code_digest()
