"""Compare the front ends `motion` and `impact` on real accelerometer recordings, with and without random rotations.

Run: python benchmarks/mounting.py DATA [--draws 8]

DATA is that of benchmarks/senses.py. The discriminant of the learner `examples` is solved in numpy from 20 windows
per class of one group, and scored on each other group. A group is a person who does seven shoulder exercises with the
right arm, or a quarter of the recordings of a ceiling fan in eight states. The fan and the first four people helped to
choose the features of `impact`, so only the last three people are used. docs/fleets/front-ends.md has the results.
"""

from __future__ import annotations

import argparse
from collections.abc import Sequence
from pathlib import Path

import numpy as np
from knocks import WINDOW_READINGS, random_rotation
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from gossamer.fleet.image.image import FEATURE_OFFSET, FEATURE_SCALE
from gossamer.fleet.image.recordings import scaling_for_spread
from gossamer.spec.constants import Front
from gossamer.spec.front import features, to_bytes
from gossamer.spec.learners.examples import Examples

Group = list[NDArray[np.int16]]  # The windows [n, readings, 3] of each class.
TAUGHT = 20


def exercises(data: Path) -> list[Group]:
    """Return the accelerometer's windows of each person."""
    people = [np.load(path) for path in sorted(data.glob("exercises/*.npz"))[4:]]
    return [
        [
            sliding_window_view(person[name][:, :3], (WINDOW_READINGS, 3))[:: WINDOW_READINGS // 2, 0]
            for name in sorted(person)
            if name.endswith("right")
        ]
        for person in people
    ]


def fan(data: Path) -> list[Group]:
    """Return the windows of each quarter of the recordings."""
    states = [np.array_split(seconds[:, :WINDOW_READINGS], 4) for seconds in np.load(data / "fan/fan.npz").values()]
    return [list(quarter) for quarter in zip(*states, strict=True)]


def accuracy(groups: Sequence[Group], kind: Front, seed: int, *, is_rotated: bool) -> float:
    """Return the mean share of right windows over all pairs of a teacher and another group."""
    draw = np.random.default_rng(seed)
    classes = len(groups[0])
    labels = [np.repeat(np.arange(classes, dtype=np.uint8), [len(windows) for windows in group]) for group in groups]
    unscaled = []
    for group in groups:
        rotation = random_rotation(draw)  # It is always drawn, so that the same windows are taught in both cases.
        windows = np.concatenate(group)
        unscaled.append(features(kind, np.rint(windows @ rotation).astype(np.int16) if is_rotated else windows)[0])
    together = np.concatenate(unscaled)
    samples = [to_bytes(rows, *scaling_for_spread(together.mean(0), together.std(0))) for rows in unscaled]
    learner = Examples(features=together.shape[1], classes=classes, keep=TAUGHT * classes)
    shares = []
    for teacher, truth in enumerate(labels):
        taught = np.concatenate([draw.permutation(np.flatnonzero(truth == label))[:TAUGHT] for label in range(classes)])
        weights, biases = np.split(learner.solve(samples[teacher][taught], truth[taught]), [-classes])
        for other in range(len(groups)):
            if other != teacher:
                logits = (samples[other] * FEATURE_SCALE + FEATURE_OFFSET) @ weights.reshape(classes, -1).T + biases
                shares.append(np.mean(logits.argmax(1) == labels[other]))
    return float(np.mean(shares))


def main() -> None:
    """Print the accuracy of each front end on each task."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("data", type=Path, nargs="?")
    parser.add_argument("--draws", type=int, default=8)
    options = parser.parse_args()
    if options.data is None:
        print("skipped: name the folder of the recordings (see --help)")
        return
    for task in (exercises, fan):
        groups = task(options.data)
        for kind in (Front.MOTION, Front.IMPACT):
            recorded, rotated = (
                np.mean([accuracy(groups, kind, seed, is_rotated=is_rotated) for seed in range(options.draws)])
                for is_rotated in (False, True)
            )
            print(f"{task.__name__}, {kind.name.lower()}: {recorded:.1%} as recorded, {rotated:.1%} rotated")


if __name__ == "__main__":
    main()
