"""The vector unit's layers of int8, on the interpreter and against tflite-micro."""

from __future__ import annotations

from functools import partial
from types import SimpleNamespace

import pytest

from gossamer.codegen.inspection import host
from gossamer.codegen.ir import Padding
from tests.emu import on_chip
from tests.emu import test_vector_layers as layers
from tests.emu import test_vector_sums as sums
from tests.emu.test_vector_sums import forms  # noqa: F401
from tests.tflite.as_on_chip import interpret, name_of, run_together
from tests.tflite.chains import Chain

pytestmark = pytest.mark.usefixtures("together")

CASES = [
    partial(layers.test_layers_have_the_bits_of_tflite_micro, 0),
    partial(layers.test_weights_of_four_bits),
    partial(layers.test_pools, "AVERAGE_POOL_2D"),
]


@pytest.mark.parametrize("case", CASES, ids=name_of)
def test_as_on_the_chip(case: partial[None], monkeypatch: pytest.MonkeyPatch) -> None:
    interpret(case, monkeypatch)


def test_depthwise_layers_of_one_pixel_and_of_eight_channels(monkeypatch: pytest.MonkeyPatch) -> None:
    streaming, narrow = Chain((1, 3, 3, 20)), Chain((1, 3, 4, 8))
    streaming.conv(None, 3, padding=Padding.VALID)
    streaming.conv(2)
    for taps in (1, 3, 2):
        narrow.conv(None, taps)
    monkeypatch.setattr(on_chip, "run_together", run_together)
    assert on_chip.agree([streaming.graph(), narrow.graph()], count=1) == {"": 5}


def test_a_lane_without_a_formula(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    def run(program, _board, inputs):
        return SimpleNamespace(outputs=[*map(host.build([program])[0].invoke, inputs)])

    compare = sums.assert_equal
    monkeypatch.setattr(sums, "time_model", run)
    monkeypatch.setattr(sums, "assert_equal", lambda graphs, inputs: compare(graphs, [x[:1] for x in inputs]))
    sums.test_a_lane_without_a_formula_in_any_layout(0, request.getfixturevalue("forms"), monkeypatch)
