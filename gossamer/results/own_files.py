"""Tell a run's own files from others in its folder."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from typing import Final

from gossamer.errors import GossamerError
from gossamer.results.drafts import ROUND_WEIGHTS
from gossamer.results.recorded import (
    EVENTS,
    EXPERIMENT,
    GIVEN,
    LOCK,
    METRICS,
    MODEL,
    RUN,
    STATE,
    WEIGHTS,
    WORKLOAD,
    read_info,
    read_recorded_experiment,
)
from gossamer.util.files import partial_files
from gossamer.util.whole_folder import entries

REPORT: Final = "report.html"
COPIES: Final = "copies"  # This key of run.json names the copies of rule files, and of the modules that they import.
_AT_THE_START: Final = frozenset({EXPERIMENT, RUN, METRICS, LOCK, STATE, GIVEN})
_BEFORE_THE_FIRST_ROUND: Final = _AT_THE_START | {EVENTS, WORKLOAD, MODEL, ROUND_WEIGHTS, "nodes"}


def has_record(folder: Path) -> bool:
    """Tell whether a folder's `run.json` is a run's, and not another file of that name."""
    try:
        read_info(folder)
    except GossamerError:
        return False
    return True


def is_free(folder: Path) -> bool:
    """Tell whether a folder is absent, empty, or has only what a run left that never finished a round."""
    if not folder.is_dir():
        return not folder.exists()
    own: set[str] = set()
    if has_record(folder):
        own = {*_BEFORE_THE_FIRST_ROUND, *rule_copies(folder)}
    elif _is_reserved(folder):
        own = set(_AT_THE_START - {RUN})
    own |= {path.name for path, name in partial_files(folder).items() if own and name in own | {RUN}}
    metrics = folder / METRICS
    is_all_own = all(path.name in own and not path.is_symlink() for path in entries(folder))
    return is_all_own and not (metrics.exists() and metrics.stat().st_size)


def remove_partial_files(folder: Path) -> None:
    """Delete the unfinished files that killed writers have left in a run's folder. The caller holds its lock."""
    left = [path for path, name in partial_files(folder).items() if name in _BEFORE_THE_FIRST_ROUND | {WEIGHTS}]
    for path in *left, *partial_files(folder / STATE), *partial_files(folder / GIVEN):
        with suppress(OSError):
            path.unlink()


def rule_copies(folder: Path) -> set[str]:
    """Name the copies of rule files in a run's folder."""
    try:
        info = read_info(folder)
        if isinstance(names := info.get(COPIES), list):
            return set(map(str, names))
        recorded = read_recorded_experiment(folder, info)
    except GossamerError:
        return set()
    sources = (str(recorded.policy.name), str(recorded.schedule.policy))
    return {Path(source.rpartition(":")[0]).name for source in sources if ":" in source}


def _is_reserved(folder: Path) -> bool:
    """Tell whether a folder has the two empty entries that `reserved` makes before `given/` is written."""
    lock = folder / LOCK
    return _is_empty_folder(folder / STATE) and lock.is_file() and not lock.stat().st_size


def _is_empty_folder(path: Path) -> bool:
    return path.is_dir() and not any(path.iterdir())
