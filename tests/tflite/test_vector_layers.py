"""The vector unit's layers of int8, on the interpreter and against tflite-micro."""

from __future__ import annotations

from functools import partial

import pytest

from tests.emu import test_vector_layers as layers
from tests.tflite.as_on_chip import interpret, name_of

pytestmark = pytest.mark.usefixtures("together")

CASES = [
    partial(layers.test_layers_have_the_bits_of_tflite_micro, 0),
    partial(layers.test_weights_of_four_bits),
    partial(layers.test_transposed_convolutions),
    partial(layers.test_pools, "AVERAGE_POOL_2D"),
]


@pytest.mark.parametrize("case", CASES, ids=name_of)
def test_as_on_the_chip(case: partial[None], monkeypatch: pytest.MonkeyPatch) -> None:
    interpret(case, monkeypatch)
