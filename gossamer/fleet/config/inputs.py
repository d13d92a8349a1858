"""List the files that running a fleet reads, so that results can be kept until one of them changes."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment.data import digest
from gossamer.fleet.config.defaults import stated_overrides
from gossamer.fleet.config.fleet import Fleet


def input_files(fleet: Fleet) -> list[Path]:
    """Return the traces, the application with its settings, and the models and rule files that a fleet names."""
    options, folder = fleet.own, fleet.path.parent
    names = [options.scaling, *options.lessons, "main", "sdkconfig.defaults", "sdkconfig.defaults.esp32s3"]
    optional = (
        fleet.rules.model.weights,
        fleet.samples_file,
        fleet.measured_file,
        fleet.rule_file,
        fleet.schedule_file,
        options.ask.models if options.ask else None,
        options.front.file.name if options.front.file else None,
    )
    names += [str(name) for name in optional if name]
    return [file for name in names for file in _files_at(folder / name, folder)]


def _files_at(path: Path, project: Path) -> list[Path]:
    if not path.is_dir():
        return [path] if path.is_file() else []
    entries = sorted((entry for entry in path.iterdir() if not entry.name.startswith((".", "__"))), key=str)
    if path.samefile(project):  # Traces that lie beside the fleet file share their folder with results.
        entries = [entry for entry in entries if entry.suffix != ".toml" and entry.name not in ("runs", "build", "out")]
    return [file for entry in entries for file in _files_at(entry, project)]


def inputs_digest(fleet: Fleet, tables: Mapping[str, Any]) -> str:
    """Return a SHA-256 of a fleet's tables and files, wherever its folder is. Raises ExperimentError."""
    try:
        # Names count too, because they give a recording its board or its class.
        files = [(path.name, _class_folder(path, fleet), digest((str(path),))) for path in input_files(fleet)]
    except OSError as error:
        raise ExperimentError([Problem(str(error.filename), "", f"cannot be read: {error.strerror}")]) from error
    backbone = fleet.own.front.file
    text = json.dumps(
        [tables, files, backbone.crc if backbone else None, *stated_overrides(fleet.unstated)], sort_keys=True
    )
    return hashlib.sha256(text.encode()).hexdigest()


def _class_folder(path: Path, fleet: Fleet) -> tuple[str, ...]:
    traces = fleet.path.parent / fleet.own.scaling
    return path.relative_to(traces).parent.parts if path.is_relative_to(traces) else ()
