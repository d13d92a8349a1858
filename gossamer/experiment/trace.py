"""Read a file of absences: when which node leaves and returns, in seconds since the first round began.

CSV with a line `node,leaves_s,returns_s` first, the last empty where a node does not return, or TOML with a table
[[absent]] for each. `#` starts a comment in both.
"""

from __future__ import annotations

import csv
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment._explain import explain, explain_unknown
from gossamer.experiment._locate import line_of, locate
from gossamer.experiment.radio import TimedAbsence
from gossamer.util.settings import read_text, read_toml

_COLUMNS = list(TimedAbsence.model_fields)
_RELATIVE = "churn.trace is relative to the experiment file"
_Item = tuple[int, Any]  # line, what stands there


def read_trace(path: Path, nodes: int, shown: str) -> tuple[tuple[TimedAbsence, ...], list[Problem]]:
    """Return the absences, in the file's order, and what is wrong with the file, by line."""
    try:
        items = list(_toml_items(path) if path.suffix == ".toml" else _csv_items(read_text(path)))
    except ExperimentError as error:
        return (), list(error.problems)
    except (OSError, UnicodeError) as error:
        reason = getattr(error, "strerror", None) or "not a UTF-8 text"
        return (), [Problem(shown, "", f"cannot be read: {reason}", _RELATIVE)]
    except (ValueError, csv.Error) as error:
        mend = f"a trace is CSV with the columns {','.join(_COLUMNS)}, or TOML with tables [[absent]] in a file *.toml"
        return (), [Problem(shown, "", str(error), mend)]
    found: list[tuple[int, TimedAbsence]] = []
    problems: list[Problem] = []
    for line, item in items:
        try:
            found.append((line, TimedAbsence.model_validate(item)))
        except ValidationError as error:
            for detail in error.errors(include_url=False):
                place = ("trace", *detail["loc"])
                unknown = detail["type"] == "extra_forbidden"
                key, what, advice = (
                    explain_unknown(place, _COLUMNS, [], "key") if unknown else explain(place, detail, None)
                )
                problems.append(Problem(f"{shown}:{line}", str(key[-1]), what, advice))
    absences = tuple(absence for _, absence in found)
    problems += [Problem(f"{shown}:{found[i][0]}", "", what, mend) for i, what, mend in misfits(absences, nodes)]
    return absences, problems


def misfits(absences: Sequence[TimedAbsence], nodes: int) -> Iterator[tuple[int, str, str]]:
    """Yield what is wrong with absences: the number of one in the list, what, and the mend."""
    until: dict[int, tuple[float, float]] = {}  # by node: of those before in time, the end of the last, and its begin
    for number, absence in sorted(enumerate(absences), key=lambda item: (item[1].leaves_s, item[0])):
        node, leaves_s = absence.node, absence.leaves_s
        returns_s = float("inf") if absence.returns_s is None else absence.returns_s
        if node >= nodes:
            yield number, f"there is no node {node}", f"allowed 0 .. {nodes - 1}"
        if returns_s <= leaves_s:
            what = f"node {node} returns at {returns_s:g} s, not after it leaves at {leaves_s:g} s"
            yield number, what, "let it return later"
        end_s, since_s = until.get(node, (0.0, 0.0))
        if leaves_s < end_s:
            yield number, f"node {node} leaves at {leaves_s:g} s, but has been away since {since_s:g} s", "join the two"
        if returns_s > end_s:
            until[node] = returns_s, leaves_s


def _toml_items(path: Path) -> Iterator[_Item]:
    """Raises ExperimentError, and ValueError if the file has other keys."""
    tables, text = read_toml(path, _RELATIVE)
    if set(tables) - {"absent"} or not isinstance(tables.get("absent", []), list):
        raise ValueError(f"has {', '.join(sorted(tables))}")
    lines = locate(text)
    for number, table in enumerate(tables.get("absent", [])):
        yield line_of(lines, ("absent", number)), table


def _csv_items(text: str) -> Iterator[_Item]:
    """Raises ValueError: the first line does not name the columns."""
    rows = [
        (number, [word.strip() for word in row])
        for number, row in enumerate(csv.reader(line.partition("#")[0] for line in text.splitlines()), 1)
        if any(word.strip() for word in row)
    ]
    if not rows or rows[0][1] != _COLUMNS:
        raise ValueError(f"begins with {','.join(rows[0][1]) if rows else 'nothing'!r}")
    for number, words in rows[1:]:
        given = {name: _number(name, word) for name, word in zip(_COLUMNS, words, strict=False) if word}
        yield number, given | {f"column {place + 1}": word for place, word in enumerate(words[3:], 3)}


def _number(name: str, word: str) -> Any:
    try:
        return int(word) if name == "node" else float(word)
    except ValueError:
        return word
