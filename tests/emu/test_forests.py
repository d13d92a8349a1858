"""Forests in C predict the same on the emulated chip."""

from __future__ import annotations

import numpy as np
import pytest
from sklearn import datasets, ensemble

from gossamer.codegen.forests.check import Answers
from gossamer.codegen.forests.export import compile_source
from gossamer.codegen.forests.program import ForestSettings, Layout
from gossamer.codegen.forests.read import open_source
from gossamer.twin_emu.forest_check import check_on_chip

pytestmark = pytest.mark.long


@pytest.mark.parametrize("layout", [Layout.TABLE, Layout.CODE])
def test_same_as_here(layout: Layout, monkeypatch: pytest.MonkeyPatch) -> None:
    x, y = datasets.load_iris(return_X_y=True)
    model = ensemble.RandomForestClassifier(8, max_depth=4, random_state=0).fit(x, y)
    program = compile_source(open_source(model), ForestSettings(layout=layout))
    x = x[::8].astype(np.float32)
    x[0, :2] = np.nan
    found = check_on_chip(program, x)
    assert found.equal and "instructions" in found.lines[1]
    monkeypatch.setattr(
        "gossamer.twin_emu.forest_check.run_forest", lambda *_: Answers(np.zeros(0), 2 - model.predict(x))
    )
    assert not check_on_chip(program, x).equal


@pytest.mark.parametrize("depth", [4, 9])
def test_code_with_a_table(depth: int) -> None:
    x, y = datasets.load_digits(return_X_y=True)
    model = ensemble.RandomForestClassifier(6, max_depth=depth, random_state=0).fit(x[20:], y[20:])
    program = compile_source(open_source(model), ForestSettings())
    assert program.mixed and program.has_tally == (depth == 4)
    assert check_on_chip(program, x).equal
