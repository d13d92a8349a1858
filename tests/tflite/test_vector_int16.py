"""Transposed convolutions, means and int16 of the vector unit, on the interpreter and against tflite-micro."""

from __future__ import annotations

from functools import partial

import pytest

from tests.emu import test_vector_int16 as int16
from tests.emu import test_vector_layers as layers
from tests.emu import test_vector_signal as signal
from tests.tflite.as_on_chip import interpret, name_of

pytestmark = pytest.mark.usefixtures("together")

CASES = [
    partial(layers.test_transposed_convolutions),
    partial(layers.test_means_and_whole_images),
    partial(int16.test_layers_have_the_bits_of_tflite_micro, 0),
    partial(int16.test_functions_of_values_have_the_bits_of_tflite_micro, 0),
    partial(signal.test_windows_and_scales),
    partial(signal.test_energies_and_filters),
    partial(signal.test_routines_serve_windowed_registers),
]


@pytest.mark.parametrize("case", CASES, ids=name_of)
def test_as_on_the_chip(case: partial[None], monkeypatch: pytest.MonkeyPatch) -> None:
    interpret(case, monkeypatch)
