"""Run with `pytest`. Gossamer's docs/start/ci.md has more about testing fleets."""

from pathlib import Path

import gossamer

FLEET = Path(__file__).parents[1] / "fleet.toml"
MIN_ACCURACY = 0.85  # Initially ten points below the simulated accuracy.


def test_an_untaught_board_classifies_the_test_rows(tmp_path):
    untaught = gossamer.try_fleet(FLEET, out=tmp_path / "run").scores[-1]
    assert untaught.told == 0 and untaught.windows > 0
    assert untaught.right / untaught.windows >= MIN_ACCURACY
