"""MobileNet and FOMO fit an N16R8 module, and have the same bits in the simulator, on the host and in the emulator."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossamer import preparing
from gossamer.experiment import load_experiment
from gossamer.job import Job
from gossamer.twin_emu import EmuPlace
from tests.conformance.test_equal import first_difference, prepare, run

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]

FOMO = Path(__file__).parents[2] / "examples" / "shapes_fomo.toml"
N16R8 = {"module": "n16r8"}


def mobilenet(folder: Path, images: int, tests: int, **train: int) -> Job:
    """Prepare Gist's MobileNet on two nodes, with random images of CIFAR-10's shape."""
    count = 2 * images + tests
    pixels = np.random.default_rng(1).integers(0, 256, (count, 32, 32, 3), np.uint8)
    np.savez(folder / "images.npz", x=pixels, y=np.arange(count) % 10)
    tables: dict[str, dict[str, Any]] = {
        "experiment": {"name": "mobilenet", "seed": 1, "nodes": 2, "rounds": 2, "eval_every": 2},
        "data": {"file": str(folder / "images.npz"), "test_max": tests, "test_fraction": tests / count},
        "model": {"architecture": "mobilenet_v1", "input": [32, 32, 3], "width": 0.5, "classes": 10, "init": "he"},
        "train": {"optimizer": "adam", "lr": 0.003, **train},
        "policy": {"name": "gist", "bits": 8, "sends": 1, "threshold": 1},
        "topology": {"kind": "full"},
        "boards": N16R8,
    }
    job = prepare(tables, folder)
    assert job.experiment.network.parameters == 74_250
    return job


def assert_equal_everywhere(job: Job, folder: Path) -> None:
    """Run two rounds in each place. Emulated node 0 restarts between them, from its checkpoint."""
    placement = job.placements[0]
    assert placement.fits and placement.psram_bytes > 0
    with EmuPlace(job, folder) as place:
        place.start(0)
        said = [text for text in place.lines[0].log.words() if text.startswith("memory: ")]
        emulated = [place.round(0)]
        place.restart(0)
        emulated.append(place.round(1))
    inside = placement.ram_bytes - placement.parts["node"]
    outside = f"{placement.psram_bytes} in PSRAM, {placement.parts['shard']} in flash"
    assert said == [f"memory: {inside} bytes in internal RAM, {outside}"]
    assert all(row["frames_received"] for row in emulated[1])
    for name in "native", "host":
        assert first_difference(run(job, name, folder), emulated) is None


def test_mobilenet_fits_with_a_thousand_images_per_node(tmp_path: Path) -> None:
    placement = mobilenet(tmp_path, 1000, 200, batch=50, local_steps=2).placements[0]
    assert placement.parts["shard"] > 3_000_000 and placement.fits


def test_mobilenet_has_the_same_bits_everywhere(tmp_path: Path) -> None:
    assert_equal_everywhere(mobilenet(tmp_path, 10, 2, batch=2, local_steps=1), tmp_path)


def test_fomo_fits_and_has_the_same_bits_everywhere(tmp_path: Path) -> None:
    assert preparing.prepare(load_experiment(FOMO, ["boards.module=n16r8"])).placements[0].fits
    smaller = ["experiment.nodes=2", "topology.kind=full", "data.test_fraction=0.98", "data.test_max=2"]
    shorter = ["experiment.rounds=2", "train.batch=2", "train.local_steps=1", "policy.bits=8"]
    experiment = load_experiment(FOMO, ["boards.module=n16r8", "boards.ram=100k", *smaller, *shorter])
    assert_equal_everywhere(preparing.prepare(experiment), tmp_path)
