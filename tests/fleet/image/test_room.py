"""The limits for RAM warn of what did not start under ESP-IDF 5.5.4, and refuse nothing that was accepted before."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from gossamer.experiment import NodeLink
from gossamer.experiment.free_memory import BLOCK_BYTES_WITH_WIFI
from gossamer.fleet.folder.releases.review import review
from gossamer.fleet.folder.releases.store import Store
from gossamer.fleet.hardware.program import check_ram
from gossamer.fleet.image.memory import board_sizes
from gossamer.hil.idf.program import Program
from gossamer.native import FIRMWARE
from gossamer.runs.profiles import write_module_files
from tests.fleet.releasing import build
from tests.fleet.sensors import write_fleet
from tests.link_fakes import small_job

TIGHT = "model.layers=[17, 530, 2]"


@pytest.mark.parametrize(("module", "warns"), [(None, True), ("n8", True), ("n8r2", False)])
def test_a_fleet_above_the_largest_block_gets_a_warning_or_psram(
    module: str | None, warns: bool, tmp_path: Path
) -> None:
    file = write_fleet(tmp_path / "fleet", 10, ())
    said = build(file, tmp_path / "out", TIGHT, *[f"boards.module={module}"] * bool(module))
    (line,) = [line for line in said.splitlines() if "a board needs" in line]
    assert 184_096 < int(re.findall(r"needs ([\d,]+)", line)[0].replace(",", "")) < 211_000
    assert (line.startswith("warning"), "180,000" in line, "its PSRAM" in line) == (warns, warns, not warns)


def test_a_fleet_that_fits_only_without_tls_is_told(tmp_path: Path) -> None:
    file = write_fleet(tmp_path / "fleet", 10, ())
    said = build(file, tmp_path / "out", "model.layers=[17, 460, 2]")
    (line,) = [line for line in said.splitlines() if "a board needs" in line]
    assert "with TLS, only about 165,000" in line and not line.startswith("warning"), line


@pytest.mark.parametrize(("link", "warns"), [(None, False), ("MQTT", False), ("MQTT with TLS", True)])
def test_a_linked_program_is_checked_with_its_link(link: NodeLink | None, warns: bool, tmp_path: Path) -> None:
    """The largest block leaves 5,000 bytes to spare, but TLS and a full outbox need more."""
    build(write_fleet(tmp_path / "fleet", 10, ()), tmp_path / "out")
    image = (tmp_path / "out/experiment.bin").read_bytes()
    program = Program({}, {}, 0, 0, 315_000 - board_sizes(image)[0], uses_psram=False)
    assert check_ram(program, image, 0, link).startswith("warning") == warns


@pytest.mark.long
def test_such_a_release_is_still_sent(tmp_path: Path) -> None:
    file = write_fleet(tmp_path / "fleet", 10, ())
    build(file, tmp_path / "out")
    build(file, tmp_path / "out", TIGHT)
    store = Store(tmp_path / "out")
    assert review(store, *store.releases.values()).kept == ["samples"]


@pytest.mark.parametrize(("units", "limit"), [(90, None), (135, "145,000"), (160, "173,000"), (225, "260,000")])
def test_a_node_above_the_largest_block_gets_a_warning(units: int, limit: str | None, tmp_path: Path) -> None:
    sections = {"policy": {"frames": "joined"}, "boards": {"module": "n4", "frugal": False}}
    job = small_job(tmp_path, nodes=2, model={"layers": [64, units, 10]}, **sections)
    warnings = [line for line in map(str, write_module_files(job, tmp_path)) if line.startswith("warning")]
    assert [limit in line for line in warnings] == [True] * bool(limit)


def test_the_esphome_component_has_the_same_limit() -> None:
    """It cannot import Gossamer."""
    source = (FIRMWARE / "port/esphome/components/gossamer_base/_bundle.py").read_text("utf-8")
    assert f"_BLOCK_BYTES: Final = {BLOCK_BYTES_WITH_WIFI:_} " in source
