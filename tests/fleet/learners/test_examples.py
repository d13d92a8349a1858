"""The learner `examples` without a board: its arithmetic, its options, and what `fleet build` says about changes."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest
from sklearn.datasets import load_digits

from gossamer.errors import ExperimentError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.changes import compare
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import build_fleet_image
from gossamer.spec.constants import Block
from gossamer.spec.image import parse_image
from gossamer.spec.learners.examples import Examples, distance
from tests.fleet.sharing import LEARNERS

FLEET = LEARNERS["examples"]
NETWORK = FLEET.replace('kind = "examples"', "layers = [12, 4]")
SCALING = np.ones((2, 12), np.float32)


def digits() -> tuple[np.ndarray, np.ndarray]:
    x, y = load_digits(return_X_y=True)
    return np.clip(np.rint(32 * (x - x.mean(0)) / (x.std(0) + 1) + 128), 0, 255).astype(np.uint8), y.astype(np.uint8)


def scores(weights: np.ndarray, classes: int, features: np.ndarray) -> np.ndarray:
    return np.asarray((features / 32 - 4) @ weights[:-classes].reshape(classes, -1).T + weights[-classes:])


def test_the_layer_is_the_shrunk_discriminant_that_a_direct_solution_gives() -> None:
    features, labels = digits()
    x, y = features[:90] / 32 - 4, labels[:90]
    means = np.array([x[y == label].mean(0) for label in range(10)])
    covariance = ((x - means[y]).T @ (x - means[y]) + 50 * np.eye(64)) / (90 + 50)
    w = np.linalg.solve(covariance, means.T)
    exact = (features / 32 - 4) @ w - 0.5 * (means * w.T).sum(1)
    ours = scores(Examples(64, 10, 200).solve(features[:90], y), 10, features)
    assert np.abs((ours - ours[:, :1]) - (exact - exact[:, :1])).max() < 0.01 * np.ptp(exact)
    assert (ours.argmax(1) == labels).mean() > 0.75


def test_the_order_of_samples_changes_no_bit_and_a_class_without_samples_never_wins() -> None:
    features, labels = digits()
    taught = np.flatnonzero(labels[:200] % 3 == 1)
    learner = Examples(64, 10, 200)
    weights = learner.solve(features[taught], labels[taught])
    assert learner.solve(features[taught[::-1]], labels[taught[::-1]]).tobytes() == weights.tobytes()
    extremes = 255 * np.random.default_rng(0).integers(0, 2, (500, 64))
    assert set(scores(weights, 10, np.vstack([features, extremes])).argmax(1)) == {1, 4, 7}


def test_equal_samples_of_different_classes_leave_finite_weights() -> None:
    assert np.isfinite(Examples(3, 2, 4).solve(np.full((4, 3), 7, np.uint8), np.array([0, 1, 0, 1], np.uint8))).all()


def test_the_distance_is_one_less_the_cosine() -> None:
    samples = np.array([[130, 128], [134, 128]], np.uint8)
    windows = {(200, 128): 0, (128, 0): 1, (100, 128): 2, (131, 132): 0.4, (128, 128): 1}
    for window, expected in windows.items():
        assert distance(samples, np.array(window, np.uint8)) == pytest.approx(expected)


@pytest.mark.parametrize(
    ("override", "said"),
    [
        ("model.layers=[12, 4]", "model.layers: does not apply to the learner 'examples'; remove it"),
        ("train.lr=0.1", "train: does not apply to the learner 'examples'; remove the section"),
        ("fleet.held_out=0.5", "fleet.held_out: does not apply to the learner 'examples'"),
        ("fleet.keep=2000", "fleet.keep: is 2000; allowed at most 1024 samples of 12 features"),
        ("fleet.unknown_below=70", "fleet.unknown_below: "),
        ('fleet.classes=["lights"]', "has one class, which boards would answer to everything; set fleet.unknown_below"),
        ("model.kind=network", 'model.layers: is missing; add it, or set kind = "examples"'),
    ],
)
def test_a_wrong_option_is_named_with_its_fix(override: str, said: str, tmp_path: Path) -> None:
    (tmp_path / "fleet.toml").write_text(FLEET)
    with pytest.raises(ExperimentError) as caught:
        load_fleet(tmp_path / "fleet.toml", [override])
    assert said in str(caught.value)


def test_a_network_has_the_block_of_learners_only_with_a_limit(tmp_path: Path) -> None:
    (tmp_path / "fleet.toml").write_text(NETWORK)
    for overrides in [], ["fleet.unknown_below=0.5"]:
        image = build_fleet_image(load_fleet(tmp_path / "fleet.toml", overrides), scaling=SCALING)
        assert parse_image(image).blocks.get(Block.LEARNER) == (b"\0\0\0\0\0\0\0\x3f" if overrides else None)


@pytest.mark.parametrize(
    ("before", "overrides", "costs"),
    [
        (FLEET, ["fleet.unknown_below=0.6"], []),
        (FLEET, ['fleet.classes=["a", "b", "c", "d", "e"]'], ["do not hear boards with the old image"]),
        (FLEET, ["fleet.keep=150"], ["lose up to 50 samples of the fleet"]),
        (
            NETWORK,
            [],
            ["lose their weights", "because the learner changes", "learner is part of"],
        ),
    ],
)
def test_a_new_image_tells_what_it_costs(before: str, overrides: list[str], costs: list[str], tmp_path: Path) -> None:
    (tmp_path / "before.toml").write_text(before)
    (tmp_path / "after.toml").write_text(FLEET)
    old, new = load_fleet(tmp_path / "before.toml"), load_fleet(tmp_path / "after.toml", overrides)
    folder = FleetFolder(tmp_path, old, build_fleet_image(old, scaling=SCALING), 2)
    changes = compare(folder, new, build_fleet_image(new, scaling=SCALING))
    assert all(words in cost.sentence for words, cost in zip(costs, changes.costs, strict=True))
    assert changes.keeps_samples == ("lose" not in "".join(costs))
