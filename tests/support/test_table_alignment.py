"""The one function that aligns tables."""

from gossamer.util.text import aligned

ROWS = [["case", "kB", "note"], ["a", "1,024", ""]]


def test_cells_are_flush_right() -> None:
    assert aligned(ROWS) == ["case     kB  note", "   a  1,024"]


def test_columns_can_be_flush_left_wider_and_further_apart() -> None:
    assert aligned(ROWS, left={0, 2}, least=[6, 1], gap=3) == ["case        kB   note", "a        1,024"]


def test_no_rows_give_no_lines() -> None:
    assert aligned([], least=[3]) == []
