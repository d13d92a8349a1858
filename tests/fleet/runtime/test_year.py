"""Boards that come and go, for a year, with frames lost and power cut: nobody falls silent for the others."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.image import build_fleet_image
from gossamer.native import CHECKED, FAST, FIRMWARE, core_sources, executable
from gossamer.native._build import fleet_sources
from tests.fleet.sensors import write_fleet

pytestmark = pytest.mark.long

HERE = Path(__file__).parent
FOLDERS = [f"-I{HERE.parents[1]}", *(f"-I{FIRMWARE / name}" for name in ("fleet", "fleet/include", "port/bare"))]


@pytest.mark.parametrize(
    ("rounds", "policy", "checked"),
    [(2600, "dpsgd", True), (300, "topk", True), pytest.param(280_000, "dpsgd", False, marks=pytest.mark.slow)],
)
def test_everybody_is_heard_for_as_long_as_it_goes_on(rounds: int, policy: str, checked: bool, tmp_path: Path) -> None:
    sets = ["fleet.round_every_s=900", f"policy.name={policy}", "policy.bits=8", "train.local_steps=4"]
    fleet = load_fleet(write_fleet(tmp_path / "fleet", 10, ()), sets)
    (tmp_path / "image").write_bytes(build_fleet_image(fleet))
    parts = fleet_sources(with_api=False)
    sources = [*core_sources(), *parts, FIRMWARE / "port/bare/gs_flash.c", HERE / "year.c"]
    program = executable("year", sources, (*(CHECKED if checked else FAST), *FOLDERS))
    done = subprocess.run([program, tmp_path / "image", str(rounds)], capture_output=True, text=True, timeout=600)
    assert (done.returncode, done.stderr) == (0, ""), done.stdout + done.stderr
    assert "right 7 of 7" in done.stdout
    print(done.stdout)
