"""Spread labels are kept only if validation agrees."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest

from gossamer.fitting.jobs import Jobs
from gossamer.fitting.labels import use_unlabelled
from gossamer.fitting.problem import Problem, Unlabelled
from gossamer.fitting.samples import Samples
from gossamer.fitting.space import Architecture
from gossamer.spec.nn import Shape
from tests.fit.conftest import Backwards


@pytest.mark.parametrize("follows_lines", [True, False])
def test_labels_spread_along_two_lines(follows_lines: bool, tmp_path: Path) -> None:
    """One line is labelled at its left end, the other at its right. The classes are the lines, or left and right."""
    x = np.array([(at, height) for height in (100, 156) for at in range(8, 248, 4)], np.uint8)
    y = (x[:, 1] > 128 if follows_lines else x[:, 0] > 128).astype(np.uint8)
    samples = Samples(x, y, 1 / 32, -4.0)
    free = Unlabelled(x[1:-1], [("0.csv", 1000 * row) for row in range(118)])
    parts = samples[np.array([0, 119])], samples, samples[:0]
    problem = Problem("lines", Architecture(Shape(1, 1, 2), 2), *parts, "by trace", 120, unlabelled=free)
    after, (verdict, moments) = use_unlabelled(problem, 1, Jobs(Backwards(), tmp_path))
    assert len(after.train) == (120 if follows_lines else 2)
    assert f"118 more windows were {'kept' if follows_lines else 'not kept'}" in verdict
    assert moments.count("0.csv at") == 5
