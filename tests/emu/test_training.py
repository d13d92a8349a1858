"""Training on the emulated chip, with ee.ldf.128 and without: the specification's bits, in few instructions."""

from __future__ import annotations

from pathlib import Path

import pytest

from gossamer.cli._check import prepare
from gossamer.job import Job
from gossamer.spec.constants import PHASES
from gossamer.timing.calibration import BASE, CASES
from gossamer.toolchain import Image, Target, esp32s3
from gossamer.twin_emu import EmuPlace, node_image
from tests.conformance.test_equal import first_difference, run

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]

EXAMPLES = Path(__file__).parents[2] / "examples"
SMALL = (
    *("experiment.nodes=2", "experiment.rounds=1", 'topology.kind="full"', "train.local_steps=2"),
    *("data.test_fraction=0.01", "data.validation=0.01"),
)


def train(job: Job, folder: Path, wide_loads: bool) -> int:
    """Hold a round against the numpy engine; return the instructions of a node's training."""
    with EmuPlace(job, folder, counted=True, wide_loads=wide_loads) as place:
        place.start(0)
        rows = place.round(0)
    assert first_difference(run(job, "numpy", folder), [rows]) is None
    return rows[0]["ticks"][PHASES.index("train")]


@pytest.mark.parametrize("wide_loads", [False, True])
@pytest.mark.parametrize("name", ["dense odd", "dense two", "dense float odd", "conv odd", "conv deep", "conv groups"])
def test_rows_may_begin_anywhere(name: str, wide_loads: bool, tmp_path: Path) -> None:
    few = "data.test_fraction=0.95", "data.test_max=18", "data.validation=0.1"  # Counted nodes have a slow line.
    train(prepare(BASE, [*CASES[name], *SMALL, *few], quiet=True), tmp_path, wide_loads)


@pytest.mark.parametrize(
    ("name", "wide_loads", "most"),
    [
        ("digits_gist", False, 805_000),
        ("digits_gist", True, 705_000),
        ("digits_cnn", False, 10_550_000),
        ("digits_cnn", True, 9_400_000),
    ],
)
def test_two_steps_of_the_examples_take_few_instructions(
    name: str, wide_loads: bool, most: int, tmp_path: Path
) -> None:
    assert train(prepare(EXAMPLES / f"{name}.toml", SMALL, quiet=True), tmp_path, wide_loads) < most


def has_wide_loads(image: Image) -> bool:
    """Look for `ee.ldf.128.ip f3, f2, f1, f0, aN, 16`."""
    code = image.elf.read_bytes()
    return any((0x8109110E | register << 4).to_bytes(4, "little") in code for register in range(16))


def test_programs_for_boards_have_wide_loads_and_those_for_emulators_none() -> None:
    assert has_wide_loads(esp32s3.build_node()) and has_wide_loads(esp32s3.build_selftest())
    assert not has_wide_loads(node_image()) and not has_wide_loads(esp32s3.build_node(target=Target.QEMU))
