"""Read boards.toml: which board is which node, whatever port it has today.

[[board]]
node = 0
serial = "34:85:18:AA:BB:CC"   # or mac = "34:85:18:aa:bb:cc", location = "1-4.2", port = "/dev/ttyUSB0"
power = ["uhubctl", "-l", "1-4", "-p", "2", "-a", "cycle"]   # optional
"""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

from gossamer.errors import ExperimentError, Problem
from gossamer.hil.bench import as_mac
from gossamer.hil.power import PowerSwitch
from gossamer.record import is_run
from gossamer.util.settings import read_toml

_WAYS: Final = ("serial", "mac", "location", "port")
_OF_SHELLS: Final = ("&&", "||", "|", "&", ">", ">>", "<")


def read_desk(path: Path) -> dict[int, str]:
    """Return the board of each node that the file names. Raises ExperimentError: all that is wrong with it."""
    return {node: name for node, (name, _) in _read(path).items()}


def read_switches(path: Path, warn: Callable[[str], None]) -> dict[int, PowerSwitch]:
    """Return the power switch of each node that has one. Raises ExperimentError.

    A run folder may have come from anybody, so the commands of a file within one are never used.
    """
    commands = {node: command for node, (_, command) in _read(path).items() if command}
    if commands and any(map(is_run, [*path.absolute().parents, *path.resolve().parents])):
        warn(f"{path} lies in a run folder, so its power commands are ignored; if you trust them, move it elsewhere")
        return {}
    return {node: PowerSwitch(command, path.absolute().parent) for node, command in commands.items()}


def _read(path: Path) -> dict[int, tuple[str, tuple[str, ...]]]:
    tables = read_toml(path).tables
    problems = [Problem(str(path), key, "unknown key", "allowed: [[board]] tables") for key in tables if key != "board"]
    boards: dict[int, tuple[str, tuple[str, ...]]] = {}
    entries = tables.get("board", [])
    if not isinstance(entries, list):
        entries, problems = [], [*problems, Problem(str(path), "board", "is not a list", "write [[board]]")]
    for number, entry in enumerate(entries):
        found = _entry(entry)
        if isinstance(found, str):
            mend = f"write node = N and one of {', '.join(_WAYS)}"
            problems.append(Problem(str(path), f"board.{number}", found, mend))
        elif found[0] in boards:
            problems.append(Problem(str(path), f"board.{number}.node", f"node {found[0]} already has a board"))
        elif (command := _command(entry.get("power"))) is None:
            hint = 'write a program and its arguments, as in ["uhubctl", "-p", "2", "-a", "cycle"]; there is no shell'
            problems.append(Problem(str(path), f"board.{number}.power", f"is {entry['power']!r}", hint))
        else:
            boards[found[0]] = found[1], command
    problems += [
        Problem(str(path), "board", f"{name} is the board of {count} nodes", "name it once")
        for name, count in Counter(name for name, _ in boards.values()).items()
        if count > 1
    ]
    if problems:
        raise ExperimentError(problems)
    return boards


def _command(power: Any) -> tuple[str, ...] | None:
    """Return the words of a list or a string, or None if they are no single command."""
    if power is None:
        return ()
    if isinstance(power, str):
        try:
            power = shlex.split(power)
        except ValueError:
            return None
        if any(word in _OF_SHELLS or word.endswith(";") for word in power):
            return None
    is_valid = isinstance(power, list) and all(isinstance(word, str) and "\0" not in word for word in power)
    return tuple(power) if is_valid and power and power[0] else None


def _entry(entry: Any) -> tuple[int, str] | str:
    """Return node and board, or what is wrong."""
    if not isinstance(entry, dict):
        return "is not a table"
    unknown = sorted(set(entry) - {"node", "power", *_WAYS})
    if unknown:
        return f"unknown key {unknown[0]!r}"
    node, ways = entry.get("node"), [way for way in _WAYS if way in entry]
    if not isinstance(node, int) or isinstance(node, bool) or not 0 <= node < 1 << 16:
        return f"node is {node!r}"
    if len(ways) != 1 or not isinstance(entry[ways[0]], str) or not entry[ways[0]]:
        return f"identifies its board by {' and '.join(ways) or 'nothing'}"
    name: str = entry[ways[0]]
    if ways[0] != "mac":
        return node, name
    return (node, as_mac(name)) if as_mac(name) else f"mac is {name!r}, which is not a MAC address"
