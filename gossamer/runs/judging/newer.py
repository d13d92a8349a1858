"""Notice that a judged run folder is not the newest of its series, such as `run` beside `run-2`."""

from __future__ import annotations

import re
from dataclasses import replace
from pathlib import Path

from gossamer.record import is_run
from gossamer.results.recorded import RUN
from gossamer.runs.judging.verdict import Check, Verdict


def naming_newer_run(verdict: Verdict, folder: Path) -> Verdict:
    """Return the verdict of a stored run, with a remark if a later run has taken its place."""
    series = _series(folder.resolve())
    newest = max(series, key=lambda path: ((path / RUN).stat().st_mtime_ns, series[path]))
    if newest == folder.resolve():
        return verdict
    shown = folder.with_name(newest.name) if folder.name == folder.resolve().name else newest
    message = f"{folder} is an older run; the newest is {shown}, so check that one for the present experiment"
    return replace(verdict, checks=(*verdict.checks, Check("newest", True, message, is_evidence=False)))


def _series(folder: Path) -> dict[Path, int]:
    """Return the runs that were numbered because their first folder was taken, each with its number."""
    first = folder.with_name(re.sub(r"(?<=.)-\d+$", "", folder.name))
    if not is_run(first):
        first = folder
    numbered = re.compile(rf"{re.escape(first.name)}(?:-(\d+))?")
    found = ((path, numbered.fullmatch(path.name)) for path in folder.parent.iterdir())
    return {path: int(match[1] or 1) for path, match in found if match and is_run(path)}
