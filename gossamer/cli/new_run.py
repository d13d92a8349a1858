"""The part of `gossamer new --from arduino` that makes a fleet of a run."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from gossamer.errors import RunError
from gossamer.fleet.esp_idf.cmake import link_project
from gossamer.fleet.new.from_run import find_run, refuse_model_files, write_run_project
from gossamer.fleet.new.signals import Request
from gossamer.starters import drafting, next_commands
from gossamer.system import quoted
from gossamer.util.details import replaced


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
    with drafting(folder, kind, boards, with_data=False) as draft:
        made = write_run_project(draft, run, request, is_blank=is_blank, with_samples=with_samples)
        link_project(draft)
    commands = next_commands(folder, kind)
    if made.has_application:
        commands = (commands[0], quoted("gossamer", "fleet", "flash", folder / draft.name))
    return replaced(made.lines, str(draft.parent), str(folder)), commands
