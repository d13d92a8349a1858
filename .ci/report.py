"""Sum up a run of .ci/run: the costliest tests and files, each step's times, and skips that are not listed.

Exits with 1 if a step failed or such a skip occurred. Reads pytest's JUnit files, and needs only the standard library.
"""

from __future__ import annotations

import argparse
import json
import re
import sys
import tomllib
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Final
from xml.etree import ElementTree

LISTED: Final = Path(__file__).with_name("skips.toml")
SHOWN: Final = 25


@dataclass(frozen=True)
class Case:
    """Describe a test, or a file that was skipped as a whole."""

    report: str
    name: str
    duration_s: float
    cpu_s: float  # with fixtures and child processes; tests/conftest.py measures it
    skip: str | None  # its message


@dataclass(frozen=True)
class Permit:
    """Hold an entry of skips.toml, which describes the fields."""

    tests: Sequence[str]
    reason: str
    message: str = ""
    except_for: Sequence[str] = ()
    reports: Sequence[str] = ()
    without: str | None = None

    def covers(self, case: Case, without: Sequence[str]) -> bool:
        """Tell whether a case may skip on a machine that is `without` some things."""
        return (
            any(fnmatchcase(case.name, pattern) for pattern in self.tests)
            and not any(fnmatchcase(case.name, pattern) for pattern in self.except_for)
            and self.message in (case.skip or "")
            and (not self.reports or case.report in self.reports)
            and self.without in (None, *without)
        )


def read_cases(path: Path) -> Iterator[Case]:
    """Yield the cases of a JUnit file, under the names that pytest takes as arguments."""
    report = path.stem.removesuffix("-tflite")  # The step `long` writes two files.
    for case in ElementTree.parse(path).iter("testcase"):
        module, name = case.get("classname", ""), case.get("name", "")
        name = f"{module.replace('.', '/')}.py::{name}" if module else f"{name.replace('.', '/')}.py"
        skipped = case.find("skipped")
        message = None
        if skipped is not None:  # that of a whole file is in the text, as (path, line, message)
            message = skipped.get("message", "") if module else re.sub(r".*?Skipped: |..$", "", skipped.text or "")
        measured = case.find("properties/property[@name='cpu_s']")
        cpu_s = 0.0 if measured is None else float(measured.get("value", 0))
        yield Case(report, name, float(case.get("time", 0)), cpu_s, message)


def print_durations(cases: Sequence[Case], table: Path) -> None:
    """Print where the CPU time went, and write the times of all tests into a table."""
    ordered = sorted(cases, key=lambda case: -case.cpu_s)
    rows = [f"{case.cpu_s:.2f}\t{case.duration_s:.2f}\t{case.report}\t{case.name}\n" for case in ordered]
    table.write_text("".join(["cpu_s\tduration_s\treport\ttest\n", *rows]), "utf-8")
    print_costliest(f"the costliest tests (all are in {table})", cases, lambda case: case.name)
    print_costliest("the costliest files", cases, lambda case: case.name.partition("::")[0])
    print_costliest("all tests of each report", cases, lambda case: "")


def print_costliest(title: str, cases: Sequence[Case], group_of: Callable[[Case], str]) -> None:
    """Add up the times of each group of cases within a report, and print the groups that took the most CPU time."""
    groups: defaultdict[str, list[Case]] = defaultdict(list)
    for case in cases:
        groups[f"{case.report:16} {group_of(case)}".rstrip()].append(case)
    sums = [
        (sum(case.cpu_s for case in members), sum(case.duration_s for case in members), name)
        for name, members in groups.items()
    ]
    print(f"\n=== {title}")
    for cpu_s, duration_s, name in sorted(sums, reverse=True)[:SHOWN]:
        print(f"{duration_s:7.1f} s, CPU {cpu_s:7.1f} s  {name}")


def print_steps(folder: Path) -> bool:
    """Print each step's duration and CPU time, and return whether all succeeded."""
    print("\n=== steps")
    rows = [line.split() for line in (folder / "steps.txt").read_text("utf-8").splitlines()]
    for name, code, wall_s, user_s, system_s in rows:
        outcome = "ok" if code == "0" else f"FAILED, see {folder / name}.log"
        print(f"{name.replace('_', ' '):22} {wall_s:>5} s, CPU {int(user_s) + int(system_s):5} s  {outcome}")
    return all(code == "0" for _, code, *_ in rows)


def print_unlisted(cases: Sequence[Case]) -> None:
    """Print skips by file and message, each in the form of an entry of the list."""
    print(f"\n=== skips that are not listed: {len(cases)}")
    print(f"Install what is missing. If a skip must stay, add its entry to .ci/{LISTED.name} and give the reason.")
    groups = Counter((case.name.partition("::")[0], case.skip) for case in cases)
    for (file, message), count in sorted(groups.items()):
        first = next(case for case in cases if case.name.startswith(file) and case.skip == message)
        print(f"\n[[skip]] # {count} in the report {first.report}, such as {first.name}")
        print(f"tests = {json.dumps([first.name.partition('[')[0] + '*' if count == 1 else file + '*'])}")
        print(f'message = {json.dumps(message)}\nreason = ""')


def main() -> int:
    """Print the summary, and return the exit code."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--without", action="append", default=[])
    parser.add_argument("--list", type=Path, default=LISTED)
    options = parser.parse_args()
    permits = [Permit(**entry) for entry in tomllib.loads(options.list.read_text("utf-8")).get("skip", [])]
    if not all(permit.reason and (permit.message or permit.except_for) for permit in permits):
        parser.error(f"every entry of {options.list} needs a message and a reason")

    cases = [case for path in sorted(options.folder.glob("*.xml")) for case in read_cases(path)]
    if cases:
        print_durations(cases, options.folder / "durations.tsv")
    succeeded = print_steps(options.folder)
    skips = [case for case in cases if case.skip is not None]
    unlisted = [case for case in skips if not any(permit.covers(case, options.without) for permit in permits)]
    if cases:
        print(f"\ntests: {len(cases) - len(skips)} run, {len(skips) - len(unlisted)} skipped as listed")
    if unlisted:
        print_unlisted(unlisted)
    return 0 if succeeded and not unlisted else 1


if __name__ == "__main__":
    sys.exit(main())
