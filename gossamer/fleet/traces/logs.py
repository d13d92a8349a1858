"""Read what a board printed for a serial plotter: `x:1,y:2`, `X: 1  Y: 2`, `>x:1` on lines of their own, or `1 2`.

Other output is skipped with a warning. Files that end in `.txt` or `.log` are read only in folders without tables, or
when `fleet.traces.files` names them.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import lru_cache
from itertools import islice
from typing import Final

from gossamer.models.files import Findings, Row, Table, Text, in_blocks
from gossamer.util.text import counted

_LOOKED_AT: Final = 400  # lines
_LINE_MAX: Final = 4096  # letters
_NUMBER: Final = r"[-+]?(?:(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][-+]?\d+)?|nan\b)"
_PAIR: Final = re.compile(rf"([^\W\d][\w ./^()\[\]>-]{{0,40}}?)\s*[:=]\s*({_NUMBER})(?:\s*m/s\^?2)?")
_BARE: Final = re.compile(rf"{_NUMBER}(?:(?:\s*,\s*{_NUMBER})+|(?:\s+{_NUMBER})+)?")
_COLOUR: Final = re.compile(r"\x1b\[[\d;]*m")
# The Arduino IDE and PlatformIO add the time of arrival, which is too bursty to be used; ESP_LOGI adds level and tag.
_PREFIX: Final = re.compile(r"(?:\d\d:\d\d:\d\d\.\d+ -?> ?)?(?:[EWIDV] \(\d+\) [\w.-]+: )?")
_APART: Final = re.compile(r"[\s,]+")

_Shape = tuple[str, ...]  # the names in a line; "" for each number without a name


def log_table(text: Text, wanted: frozenset[str], findings: Findings, is_capture: bool) -> Table | None:
    """Return the table of a log, or None if the text is none.

    Numbers between commas or tabs are an ordinary table, unless `is_capture` says that other output may be among them.
    """
    with text.open() as stream:
        head = [line.strip() for line in islice(stream, _LOOKED_AT) if line.strip()]
    shapes = [_parse(line)[0] for line in head]
    seen = Counter(shape for shape in shapes if shape)
    cycle = [shape for shape, count in seen.items() if 2 * count > max(seen.values())]
    own = [line for line, shape in zip(head, shapes, strict=True) if shape in cycle]
    if 2 * len(own) <= len(head):
        return None
    names = tuple(name for shape in cycle for name in shape)
    if not all(names):
        is_delimited = own[0] == _bare(own[0]) and (len(names) == 1 or re.search(r"[,\t]", own[0]))
        if len(cycle) > 1 or (is_delimited and not is_capture):
            return None
        names = _header(head[: shapes.index(cycle[0])], len(names))
    elif len(cycle) > 1 and not wanted.intersection(map(str.casefold, names)):
        fix = "if the log begins in the middle of a reading, state the order in fleet.traces.channels"
        findings.note(f"a reading takes {len(cycle)} lines, with {', '.join(names)}; {fix}")
    numbered = tuple(str(place + 1) for place in range(sum(map(len, cycle))))
    return Table(names or numbered, lambda: in_blocks(_rows(text, cycle, names, findings)), bool(names))


def _bare(line: str) -> str:
    return _PREFIX.sub("", _COLOUR.sub("", line), count=1).strip()


def _parse(line: str) -> tuple[_Shape, list[str]]:
    """Return the names and numbers of a line; none if it holds other digits, too."""
    line = _bare(line).rstrip(",") if len(line) <= _LINE_MAX else ""
    if _BARE.fullmatch(line):
        cells = _APART.split(line)
        return ("",) * len(cells), cells
    parts = _PAIR.split(line) if ":" in line or "=" in line else []
    if re.search(r"\d", "".join(parts[::3])):
        return (), []
    return _qualified(tuple(parts[1::3])), parts[2::3]


@lru_cache(maxsize=64)
def _qualified(names: _Shape) -> _Shape:
    """Give each axis the name of its sensor: in `Rotation X: 1, Y: 2` the second is `Rotation Y`."""
    found, sensor = [], ""
    for name in names:
        *words, last = name.replace("->", " ").split()
        sensor = " ".join(words) if words or len(last) > 1 else sensor
        found.append(f"{sensor} {last}".strip())
    return tuple(found)


def _header(above: Sequence[str], width: int) -> tuple[str, ...]:
    """Return the nearest line above the numbers that has a name for each of them."""
    for line in map(_bare, reversed(above)):
        names = tuple(name.strip() for name in re.split(r"[,\t]" if re.search(r"[,\t]", line) else " +", line))
        if len(names) == width and all(re.fullmatch(r"[^\W\d][\w ()\[\]/^²°]*", name) for name in names):
            return names
    return ()


def _rows(text: Text, cycle: Sequence[_Shape], header: tuple[str, ...], findings: Findings) -> Iterator[Row]:
    """Yield a row for each complete cycle of lines."""
    row: list[str] = []
    turn = others = first_other = 0
    with text.open() as stream:
        for number, line in enumerate(stream, 1):
            shape, cells = _parse(line)
            if shape == cycle[0]:
                row, turn = [], 0
            if shape == cycle[turn]:
                row, turn = row + cells, (turn + 1) % len(cycle)
                if turn == 0:
                    yield number, row
            elif line.strip() and not (header and _header([line], len(header)) == header):
                others, first_other = others + 1, first_other or number
    if others:
        findings.note(f"has {counted(others, 'line')} without a whole reading, first line {first_other}: left out")
