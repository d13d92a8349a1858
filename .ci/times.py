"""Update tests/times.tsv, the times of each test file, from the JUnit files of a run of .ci/run.

Usage: python3 .ci/times.py [FOLDER]

The default FOLDER is build/ci. A file that the run left out, skipped or rotated out keeps its row.
"""

from __future__ import annotations

import sys
from collections import defaultdict
from pathlib import Path
from typing import Final

from report import Case, read_cases

ROOT: Final = Path(__file__).resolve().parents[1]
TABLE: Final = ROOT / "tests/times.tsv"
HEADER: Final = ("file", "step", "cpu_s", "duration_s")


def measured(folder: Path) -> dict[tuple[str, ...], list[str]]:
    """Return the times by file and step. `bare` counts as `quick`, and a case that ran in both counts once."""
    groups: defaultdict[tuple[str, ...], dict[str, Case]] = defaultdict(dict)
    for path in sorted(folder.glob("*.xml")):
        for case in read_cases(path):
            step = "quick" if case.report.startswith("bare") else case.report
            if case.skip is None and not case.is_rotated_out:
                groups[case.name.partition("::")[0], step][case.name] = case
    return {
        key: [f"{sum(getattr(case, column) for case in cases.values()):.1f}" for column in HEADER[2:]]
        for key, cases in groups.items()
    }


def main(folder: Path) -> None:
    """Merge a run's times into the table, and drop the rows of files that no longer exist."""
    new = measured(folder)
    if not new:
        sys.exit(f"{folder} has no results of tests; run .ci/run first")
    rows = [line.split("\t") for line in TABLE.read_text("utf-8").splitlines()[1:]]
    times = {tuple(row[:2]): row[2:] for row in rows} | new
    kept = [(*key, *values) for key, values in sorted(times.items()) if (ROOT / key[0]).is_file()]
    TABLE.write_text("".join("\t".join(row) + "\n" for row in [HEADER, *kept]), "utf-8", newline="\n")


if __name__ == "__main__":
    main(Path(sys.argv[1]) if len(sys.argv) > 1 else ROOT / "build/ci")
