"""The notes below the table of `fleet try`."""

import pytest

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.scoring.score_table import score_notes
from tests.messages import mentions


@pytest.mark.parametrize(("limit", "accuracy", "notes"), [(0.9, 1.0, 1), (0.9, -1.0, 0), (0, 1.0, 0)])
def test_a_trial_says_when_the_held_out_accuracy_ignores_a_limit(limit, accuracy, notes, tmp_path):
    file = tmp_path / "fleet.toml"
    file.write_text('name = "f"\n[fleet]\nclasses = ["x", "y"]\nfeatures = 1\nranges = [[0, 1]]\nheld_out = 0.2\n')
    lines = score_notes(load_fleet(file, [f"fleet.unknown_below={limit}"]), [Score(told=1, accuracy=accuracy)])
    assert sum(mentions(line, "held-out", "fleet.unknown_below") for line in lines) == notes
