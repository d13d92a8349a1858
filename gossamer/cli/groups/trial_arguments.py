"""Let the commands that take a run take a trial of a study, too."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Any

import typer


def opened(given: Any) -> Any:
    """Replace the trials in an argument, which is a path, a list of them or None, by their run folders."""
    if isinstance(given, list | tuple):
        return list(map(opened, given))
    if given is None or Path(given).absolute().parent.name not in ("runs", "trials"):  # This spares the imports.
        return given
    from gossamer.errors import GossamerError
    from gossamer.runs.trials import run_folder_of
    from gossamer.runs.watching import Terminal

    try:
        return run_folder_of(Path(given), Terminal())
    except GossamerError as error:
        raise typer.BadParameter(str(error)) from error


Folder = Annotated[
    Path, typer.Argument(metavar="RUN", help="A run folder, or a study's trial.", show_default=False, callback=opened)
]
Folders = Annotated[
    list[Path],
    typer.Argument(metavar="RUN", help="Run folders, or trials of a study.", show_default=False, callback=opened),
]


def list_trials(out: Path) -> None:
    """Print the trials of the study in a folder that can be opened, and the path of its report."""
    from gossamer.runs.trials import trial_folders

    lines = "\n".join(map(str, trial_folders(out)))
    print(lines or "no trial can be opened; the report says why, unless an earlier version ran the study: repeat it")
    print(f"report: {out / 'report.html'}")
