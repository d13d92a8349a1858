"""A table with one sample per row is a fleet's trace: each label names its own row, however the table is kept."""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.errors import ExperimentError, RunError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.recordings import read_recordings
from gossamer.fleet.traces.trace import NOBODY, Trace
from tests.fleet.sensors import APP, read_folder, write_files
from tests.messages import mentions

FLEET = """
name = "rows"
[model]
kind = "examples"
[fleet]
classes = ["a", "b", "c"]
front = { kind = "raw", channels = 3, rate_hz = 1, window = 1, step = 1 }
labels = "state"
"""
CLASSES = np.random.default_rng(3).permutation(np.arange(30) % 3).tolist()


def table(form: str, header: str = "", channels: int = 3) -> str:
    """Write rows in which one of the last three channels is high, according to the class."""
    draw, lines = np.random.default_rng(1), []
    for row, label in enumerate(CLASSES):
        values = draw.integers(100, 130, channels)
        values[channels - 3 + label] += 300
        x, hot = ",".join(map(str, values)), ",".join(str(int(label == place)) for place in range(3))
        lines.append(form.format(x=x, hot=hot, label="abc"[label], row=row, ms=1000 * row, minutes=2 * row))
    return header + "\n".join(lines) + "\n"


def read(folder: Path, files: Mapping[str, str], *overrides: str) -> tuple[list[Trace], str]:
    said: list[str] = []
    traces = read_recordings(load_fleet(write_files(folder, files, FLEET), overrides), None, said.append)
    return list(traces.values()), "\n".join(said)


def score(folder: Path, files: Mapping[str, str], capfd, *overrides: str) -> list[tuple[int, int]]:
    """Run the boards, and return for each how many windows it answered rightly, and of how many."""
    file, options = write_files(folder, files, FLEET), [f"--set={override}" for override in overrides]
    assert main(["fleet", "try", str(file), "--app", str(APP), "-o", str(folder / "out"), "--json", *options]) == 0
    return [(board["right"], board["windows"]) for board in json.loads(capfd.readouterr().out)["boards"]]


def test_a_label_in_every_row_teaches_that_row(tmp_path, capfd):
    [(right, windows)] = score(tmp_path, {"0.csv": table("{ms},{x},{label},{label}", "ms,x,y,z,label,truth\n")}, capfd)
    assert right == windows >= 14


@pytest.mark.long
@pytest.mark.parametrize(
    "override", ["fleet.front.rate_hz=0.05", "fleet.front.rate_hz=3", "fleet.front.step=2", 'fleet.labels="event"']
)
def test_rows_that_are_minutes_apart_teach_boards_at_any_pace(tmp_path, capfd, override):
    text = table("2026/03/01,10:{minutes:02}:00,{x},{label}", "Date,Time,x,y,z,Activity\n")
    assert score(tmp_path, {"0.csv": text}, capfd, 'fleet.traces.label="Activity"', override) == [(6, 6)]


@pytest.mark.long
def test_slow_rows_with_a_truth_keep_their_times(tmp_path, capfd):
    text = table("10:{minutes:02}:00,{x},{label},{label}", "time,x,y,z,label,truth\n")
    [(right, windows)] = score(tmp_path, {"0.csv": text}, capfd, "fleet.front.rate_hz=0.01")
    assert right == windows >= 14


@pytest.mark.long
def test_rows_of_hundreds_of_features_without_times_or_names(tmp_path, capfd):
    files = {f"{board}.csv": table("{x},{hot}", channels=300) for board in range(2)}
    files = {
        name: "".join("7," * 297 + line.split(",", 297)[-1] for line in text.splitlines(True))
        for name, text in files.items()
    }
    options = "fleet.front.channels=300", 'fleet.traces.label=["301", "302", "303"]'
    assert score(tmp_path, files, capfd, *options) == [(12, 12)] * 2


def test_boards_are_taught_their_own_files_and_all_tested_on_the_test_file(tmp_path):
    files = {
        "ann/x_train.csv": "0.1,0.2,0.3\n0.4,0.5,0.6\n",
        "ann/y_train.csv": "1,0,0\n0,0,1\n",
        "bob/x_train.csv": "1.1,1.2,1.3\n1.4,1.5,1.6\n",
        "bob/y_train.csv": "0,1,0\n0,0,1\n",
        "x_test.csv": "2.1,2.2,2.3\n2.4,2.5,2.6\n",
        "y_test.csv": "0,1,0\n1,0,0\n",
    }
    names = {"files": "x_train", "labels_file": "y_train", "test_file": "x_test", "test_labels_file": "y_test"}
    options = [f'fleet.traces.{key}="{name}.csv"' for key, name in names.items()]
    with pytest.raises(RunError, match=r"counts_per_unit = 10000\b"):
        read(tmp_path, files, *options)
    (ann, bob), said = read(tmp_path, files, *options, "fleet.traces.counts_per_unit=100")
    assert (ann.name, bob.name) == ("ann", "bob") and mentions(said, "4 rows teach 2 boards", "2 rows")
    assert bob.readings[bob.is_read, 0].tolist() == [110, 140, 210, 240]
    assert bob.truth[bob.is_read].tolist() == [1, 2, 1, 0] and ann.said[ann.said != NOBODY].tolist() == [0, 2]
    assert bob.ms[bob.said != NOBODY].max() < bob.tested_from_ms == bob.ms[bob.is_read][2]


def test_one_table_that_is_sorted_by_class_is_dealt_and_tested_on_every_class(tmp_path):
    text = "x,y,z,kind\n" + "".join(sorted(table("{x},{label}").splitlines(True), key=lambda line: line[-2]))
    options = 'fleet.traces.label="kind"', "fleet.traces.boards=2", "fleet.traces.labels_per_class=3"
    traces, _ = read(tmp_path, {"all.csv": text}, *options)
    for trace in traces:
        assert trace.said[trace.said != NOBODY].tolist() == [0, 0, 0, 1, 1, 1, 2, 2, 2]
        assert trace.truth[trace.is_read & (trace.ms >= trace.tested_from_ms)].tolist() == [0, 0, 1, 1, 2, 2]
    assert len(traces) == 2


def test_single_labels_still_reach_back_three_seconds(tmp_path):
    text = "ms,x,y,z,label\n" + "".join(f"{1000 * row},1,2,3,{'a' if row % 5 == 2 else ''}\n" for row in range(20))
    [trace], _ = read(tmp_path, {"0.csv": text})
    assert trace.said_ms is None and trace.ms[trace.said != NOBODY].tolist() == [2000, 7000, 12000, 17000]


def test_what_cannot_be_read_names_the_option(tmp_path):
    with pytest.raises(RunError, match=r"fleet\.traces\.label"):
        read(tmp_path, {"0.csv": table("{x},{ms}", "x,y,z,kind\n")})
    with pytest.raises(RunError, match=r'classes = \["ax", "bx", "cx"\]'):
        read(tmp_path, {"0.csv": table("{x},{label}x", "x,y,z,label\n")})
    with pytest.raises(ExperimentError, match="window = 1"):
        read(tmp_path, {}, "fleet.front.rate_hz=0.5", "fleet.front.window=4")
    with pytest.raises(ExperimentError, match="<= 1024"):
        read(tmp_path, {}, "fleet.front.channels=1025")


@pytest.mark.parametrize(
    "header, first, second",
    [
        ("Date,Time,x,y,z\n", "2017/12/22,10:00:00", "2017/12/25,09:00:00"),
        ("Time,Day,x,y,z\n", "10:00 AM,12/22/2017", "9:00 AM,12/25/2017"),
        ("Datum,Zeit,x,y,z\n", "22.12.2017,10:00", "25.12.2017,09:00"),
        ("", "2017-12-22 10:00:00", "2017-12-25 09:00:00"),
    ],
)
def test_dates_count_beside_a_time_and_without_a_header(tmp_path, header, first, second):
    [trace], said = read(tmp_path, {"0.csv": f"{header}{first},1,2,3\n{second},4,5,6\n"})
    assert trace.ms.tolist() == [0, 71 * 3_600_000] and trace.readings.tolist() == [[1, 2, 3], [4, 5, 6]]
    assert ("joined" in said) == bool(header)


def test_any_front_end_takes_labels_and_truth_from_columns_with_other_names(tmp_path):
    text = "ms,x,y,z,pressed,what\n" + "".join(
        f"{10 * row},1,2,3,{'knock' if row == 5 else ''},knock\n" for row in range(50)
    )
    [trace], _ = read_folder(tmp_path, {"0.csv": text}, 'label="pressed"', 'truth="what"')
    assert trace.ms[trace.said == 1].tolist() == [50] and (trace.truth == 1).all()


def test_dates_that_can_be_read_in_two_ways_get_a_warning(tmp_path):
    [trace], said = read(tmp_path, {"0.csv": "time,x,y,z\n01/02/2026 10:00,1,2,3\n01/03/2026 10:00,4,5,6\n"})
    assert trace.ms.tolist() == [0, 86_400_000] and "month before the day" in said


def test_tables_of_another_folder_get_the_column_order_of_the_scaling(tmp_path):
    fleet = load_fleet(write_files(tmp_path, {"0.csv": table("{x},{label}", "x,y,z,label\n")}, FLEET))
    (tmp_path / "later").mkdir()
    (tmp_path / "later/0.csv").write_text("z,x,y,label\n" + "3,1,2,a\n3,1,2,b\n" * 2)
    [trace] = read_recordings(fleet, tmp_path / "later", print).values()
    assert trace.readings[trace.is_read].tolist() == [[1, 2, 3]] * 4


@pytest.mark.parametrize("marks", [("1", "0"), ("True", "False")])
def test_columns_that_are_named_after_the_classes_are_labels_whatever_channels_are_chosen(tmp_path, marks):
    rows = [
        f"{1000 * row},{row},5,7," + ",".join(marks[label != place] for place in range(3))
        for row, label in enumerate(CLASSES)
    ]
    text = "\n".join(["ms,x,y,z,a,b,c", *rows]) + "\n"
    (trace,), _ = read(tmp_path, {"0.csv": text}, 'fleet.traces.channels=["z", "y", "x"]')
    taught_rows = trace.readings[trace.is_read][:24, 2]
    assert trace.said[trace.said != NOBODY].tolist() == [CLASSES[row] for row in taught_rows]


def test_columns_that_are_named_after_the_classes_are_found_in_utf_16(tmp_path):
    text = table("{ms},{x},{hot}", "ms,x,y,z,a,b,c\n")
    fleet = load_fleet(write_files(tmp_path, {"0.csv": text}, FLEET), ['fleet.traces.channels=["x", "y", "z"]'])
    next(tmp_path.rglob("0.csv")).write_text(text, "utf-16")
    (trace,) = read_recordings(fleet, None, lambda _: None).values()
    assert np.count_nonzero(trace.said != NOBODY) == 24


def test_boards_that_take_rows_need_no_application_and_a_split_fleet_is_warned_of(tmp_path, capfd):
    text = table("{x},{label}", "x,y,z,label\n")
    file = write_files(tmp_path, {"0.csv": text, "1.csv": text}, FLEET)
    assert main(["fleet", "try", str(file), "-o", str(tmp_path / "out"), "--set=fleet.trial.one_way=[[0, 1]]"]) == 0
    assert mentions("".join(capfd.readouterr()), "only takes the rows", "both directions", "[0] and [1]")
