"""Update tests/times.tsv, the times of each test file, from the JUnit files of a run of .ci/run.

Usage: python3 .ci/times.py [FOLDER]

The default FOLDER is build/ci. A file that the run left out or skipped keeps its row. Machines differ in speed, so CPU
times are converted to the table's scale, by the median ratio of the rows that both have.
"""

from __future__ import annotations

import sys
from collections import defaultdict
from pathlib import Path
from statistics import median
from typing import Final

from report import Case, read_cases

ROOT: Final = Path(__file__).resolve().parents[1]
TABLE: Final = ROOT / "tests/times.tsv"
HEADER: Final = ("file", "step", "cpu_s", "duration_s")
# The step of each JUnit file. Those of `bare` are left out, since they repeat the quick tests with another compiler.
STEPS: Final = {
    **dict.fromkeys(("test", "quick"), "quick"),
    **{name: name for name in ("long", "realtime")},
    **dict.fromkeys(("release-long", "release-realtime", "tf", "corpus"), "release"),
}
COMPARABLE_S: Final = 2.0  # Shorter times are mostly noise.
COMPARABLE_ROWS: Final = 10

Times = dict[tuple[str, str], tuple[float, float]]


def measured(folder: Path) -> Times:
    """Return the CPU time and the duration by file and step. A case that ran twice counts once."""
    groups: defaultdict[tuple[str, str], dict[str, Case]] = defaultdict(dict)
    for path in sorted(folder.glob("*.xml")):
        for case in read_cases(path):
            if case.skip is None and case.report in STEPS:
                groups[case.name.partition("::")[0], STEPS[case.report]][case.name] = case
    return {
        key: (sum(case.cpu_s for case in cases.values()), sum(case.duration_s for case in cases.values()))
        for key, cases in groups.items()
    }


def slowness(new: Times, old: Times) -> float:
    """Return how many times the table's CPU time this run has needed, or 1 if too few rows tell."""
    ratios = [new[key][0] / old[key][0] for key in new.keys() & old.keys() if old[key][0] >= COMPARABLE_S]
    return median(ratios) if len(ratios) >= COMPARABLE_ROWS else 1.0


def main(folder: Path) -> None:
    """Merge a run's times into the table, and drop the rows of files that no longer exist."""
    new = measured(folder)
    if not new:
        sys.exit(f"{folder} has no results of tests; run .ci/run first")
    rows = [line.split("\t") for line in TABLE.read_text("utf-8").splitlines()[1:]]
    times = {(file, step): (float(cpu_s), float(duration_s)) for file, step, cpu_s, duration_s in rows}
    factor = slowness(new, times)
    print(f"This run's CPU times are {factor:.2f} times those of the table.")
    times |= {key: (cpu_s / factor, duration_s) for key, (cpu_s, duration_s) in new.items()}
    kept = [
        (file, step, f"{cpu_s:.1f}", f"{duration_s:.1f}")
        for (file, step), (cpu_s, duration_s) in sorted(times.items())
        if (ROOT / file).is_file()
    ]
    TABLE.write_text("".join("\t".join(row) + "\n" for row in [HEADER, *kept]), "utf-8", newline="\n")


if __name__ == "__main__":
    main(Path(sys.argv[1]) if len(sys.argv) > 1 else ROOT / "build/ci")
