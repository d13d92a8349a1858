"""Refuse samples that are too wide from a file's header, since the work on them grows with each column."""

from __future__ import annotations

import io
import re
import zlib
from contextlib import suppress
from pathlib import Path
from typing import IO, Final, NoReturn

from gossamer.experiment.limits import END_THE_LINES, LINE_BYTES_MAX, long_line
from gossamer.models.files.bytes import open_unpacked
from gossamer.models.files.findings import Findings, UnreadableError
from gossamer.spec.constants import WIDTH_MAX

_LINES_LOOKED_AT: Final = 8  # A title may stand above the names of the columns.
_LEFT_OUT_MAX: Final = 1024  # A fleet's table may have so many columns that turn out to be no features.
_QUOTED: Final = re.compile(r'"[^"]*"')
FEWER_FEATURES: Final = "use fewer features"


def check_features(count: int, findings: Findings) -> None:
    """Raise UnreadableError if a sample has more features than `findings` allows."""
    if findings.features_max is not None and count > findings.features_max:
        findings.say(f"has {count:,} features, but the limit is {findings.features_max:,}", FEWER_FEATURES)
        raise UnreadableError


def check_file_width(path: Path, findings: Findings) -> None:
    """Do as `check_first_lines` does for a file. If it cannot be read, its reader says why."""
    first, findings.where = findings.where, str(path)
    with suppress(OSError, EOFError, zlib.error):
        check_first_lines(open_unpacked(path), findings)
    findings.where = first


def check_first_lines(stream: IO[bytes], findings: Findings) -> None:
    """Raise UnreadableError if a table begins with a line that is too long or has too many cells. Closes the stream."""
    features_max = findings.features_max or WIDTH_MAX
    cells_max = features_max + (_LEFT_OUT_MAX if features_max < WIDTH_MAX else 1)
    with io.TextIOWrapper(stream, "latin-1") as text:  # Separators and line ends are ASCII in every encoding.
        for number in range(1, _LINES_LOOKED_AT + 1):
            line = text.readline(LINE_BYTES_MAX + 2)
            is_ended = line.endswith("\n")
            if len(line) - is_ended > LINE_BYTES_MAX:
                refuse_long_line(number, findings)
            if _cells(line) > cells_max and (cells := _cells(_QUOTED.sub("", line))) > cells_max:
                what = f"line {number} has {cells:,} cells, but the limit is {features_max:,} features"
                findings.say(what, FEWER_FEATURES if is_ended else END_THE_LINES)
                raise UnreadableError


def refuse_long_line(number: int, findings: Findings) -> NoReturn:
    """Raise UnreadableError for a line beyond the limit."""
    findings.say(*long_line(number))
    raise UnreadableError


def _cells(line: str) -> int:
    """Count the cells by the likeliest separator. Beside semicolons or tabs, commas are decimal marks."""
    others, commas = max(map(line.count, ";\t|")), line.count(",")
    separators = others if 2 * others >= commas else commas
    return 1 + (separators or re.subn(r"\S +(?=\S)", "", line[: 1 << 20])[1])
