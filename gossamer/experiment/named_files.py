"""Find the files that running an experiment reads, and let it read copies of them."""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache
from pathlib import Path
from typing import Any, Final

from gossamer.experiment._model import Experiment
from gossamer.experiment.box_files import BOX_FORMATS, list_images
from gossamer.experiment.data_source import fleet_source
from gossamer.experiment.own_rules import CODE_KEYS, names_rules, split
from gossamer.experiment.trained_scaling import scaling_files

# By section. Graphs and traces of absences are not among them, since loading an experiment puts their contents into it.
PATHS: Final = {
    "data": ("file", "test_file", "labels_file", "test_labels_file"),
    "model": ("weights", "node_weights", "state"),
}


def named_files(experiment: Experiment) -> list[str]:
    """List an experiment's data and weights, the files that its data files name, and those beside its weights."""
    files: list[str] = []

    def note(path: str) -> str:
        files.append(path)
        return path

    with_files(experiment, note, with_code=False)
    files += map(str, (*scaling_files(experiment), *_records(experiment)))
    if (data := experiment.data).kind in BOX_FORMATS:
        files += _listed(str(data.kind), data.file or (), data.test_file or (), data.sha256)
    if data.kind == "fleet":
        files += map(str, fleet_source().files(Path(data.files[0])))
    return list(dict.fromkeys(files))


def _records(experiment: Experiment) -> list[Path]:
    """List the `run.json` of the runs that made the first weights, or that were given them."""
    weights = [Path(path) for path in experiment.model.files.values()]
    given = [folder for path in weights for folder in path.parents if folder.name == "given"]
    return [record for path in (*weights, *given) if (record := path.with_name("run.json")).is_file()]


@lru_cache(8)
def _listed(kind: str, files: tuple[str, ...], test_files: tuple[str, ...], sha256: str | None) -> tuple[str, ...]:
    """List images and labels once for all trials with the same data; the digest is only a part of the cache's key."""
    listing = list_images(kind, files, test_files)
    return (*listing.all_files, *map(str, listing.left_out))  # a copy without the latter would be read differently


def with_files(experiment: Experiment, moved: Callable[[str], str], *, with_code: bool = True) -> Experiment:
    """Return the same experiment with `moved(path)` for each path that it has."""
    changes: dict[str, dict[str, Any]] = {name: {} for name in (*PATHS, *CODE_KEYS)}
    for name, keys in PATHS.items():
        for key in keys:
            if (value := getattr(getattr(experiment, name), key)) is not None:
                changes[name][key] = moved(value) if isinstance(value, str) else tuple(map(moved, value))
    for name, key in CODE_KEYS.items() if with_code else ():
        if names_rules(source := getattr(getattr(experiment, name), key)):
            file, member = split(source)
            changes[name][key] = f"{moved(str(file))}:{member}"
    sections = {name: getattr(experiment, name).model_copy(update=own) for name, own in changes.items() if own}
    return experiment.model_copy(update=sections)
