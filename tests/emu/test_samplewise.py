"""Private training and the scores that follow training give the simulation's bits on the chip's processor."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from gossamer import toolchain
from gossamer.twin_emu.cycles.training import time_training
from tests.conformance.test_equal import first_difference, prepare, run
from tests.conformance.test_private_training import private
from tests.conformance.test_scores import scored
from tests.emu.test_place import all_rounds, started
from tests.torch_models import CNN, PERCEPTRON

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]


@pytest.mark.parametrize(
    "tables",
    [
        pytest.param(scored("hutchinson_weighted", PERCEPTRON), id="hutchinson"),
        pytest.param(scored("sample_fisher", CNN), id="sample_fisher"),
        pytest.param(private(), id="private"),
        pytest.param(private(model=CNN), id="private cnn"),
    ],
)
def test_equal_to_the_simulation(tables: dict[str, Any], tmp_path: Path) -> None:
    if "dp_noise" in tables["train"]:
        pytest.importorskip("dp_accounting")
    job = prepare(tables, tmp_path)
    expected = run(job, "numpy", tmp_path)
    with started(job, tmp_path) as place:
        assert first_difference(expected, all_rounds(place, 0, 2)) is None


def test_the_tuned_code_of_boards_trains_privately_as_the_portable_code_does(tmp_path: Path) -> None:
    pytest.importorskip("dp_accounting")
    job = prepare(private(), tmp_path)
    portable = time_training(job, (*toolchain.WIDE_LOADS, "-DGS_TUNED=0"), rounds=1)
    assert time_training(job, rounds=1).result == portable.result
