"""Traces of sound and pictures, as `fleet try` reads them."""

from __future__ import annotations

import re
import struct
import wave
from pathlib import Path

import numpy as np
import pytest
from numpy.typing import ArrayLike
from PIL import Image

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.image.recordings import measure_scaling, read_recordings
from gossamer.fleet.traces.pictures import read_picture_trace
from gossamer.fleet.traces.trace import NOBODY, read_fleet_trace
from tests.fleet.sensors import write_files

HUM = """
name = "hum"
[model]
layers = [17, 8, 2]
[fleet]
classes = ["low", "high"]
front = { kind = "motion", channels = 1, rate_hz = 1000, window = 32, step = 20 }
scaling = "traces"
"""
NOISE = np.random.default_rng(1).integers(-3000, 3000, 4000)


def write_wav(path: Path, samples: ArrayLike, rate_hz: int) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    with wave.open(str(path), "wb") as file:
        file.setparams((1, 2, rate_hz, 0, "NONE", ""))
        file.writeframes(np.asarray(samples, "<i2").tobytes())


def hum(folder: Path, samples: ArrayLike = NOISE, true: str = "", told: str = "", *options: str) -> Fleet:
    write_wav(folder / "traces/a.wav", samples, 1000)
    return load_fleet(write_files(folder, {"a.txt": true, "a.told.txt": told}, HUM), options)


def test_the_advice_for_unimported_recordings_does_not_name_them_as_the_output(tmp_path: Path) -> None:
    fleet = load_fleet(
        write_files(tmp_path, {}, re.sub("front = .*", 'front = { kind = "mel" }', HUM.replace("17", "96")))
    )
    write_wav(tmp_path / "traces/a.wav", NOISE, 8000)
    write_wav(tmp_path / "mine/low/1.wav", NOISE, 8000)
    with pytest.raises(RunError, match=r"mine: has no \.wav file for a board; .* -o \S*traces`"):
        read_recordings(fleet, tmp_path / "mine", print)


def test_a_row_of_sound_has_ten_milliseconds_and_a_label_means_its_own_span(tmp_path: Path) -> None:
    fleet = hum(tmp_path, NOISE, "1\t1.5\thigh\n1.5\t2\thigh\n3\t4\tlow\n", "3\t4\tlow\n")
    (trace,) = read_recordings(fleet, None, pytest.fail).values()
    assert trace.block == 10 and trace.readings[trace.is_read].ravel().tolist() == NOISE.tolist()
    assert trace.truth[:400].tolist() == [NOBODY] * 100 + [1] * 49 + [NOBODY] + [1] * 50 + [NOBODY] * 100 + [0] * 100
    # The windows of 32 ms whose middle is in the span end from 3,016 to 4,016 ms; the next row is at 4,020.
    head = struct.pack("<IQBBI", 4020, 2**64 - 1, 0, 0, 1004)
    assert trace.pack()[:4] == struct.pack("<I", 10 + 2**31) and trace.pack().endswith(head + bytes(20))


def test_a_state_is_labelled_by_the_windows_inside_its_span(tmp_path: Path) -> None:
    trace = read_fleet_trace(hum(tmp_path, NOISE, "", "1\t2\thigh", 'fleet.labels="state"'), tmp_path / "traces/a.wav")
    assert trace.said_ms is not None and np.flatnonzero(trace.said != NOBODY).tolist() == [200]
    assert trace.said_ms[200] == 1000 - 32


def test_digital_silence_is_a_pause(tmp_path: Path) -> None:
    samples = np.concatenate([NOISE[:500], np.zeros(1000), NOISE[:500]])
    trace = read_fleet_trace(hum(tmp_path, samples), tmp_path / "traces/a.wav")
    assert trace.ms[trace.is_read].tolist() == [*range(0, 540, 10), *range(1460, 2000, 10)]  # and a window on each side
    assert trace.ms[~trace.is_read].tolist() == [540]
    assert len(trace.windows(1000, 540, 1)) == 2


def test_a_long_label_of_an_event_means_its_loudest_part(tmp_path: Path) -> None:
    samples = np.concatenate([NOISE // 9, NOISE[:100], NOISE // 9])
    trace = read_fleet_trace(hum(tmp_path, samples, "", "0\t8\thigh"), tmp_path / "traces/a.wav")
    assert trace.ms[trace.said == 1].tolist() == [5070]  # a second and half a window after 4.05 s


def test_sound_has_the_scaling_of_the_same_readings_in_a_table(tmp_path: Path) -> None:
    table = "ms,z\n" + "".join(f"{ms},{value}\n" for ms, value in enumerate(NOISE))
    expected = measure_scaling(load_fleet(write_files(tmp_path / "table", {"a.csv": table}, HUM)), {})
    assert np.array_equal(measure_scaling(hum(tmp_path), {}), expected)


def test_the_scaling_of_long_sound_comes_from_all_of_its_traces(tmp_path: Path) -> None:
    fleet = hum(tmp_path, np.tile(NOISE, 5))
    loud = measure_scaling(fleet, {})[0]
    write_wav(tmp_path / "traces/b.wav", np.tile(NOISE // 16, 5), 1000)
    both = measure_scaling(fleet, {})[0]
    (tmp_path / "traces/a.wav").unlink()
    quiet = measure_scaling(fleet, {})[0]
    assert both == pytest.approx((loud + quiet) / 2, abs=0.1 * float(np.abs(loud - quiet).max()))


def test_a_picture_is_one_reading_and_its_label_follows_it(tmp_path: Path) -> None:
    pixels = np.arange(18, dtype=np.uint8).reshape(2, 3, 3)
    Image.fromarray(pixels).save(tmp_path / "p.png")
    (tmp_path / "pictures.csv").write_text("ms,file,label,truth\n0,p.png,high,high\n1000,p.png,,low\n")
    trace, notes = read_picture_trace(tmp_path, (2, 3, 3), ("low", "high"))
    assert (trace.ms.tolist(), trace.said.tolist(), notes) == ([0, 10, 1000], [NOBODY, 1, NOBODY], [])
    assert trace.truth[trace.is_read].tolist() == [1, 0]
    assert trace.windows(1, 1, 1).tolist() == [[list(range(18))]] * 2


@pytest.mark.parametrize(
    ("index", "message"),
    [
        ("time,file\n", "pictures.csv:1: has the columns time, file"),
        ("ms,file\n", "lists no pictures"),
        ("ms,file\n0,q.png\n", "pictures.csv:2: there is no file 'q.png'"),
        ("ms,file\n50,p.png\n40,p.png\n", "pictures.csv:3: ms is '40'"),
        ("ms;file;truth\n0;p.png;mid\n", "pictures.csv:2: 'mid' is not in fleet.classes; allowed low, high"),
        ("ms,file,label\n0,p.png,old\n", "if you changed the classes, replace the traces"),
    ],
)
def test_a_wrong_index_is_refused_with_its_line(tmp_path: Path, index: str, message: str) -> None:
    Image.new("L", (2, 2)).save(tmp_path / "p.png")
    (tmp_path / "pictures.csv").write_text(index)
    with pytest.raises(RunError, match=message):
        read_picture_trace(tmp_path, (2, 2, 1), ("low", "high"))
