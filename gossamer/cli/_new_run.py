"""The part of `gossamer new --from arduino` that makes a fleet of a run."""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from pathlib import Path

from gossamer._starters import STARTS, begin
from gossamer._system import quoted
from gossamer.errors import RunError
from gossamer.fleet._new.from_run import find_run, refuse_model_files, write_run_project
from gossamer.fleet._new.signals import Request


def new_from_run(
    folder: Path,
    kind: str,
    boards: Sequence[str],
    files: Sequence[Path],
    request: Request,
    is_blank: bool,
    with_samples: bool,
) -> tuple[Sequence[str], Sequence[str]] | None:
    """Write the project if `files` name a run, and return its report and the next commands. Raises GossamerError."""
    refuse_model_files(files)
    if (run := find_run(files)) is None:
        return None
    if kind != "arduino":
        raise RunError("only the starter arduino takes a run", str(files[0]), "add --from arduino")
    if request.label is not None or request.columns:
        raise RunError("does not apply to a run", "--column" if request.columns else "--label", "leave it out")
    did_exist = folder.exists()
    commands = begin(folder, kind, boards, with_data=False)
    fleet_file = folder / STARTS[kind].file
    try:
        made = write_run_project(fleet_file, run, request, is_blank=is_blank, with_samples=with_samples)
    except BaseException:
        for path in folder.iterdir():  # `begin` has made sure that the folder was empty.
            shutil.rmtree(path) if path.is_dir() else path.unlink()
        if not did_exist:
            folder.rmdir()
        raise
    if made.has_application:
        commands = (commands[0], quoted("gossamer", "fleet", "flash", fleet_file))
    return made.lines, commands
