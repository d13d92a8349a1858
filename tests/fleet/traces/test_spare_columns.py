"""Recordings with more columns than channels: which are suggested, and sensors whose rows take turns."""

import json

import numpy as np
import pytest

from gossamer.errors import RunError
from gossamer.fleet.config.traces import TracesSection
from gossamer.fleet.traces.reading import Wanted, read_recording
from tests.messages import mentions

ROWS = 240
XYZ = ("x", "y", "z")


def read(folder, columns, **options):
    rows = zip(range(0, 5 * ROWS, 5), *columns.values(), strict=True)
    (folder / "0.csv").write_text("".join(",".join(map(str, row)) + "\n" for row in [("ms", *columns), *rows]))
    return read_recording(folder / "0.csv", Wanted(3, (), TracesSection(**options), is_lenient=True))


def noise(names, offset=0):
    draw = np.random.default_rng(1)
    return {name: offset + draw.integers(-20, 20, ROWS) for name in names}


@pytest.mark.parametrize(
    ("header", "suggested"),
    [
        ("setting,speed,x,y,z", "x,y,z"),
        ("gx,gy,gz,ax,ay,az", "ax,ay,az"),
        ("humidity,X_axis,Y_axis,Z_axis", "X_axis,Y_axis,Z_axis"),
        ("magX,magY,magZ,accX (g),accY (g),accZ (g)", "accX (g),accY (g),accZ (g)"),
        ("setting,axial,radial,tangential", "axial,radial,tangential"),
    ],
)
def test_the_suggested_channels_are_the_signal(header, suggested, tmp_path):
    with pytest.raises(RunError) as refused:
        read(tmp_path, noise(header.split(",")) | {"setting": [2] * ROWS})
    assert json.dumps(suggested.split(",")) in str(refused.value)


@pytest.mark.parametrize(
    ("name", "turns", "options"),
    [
        ("Sensor", "AG", {}),
        ("Sensor", "AGAGM", {"channels": XYZ}),
        ("device_id", "1" * 8 + "2" * 8, {"channels": XYZ}),
    ],
)
def test_sensors_that_take_turns_are_refused_until_one_is_chosen(name, turns, options, tmp_path):
    sensors = np.resize(list(turns), ROWS)
    columns = {name: sensors, **noise(XYZ)}
    with pytest.raises(RunError) as refused:
        read(tmp_path, columns, **options)
    assert f'fleet.traces.rows = {{ "{name}" = "{turns[0]}" }}' in str(refused.value)
    chosen = read(tmp_path, columns, rows={name: turns[0]})
    assert chosen.rows["readings"][:, 0].tolist() == columns["x"][sensors == turns[0]].tolist() and not chosen.notes


def test_a_column_of_another_name_gets_a_warning_only_if_the_readings_jump_with_it(tmp_path):
    tags = {"tag": np.resize(["p", "q"], ROWS)}
    mixed = read(tmp_path, tags | noise(XYZ, np.resize([0, 2000], ROWS)), channels=XYZ)
    assert mentions(mixed.notes[0], "'tag'", "fleet.traces.rows")
    assert not read(tmp_path, tags | noise(XYZ), channels=XYZ).notes


@pytest.mark.parametrize(("rows", "named"), [({"Sensor": "B"}, "A, G"), ({"Sensr": "A"}, "Sensor")])
def test_a_wrong_choice_is_told_what_the_file_has(rows, named, tmp_path):
    with pytest.raises(RunError, match=named):
        read(tmp_path, {"Sensor": np.resize(["A", "G"], ROWS), **noise(XYZ)}, rows=rows)
