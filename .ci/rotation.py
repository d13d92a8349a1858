"""Print the test files and steps whose turn it is not. rotation.toml has the rules."""

from __future__ import annotations

import re
import subprocess
import tomllib
import zlib
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).resolve().parents[1]


@dataclass(frozen=True)
class Subsystem:
    """A table of rotation.toml."""

    sources: Sequence[str]
    tests: Sequence[str] = ()
    always: Sequence[str] = ()
    steps: Sequence[str] = ()


def git(*arguments: str) -> set[str]:
    """Return the lines that a git command prints."""
    return set(subprocess.check_output(["git", *arguments], cwd=ROOT, encoding="utf-8").splitlines())


def changed_since(commit: str) -> set[str]:
    """Return the files that differ from a commit, also those that are not committed."""
    untracked = git("ls-files", "--others", "--exclude-standard")
    return git("diff", "--name-only", "--no-renames", commit, "--") | untracked


def has_lost_lines(commit: str, paths: Sequence[str]) -> bool:
    """Tell whether a line of these files was changed or removed since a commit."""
    return any(line.split()[1] != "0" for line in git("diff", "--numstat", commit, "--", *paths))


def matching(paths: Iterable[str], patterns: Sequence[str]) -> set[str]:
    """Return the paths that match any of the patterns."""
    return {path for path in paths if any(fnmatchcase(path, pattern) for pattern in patterns)}


def rotated_out() -> list[str]:
    """Return what is left out. A file of several subsystems runs if any of them has changed."""
    rules = tomllib.loads((ROOT / ".ci/rotation.toml").read_text("utf-8"))
    turns = rules.pop("turns")
    releases = re.findall(r'"([0-9a-f]{7,})",', (ROOT / "tests/compatibility/releases.py").read_text("utf-8"))
    changed = changed_since(releases[-1])
    if has_lost_lines(releases[-1], rules.pop("shared_sources")):
        return []
    test_files = git("ls-files", "tests/*/test_*.py")
    rotating: set[str] = set()
    needed = set(changed)
    for subsystem in (Subsystem(**table) for table in rules.values()):
        members = matching(test_files, subsystem.tests) | set(subsystem.steps)
        rotating |= members
        needed |= members if matching(changed, subsystem.sources) else matching(members, subsystem.always)
    return sorted(name for name in rotating - needed if zlib.crc32(name.encode()) % turns != len(releases) % turns)


if __name__ == "__main__":
    for name in rotated_out():
        print(name)
