"""Folders of traces: channels across files, rates, recordings by class, long traces, and their scores."""

from __future__ import annotations

import json
import tracemalloc
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.recordings import measure_scaling
from gossamer.fleet.traces import rows as storage
from gossamer.fleet.traces.trace import NOBODY, read_fleet_trace, read_trace
from gossamer.spec.constants import Front
from gossamer.spec.front import features
from tests.fleet.sensors import APP, DOOR, read_folder, write_files
from tests.messages import mentions
from tests.outside import outside


def csv(head: str, *columns: Any) -> str:
    return head + "\n" + "".join(",".join(map(str, row)) + "\n" for row in zip(*columns, strict=True))


def flat(head: str, *values: int, rows: int = 40) -> str:
    return csv(head, range(0, 10 * rows, 10), *([value] * rows for value in values))


def tried(file: Path, capfd: pytest.CaptureFixture[str], *settings: str) -> tuple[list[dict[str, Any]], str]:
    words = ["fleet", "try", str(file), "--app", str(APP), "-o", str(file.parent / "run"), "--json"]
    assert main([*words, *(f"--set={setting}" for setting in settings)]) == 0
    printed, said = capfd.readouterr()
    return json.loads(printed)["boards"], said


def test_channels_are_matched_by_name_and_boards_are_ordered_by_number(tmp_path: Path) -> None:
    files = {"1.csv": flat("ms,x,y,z", 1, 2, 3), "10.csv": flat("ms,Z,X,Y", 3, 1, 2)}
    traces, said = read_folder(tmp_path, {**files, "2.csv": flat("ms,acc y,acc z,acc x", 2, 3, 1)})
    assert [(trace.name, trace.readings[0].tolist()) for trace in traces] == [(n, [1, 2, 3]) for n in ("1", "2", "10")]
    assert "2.csv and 1 more: its channels are in another order" in said
    assert "a, b, c, but 1.csv has x, y, z" in read_folder(tmp_path, {"2.csv": flat("ms,a,b,c", 1, 2, 3)})[1]
    with pytest.raises(RunError, match="has the channels z, b, c, but"):
        read_folder(tmp_path, {"2.csv": flat("time_ms,z,b,c", 1, 2, 3)})


def test_files_in_different_units_are_refused(tmp_path: Path) -> None:
    with pytest.raises(RunError, match="in m/s2, but 0.csv has it in g"):
        read_folder(tmp_path, {"0.csv": flat("ms,x (g),y,z", 1, 2, 3), "1.csv": flat("t_ms,x (m/s^2),y,z", 1, 2, 3)})


@pytest.mark.parametrize(("z", "warns"), [(9810, True), (1200, False)])
def test_files_that_seem_to_be_in_different_units_get_a_warning(z: int, warns: bool, tmp_path: Path) -> None:
    files = {"0.csv": flat("ms,x,y,z", 0, 0, 1000, rows=200), "1.csv": flat("ms,x,y,z", 0, 0, z, rows=200)}
    assert (mentions(read_folder(tmp_path, files)[1], "1.csv", "9.8 times", "0.csv")) == warns


def test_a_time_without_a_header_does_not_silently_become_a_channel(tmp_path: Path) -> None:
    files = {"0.csv": flat("", 7, 5, 9, rows=200).lstrip()}
    assert mentions(read_folder(tmp_path, files)[1], "column 1", "taken for the time", "fleet.traces.time")
    with pytest.raises(RunError, match='fleet.traces.time = "1"'):
        read_folder(tmp_path, files, "rate_hz=100")
    assert "'1' rises in every row" in read_folder(tmp_path, files, 'channels=["1", "2", "3"]', "rate_hz=100")[1]


def test_a_negative_reading_that_was_printed_unsigned_is_named(tmp_path: Path) -> None:
    with pytest.raises(RunError, match="-39 without its sign"):
        read_folder(tmp_path, {"0.csv": flat("ms,x,y,z", 65497, 2, 3)})


def test_build_warns(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    file = write_files(tmp_path, {"0.csv": flat("ms,z,y,x", 1, 2, 3)})
    assert main(["fleet", "build", str(file), "-o", str(tmp_path / "out")]) == 0
    assert mentions(capfd.readouterr().err, "0.csv", "order z, y, x")


@pytest.mark.long
@pytest.mark.parametrize(("from_hz", "seconds"), [(400, 170), (119, 10)])  # the first is longer than a span
def test_resampling_keeps_slow_waves_and_removes_those_that_would_alias(
    from_hz: int, seconds: int, tmp_path: Path
) -> None:
    count = from_hz * seconds
    at = (np.arange(count) + np.random.default_rng(1).uniform(0, 0.1, count) * (np.arange(count) > 0)) / from_hz
    at = at[(at < 3) | (at > 4)]
    waves = [np.rint(10_000 * np.sin(2 * np.pi * hz * at)).astype(int) for hz in (7, 20, 55)]
    said, pin = [""] * len(at), ((at < 5) | (at > 5.5)).astype(int)
    said[2 * from_hz] = "knock"
    [trace], warned = read_folder(tmp_path, {"0.csv": csv("time_s,x,y,z,label,gpio0", at, *waves, said, pin)})
    assert mentions(warned, f"{from_hz} Hz", "rate_hz is 100", "resampled")
    ms, readings = trace.ms[trace.is_read].astype(int), trace.readings[trace.is_read]
    assert (np.diff(trace.ms.astype(int)) >= 0).all() and not (ms % 10).any()
    assert (np.diff(ms) != 10).sum() == 1 and not ((ms > 3000) & (ms < 4000)).any()
    inner = (ms > 300) & (abs(ms - 3500) > 800) & (ms < ms[-1] - 300)
    expected = 10_000 * np.sin(2 * np.pi * np.outer(ms[inner] / 1000, (7, 20, 0)))
    left = 100 if from_hz == 400 else 1500  # a spline follows 55 Hz only roughly between readings at 119 Hz
    assert (np.abs(readings[inner] - expected).max(axis=0) < (50, 100, left)).all()
    assert trace.ms[trace.said == 1].tolist() == [2000]
    pressed = trace.ms[trace.pins & 1 == 0]
    assert 5000 <= pressed[0] < 5010 and 5490 <= pressed[-1] <= 5510


def test_failed_readings_and_jitter_are_no_other_rate(tmp_path: Path) -> None:
    ms = [10 * i + i % 3 for i in range(400) if i % 9 != 4]
    [trace], said = read_folder(tmp_path, {"0.csv": csv("ms,x,y,z", ms, ms, ms, ms)})
    assert (trace.ms.tolist(), said) == (ms, "")


@pytest.mark.long
def test_a_trace_in_a_temporary_file_gives_the_scaling_of_all_its_windows_at_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(storage, "_HELD_BYTES", 1000)
    readings = np.random.default_rng(2).integers(-999, 999, (70_000, 3), np.int16)
    file = write_files(tmp_path, {"0.csv": csv("ms,x,y,z", range(0, 700_000, 10), *readings.T.tolist())})
    windows = np.stack([readings[at : at + 32] for at in range(0, len(readings) - 31, 16)])
    values = features(Front.MOTION, windows)[0].astype(np.float64)
    mean, gain = measure_scaling(load_fleet(file), {})
    assert mean.tobytes() == values.mean(0).astype(np.float32).tobytes()
    assert gain.tobytes() == (32 / (values.std(0) + 0.5)).astype(np.float32).tobytes()


@pytest.mark.long
def test_memory_does_not_grow_with_a_trace(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(storage, "_HELD_BYTES", 1000)
    peaks = []
    for rows in (15_000, 45_000):
        (tmp_path / "0.csv").write_text("ms,x,label\n" + "".join(f"{10 * i},1234567890e-9,\n" for i in range(rows)))
        tracemalloc.start()
        with pytest.warns(UserWarning, match="fractions"):
            read_trace(tmp_path / "0.csv", 1, ("a", "b"))
        peaks.append(tracemalloc.get_traced_memory()[1])
        tracemalloc.stop()
    assert peaks[1] < peaks[0] + 200_000  # the added rows take 720,000 bytes


@pytest.mark.parametrize("name", ["{label}/{n}.csv", "{label}/take {n}/Raw Data.csv", "training/{label}.{n}.csv"])
def test_recordings_by_class_are_taught_or_tested_but_never_both(name: str, tmp_path: Path) -> None:
    files = {
        name.format(label=label, n=n): flat("ms,x,y,z", place, n, 0)
        for place, label in enumerate(["nothing", "knock"])
        for n in range(12)
    }
    traces, said = read_folder(tmp_path, files, "boards=3")
    assert mentions(said, "24 recordings", "18 labels")
    taught = []
    for trace in traces:
        labels, tested = np.flatnonzero(trace.said != NOBODY), trace.is_read & (trace.ms >= trace.tested_from_ms)
        assert sorted(trace.said[labels]) == [0, 0, 0, 1, 1, 1] and np.diff(trace.ms[labels]).min() > 3000
        assert (trace.said[labels] == trace.readings[labels - 1, 0]).all()
        assert (trace.truth[tested] == trace.readings[tested, 0]).all() and set(trace.readings[tested, 1]) == {
            9,
            10,
            11,
        }
        taught += trace.readings[labels - 1, :2].tolist()
    assert sorted(taught) == [[label, n] for label in (0, 1) for n in range(9)]


@pytest.mark.parametrize(
    ("names", "says"),
    [
        (["idle/0.csv", "wave/0.csv"], r"its folders \(idle, wave\) are not classes"),
        (["knock/0.csv", "nothing/0.csv"], "has only one recording of 'nothing'"),
        (["Accelerometer.csv", "Location.csv"], "several sensors.*; .*fleet.traces.files"),
    ],
)
def test_folders_that_cannot_be_played(names: list[str], says: str, tmp_path: Path) -> None:
    with pytest.raises(RunError, match=says):
        read_folder(tmp_path, dict.fromkeys(names, flat("time_ms,x,y,z", 1, 2, 3)))


@pytest.mark.long
def test_try_explains_its_dashes(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    files = {"0.csv": flat("ms,x,y,z", 1, 2, 3, rows=900), "1.csv": flat("ms,x,y,z,truth", 1, 2, 3, 0, rows=300)}
    (_, short), said = tried(write_files(tmp_path, files), capfd)
    assert mentions(said, "board 0", "not scored", "no truth")
    assert "every board: got no label" in said and "every board: no round was completed" in said
    assert "board 1: its trace ends after 3 s" in said and short["windows"] > 5


@pytest.mark.long
def test_a_label_in_the_row_of_the_only_reading_counts(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    fleet = DOOR.replace("[51,", "[3,").replace('"motion"', '"raw"').replace("= 32, step = 16", "= 1, step = 1")
    rows = csv("ms,x,y,z,label", range(0, 40_000, 4000), *[range(10)] * 3, [0, 1] * 5)
    [board], _ = tried(write_files(tmp_path, {"0.csv": rows}, fleet), capfd)
    assert board["told"] == 10


def test_the_fan_is_read_as_it_was_recorded(tmp_path: Path) -> None:
    files = {path.name: path.read_bytes() for path in outside("senses/data/fan/as_recorded").iterdir()}
    fleet = load_fleet(
        write_files(
            tmp_path, files, DOOR.replace("= 100", "= 200") + "traces = { rate_hz = 200, counts_per_unit = 2048 }"
        )
    )
    with np.load(outside("senses/data/fan/fan.npz")) as fan:
        seconds = np.concatenate(list(fan.values()))
    trace = read_fleet_trace(fleet, tmp_path / "traces/0000.csv")
    assert trace.ms.tolist() == list(range(0, 1000, 5)) and (seconds == trace.readings).all(axis=(1, 2)).any()


FAN = """
name = "fan"
[model]
layers = [51, 32, 7]
[fleet]
classes = ["off", "low", "low_coin", "med", "med_coin", "high", "high_coin"]
front = { kind = "motion", channels = 3, rate_hz = 200, window = 128, step = 64 }
scaling = "traces"
labels = "state"
round_new = 2
[fleet.traces]
rate_hz = 200
"""


@pytest.mark.slow
def test_the_fans_states_are_learned_from_readings_in_g_as_from_counts(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    with np.load(outside("senses/data/fan/fan.npz")) as fan:
        seconds = {f"{name}/{n}.csv": fan[name][n] for name in fan if name != "low_moving" for n in range(0, 200, 4)}
    found = []
    for per_unit, form in ((1, "{:.0f}, {:.0f}, {:.0f}\n"), (2048, "{:.6f}, {:.6f}, {:.6f}\n")):
        files = {
            name: "".join(form.format(*row) for row in (rows / per_unit).tolist()) for name, rows in seconds.items()
        }
        settings = [f"fleet.traces.counts_per_unit={per_unit}"] * (per_unit > 1)
        boards, _ = tried(write_files(tmp_path / str(per_unit), files, FAN), capfd, *settings)
        found.append([board["right"] / board["windows"] for board in boards])
    assert found[0] == found[1] and min(found[1]) >= 0.76
