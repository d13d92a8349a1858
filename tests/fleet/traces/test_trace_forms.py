"""One recording, saved in the ways that people and loggers save it, gives one trace."""

from __future__ import annotations

import gzip
import json
from collections.abc import Callable
from datetime import datetime, timedelta
from pathlib import Path

import pytest

from gossamer.errors import RunError
from gossamer.fleet.traces.trace import NOBODY
from tests.fleet.sensors import read_folder

Row = list[str]
COUNT = 60
READINGS = [[i * 37 % 201 - 100, 1200 - i * i, 17000 + i * 53 % 97] for i in range(COUNT)]
HEAD = ["ms", "x", "y", "z", "truth"]
ROWS = [[str(10 * i), *map(str, row), "knock" if 20 <= i < 30 else "nothing"] for i, row in enumerate(READINGS)]
IN_G, IN_MS2, AT_100 = "counts_per_unit=16384", "counts_per_unit=1670.7", "rate_hz=100"
XYZ = 'channels=["x", "y", "z"]'


def table(head: Row = HEAD, change: Callable[[Row], Row] = list, between: str = ",", end: str = "\n") -> str:
    return "".join(between.join(row) + end for row in [head, *map(change, ROWS)] if row)


def timed(name: str, write: Callable[[int], object]) -> str:
    return table([name, *HEAD[1:]], lambda row: [str(write(int(row[0]))), *row[1:]])


def valued(write: Callable[[int], str], between: str = ",") -> str:
    return table(HEAD, lambda row: [row[0], *(write(int(cell)) for cell in row[1:4]), row[4]], between)


def inserted(at: int, line: str) -> str:
    lines = table().splitlines(keepends=True)
    return "".join([*lines[:at], line + "\n", *lines[at:]])


def clock(ms: int) -> datetime:
    return datetime(2026, 3, 1, 23, 59, 59, 700_000) + timedelta(milliseconds=ms)


def logged(line: str, per_unit: float = 1) -> str:
    return "".join(line.format(*(n / per_unit for n in row), s=i / 100, ms=10 * i) for i, row in enumerate(READINGS))


def edge_impulse() -> str:
    sensors = [{"name": name, "units": "m/s2"} for name in ("accX", "accY", "accZ")]
    values = [[n / 1670.7 for n in row] for row in READINGS]
    return json.dumps({"signature": "0", "payload": {"interval_ms": 10, "sensors": sensors, "values": values}})


PHYPHOX = ["Time (s)", *(f"Acceleration {axis} (m/s^2)" for axis in "xyz"), "Absolute acceleration (m/s^2)"]


def phyphox(between: str, mark: str) -> str:
    rows = logged(between.join(["{s:.9E}", "{0:.9E}", "{1:.9E}", "{2:.9E}", "1.02E1\n"]), 1670.7)
    return between.join(f'"{name}"' for name in PHYPHOX) + "\n" + rows.replace(".", mark)


# Name of the file: its content, and the options of [fleet.traces] that it needs.
WITH_TRUTH: dict[str, tuple[str | bytes, ...]] = {
    "plain.csv": (table(),),
    "capitals.CSV": (table(),),
    "crlf.csv": (table(end="\r\n"),),
    "cr.csv": (table(end="\r"),),
    "no_line_end.csv": (table().rstrip(),),
    "bom.csv": (table().encode("utf-8-sig"),),
    "utf16.csv": (table(between="\t").encode("utf-16"),),
    "cp1252.csv": (inserted(0, "Tür").encode("cp1252"),),
    "packed.csv.gz": (gzip.compress(table().encode()),),
    "semicolons.csv": (table(between=";"),),
    "tabs.tsv": (table(between="\t"),),
    "bars.csv": (table(between="|"),),
    "text.txt": (table(),),
    "spaces.csv": (table(between=", "),),
    "space_after_label.csv": (table(end=" \n"),),
    "quoted.csv": (table(change=lambda row: [f'"{cell}"' for cell in row]),),
    "excel_sep.csv": ("sep=;\n" + table(between=";"),),
    "title.csv": ("Front door\n\n" + table(),),
    "details.csv": ("Device,ESP32,,,\nRate,100,,,\n" + table(),),
    "groups.csv": (inserted(0, ",acceleration,,,class"),),
    "fence.csv": (f"```csv\n{table()}```\n",),
    "units.csv": (inserted(1, "ms,LSB,LSB,LSB,"),),
    "other_units.csv": (inserted(1, "count,LSB,LSB,LSB,"),),
    "comment.csv": (inserted(9, "# door opened, by hand"),),
    "empty_rows.csv": (inserted(9, ",,,,") + ",,,,\n\n",),
    "header_twice.csv": (inserted(30, ",".join(HEAD)),),
    "cut_off.csv": (table() + "600,-12",),
    "last_comma.csv": (table(end=",\n"),),
    "upper.csv": (table([name.upper() for name in HEAD]),),
    "class_capitals.csv": (table().replace("knock", "Knock"),),
    "class_numbers.csv": (table().replace("knock", "1.0").replace("nothing", "0"),),
    "pandas_index.csv": (table(["", *HEAD], lambda row: [str(int(row[0]) // 10), *row]),),
    "counter.csv": (table(["n", *HEAD], lambda row: [str(int(row[0]) // 10), *row]),),
    "remarks.csv": (table([*HEAD, "remark"], lambda row: [*row, "fine"]),),
    "temperature.csv": (table([*HEAD, "temp"], lambda row: [*row, "21.5"]), XYZ),
    "reversed.csv": (table(HEAD[::-1], lambda row: row[::-1]), XYZ),
    "same_names.csv": (table(["ms", "acc", "acc", "acc", "truth"]),),
    "exponents.csv": (valued("{:.6e}".format),),
    "point_zero.csv": (valued("{:.1f}".format),),
    "minus_sign.csv": (table().replace("-", "\u2212"),),
    "thousands_spaces.csv": (valued(lambda n: f"{n:,}".replace(",", "\u00a0"), ";"),),
    "thousands_points.csv": (valued(lambda n: f"{n:,}".replace(",", "."), ";"), 'decimal=","'),
    "in_g.csv": (valued(lambda n: f"{n / 16384:.6f}"), IN_G),
    "decimal_commas.csv": (valued(lambda n: f"{n / 16384:.6f}".replace(".", ","), ";"), IN_G),
    "uptime.csv": (timed("ms", lambda ms: 86_400_000 + ms),),
    "millis.csv": (timed("millis", str),),
    "seconds.csv": (timed("Time (s)", lambda ms: ms / 1000),),
    "seconds_under_ms.csv": (timed("ms", lambda ms: ms / 1000), "time_unit=s"),
    "micros.csv": (timed("time_us", lambda ms: 1_700_000_000 + 1000 * ms),),
    "unix_s.csv": (timed("timestamp", lambda ms: f"{1_766_698_000 + ms / 1000:.3f}"),),
    "unix_ms.csv": (timed("timestamp", lambda ms: 1_766_698_000_000 + ms),),
    "unix_ns.csv": (timed("time", lambda ms: (1_766_698_000_000 + ms) * 10**6),),
    "iso.csv": (timed("time", lambda ms: clock(ms).isoformat(timespec="milliseconds") + "Z"),),
    "iso_with_zone.csv": (timed("datetime", lambda ms: f"{clock(ms)}+01:00"),),
    "past_midnight.csv": (timed("time", lambda ms: f"{clock(ms):%H:%M:%S.%f}"),),
    "whole_seconds.csv": (timed("time", lambda ms: f"{clock(ms):%H:%M:%S}"), AT_100),
    "named_time.csv": (timed("Zeit", str), "time=zeit"),
    "no_time.csv": (table(HEAD[1:], lambda row: row[1:]), AT_100),
}
READINGS_ALONE: dict[str, tuple[str, ...]] = {
    "no_names.csv": (logged("{0:.6f}, {1:.6f}, {2:.6f}\n", 16384), AT_100, IN_G),
    "edge_impulse.csv": ("timestamp,accX,accY,accZ\n" + logged("{ms},{0:.4f},{1:.4f},{2:.4f}\n", 1670.7), IN_MS2),
    "edge_impulse.json": (edge_impulse(), IN_MS2),
    "phyphox.csv": (phyphox(",", "."), IN_MS2),
    "phyphox_commas.csv": (phyphox(";", ","), IN_MS2),
    "phyphox_tabs.csv": (phyphox("\t", ","), IN_MS2, XYZ),
    "sensor_logger.csv": (
        "time,seconds_elapsed,z,y,x\n" + logged("1766698000{ms:03}000000,{s},{2},{1},{0}\n", 1670.7),
        IN_MS2,
    ),
    "plotter.txt": ("46,z:170\n" + logged("x:{0:g},y:{1:g},z:{2:g}\r\n"), AT_100),
    "monitor.txt": (logged("10:00:00.123 -> {0:g}\t{1:g}\t{2:g}\n"), AT_100),
    "blanks.txt": (logged("{0:g} {1:g} {2:g}\n"), AT_100),
    "booted.log": ("ets Jun  8 2016\nrst:0x1 (POWERON)\nax,ay,az\n" + logged("{0:g},{1:g},{2:g}\n"), AT_100),
    "esp_log.log": (logged("\x1b[0;32mI (312) imu: ms={ms} x={0:g} y={1:g} z={2:g}\x1b[0m\n"),),
    "teleplot.txt": (logged(">x:{0:g}\n>y:{1:g}\n>z:{2:g}\n"), AT_100),
    "two_sensors.txt": (
        logged("Acceleration X: {0:.4f}, Y: {1:.4f}, Z: {2:.4f} m/s^2\nRotation X: 1, Y: 2, Z: 3 rad/s\n\n", 1670.7),
        *(AT_100, IN_MS2, 'channels=["Acceleration X", "Acceleration Y", "Acceleration Z"]'),
    ),
}


@pytest.mark.parametrize("name", [*WITH_TRUTH, *READINGS_ALONE])
def test_every_form_gives_the_same_trace(name: str, tmp_path: Path) -> None:
    content, *options = {**WITH_TRUTH, **READINGS_ALONE}[name]
    [trace], _ = read_folder(tmp_path, {name: content}, *map(str, options))
    assert trace.ms.tolist() == list(range(0, 10 * COUNT, 10))
    assert trace.readings.tolist() == READINGS and trace.is_read.all()
    assert trace.truth.tolist() == ([0] * 20 + [1] * 10 + [0] * 30 if name in WITH_TRUTH else [NOBODY] * COUNT)


def test_parquet(tmp_path: Path) -> None:
    pa, parquet = pytest.importorskip("pyarrow"), pytest.importorskip("pyarrow.parquet")
    columns = dict(zip("xyz", map(list, zip(*READINGS, strict=True)), strict=True))
    times, said = [clock(10 * i) for i in range(COUNT)], [None] * (COUNT - 2) + ["knock", None]
    parquet.write_table(pa.table({"time": times, **columns, "label": said}), tmp_path / "made")
    [trace], _ = read_folder(tmp_path, {"0.parquet": (tmp_path / "made").read_bytes()})
    assert (trace.readings.tolist(), trace.ms[-1], trace.said[-3:].tolist()) == (READINGS, 590, [NOBODY, 1, NOBODY])


REFUSED: dict[str, tuple[str | bytes, ...]] = {
    "per unit: 16384 for readings in g": (valued(lambda n: f"{n / 16384:.6f}").replace("ms", "t_ms", 1),),
    "per unit: 1670.7 for readings in m/s2": (phyphox(",", "."),),
    "100% of its readings exceed 16 bits": (table(), IN_G),
    '100,000 Hz, but .* is 100; .* fleet.traces.time_unit = "s"': (timed("t_ms", lambda ms: ms / 1000),),
    "is sampled at 50 Hz, but fleet.front.rate_hz is 100": (timed("t_ms", lambda ms: 2 * ms),),
    "'time' goes up by 1 per row": (timed("time", lambda ms: ms // 10),),
    "have about the time of the one before": (timed("t_ms", lambda ms: ms // 50 * 50),),
    "time is '13/13/2026 10:00'": (timed("time", lambda ms: "13/13/2026 10:00"),),
    "has no time column": (table(HEAD[1:], lambda row: row[1:]),),
    r"has 2 channels \(x, y\)": (table(["t_ms", "x", "y", "GPIO0", "truth"]),),
    r"has 4 channels .*fleet.traces.channels = \[": (table([*HEAD, "temp"], lambda row: [*row, "21"]),),
    "has 2 columns 'truth'": (table([*HEAD, "Truth"], lambda row: [*row, "knock"]),),
    "has no column 'w'": (table(), 'channels=["x", "y", "w"]'),
    "has 2 entries, but fleet.front.channels is 3": (table(), "counts_per_unit=[1, 2]"),
    "1.200 may be 1200 or 1.200; .*fleet.traces.decimal": (valued(lambda n: f"{n:,}".replace(",", "."), ";"),),
    "0.csv:10: has 2 columns": (inserted(9, "75,3"),),
    "cannot be read": (gzip.compress(table().encode())[:-20],),
    "has no rows": ("",),
}


@pytest.mark.parametrize("says", REFUSED)
def test_what_is_ambiguous_or_wrong_is_refused(says: str, tmp_path: Path) -> None:
    content, *options = REFUSED[says]
    with pytest.raises(RunError, match=says):
        read_folder(tmp_path, {"0.csv": content}, *map(str, options))
