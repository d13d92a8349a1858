"""Read and write Audacity's label tracks: a line per label with its start and end in seconds, and its text."""

from __future__ import annotations

import json
import math
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.traces.cells import find_class
from gossamer.fleet.traces.entries import Entry

_POINT_S: Final = 1.0  # a point label stands for so much sound around it
_FORM: Final = "write a start and an end in seconds and a class, with tabs between them, as Audacity exports labels"


@dataclass(frozen=True, order=True)
class Span:
    """Hold a label: its time in seconds, its text, and the file and line that it is from."""

    begin_s: float
    end_s: float
    name: str
    where: str = ""


def read_track(entry: Entry, duration_s: float, notes: list[str], classes: Sequence[str] = ()) -> list[Span]:
    """Return the labels of a recording of this length by time; warnings go to `notes`. Raises RunError."""
    spans = []
    for number, line in enumerate(entry.read_text().splitlines(), 1):
        if not line.strip() or line.startswith("\\"):  # a backslash begins the frequencies of the label above
            continue
        span = _parse(line, f"{entry}:{number}", classes)
        if span.begin_s >= duration_s:
            what = f"the label starts at {span.begin_s:g} s, but the audio ends at {duration_s:g} s"
            raise RunError(what, span.where, "check that the labels are in seconds and belong to this recording")
        if not span.name:
            notes.append("labels without text are left out")
            continue
        begin_s, end_s = span.begin_s, span.end_s
        if begin_s == end_s:
            notes.append(f"each point label is taken as the {_POINT_S:g} s around it; select regions to be exact")
            begin_s, end_s = begin_s - _POINT_S / 2, end_s + _POINT_S / 2
        elif end_s > duration_s + 0.01:
            notes.append(f"a label ends at {end_s:g} s, after the audio ({duration_s:g} s): shortened")
        spans.append(Span(max(begin_s, 0), min(end_s, duration_s), span.name, span.where))
    return sorted(spans)


def _parse(line: str, where: str, classes: Sequence[str]) -> Span:
    cells = line.split("\t", 2) if line.count("\t") > 1 else line.split(None, 2)
    text = "".join(cells[2:])
    cells = [cell.strip().strip('"') for cell in cells]  # a spreadsheet may have quoted them
    try:
        begin_s, end_s = (float(cell.replace(",", ".")) for cell in cells[:2])  # older versions follow the locale
    except ValueError:
        raise RunError(f"{line.strip()[:40]!r} is not a label", where, _FORM) from None
    if not (math.isfinite(begin_s) and math.isfinite(end_s) and begin_s <= end_s and end_s >= 0):
        raise RunError(f"the label lasts from {begin_s:g} s to {end_s:g} s", where, _FORM)
    return Span(begin_s, end_s, _name(text, classes), where)


def _name(text: str, classes: Sequence[str]) -> str:
    """Return the first reading of a label's text that is a class, or else the likeliest one."""
    bare = text.strip()
    readings = [bare, text, bare.strip('"').strip()]
    if len(bare) > 1 and bare[0] == bare[-1] == '"':
        readings.insert(0, bare[1:-1].replace('""', '"').strip())  # as a spreadsheet quotes it
        with suppress(ValueError):
            readings.insert(0, json.loads(bare))
    exact = [name for name in readings if name in classes]
    return (exact or [name for name in readings if find_class(name, classes) is not None] or readings)[0]


def _quoted(name: str) -> str:
    """Write a name as a JSON string if its line could not hold it as it is."""
    return name if name.isprintable() and name == name.strip() and not name.startswith('"') else json.dumps(name)


def format_track(spans: Iterable[Span]) -> str:
    """Return the text of a label track."""
    return "".join(f"{span.begin_s:.6f}\t{span.end_s:.6f}\t{_quoted(span.name)}\n" for span in spans)
