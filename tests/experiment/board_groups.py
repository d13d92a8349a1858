"""Load the smallest experiment with groups of boards."""

from __future__ import annotations

from pathlib import Path

from gossamer.experiment import Experiment, load_experiment
from tests.experiment.minimal import MINIMAL


def load(folder: Path, boards: str, *overrides: str) -> Experiment:
    path = folder / "e.toml"
    path.write_text(MINIMAL + boards)
    return load_experiment(path, overrides)
