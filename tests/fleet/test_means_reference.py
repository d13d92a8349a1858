"""The firmware computes SPEC.md 16.3 with the bits of the reference in numpy."""

from __future__ import annotations

import struct
import subprocess
from functools import cache
from pathlib import Path

import numpy as np
import pytest

from gossamer.native import FAST, FIRMWARE, core_sources, executable
from gossamer.spec._means import ClassMeans
from tests.fleet.sharing import House


@cache
def probe() -> Path:
    folders = [f"-I{FIRMWARE / name}" for name in ("fleet", "fleet/include", "port/bare")]
    return executable("coach", [*core_sources(), Path(__file__).with_name("coach_probe.c")], (*FAST, *folders))


def test_a_case_worked_out_by_hand() -> None:
    """Two classes of 25 samples lie one spread below and above the centre. The one sample is 2 above its mean."""
    means = ClassMeans.pool(2, 1, [(0, 20, b"\x5f"), (0, 5, b"\x62"), (1, 25, b"\xa0")])
    assert means.means.tolist() == [[96], [160]] and means.anchors.tolist() == [[-1], [1]]
    loss, gradient = means.objective(np.array([[-1], [2]], np.float32), np.array([[3]], np.float32), np.array([1]), 1)
    assert loss == (4 + 16 + 1) / 2 and gradient.ravel() == pytest.approx([-4 / 5, (8 + 1) / 5])
    assert means.classifier(None).tolist() == [-1, 1, -0.5, -0.5]


@pytest.mark.parametrize(
    ("classes", "features", "samples", "absent"), [(2, 1, 1, 0), (4, 12, 8, 1), (10, 96, 32, 4), (3, 5, 2, 3)]
)
def test_training_and_answering(classes: int, features: int, samples: int, absent: int) -> None:
    draw = np.random.default_rng(features)
    taught = draw.permutation(classes)[absent:]
    means = ClassMeans.pool(
        classes, features, [(label, draw.integers(1, 200), draw.bytes(features)) for label in taught]
    )
    rows, x = (draw.normal(0, 1, (count, features)).astype(np.float32) for count in (classes, samples))
    labels, biases = draw.integers(0, classes, samples, np.uint8), np.zeros(classes, np.float32)
    given = means.counts.astype("<u4"), means.means.astype(np.uint8), rows, biases, x, labels
    head = struct.pack("<3If", classes, features, samples, 0.7)
    found = subprocess.check_output([probe()], input=head + b"".join(part.tobytes() for part in given))
    loss, gradient = means.objective(rows, x, labels, 0.7)
    wanted = loss, gradient, biases, means.anchors, biases, means.classifier(rows), means.classifier(None)
    assert found == b"".join(part.tobytes() for part in wanted)


def test_an_untaught_board_pools_the_tallies_of_two_teachers(tmp_path: Path) -> None:
    house = House(tmp_path, "means", sanitize=False)
    house.on(0, 1, 2)
    house.run(1000)
    tallies = []
    for board, label, count in (0, 0, 3), (0, 1, 2), (1, 1, 3), (1, 3, 1):
        rows = [list(house.teach(board, label)[1]) for _ in range(count)]
        tallies.append((label, count, bytes(((count // 2 + np.sum(rows, 0)) // count).tolist())))
    house.run(9000)  # All tallies have been published, and the burst has not begun.
    assert house.state(2).weights == ClassMeans.pool(4, 12, tallies).classifier(None).tobytes()
    house.close()
