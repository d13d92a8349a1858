"""The vector unit's other operators of int8, on the interpreter and against tflite-micro."""

from __future__ import annotations

from functools import partial

import pytest

from tests.emu import test_vector_layers as layers
from tests.emu import test_vector_normalization as normalization
from tests.emu import test_vector_operators as operators
from tests.tflite.as_on_chip import interpret, name_of

pytestmark = pytest.mark.usefixtures("together")

# Each with the sets of its inputs that are used.
CASES = {
    partial(layers.test_functions_of_two_values, "SUB"): slice(1),
    partial(layers.test_functions_of_two_values, "MUL"): slice(1),
    partial(layers.test_a_constant_for_every_pixel_of_few_channels): slice(1),
    partial(layers.test_ends_of_unsigned_bytes): slice(1),
    partial(normalization.test_normalizations_have_the_bits_of_tflite_micro, 0): slice(1),
    partial(operators.test_recurrent_layers, 0): slice(1),
    partial(operators.test_products_of_matrices, 0): slice(1),
    partial(operators.test_prelu_of_every_input, 0): slice(0, None, 100),
    partial(operators.test_long_moves, 0): slice(1),
    partial(operators.test_enlarging_by_whole_factors, 3): slice(1),
    partial(operators.test_quantizing_floats_at_every_tie): slice(2, 4),
}


@pytest.mark.parametrize("case", CASES, ids=name_of)
def test_as_on_the_chip(case: partial[None], monkeypatch: pytest.MonkeyPatch) -> None:
    interpret(case, monkeypatch, CASES[case])
