"""Do `gossamer compare`, `report`, `logs` and `experiment track`, which read run folders."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from xml.etree import ElementTree

from gossamer._system import quoted
from gossamer.comparison import Comparison, compare
from gossamer.errors import RunError
from gossamer.logs import merged
from gossamer.record import Run, read_run
from gossamer.report import describe, figures_table, render, write_page
from gossamer.track import Tracker

_NAMED = 4  # runs in the name of a report


def compare_runs(folders: Sequence[Path], report: Path | None, junit: Path | None = None) -> list[Comparison]:
    """Print a table and where each run differs from the first; return the comparisons."""
    if len(folders) < 2:
        raise RunError("a comparison needs more than one run", str(folders[0]), "name two or more")
    runs = [read_run(folder) for folder in folders]
    comparisons = compare(runs)
    print(figures_table(runs, comparisons))
    for comparison in comparisons:
        print()
        print("\n".join(describe(comparison)))
    again = f"gossamer report {quoted(*folders)}"
    print(f"\nreport: {f'write it with `{again}`' if report is None else save_report(runs, report)}")
    if junit is not None:
        write_junit(comparisons, junit)
    return comparisons


def write_junit(comparisons: Sequence[Comparison], path: Path) -> None:
    """Write a test case a comparison, as the programs that show tests read them. Raises RunError."""
    failed = sum(not comparison.agrees for comparison in comparisons)
    suite = ElementTree.Element("testsuite", name="gossamer compare", tests=str(len(comparisons)), failures=str(failed))
    for comparison in comparisons:
        first, second = map(str, (comparison.first.folder, comparison.second.folder))
        case = ElementTree.SubElement(suite, "testcase", classname=f"gossamer.{first}", name=second)
        case.set("time", f"{comparison.second.info['seconds']:.3f}")
        if not comparison.agrees:
            what, *more = describe(comparison)
            ElementTree.SubElement(case, "failure", message=what).text = "\n".join(more)
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        ElementTree.ElementTree(suite).write(path, "utf-8", xml_declaration=True)
    except OSError as error:
        raise RunError(f"cannot be written: {error.strerror or error}", str(path), "name another file") from error


def report_runs(folders: Sequence[Path], out: Path | None) -> None:
    """Write the HTML report and print its path."""
    runs = [read_run(folder) for folder in folders]
    print(f"report: {save_report(runs, out or _usual_place(folders))}")


def _usual_place(folders: Sequence[Path]) -> Path:
    """Say where a report goes: into its run, or beside the first of several, which has one of its own."""
    if len(folders) == 1:
        return folders[0] / "report.html"
    names = [folder.resolve().name for folder in folders]
    more = [f"{len(names) - _NAMED}-more"] if len(names) > _NAMED else []
    first = folders[0] if folders[0].name not in ("", "..") else folders[0].resolve()
    return first.parent / f"{'-'.join(['compare', *names[:_NAMED], *more])}.html"


def save_report(runs: Sequence[Run], path: Path) -> str:
    """Write the report; return where it is, and whether another had to go. Raises RunError: the file is no report."""
    text, before = render(runs), b""
    if path.is_file():
        before = path.read_bytes()
        if before and not before[:20].lower().startswith(b"<!doctype html"):
            raise RunError("already exists and is not a report", str(path), "name another file with --out")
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
