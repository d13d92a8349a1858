"""Copy the inputs of a study at its start, so that all trials compute the same experiment whatever the user edits.

Loading an experiment already puts graphs, traces of absences and measurements into it. Python code is added to it in
memory. Data and weights are copied into a mirror, which has each file under its whole path, so that files which name
each other still do.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from gossamer.errors import GossamerError, RunError
from gossamer.experiment import TAGS, Experiment, split
from gossamer.experiment._code_copy import CodeCopy
from gossamer.experiment._data_source import fleet_source
from gossamer.experiment._named_files import named_files, with_files
from gossamer.experiment._own_rules import OwnRules


def with_copied_code(experiment: Experiment, copies: dict[Path, CodeCopy]) -> Experiment:
    """Return an experiment that carries its rule files and its callback. `copies` has those of earlier calls."""
    sources = {
        name: getattr(section, tag)
        for name, tag in TAGS.items()
        if isinstance(section := getattr(experiment, name), OwnRules)
    }
    if experiment.metrics.callback is not None and experiment.metrics.may_run:
        sources["metrics"] = experiment.metrics.callback
    sections = {}
    for name, source in sources.items():
        if (file := split(source)[0]) not in copies:
            try:
                copies[file] = CodeCopy.after_running(file) if name == "metrics" else CodeCopy.of(file)
            except OSError as error:
                raise RunError(f"cannot be read: {error.strerror}", str(error.filename or file)) from error
        sections[name] = getattr(experiment, name).with_copy(copies[file])
    return experiment.model_copy(update=sections)


def copy_files(experiments: Iterable[Experiment], mirror: Path) -> None:
    """Copy the data and weights into a mirror, each file once. Raises RunError."""
    # Trials differ mostly in other options, and listing the traces of a fleet takes time.
    distinct = {(one.data.files, one.data.sha256, *one.model.files.items()): one for one in experiments}.values()
    for path in dict.fromkeys(path for one in distinct for path in named_files(one)):
        copy = _place_of(path, mirror)
        # A trial reports a file that cannot be read. A path can have more `..` than folders.
        if os.path.isfile(path) and os.access(path, os.R_OK) and Path(os.path.normpath(copy)).is_relative_to(mirror):
            try:
                copy.parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(path, copy)
            except OSError as error:
                fix = f"make room in {mirror.parents[1]}, or name another folder in TMPDIR"
                raise RunError(f"cannot be copied for the study: {error.strerror or error}", path, fix) from error
    for experiment in distinct:
        if experiment.data.kind == "fleet" and not _is_whole_fleet(experiment, mirror):
            # The trials then read the fleet in its place, and `data.sha256` refuses any change.
            _place_of(experiment.data.files[0], mirror).unlink(missing_ok=True)


def _is_whole_fleet(experiment: Experiment, mirror: Path) -> bool:
    data = experiment.data
    with suppress(GossamerError, OSError):
        return fleet_source().digest(_place_of(data.files[0], mirror), bool(data.fleet_weights)) == data.sha256
    return False


def in_mirror(experiment: Experiment, mirror: Path) -> Experiment:
    """Return an experiment that names the copies of its data and weights."""
    return with_files(
        experiment, lambda path: str(copy) if (copy := _place_of(path, mirror)).exists() else path, with_code=False
    )


def _place_of(path: str, mirror: Path) -> Path:
    whole = Path(path).absolute()
    return mirror.joinpath(whole.drive.replace(":", "").strip("\\"), *whole.parts[1:])
