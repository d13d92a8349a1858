"""The main targets of docs/results/senses.md, on real recordings; benchmarks/senses.py measures them all."""

from __future__ import annotations

import runpy
from pathlib import Path

import pytest

from tests.outside import outside

pytestmark = pytest.mark.long


def measure(task: str, data: Path, models: Path, work: Path) -> dict[str, float]:
    benchmark = runpy.run_path(str(Path(__file__).parents[3] / "benchmarks/senses.py"))
    figures: dict[str, float] = benchmark["TASKS"][task](benchmark["Setting"](data, models, work / task))
    return figures


@pytest.mark.slow
def test_a_board_that_was_never_taught_finds_wake_words_and_ignores_talk(tmp_path: Path) -> None:
    models = outside("senses/models/speech_embedding_stream_int8.tflite").parent
    outside("senses/data/talk")
    found = measure("stream", outside("senses/data/wakewords").parent, models, tmp_path)
    assert found["% found, allowing 6 per hour"] >= 75 and found["false alarms per hour, allowing 6 per hour"] <= 6
    assert found["false alarms per hour without a limit"] > 1000
