"""Choose the folder of a fleet file, so that its fleet neither gets a second key nor shares one with another file.

That folder is `out` beside the file. A build records there which file it was made from.
"""

from __future__ import annotations

from contextlib import suppress
from difflib import SequenceMatcher
from pathlib import Path
from typing import Any, Final

from gossamer.errors import ExperimentError, GossamerError, RunError
from gossamer.fleet.esp_idf.cmake import OUT, linked_folder
from gossamer.fleet.folder.fingerprints import EARLIER
from gossamer.fleet.folder.folder import FLEET_FILE, is_fleet_folder
from gossamer.fleet.folder.register import Register
from gossamer.system import quoted
from gossamer.util.files import named_from, sorted_paths
from gossamer.util.settings import read_toml

_SOURCE: Final = "built-from.txt"


def default_folder(file: Path) -> Path:
    """Return the folder of a command without --out. Raises RunError if the file's fleet may be in another one."""
    beside = file.parent / OUT
    if not _has_boards(beside) and (found := _other_folder(file, beside)):
        what = f"has a fleet in {found}, but this command would write {beside}, with another key"
        fix = f"add {quoted('--out', found)} for that fleet, or {quoted('--out', beside)} for a separate one"
        raise RunError(what, str(file), fix)
    _check_unshared(file, beside)
    return beside


def folder_for_library(file: Path) -> Path:
    """Return the fleet folder behind an Arduino library. Raises RunError if the file's fleet may be in another one."""
    built = linked_folder(file.parent, file.name)
    if not is_fleet_folder(built) and (found := _other_folder(file, built)):
        what = f"has a fleet in {found}, but its library would come from {built}, with another key"
        separate = quoted("gossamer", "fleet", "build", file, "--out", built)
        raise RunError(what, str(file), f"move that fleet to {built}, or run `{separate}` once for a separate one")
    _check_unshared(file, built)
    return built


def _check_unshared(file: Path, folder: Path) -> None:
    """Raise RunError if a folder holds the fleet of another fleet file."""
    if not is_fleet_folder(folder):
        return
    source = _recorded_source(folder) or _likely_source(folder, file)
    if not source.samefile(file):
        what = f"would share the key of {source.name}, whose fleet is in {folder}"
        adopt = quoted("gossamer", "fleet", "build", file, "--out", folder)
        raise RunError(what, str(file), f"move it to a folder of its own; if it is the same fleet, run `{adopt}` once")


def source_record(file: Path, folder: Path) -> dict[str, bytes]:
    """Return, by its name, the file that records which fleet file a folder is built from."""
    path = named_from(folder.resolve(), file.parent.resolve() / file.name)
    return {_SOURCE: f"{path}\n".encode()}


def _other_folder(file: Path, beside: Path) -> Path | None:
    """Return the --out of the project's last flash, or a former default, if that is another folder with its fleet.

    The default was `out` in the working folder, which may have been this one, or any above the file.
    """
    folders = [linked_folder(file.parent, file.name)]
    if _recorded_source(beside) is None and _may_be_built_from(file, Path(OUT)):
        folders.append(Path(OUT))
    if not is_fleet_folder(beside):
        above = (parent / OUT for parent in file.resolve().parents)
        unrecorded = (one for one in above if is_fleet_folder(one) and not (one / _SOURCE).exists())
        folders += [one for one in unrecorded if _may_be_built_from(file, one)]
    return next((one for one in folders if is_fleet_folder(one) and one.resolve() != beside.resolve()), None)


def _recorded_source(folder: Path) -> Path | None:
    """Return the file of a folder's last build, unless that was not recorded, or either has been moved since."""
    with suppress(OSError, ValueError):
        if (source := folder / (folder / _SOURCE).read_text("utf-8").strip()).is_file():
            return source
    return None


def _may_be_built_from(file: Path, folder: Path) -> bool:
    if source := _recorded_source(folder):
        return source.samefile(file)
    copies = [folder / FLEET_FILE, *folder.glob(f"{EARLIER}/*/{FLEET_FILE}")]
    return any(_values(copy).get("name") == _values(file).get("name") for copy in copies)


def _likely_source(folder: Path, file: Path) -> Path:
    """Return the fleet file that is most like the folder's copy: `file`, or one beside it."""
    copy = folder / FLEET_FILE

    def likeness(one: Path) -> tuple[bool, float]:
        lines = SequenceMatcher(None, one.read_bytes().splitlines(), copy.read_bytes().splitlines())
        return _values(one).get("name") == _values(copy).get("name"), lines.ratio()

    others = [one for one in sorted_paths(file.parent.glob("*.toml")) if "fleet" in _values(one)]
    return max([file, *others], key=likeness) if copy.is_file() else file


def _values(file: Path) -> dict[str, Any]:
    with suppress(ExperimentError):
        return read_toml(file).tables
    return {}


def _has_boards(folder: Path) -> bool:
    try:
        return bool(Register.read(folder).macs)
    except GossamerError, OSError:
        return True
