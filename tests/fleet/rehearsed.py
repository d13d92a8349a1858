"""Write a small project whose boards rehearse training samples, without training anything."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

import numpy as np

from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.image.samples_file import dump_samples
from gossamer.fleet.image.trained_on import TrainedOn
from gossamer.fleet.image.weights_file import Given

NO_SAMPLES = 'model.samples=""'
SAMPLES = {"a": np.uint8([[1, 2, 3, 4], [11, 12, 13, 14]]), "b": np.uint8([[21, 22, 23, 24]])}
SCALING = np.float32([[128] * 4, [1] * 4])
_FLEET = """name = "f"
[model]
{model}
bursts = true
[fleet]
classes = ["a", "b"]
features = ["w", "x", "y", "z"]
scaling = "data"
"""


def write_project(folder: Path, samples: Mapping[str, np.ndarray] = SAMPLES) -> Given:
    """Write fleet.toml, weights.npz and samples.npz, and return what the second holds."""
    file = folder / "fleet.toml"
    file.write_text(_FLEET.format(model="layers = [4, 3, 2]"))
    given = Given.of_fleet(load_fleet(file), SCALING, np.linspace(-1, 1, 23, dtype=np.float32))
    given = replace(given, outlines={"a": np.full((4, 4), 128, np.uint8)}, trained_on=TrainedOn({"a": 40, "b": 7}))
    (folder / "weights.npz").write_bytes(given.dumps())
    (folder / "samples.npz").write_bytes(dump_samples(given, samples))
    file.write_text(_FLEET.format(model='weights = "weights.npz"\nsamples = "samples.npz"'))
    return given


def naming_weights(fleet: Fleet) -> Fleet:
    """Return a fleet whose image can be built with starting weights that are in no file."""
    model = fleet.rules.model.model_copy(update={"weights": "weights.npz"})
    return replace(fleet, rules=fleet.rules.model_copy(update={"model": model}), has_default_momentum=False)
