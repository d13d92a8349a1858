"""Rows that are kept by columns read and record like a list of dictionaries."""

import json
import math

import numpy as np
import pytest

import gossamer as gs
from gossamer.record import read_run
from gossamer.util.rows import RowColumns, columns_of, has_column, json_lines, table_of
from tests.conformance.test_branching_models import tables

LISTED = [
    {"lr": 0.5, "loss": 0.25, "node": 0, "crcs": [1, 2], "present": True},
    {"lr": 0.5, "loss": float(np.float32(0.1)), "node": 1, "crcs": [3, 4_000_000_000], "present": True},
    {"lr": 0.5, "loss": math.inf, "node": 2, "crcs": [5, 6], "present": True},
]


@pytest.fixture
def rows():
    varying = {"node": np.arange(3), "crcs": np.uint32([row["crcs"] for row in LISTED])}
    return RowColumns(LISTED[0], varying | {"loss": np.float32([0.25, 0.1, np.inf])})


def test_they_read_like_a_list(rows):
    assert len(rows) == 3 and rows == LISTED and LISTED == rows and rows != LISTED[::-1]  # noqa: SIM300
    assert rows[-1] == LISTED[2] and rows[1:] == LISTED[1:] and repr(rows) == repr(LISTED)


def test_they_become_tables_and_lines_without_dictionaries(rows):
    assert table_of([rows, LISTED[::-1]], "node", np.int64).tolist() == [[0, 1, 2], [2, 1, 0]]
    assert table_of([rows], "lr").tolist() == [[0.5] * 3]
    assert has_column(rows, "lr") and not has_column(rows, "extra")
    assert json_lines(7, rows).decode().splitlines(keepends=True) == [
        '{"round":7,"node":0,"lr":0.5,"loss":0.25,"crcs":[1,2],"present":true}\n',
        '{"round":7,"node":1,"lr":0.5,"loss":0.10000000149011612,"crcs":[3,4000000000],"present":true}\n',
        '{"round":7,"node":2,"lr":0.5,"loss":null,"crcs":[5,6],"present":true}\n',
    ]
    assert json_lines(7, rows) == json_lines(7, LISTED) and columns_of(rows) is rows


def test_changes_to_a_row_count(rows):
    rows[0]["extra"] = {"mine": 1.0}
    rows[1]["lr"] = 2.0
    assert table_of([rows], "lr").tolist() == [[0.5, 2.0, 0.5]] and has_column(rows, "extra")
    assert ["extra" in json.loads(line) for line in json_lines(0, rows).splitlines()] == [True, False, False]
    assert "extra" not in LISTED[0]


@pytest.mark.parametrize("churn", [{}, {"leave": [{"node": 0, "from": 1, "to": 2}]}])
def test_both_engines_record_the_same(churn, tmp_path):
    experiment = {**tables(0), "model": {"layers": [64, 10]}, "link": {"loss": 0.1}, "churn": churn}
    experiment["experiment"] |= {"nodes": 5, "rounds": 3}
    native, reference = (gs.run(experiment, engine=name, out=tmp_path / name) for name in ("native", "numpy"))
    lines = [
        list(map(json.loads, (run.folder / "metrics.jsonl").read_bytes().splitlines())) for run in (native, reference)
    ]
    assert lines[0] == lines[1] and native.columns["frames_lost"].any()
    for run in reference, read_run(native.folder):
        np.testing.assert_equal(dict(native.columns), dict(run.columns))
        np.testing.assert_equal(native.tensor_crcs, run.tensor_crcs)
