"""Print the test files and steps whose turn it is not. rotation.toml has the rules."""

from __future__ import annotations

import re
import subprocess
import tomllib
import zlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import cache
from pathlib import Path
from posixpath import dirname
from typing import Final

ROOT: Final = Path(__file__).resolve().parents[1]
_IMPORT: Final = re.compile(r"^\s*(?:from (tests\b[\w.]*) import (\([^)]*|.*)|import (tests\.[\w.]*))", re.MULTILINE)


@dataclass(frozen=True)
class Subsystem:
    """A table of rotation.toml."""

    sources: Sequence[str]
    builds_on: Sequence[str] = ()
    tests: Sequence[str] = ()
    always: Sequence[str] = ()
    steps: Sequence[str] = ()
    passed_at: str = ""


@dataclass(frozen=True)
class Rules:
    """The contents of rotation.toml."""

    subsystems: Mapping[str, Subsystem]
    turns: int
    shared_sources: Sequence[str]
    growing: Sequence[str] = ()
    unrelated: Sequence[str] = ()

    @classmethod
    def read(cls) -> Rules:
        """Read the file beside this one."""
        keys = tomllib.loads((ROOT / ".ci/rotation.toml").read_text("utf-8"))
        tables = [name for name, value in keys.items() if isinstance(value, dict)]
        return cls({name: Subsystem(**keys.pop(name)) for name in tables}, **keys)

    def sources_among(self, paths: set[str], subsystem: Subsystem) -> set[str]:
        """Return the paths that are sources of a subsystem, or of one that it builds on."""
        found = matching(paths, subsystem.sources)
        for name in subsystem.builds_on:
            found |= self.sources_among(paths, self.subsystems[name])
        return found - matching(found, self.unrelated)


def git(*arguments: str) -> list[str]:
    """Return the lines that a git command prints."""
    command = ["git", "-c", "core.quotePath=false", *arguments]
    return subprocess.check_output(command, cwd=ROOT, encoding="utf-8").splitlines()


def changed_since(commit: str) -> set[str]:
    """Return the files that differ from a commit, also those that are not committed."""
    untracked = git("ls-files", "--others", "--exclude-standard")
    return {*git("diff", "--name-only", "--no-renames", commit, "--"), *untracked}


def has_only_grown(path: str, commit: str) -> bool:
    """Tell whether a file still has all its lines of a commit, in order. A macro may have been continued."""
    if not (ROOT / path).exists() or not git("ls-tree", commit, "--", path):
        return False
    now = (line.rstrip(" \\") for line in (ROOT / path).read_text("utf-8").splitlines())
    return all(line.rstrip(" \\") in now for line in git("show", f"{commit}:{path}"))  # Each search consumes `now`.


@cache
def changes_that_count(commit: str, growing: Sequence[str]) -> set[str]:
    """Return the files that differ from a commit, except those of `growing` that have only gained lines."""
    changed = changed_since(commit)
    return changed - {path for path in matching(changed, growing) if has_only_grown(path, commit)}


def matching(paths: Iterable[str], patterns: Sequence[str]) -> set[str]:
    """Return the paths that match any of the patterns."""
    return {path for path in paths if any(fnmatchcase(path, pattern) for pattern in patterns)}


@cache
def imported_by(file: str) -> set[str]:
    """Return the files of tests/ that a file may import. Some of them do not exist, or no longer."""
    names = set()
    for package, members, module in _IMPORT.findall((ROOT / file).read_text("utf-8") if (ROOT / file).exists() else ""):
        names |= {module or package, *(f"{package}.{member}" for member in re.findall(r"\w+", members))}
    return {name.replace(".", "/") + ".py" for name in names}


def modules_of(test_file: str) -> set[str]:
    """Return a test file, its folder's conftest.py, and all that these import from tests/, directly or not."""
    found: set[str] = set()
    new = {test_file, f"{dirname(test_file)}/conftest.py"}
    while new:
        found |= new
        new = {name for file in new for name in imported_by(file)} - found
    return found


def is_concerned(test_file: str, changed: set[str]) -> bool:
    """Tell whether one of a test file's modules has changed, or a C or data file in the folder of one."""
    modules = modules_of(test_file)
    folders = tuple({f"{dirname(module)}/" for module in modules if (ROOT / module).exists()} - {"tests/"})
    return any(path in modules or (path.startswith(folders) and not path.endswith(".py")) for path in changed)


def rotated_out() -> list[str]:
    """Return what is left out. A file of several subsystems runs if any of them has changed."""
    rules = Rules.read()
    releases = re.findall(r'"([0-9a-f]{7,})",', (ROOT / "tests/compatibility/releases.py").read_text("utf-8"))
    test_files = git("ls-files", "tests/*/test_*.py")
    rotating: set[str] = set()
    needed: set[str] = set()
    for subsystem in rules.subsystems.values():
        is_newer = subsystem.passed_at and git("rev-list", f"{releases[-1]}..{subsystem.passed_at}")
        changed = changes_that_count(subsystem.passed_at if is_newer else releases[-1], tuple(rules.growing))
        has_changed = matching(changed, rules.shared_sources) or rules.sources_among(changed, subsystem)
        files = matching(test_files, subsystem.tests)
        members = files | set(subsystem.steps)
        rotating |= members
        needed |= members if has_changed else matching(members, subsystem.always)
        needed |= {file for file in files if is_concerned(file, changed)}
    turn = len(releases) % rules.turns
    return sorted(name for name in rotating - needed if zlib.crc32(name.encode()) % rules.turns != turn)


if __name__ == "__main__":
    for name in rotated_out():
        print(name)
