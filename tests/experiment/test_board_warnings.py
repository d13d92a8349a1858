"""What a run tells about boards that change its training, and about images that come as arrays."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.errors import ExperimentError
from tests.messages import mentions

pytestmark = pytest.mark.long

PIXELS = np.random.default_rng(0).integers(0, 256, (12, 16, 24, 3), np.uint8)
GRIDS = np.random.default_rng(1).integers(0, 2, (12, 2, 3))
DETECTOR = {"architecture": "fomo", "input": [16, 24, 3], "classes": 1, "width": 0.1}


def run(folder: Path, task: str = "classification", **sections: Any) -> gs.Run:
    experiment = {
        "experiment": {"nodes": 3, "rounds": 1},
        "data": {"set": "digits"},
        "model": [64, 100, 10],
        "train": {"task": task, "batch": 1, "local_steps": 1, "lr": 0.1},
        "policy": {"name": "dpsgd"},
        "topology": {"kind": "ring"},
    }
    return gs.run(experiment | sections, out=folder, show=False)


def detect(folder: Path, x: Any) -> gs.Run:
    return run(folder, "detection", data={"x": x, "y": GRIDS}, model=DETECTOR)


def test_the_record_and_the_report_name_frugal_groups(tmp_path: Path) -> None:
    run(tmp_path, boards=[{"nodes": 0}, {"ram": "80k"}])
    assert gs.load(tmp_path).warnings == ["boards[1]: for lack of memory on N4 with 80k of RAM, the method is 'frugal'"]
    assert "for lack of memory" in (tmp_path / "report.html").read_text()


def test_random_layers_that_no_node_trains_are_named(tmp_path: Path) -> None:
    (warning,) = run(tmp_path / "a", boards=[{"last_layers": 1}, {"nodes": "2", "last_layers": 1}]).warnings
    assert "no node trains the first 1 of 2 layers" in warning
    trained = run(tmp_path / "b", boards=[{"nodes": "0-1", "last_layers": 1}])
    assert not trained.warnings
    np.save(tmp_path / "w.npy", trained.weights(2))
    model = {"layers": [64, 100, 10], "weights": str(tmp_path / "w.npy")}
    assert not run(tmp_path / "c", boards=[{"last_layers": 1}], model=model).warnings


def test_nodes_without_a_group_are_named_if_they_need_more_than_an_n4(tmp_path: Path) -> None:
    (warning,) = run(tmp_path, boards=[{"nodes": 0, "module": "n16r8"}], model=[64, 400, 10]).warnings
    assert mentions(warning, "nodes 1-2", "N4", "too small")


def test_a_refusal_names_what_keeps_nodes_from_being_frugal(tmp_path: Path) -> None:
    with pytest.raises(ExperimentError, match='being frugal, set policy.name = "dpsgd"'):
        run(tmp_path, boards=[{"ram": "80k"}], policy={"name": "epidemic"})
    with pytest.raises(ExperimentError) as caught:
        run(tmp_path, boards=[{"ram": "80k", "frugal": False}], policy={"name": "epidemic"})
    assert "being frugal" not in str(caught.value)


def test_a_detector_sees_pixels_from_0_to_1_whatever_their_type(tmp_path: Path) -> None:
    of_bytes = detect(tmp_path / "bytes", PIXELS)
    assert np.array_equal(detect(tmp_path / "whole", PIXELS.astype(float)).weights(0), of_bytes.weights(0))
    assert np.allclose(detect(tmp_path / "fractions", PIXELS / 255).weights(0), of_bytes.weights(0), atol=1e-4)


@pytest.mark.parametrize("order", [(0, 3, 1, 2), (0, 2, 1, 3)])
def test_axes_in_another_order_are_refused(tmp_path: Path, order: tuple[int, ...]) -> None:
    with pytest.raises(ExperimentError) as caught:
        detect(tmp_path, PIXELS.transpose(order))
    assert mentions(str(caught.value), "model.input", "[16, 24, 3]", "scrambled")
