"""Take a run in any of the forms that the API accepts."""

from __future__ import annotations

from pathlib import Path

from gossamer.record import Run, read_run
from gossamer.runs.trials import run_folder_of
from gossamer.runs.watching import Watcher


def as_run(run: Run | str | Path) -> Run:
    """Return a run, or read the run folder or the trial that a path names. Raises GossamerError."""
    return run if isinstance(run, Run) else read_run(run_folder_of(Path(run), Watcher()))
