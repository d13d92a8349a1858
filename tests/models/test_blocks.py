"""A long table is read alike whether its blocks are split in bulk or parsed line by line."""

import io

import pytest

from gossamer.models.files import BLOCK_ROWS, Findings, RaggedError, find_sheet, find_text, sheet_table
from gossamer.models.files.integers import parse_integers

ROWS = [(str(number), f"-{number % 7}.5", "") for number in range(2 * BLOCK_ROWS + 20)]
LATE = 2 * BLOCK_ROWS + 10  # The second block is regular, and this row is in the third.


def read(inserted, separator=",", line_end="\n", tail=""):
    """Return the rows of a table with one more line before row LATE, by the numbers of their lines."""
    lines = ["ms,x,label", *map(",".join, ROWS[:LATE]), inserted, *map(",".join, ROWS[LATE:]), tail]
    return rows_of("\n".join(lines).replace(",", separator).replace("\n", line_end).encode())


def rows_of(content):
    findings = Findings("table.csv")
    table = sheet_table(find_sheet(find_text(lambda: io.BytesIO(content), findings), frozenset()), findings)
    return [row for block in table.blocks() for row in zip(block.lines, zip(*block.columns, strict=True), strict=True)]


def expected(inserted):
    return [(line, cells) for line, cells in enumerate([*ROWS[:LATE], inserted, *ROWS[LATE:]], 2) if cells]


@pytest.mark.parametrize(("separator", "line_end"), [(",", "\n"), (";", "\r\n"), ("\t", "\r"), ("|", "\n")])
def test_regular_rows_keep_their_cells_and_line_numbers(separator, line_end):
    assert read("1, 2,très bien", separator, line_end) == expected(("1", " 2", "très bien"))


@pytest.mark.parametrize("line", ["", ",,", "---,---,---", "ms,x,label", "# one, two, three"])
def test_a_late_line_without_a_sample_is_skipped(line):
    assert read(line) == expected(None)


@pytest.mark.parametrize(("line", "label"), [('1,2,"on"', "on"), ("1,2,on # at last", "on "), ("1,2,on,", "on")])
def test_a_late_irregular_line_is_parsed(line, label):
    assert read(line) == expected(("1", "2", label))


def test_a_short_line_is_named_even_if_the_next_has_a_cell_more():
    with pytest.raises(RaggedError) as raised:
        read("1,2\n3,4,5,6")
    assert raised.value.line == LATE + 2


def test_a_last_line_without_a_line_end_is_read():
    assert read("1,2,", tail="7,8,on")[-1] == (len(ROWS) + 3, ("7", "8", "on"))


def test_a_last_line_that_ends_in_its_first_cell_is_skipped():
    assert read("1,2,", tail="1234") == expected(("1", "2", ""))


def test_a_single_column_without_a_last_line_end_keeps_its_last_digit():
    assert rows_of(b"x\n" + b"100\n" * LATE + b"1234")[-1] == (LATE + 2, ("1234",))


@pytest.mark.parametrize("line", ["7,007,-0", "7,1.5,3", "7,,3", "7,-,3", "7,1-2,3", f"7,{10**19},3", "7,8,٣", ""])
def test_whole_numbers_are_read_in_bulk_and_keep_their_text(line):
    lines = [f"{number},-{number % 7},{number % 2}" for number in range(3 * BLOCK_ROWS)]
    lines[LATE] = line
    content = "\n".join(["ms,x,label", *lines, ""]).encode()
    assert rows_of(content) == [(at, tuple(text.split(","))) for at, text in enumerate(lines, 2) if text]
    findings = Findings("table.csv")
    table = sheet_table(find_sheet(find_text(lambda: io.BytesIO(content), findings), frozenset()), findings)
    _, second, third = table.blocks()
    assert second.columns[1].values.tolist() == [-(number % 7) for number in range(BLOCK_ROWS, 2 * BLOCK_ROWS)]
    assert hasattr(third.columns[1], "values") == (line == "7,007,-0")


@pytest.mark.parametrize("digits", range(1, 19))
def test_whole_numbers_of_each_length_keep_their_values(digits):
    mixed = "908172635445362718"[:digits]
    text = f"{mixed};-{'9' * digits};5\n-{mixed};{'7'.zfill(digits)};-0\n"
    assert parse_integers(text, ";", 3).tolist() == [[int(mixed), -int(mixed)], [1 - 10**digits, 7], [5, 0]]


@pytest.mark.parametrize("line", ["1\n2,3,4", "1\n2", "1,2,3,4", "--1,2", "1-,2", "1,:", "/,2", "1," + "9" * 19])
def test_other_text_is_not_taken_for_whole_numbers(line):
    assert parse_integers(f"5,6\n{line}\n", ",", 2) is None


@pytest.mark.parametrize("line_end", ["\n", "\r\n", "\r"])
def test_rows_do_not_depend_on_where_the_chunks_of_the_text_end(line_end, monkeypatch):
    monkeypatch.setattr("gossamer.models.files.blocks._CHUNK_LETTERS", 37)
    assert read("1,2,très", line_end=line_end) == expected(("1", "2", "très"))
