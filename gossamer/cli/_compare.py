"""Do `gossamer compare`, `report`, `logs` and `experiment track`, which read run folders."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from pathlib import Path

from gossamer.errors import RunError
from gossamer.record import Run, read_run
from gossamer.report import check_page, comparison_text, describe, render, write_page
from gossamer.results.comparison import Comparison
from gossamer.results.logs import merged
from gossamer.results.recorded import correction_warnings
from gossamer.runs import porting
from gossamer.runs.judging.junit import Case, check_junit, write_junit
from gossamer.system import quoted
from gossamer.track import Tracker

_NAMED = 4  # runs in the name of a report


def compare_runs(folders: Sequence[Path], report: Path | None, junit: Path | None = None) -> list[Comparison]:
    """Print a table and where each run differs from the first; return the comparisons."""
    if len(folders) < 2:
        raise RunError("a comparison needs more than one run", str(folders[0]), "name two or more")
    if report is not None:
        check_page(report, "--report")
    if junit is not None:
        check_junit(junit)
    runs = [read_run(folder) for folder in folders]
    comparisons = porting.compare_runs(runs)
    print(comparison_text(runs, comparisons, with_notes=False))  # `run` has printed the notes.
    for run in runs:
        warn_of_corrections(run)
    again = f"gossamer report {quoted(*folders)}"
    print(f"\nreport: {f'write it with `{again}`' if report is None else save_report(runs, comparisons, report)}")
    if junit is not None:
        write_junit(junit, "gossamer compare", [_junit_case(comparison) for comparison in comparisons])
    return comparisons


def warn_of_corrections(run: Run) -> None:
    """Print a warning if a stored run has results that a later version corrected."""
    for text in correction_warnings(run):
        print(f"warning: {run.folder}: {text}", file=sys.stderr)


def _junit_case(comparison: Comparison) -> Case:
    first, second = comparison.first, comparison.second
    if comparison.agrees:
        return Case(str(first.folder), str(second.folder), "passed", comparison.caveat or "", second.info["seconds"])
    text = "\n".join(filter(None, [comparison.caveat, *describe(comparison)]))
    return Case(str(first.folder), str(second.folder), "failure", text, second.info["seconds"])


def report_runs(folders: Sequence[Path], out: Path | None) -> None:
    """Write the HTML report and print its path."""
    runs = [read_run(folder) for folder in folders]
    print(f"report: {save_report(runs, porting.compare_runs(runs), out or _usual_place(folders))}")


def _usual_place(folders: Sequence[Path]) -> Path:
    """Say where a report goes: into its run, or beside the first of several, which has one of its own."""
    if len(folders) == 1:
        return folders[0] / "report.html"
    names = [folder.resolve().name for folder in folders]
    more = [f"{len(names) - _NAMED}-more"] if len(names) > _NAMED else []
    first = folders[0] if folders[0].name not in ("", "..") else folders[0].resolve()
    return first.parent / f"{'-'.join(['compare', *names[:_NAMED], *more])}.html"


def save_report(runs: Sequence[Run], comparisons: Sequence[Comparison], path: Path) -> str:
    """Write the report; return where it is, and whether another had to go. Raises RunError: the file is no report."""
    check_page(path)
    text = render(runs, comparisons)
    before = path.read_bytes() if path.exists() else b""
    write_page(text, path)
    return f"{path}, replacing an earlier report" if before and before != text.encode() else str(path)


def print_logs(run: Path, node: int | None) -> None:
    """Print the lines of all nodes, or of one, and what happened in the run, in order of time."""
    for entry in merged(run, node):
        print(f"{entry.time:<29}  {entry.who:<8}  {entry.text}")


def track_runs(folders: Sequence[Path], uri: str, experiment: str) -> None:
    """Log recorded runs, in the order given: so that a run is known before one that started from its weights."""
    runs = [read_run(folder) for folder in folders]
    tracker = Tracker(uri, experiment)
    for run in runs:
        print(f"{run.folder}: {tracker.run(run)}")
