"""Keep a command's default folder from starting a second fleet beside the one that a fleet file already has.

`fleet build` writes ./out, and `fleet flash` writes the folder out beside the fleet file, so they differ in any other
working folder. The project also remembers the --out of the last `fleet flash`.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from gossamer._system import quoted
from gossamer.errors import GossamerError, RunError
from gossamer.fleet._config.fleet import Fleet
from gossamer.fleet._esp_idf.cmake import OUT, linked_folder
from gossamer.fleet._folder.folder import FleetFolder, is_fleet_folder
from gossamer.fleet._folder.register import Register


def check_build_folder(fleet: Fleet, out: Path | None, changes: Sequence[str]) -> list[str]:
    """Return the warnings for a `fleet build` with this --out, or without one.

    `changes` are the options given that are meant for an existing fleet. Raises RunError if the default would miss it.
    """
    default = Path(OUT)
    if (found := _rival(fleet, out or default)) is None:
        return []
    if out is not None:
        if "--new-key" not in changes or _has_boards(out) or not _has_boards(found):
            return []
        what = f"no board was flashed from {out}, so the boards keep their key"
        return [f"warning: {what}; to revoke it, repeat this with {quoted('--out', found)}"]
    is_in_use = default.resolve() == (fleet.path.parent / OUT).resolve() and _has_boards(default)
    if changes and not is_in_use and (_has_boards(found) or not is_fleet_folder(default)):
        what = f"would not reach the fleet in {found}, because this command writes ./{OUT}"
        raise RunError(f"{what}\nNothing was written. {_choice(found, default)}", changes[0])
    return [f"warning: this writes ./{OUT}, but {fleet.path} has a fleet in {found}. {_choice(found, default)}"]


def check_flash_folder(fleet: Fleet) -> list[str]:
    """Return the warnings for a `fleet flash` without --out. Raises RunError if its boards are in another folder."""
    default = fleet.path.parent / OUT
    if (found := _rival(fleet, default)) is None or _has_boards(default):
        return []
    if _has_boards(found):
        what = f"its boards were flashed from {found}, but this command writes {default}"
        raise RunError(f"{what}\nNothing was written. {_choice(found, default)}", str(fleet.path))
    return [f"warning: this writes {default}, but {fleet.path} has a fleet in {found}. {_choice(found, default)}"]


def _choice(found: Path, default: Path) -> str:
    return f"Add {quoted('--out', found)} for that fleet, or {quoted('--out', default)} for a separate one."


def _rival(fleet: Fleet, default: Path) -> Path | None:
    """Return another folder than `default` that holds the fleet, preferably one with boards."""
    of_project = [linked_folder(fleet.path.parent, fleet.path.name), fleet.path.parent / OUT]
    folders = [*of_project, Path(OUT)] if _has_name(Path(OUT), fleet.name) else of_project
    found = [folder for folder in folders if is_fleet_folder(folder) and folder.resolve() != default.resolve()]
    return max(found, key=_has_boards, default=None)


def _has_name(folder: Path, name: str) -> bool:
    with suppress(GossamerError, OSError):
        return FleetFolder.read(folder).fleet.name == name
    return False


def _has_boards(folder: Path) -> bool:
    try:
        return bool(Register.read(folder).macs)
    except GossamerError, OSError:
        return True
