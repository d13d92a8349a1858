"""Logs are read as makers keep them, and each row that is dropped is named."""

from __future__ import annotations

import sys
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from gossamer.experiment import DataSection, complete_data, data_formats
from gossamer.models.files import Raw, bare, read
from tests.messages import mentions

X = [[-60.5 - row * 7 % 11, 40 + row * 5 % 13 + 20 * (row // 30)] for row in range(60)]
NAMES = ["hall"] * 30 + ["porch"] * 30


def lines(form: str = "{a},{b},{name}") -> list[str]:
    return [
        form.format(a=a, b=b, name=name, row=row + 1, s=f"{row:02}")
        for row, ((a, b), name) in enumerate(zip(X, NAMES, strict=True))
    ]


def reading_of(folder: Path, files: dict[str, list[str]], public=None, **options):
    for name, text in files.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text("\r\n".join(text), "latin-1", newline="")
    data, problems = complete_data(DataSection(file=tuple(files), scaling="none", **options), folder)
    assert not problems
    return read(data, public=public)


def assert_all_rows(dataset, problems) -> None:
    assert not problems and dataset.x.tolist() == X
    assert [dataset.class_names[label] for label in dataset.y] == NAMES


@pytest.mark.parametrize(
    "form",
    [
        "{a} {b} {name}",
        "  {a}    {b}  {name} ",
        "10:00:{s}.123 -> {a},{b},{name}",
        "10:00:{s}.123 > {a}\t{b}\t{name}",
        "[2026-01-31 10:00:{s}.123] {a} {b} {name}",
        "I ({row}) main: {a};{b};{name}",
        "10:00:{s}.123 -> x:{a},y:{b},{name}",
        "x={a} y={b} label={name}",
    ],
)
def test_a_capture_is_read_without_the_boards_other_messages(tmp_path, form):
    text = lines(form)
    files = {"log.txt": [*text[:20], "rst:0x1 (POWERON)", "Wi-Fi is up", *text[20:]]}
    dataset, problems = reading_of(tmp_path, files, label="label" if "x" in form else "3")
    assert_all_rows(dataset, problems)
    assert any(mentions(note, "2 lines", "line 21") for note in dataset.notes)


def test_the_header_of_r_names_all_columns_but_the_first(tmp_path):
    dataset, problems = reading_of(tmp_path, {"r.csv": ['"x","y","label"', *lines('"{row}",{a},{b},{name}')]})
    assert_all_rows(dataset, problems)
    assert [bare(column.name) for column in dataset.columns[:2]] == ["x", "y"]


@pytest.mark.parametrize("last", ["-61.5", "-61.5,44", "-61.5,44,", "-61.5,44,ha"])
def test_a_last_line_that_was_cut_off_is_named_and_left_out(tmp_path, last):
    text = lines()
    dataset, problems = reading_of(
        tmp_path, {"a.csv": ["x,y,label", *text[:40]], "b.csv": ["x,y,label", *text[40:], last]}
    )
    assert_all_rows(dataset, problems)
    assert any(mentions(note, "b.csv", "line 22") for note in dataset.notes)


@pytest.mark.parametrize(
    "garbled",
    [["1,2"], ["1,2,ha3,4,hall"], ["1,2#?,porch"], ["\x81\xff\0,2,hall"], ["1,2"] * 3, ["rst:0x1 (POWERON)"] * 12],
)
def test_a_few_garbled_lines_are_named_and_left_out(tmp_path, garbled):
    text = lines()
    name = "a.csv" if garbled[0].isascii() else "a.log"
    dataset, problems = reading_of(tmp_path, {name: ["x,y,label", *text[:20], *garbled, *text[20:], "1,,hall"]})
    assert_all_rows(dataset, problems)
    assert any(mentions(note, f"{len(garbled)} garbled", "line 22") for note in dataset.notes)
    assert any(mentions(note, "lack a value", f"line {62 + len(garbled)}") for note in dataset.notes)


@pytest.mark.parametrize("garbled", [["1,2"] * 4, ["1,high,hall"] * 4, ["no sensor"] * 16])
def test_many_garbled_lines_are_an_error(tmp_path, garbled):
    _, problems = reading_of(tmp_path, {"a.csv": ["x,y,label", *lines(), *garbled, "1,2,hall"]})
    assert "lines 62, 63" in problems[0].what


def test_a_garbled_line_is_an_error_in_a_private_run_or_beside_a_file_of_labels(tmp_path):
    files = {"a.csv": ["x,y,label", *lines(), "1,2", "1,2,hall"]}
    assert "line 62" in reading_of(tmp_path, files, public=lambda *_: np.arange(10))[1][0].what
    (tmp_path / "y.csv").write_text("0\n1\n" * 31)
    files = {"x.csv": [*lines("{a},{b}"), "1,#", "1,2"]}
    assert "line 61" in reading_of(tmp_path, files, labels_file="y.csv")[1][0].what


def test_an_experiment_keeps_folders_as_classes_unless_a_new_run_asks_for_file_names(tmp_path):
    names = [f"{place}/{kind}_{take}.csv" for place in ("hall", "porch") for kind in ("air", "tea") for take in "12"]
    files = dict.fromkeys(names, ["x,y", *lines("{a},{b}")])
    dataset, _ = reading_of(tmp_path, files)
    assert dataset.class_names == ("hall", "porch") and mentions(dataset.notes[0], "data.label", "filename")
    dataset, _ = reading_of(tmp_path, files, label="filename")
    assert dataset.class_names == ("air", "tea") and mentions(dataset.notes[0], "data.label", "foldername")


@pytest.mark.parametrize(
    ("names", "options"),
    [
        (["hall.csv", "porch.csv"], {}),
        (["hall_train_01.csv", "porch.2.csv"], {}),
        (["hall/1.csv", "porch/1.csv"], {}),
        (["hall.csv", "porch.csv"], {"label": "filename"}),
    ],
)
def test_a_file_may_be_named_after_its_class(tmp_path, names, options):
    text = lines("{a},{b}")
    assert_all_rows(*reading_of(tmp_path, {names[0]: ["x,y", *text[:30]], names[1]: ["x,y", *text[30:]]}, **options))


@pytest.mark.parametrize(("names", "last"), [(["board_0.csv", "board_1.csv"], "0.5"), (["ann.csv", "bo.csv"], "{}")])
def test_the_files_of_boards_are_not_taken_for_classes(tmp_path, names, last):
    text = ["x,y,state", *(f"{line},{last.format(row % 3)}" for row, line in enumerate(lines("{a},{b}")))]
    _, problems = reading_of(tmp_path, dict.fromkeys(names, text))
    assert mentions(str(problems[0]), "no column 'label'", "filename")


def test_a_format_needs_only_its_reader_and_a_line(tmp_path, monkeypatch):
    def read_table(content, request, findings):
        rows = [line.split("/") for line in content.decode().split()]
        return Raw(np.array([row[:2] for row in rows], float), ["x", "y"], [row[2] for row in rows])

    monkeypatch.setitem(sys.modules, "gossamer.models.files._slashes", SimpleNamespace(read_table=read_table))
    monkeypatch.setitem(data_formats.FORMATS, "slashes", data_formats.Format(frozenset(), (".sl",), "_slashes"))
    text = lines("{a}/{b}/{name}")
    assert_all_rows(*reading_of(tmp_path, {"a.sl": text[:9], "b.sl": text[9:]}))
    assert data_formats.is_table_name("a.sl") and not data_formats.is_table_name("notes.txt")
