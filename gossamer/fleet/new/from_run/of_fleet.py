"""Copy what a project needs from the fleet whose file was a run's data."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import Any, Final

from gossamer.errors import RunError
from gossamer.fleet.as_data.tables import read_fleet
from gossamer.fleet.config.fleet import FleetLoader
from gossamer.fleet.config.inputs import input_files
from gossamer.fleet.config.trial import STORED_MEASUREMENTS
from gossamer.results.recorded import Recorded
from gossamer.util.whole_folder import copy_files

_KEPT: Final = (
    *("classes", "front", "features", "ranges", "scaling", "traces", "labels", "background", "keep", "round_every_s"),
    *("peers", "links", "seed", "journal", "home", "unknown_beyond", "debounce_s", "spacing_s", "hold_s", "actions"),
    *("share_outputs", "board", "device", "trial", "updatable_backbone", "target", "target_range"),
)
_PROJECT_FILES: Final = ("main", "CMakeLists.txt", "sdkconfig.defaults", "sdkconfig.defaults.esp32s3", ".gitignore")
_TRACES: Final = "data"


def copy_fleet(run: Recorded, project: Path) -> tuple[dict[str, Any], list[str]]:
    """Copy a fleet's traces, application and backbone. Return its table [fleet], and notes. Raises GossamerError."""
    path = Path(run.experiment.data.files[0])
    if not path.is_file():
        raise RunError(f"learned from the fleet {path}, which is gone", str(run.folder), "restore that project")
    fleet, written = read_fleet(path), FleetLoader(path).written(())["fleet"]
    kept = _KEPT if fleet.has_distance else (*_KEPT, "unknown_below")  # A limit for distances is none for a softmax.
    options: dict[str, Any] = {key: value for key, value in written.items() if key in kept} | {"scaling": _TRACES}
    traces = path.parent / fleet.own.scaling
    for file in input_files(fleet):
        if file.is_relative_to(traces) and file.name != "learned_rows.crc":
            _copy(file, project / _TRACES / (file.name if file == traces else file.relative_to(traces)))
    for name in _PROJECT_FILES:
        _copy(path.parent / name, project / name)
    if (backbone := fleet.own.front.file) is not None and (path.parent / backbone.name).is_file():
        _copy(backbone.path, project / backbone.path.name)
        options["front"] = options["front"] | {"file": backbone.path.name}
    if fleet.measured_file:
        _copy(path.parent / fleet.measured_file, project / STORED_MEASUREMENTS)
        options["trial"] = options["trial"] | {"measured": STORED_MEASUREMENTS}
    left = [f"fleet.{key}" for key in written if key not in (*kept, "held_out")]
    left += [f"[{name}]" for name in ("link", "boards", "energy") if FleetLoader(path).written(()).get(name)]
    return options, [f"ignored in {path.name}: {', '.join(left)}"] if left else []


def _copy(source: Path, target: Path) -> None:
    if source.is_dir():
        copy_files(source, target)
    elif source.is_file():
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(source, target)
