"""Let the experiment in a run's folder find its files after the folder has moved.

Small files are copied into `given/`. Large ones and the data of a private run stay where they are, and are named
relative to the folder; `run.json` then says where the folder was, so that they are also found if it moves without them.
"""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path, PureWindowsPath
from typing import Any, Final

from gossamer.experiment._load import Tables
from gossamer.experiment._model import Experiment
from gossamer.experiment.box_files import BOX_FORMATS
from gossamer.experiment.named_files import PATHS, with_files
from gossamer.experiment.shared_copies import store_copy
from gossamer.experiment.taken_weights import are_taken
from gossamer.experiment.trained_scaling import copy_scaling
from gossamer.util.given_form import FORM_FILE, GivenForm

GIVEN: Final = "given"
ORIGIN: Final = "origin"  # The key of run.json.
_COPIED_BYTES_MOST: Final = 10 << 20  # of the data, and of the first weights
_Copy = Callable[[Path, Path], object]


def with_kept_files(experiment: Experiment, folder: Path, draft: Path) -> tuple[Experiment, bool]:
    """Copy small files into the draft of a run's folder.

    Return the experiment with paths relative to the folder, and whether all lie inside. Raises: OSError.
    """
    folder = folder.resolve()
    copies: dict[Path, Path] = {}
    for section in PATHS:
        store = partial(store_copy, run=folder, draft=draft)
        drafted = copy_small_files(experiment, section, draft / GIVEN / section, folder, store)
        copies |= {path: folder / copy.relative_to(draft) for path, copy in drafted.items()}
    places = []

    def relative(name: str) -> str:
        if not Path(name).is_absolute():
            return name
        places.append(copies.get(Path(name), Path(name)))
        try:
            return Path(os.path.relpath(places[-1], folder)).as_posix()
        except ValueError:  # It is on another drive.
            return name

    kept = with_files(experiment.kept_in(draft), relative)
    return kept, all(place.is_relative_to(folder) for place in places)


def copy_small_files(
    experiment: Experiment, section: str, target: Path, kept: Path, copy_file: _Copy = shutil.copyfile
) -> dict[Path, Path]:
    """Copy the files of a section of `PATHS` that do not lie in the folder `kept`; return the copy of each.

    Raises: OSError.
    """
    names_further_files = experiment.data.kind in (*BOX_FORMATS, "fleet")
    if section == "data" and (names_further_files or experiment.train.is_private):
        return {}
    outside = [path for path in _paths(experiment, section) if not path.is_relative_to(kept)]
    copies = _copy_if_small([path for path in outside if not are_taken(path)], target, copy_file)
    for path in filter(are_taken, outside):
        copies[path] = target / "module" / path.name
        copies[path].parent.mkdir(parents=True, exist_ok=True)
        copy_file(path, copies[path])
    for weights in copies if section == "model" else ():
        copy_scaling(weights, copies[weights])
    return copies


def _paths(experiment: Experiment, section: str) -> Iterator[Path]:
    for key in PATHS[section]:
        value = getattr(getattr(experiment, section), key) or ()
        yield from map(Path, [value] if isinstance(value, str) else value)


def _copy_if_small(paths: list[Path], target: Path, copy_file: _Copy) -> dict[Path, Path]:
    """Copy files and folders with their names and positions to each other; return the copy of each."""
    files = {file for path in paths for file in (path.rglob("*") if path.is_dir() else [path]) if file.is_file()}
    is_one_drive = len({path.anchor for path in paths}) == 1
    if not files or not is_one_drive or sum(file.stat().st_size for file in files) > _COPIED_BYTES_MOST:
        return {}
    root = Path(os.path.commonpath([path.parent for path in paths]))
    if GivenForm.beside(paths[0]) is not None:  # These are the arrays of another run.
        files.add(paths[0].with_name(FORM_FILE))
        root = root.parent
    for file in files:
        copy = target / file.relative_to(root)
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy_file(file, copy)
    return {path: target / path.relative_to(root) for path in paths}


def record_info(file: Path) -> dict[str, Any] | None:
    """Return the contents of `run.json` if a file is a run's own experiment, and otherwise None."""
    try:
        info = json.loads(file.with_name("run.json").read_bytes()) if file.name == "experiment.toml" else None
    except OSError, ValueError:
        return None
    return info if isinstance(info, dict) else None


def find_moved_files(tables: Tables, file: Path) -> None:
    """Correct the paths in the tables of a run's own experiment file that its folder's move has broken."""
    if (info := record_info(file)) is None:
        return
    folder = file.parent

    def found(name: Any) -> Any:
        if isinstance(name, list):
            return list(map(found, name))
        if not isinstance(name, str):
            return name
        written = PureWindowsPath(name)  # It reads the paths of all systems.
        others = [folder / GIVEN / written.name] if written.root and written.parent.name == GIVEN else []  # before 0.11
        if isinstance(origin := info.get(ORIGIN), str):
            others.append(Path(os.path.normpath(Path(origin, name))))
        with suppress(OSError):
            if not (folder / name).exists():
                return next((str(path.resolve()) for path in others if path.exists()), name)
        return name

    for section, keys in PATHS.items():
        if isinstance(table := tables.get(section), dict):
            table |= {key: found(table[key]) for key in keys if key in table}
    if isinstance(table := tables.get("metrics"), dict) and isinstance(source := table.get("callback"), str):
        name, colon, function = source.rpartition(":")
        table["callback"] = f"{found(name)}{colon}{function}"
