"""Read what the nodes of a run said to people, merged by time."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

from gossamer.errors import RunError
from gossamer.link.lines import parse_stamped
from gossamer.results.recorded import is_run, read_events

_LINE_BYTES = 256  # few lines are longer


class Entry(NamedTuple):
    """Hold a line: when it was said (ISO 8601, UTC; empty: nobody knows), by whom, and what."""

    time: str
    who: str
    text: str


def log_files(run: Path) -> dict[int, Path]:
    """Return the logs of the nodes that have said anything."""
    return {
        int(found[1]): path
        for path in sorted((run / "nodes").glob("node-*.log"))
        if (found := re.fullmatch(r"node-(\d+)\.log", path.name))
    }


def last_words(run: Path, count: int) -> list[Entry]:
    """Return the newest lines of all nodes; only the end of each log is read."""
    entries = [
        entry
        for number, path in log_files(run).items()
        for entry in _lines(number, path, max(0, path.stat().st_size - count * _LINE_BYTES))
    ]
    return sorted(entries, key=lambda entry: entry.time)[-count:]


def merged(run: Path, node: int | None = None) -> list[Entry]:
    """Return the lines of all nodes, or of one, with the run's events; a line without a time goes with the one before.

    Raises RunError: no run, or no words of such a node.
    """
    if not is_run(run):
        raise RunError("holds no run", str(run), "give the folder that `gossamer run` wrote")
    files = log_files(run)
    if node is not None and node not in files:
        raise RunError(
            f"has no log of node {node}",
            str(run),
            "only nodes on host and emu have a log, and only after they print something",
        )
    entries = [entry for number, path in files.items() if node in (None, number) for entry in _lines(number, path)]
    if node is None:
        entries += _events(run)
    return sorted(entries, key=lambda entry: entry.time)


def _lines(number: int, path: Path, start: int = 0) -> Iterator[Entry]:
    """Yield the lines of a log; from a `start` within it, those that begin behind that byte."""
    with path.open("rb") as file:
        file.seek(start)
        lines = file.read().decode("utf-8", "replace").splitlines()
    time = ""
    for line in lines[1:] if start else lines:
        own, text = parse_stamped(line)
        time = own or time
        yield Entry(time, f"node {number}", text)


def _events(run: Path) -> Iterator[Entry]:
    for event in read_events(run):
        details = {key: value for key, value in event.items() if key not in ("time", "event")}
        when = datetime.fromisoformat(event["time"]).isoformat(timespec="milliseconds")
        yield Entry(when, "run", f"{event['event']} {json.dumps(details)}")
