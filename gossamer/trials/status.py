"""Store how a study stands in its folder, so that another process can describe it, also after it has ended.

The results are in the trials' own files. This one has what they cannot tell: the errors, and how the study ended.
"""

from __future__ import annotations

import hashlib
import json
import os
import socket
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from pydantic import TypeAdapter

from gossamer.system import IS_WINDOWS
from gossamer.trials.description import Description, State
from gossamer.trials.file import Study
from gossamer.trials.outputs import write_outputs
from gossamer.util.formats import check_format

STATUS: Final = "status.json"
_FORMAT: Final = 1
_KILLED: Final = "its process was killed"


@dataclass(frozen=True)
class Status:
    """The contents of the file."""

    state: State
    error: str = ""
    failures: Mapping[str, str] = field(default_factory=dict)  # The errors of trials, by their digests.
    process: tuple[str, int] | None = None  # While the study runs, its host and process ID.


_STATUS: Final = TypeAdapter(Status)


def fingerprint(study: Study) -> str:
    """Name the trials of a study whose settings are still to be chosen. A status holds only for the same trials."""
    digests = sorted({trial.digest for trial in (*study.trials, *study.validation)})
    return hashlib.sha256(" ".join(digests).encode()).hexdigest()[:24]


def write_status(out: Path, study_fingerprint: str, description: Description) -> None:
    """Write the file. Raises RunError."""
    failures = {trial.digest: error for trial, error in description.failures}
    process = (socket.gethostname(), os.getpid()) if description.state == "running" else None
    status = Status(description.state, description.error, failures, process)
    write_outputs(out, {STATUS: json.dumps({"format": _FORMAT, "trials": study_fingerprint, **vars(status)}) + "\n"})


def read_status(out: Path, study_fingerprint: str) -> Status | None:
    """Return the status; None if it is missing, damaged or about other trials. Raises RunError for a newer format."""
    path = out / STATUS
    try:
        stored: dict[str, Any] = json.loads(path.read_bytes())
        if "trials" not in stored:
            return None
        check_format(stored["format"], _FORMAT, path)
        status = _STATUS.validate_python(stored) if stored["trials"] == study_fingerprint else None
        if status is not None and status.process is not None and _has_ended(*status.process):
            return Status("interrupted", _KILLED, status.failures)
    except OSError, ValueError, TypeError, KeyError, OverflowError:
        return None
    return status


def _has_ended(host: str, process_id: int) -> bool:
    """Tell whether a process is known to be gone. On Windows, signal 0 would interrupt it."""
    if IS_WINDOWS or host != socket.gethostname():
        return False
    try:
        os.kill(process_id, 0)
    except OSError as error:
        return isinstance(error, ProcessLookupError)
    return False
