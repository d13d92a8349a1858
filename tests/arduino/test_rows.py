"""The Arduino library reads the tables that Python's csv module writes, however the serial monitor ends their lines."""

import csv
import io
import subprocess
from pathlib import Path

import pytest

from gossamer.native import FIRMWARE

HERE = Path(__file__).parent
LIBRARY = FIRMWARE / "port/arduino/fleet"
ROWS = [(1, 2.5, "dry"), (-3, 4, "shelf 2, left"), (5, 6, '3" pot'), (7, 8, "room 1"), (9, 10, "wet")]


@pytest.fixture(scope="module")
def reader(tmp_path_factory: pytest.TempPathFactory) -> Path:
    program = tmp_path_factory.mktemp("rows") / "reader"
    includes = [
        f"-I{folder}" for folder in (HERE / "core", LIBRARY, FIRMWARE / "fleet/include", FIRMWARE / "port/pc/include")
    ]
    subprocess.run(["g++", *includes, HERE / "rows.cpp", LIBRARY / "GossamerRows.cpp", "-o", program], check=True)
    return program


@pytest.mark.parametrize("quoting", [csv.QUOTE_MINIMAL, csv.QUOTE_NONNUMERIC], ids=["some quoted", "all quoted"])
@pytest.mark.parametrize("line_end", ["\n", "\r\n", " "], ids=["LF", "CRLF", "pasted as one line"])
def test_every_row_is_read_and_the_header_is_skipped(reader: Path, line_end: str, quoting: int) -> None:
    table = io.StringIO()
    csv.writer(table, quoting=quoting).writerows([("moisture", "celsius", "class"), *ROWS])
    printed = subprocess.check_output([reader, line_end.join(table.getvalue().splitlines())], text=True)
    assert printed.splitlines() == ["warning", *(f"{first}|{second}|{name}" for first, second, name in ROWS)]
