"""`--check` on a system for which tflite-micro has no build."""

from __future__ import annotations

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.codegen.inspection import litert, oracle
from gossamer.models import zoo
from tests.messages import mentions


def test_rounding_passes_and_a_wrong_result_does_not() -> None:
    right = [[np.array([-100, 0, 100], np.int8)], [np.array([50, -50, 0], np.int8)]]
    assert litert.compare(right, right) == (True, "0 of 6 elements differ")
    assert litert.compare([[right[0][0] + np.int8(2)], right[1]], right) == (True, "3 of 6 elements differ, by up to 2")
    assert not litert.compare(right[::-1], right)[0]
    assert not litert.compare([[np.float32([np.nan, 1])]], [[np.float32([0, 1])]])[0]


@pytest.mark.long
def test_the_check_names_its_reference_and_still_fails(monkeypatch, tmp_path, capsys) -> None:
    pytest.importorskip("ai_edge_litert")
    monkeypatch.setattr(oracle, "_HAS_BUILD", False)
    monkeypatch.setattr(oracle, "is_installed", lambda: False)
    words = ["codegen", str(zoo.get("digits_cnn").tflite), "--check", "--samples", "20", "-o", str(tmp_path)]
    assert main(words) == 0 and mentions(capsys.readouterr().out, "close to", "LiteRT", "x86-64 Linux")
    real = litert.run
    monkeypatch.setattr(litert, "run", lambda *given: [[np.roll(own[0], 1)] for own in real(*given)])
    assert main(words) == 1 and "far from" in capsys.readouterr().out
