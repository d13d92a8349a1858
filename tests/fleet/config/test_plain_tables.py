"""Fleets that the first releases built keep working, with a warning wherever later releases read them otherwise."""

from __future__ import annotations

import json
from collections.abc import Callable
from contextlib import nullcontext
from pathlib import Path

import pytest

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.recordings import read_recordings
from gossamer.fleet.traces.trace import NOBODY, find_traces, read_trace
from tests.fleet.sensors import DOOR, read_folder, write_files

COUNT = 40
READINGS = [[i * 37 % 201 - 100, 1200 - i * i, i * 53 % 97] for i in range(COUNT)]


def table(head: str = "ms,x,y,z", row: Callable[..., str] = "{0},{1},{2},{3}".format, step_ms: int = 10) -> str:
    return "".join([f"{head}\n", *(row(step_ms * at, *values) + "\n" for at, values in enumerate(READINGS))])


@pytest.mark.parametrize(
    ("content", "warning"),
    [
        *((table(f"ms,x,{name},z"), repr(name)) for name in ("time", "timestamp", "Label", "GPIO4", "", "Unnamed: 0")),
        (table(row="{0},{1}.2,{2},{3}.0".format), "counts_per_unit"),
        (table(row="{0},{1},{2},{3}#note".format), "plain table"),
        (table("ms,x,y,z,truth,truth", "{0},{1},{2},{3},0,1".format), "2 columns 'truth'"),
    ],
)
def test_a_table_that_detection_refuses_is_read(content: str, warning: str, tmp_path: Path) -> None:
    [trace], said = read_folder(tmp_path, {"0.csv": content})
    assert trace.readings.tolist() == READINGS and trace.ms.tolist() == list(range(0, 10 * COUNT, 10))
    assert warning in said


@pytest.mark.parametrize("step_ms", [20, 5, 0])
def test_a_table_that_cannot_be_resampled_is_used_as_it_is(step_ms: int, tmp_path: Path) -> None:
    [trace], said = read_folder(tmp_path, {"0.csv": table(step_ms=step_ms)})
    assert trace.readings.tolist() == READINGS and "used as it is" in said


@pytest.mark.parametrize(("first", "second"), [("x,y,z", "z,b,c"), ("x (g),y,z", "x (m/s2),y,z")])
def test_channels_that_cannot_be_matched_are_taken_in_order(first: str, second: str, tmp_path: Path) -> None:
    traces, said = read_folder(tmp_path, {"0.csv": table(f"ms,{first}"), "1.csv": table(f"ms,{second}")})
    assert [trace.readings.tolist() for trace in traces] == [READINGS] * 2 and "1.csv" in said


def test_a_wrong_plain_table_is_still_refused(tmp_path: Path) -> None:
    with pytest.raises(RunError, match="0.csv:42: y is 'high'"):
        read_folder(tmp_path, {"0.csv": table() + "400,1,high,3\n"})


@pytest.mark.parametrize("name", ["#1", "# one", "no # 1", "a,b"])
@pytest.mark.parametrize("is_first", [True, False])
def test_a_class_is_no_comment(name: str, is_first: bool, tmp_path: Path) -> None:
    def row(ms: int, *values: int) -> str:
        label, readings = json.dumps(name) if ms == 200 else "", ",".join(map(str, (ms, *values)))
        return f"{label},{readings}" if is_first else f"{readings}, {label}"

    content = table("label,ms,x,y,z" if is_first else "ms,x,y,z,label", row) + "# the end\n"
    file = write_files(tmp_path, {"0.csv": content}, DOOR.replace("knock", name))
    [trace] = read_recordings(load_fleet(file), None, print).values()
    assert trace.readings.tolist() == READINGS and trace.said.tolist() == [NOBODY] * 20 + [1] + [NOBODY] * 19


@pytest.mark.parametrize(
    ("start_ms", "options", "first_ms", "warns"),
    [(20, (), 20, False), (30_000, (), 30_000, True), (30_000, ("time=ms",), 0, False), (86_400_000, (), 0, True)],
)
def test_a_table_keeps_its_start_unless_that_is_an_uptime(
    start_ms: int, options: tuple[str, ...], first_ms: int, warns: bool, tmp_path: Path
) -> None:
    content = table(row=lambda ms, x, y, z: f"{start_ms + ms},{x},{y},{z}")
    [trace], said = read_folder(tmp_path, {"0.csv": content}, *options)
    assert trace.ms.tolist() == list(range(first_ms, first_ms + 10 * COUNT, 10)) and bool(said) == warns
    if not options:
        with pytest.warns(UserWarning) if warns else nullcontext():
            assert read_trace(tmp_path / "traces/0.csv", 3, ["a", "b"]).ms[0] == first_ms


@pytest.mark.parametrize(
    ("name", "content", "is_read"),
    [
        ("index.tsv", "file\tdoor\n0.csv\tkitchen\n", False),
        ("events.tsv", "time\twhat\n5\tmoved\n", False),
        ("table.parquet", "not Parquet", False),
        ("old.csv.gz", "", False),
        ("info.labels", "{}", False),
        (".copy.csv", table(), False),
        ("2.CSV", table(), True),
    ],
)
def test_other_files_among_plain_tables_get_a_warning(name: str, content: str, is_read: bool, tmp_path: Path) -> None:
    traces, said = read_folder(tmp_path, {"0.csv": table(), name: content})
    assert len(traces) == len(find_traces(tmp_path / "traces")) == 1 + is_read and name in said


def test_plain_tables_may_have_the_names_of_a_phones_export(tmp_path: Path) -> None:
    assert len(read_folder(tmp_path, {"Accelerometer.csv": table(), "Gyroscope.csv": table()})[0]) == 2
