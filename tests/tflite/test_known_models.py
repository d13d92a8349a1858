"""Models that people run on microcontrollers, as they are: the C code against tflite-micro."""

from __future__ import annotations

import pytest

from gossamer.codegen.export import compile_file
from gossamer.codegen.inspection import oracle
from gossamer.codegen.inspection.check import check, random_inputs
from gossamer.codegen.program import Settings
from tests.outside import outside

pytestmark = pytest.mark.long

LONG = pytest.param("person_detect", marks=pytest.mark.slow)
INT8 = ["keyword_int16_ends", "knock_uint8_ends", "lstm_uint8_ends", LONG, "voice_activity", "wake_hey_jarvis"]
NAMES = [*INT8, "audio_features_int8", "magic_wand_float32", "mnist_cnn_float32", "sine_float32"]


@pytest.mark.slow(after=3)
@pytest.mark.parametrize("name", NAMES)
def test_equal_to_tflite_micro(name: str) -> None:
    path = outside(f"models/{name}.tflite")
    outcome = check(path, Settings(), samples=6)
    assert outcome.equal, outcome.lines


@pytest.mark.slow(after=3)
@pytest.mark.parametrize("name", [*NAMES, "kws", "vww96"])
def test_never_more_memory_than_tflite_micro(name: str) -> None:
    """Input and output are counted on both sides."""
    path = outside(f"models/{name}.tflite")
    program = compile_file(path, Settings())
    judge = oracle.run(path.read_bytes(), random_inputs(program.graph, 1))
    assert program.ends is not None and program.ends.size_bytes <= judge.arena_bytes
