"""Every starter, a test build, fleets at a broker and an experiment's node link, wherever ESP-IDF is installed."""

from __future__ import annotations

from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.hardware.hooked import build_hooked, hooked_variants
from gossamer.fleet.hardware.program import Variant, check_ram
from gossamer.hil import Port
from gossamer.hil.idf.contents import Board
from gossamer.hil.idf.idf import OLDEST, Idf, installed
from gossamer.hil.idf.node_program import Connection, variant_for
from gossamer.starters import STARTS
from tests.fleet.device_bench import check_codec
from tests.link_fakes import small_job

pytestmark = pytest.mark.long


STARTERS = [(kind, None) for kind, start in STARTS.items() if "flash" in start.commands[-1]]
WITH_CODECS = ["esp32-s3-box-3", "m5stack-atom-echos3r"]
OTHER_BOARDS = [*(("words", board) for board in ("esp32-s3-devkitc-1", *WITH_CODECS)), ("camera", "m5stack-cores3")]


@pytest.fixture
def idf() -> Idf:
    if not (found := [idf for idf in installed() if idf.version >= OLDEST]):
        pytest.skip("ESP-IDF is not installed")
    return found[0]


@pytest.mark.parametrize(("kind", "board"), [*STARTERS, *OTHER_BOARDS])
def test_a_starter_links_and_leaves_room_for_its_fleet(kind: str, board: str | None, idf: Idf, tmp_path: Path) -> None:
    if board == "m5stack-cores3" and idf.version < (5, 4):
        board = "esp32-s3-eye"  # A camera on the board's bus needs ESP-IDF 5.4.
    project = tmp_path / "mine"
    assert main(["new", str(project), "--from", kind, *(["--board", board] if board else [])]) == 0
    idf.run(project, project / "out", ["build"], lambda done, total: None)
    program = Variant(project, project / "out").build(idf, lambda done, total: None)
    assert program.table["identity"][0] == 0xF0000 and 100_000 < program.static_bytes < 300_000
    assert "warning" not in check_ram(program, (project / "out/experiment.bin").read_bytes(), 0)
    if board in WITH_CODECS:
        check_codec(board, project / "managed_components/espressif__esp_codec_dev")


def built_project(folder: Path, kind: str, *options: str) -> Path:
    """Create a starter and build its fleet."""
    project = folder / "mine"
    assert main(["new", str(project), "--from", kind, *options]) == 0
    assert main(["fleet", "build", str(project / STARTS[kind].file), "--out", str(project / "out")]) == 0
    return project


@pytest.mark.parametrize(
    ("kind", "board"),
    [("sensor", "esp32-s3-devkitc-1"), ("words", "m5stack-atom-echos3r"), ("words", "home-assistant-voice-pe")],
)
def test_a_fleet_at_a_broker_links(kind: str, board: str, idf: Idf, tmp_path: Path) -> None:
    """`words` is the largest program. One of its boards has a codec, and the other needs the most drivers."""
    project = built_project(tmp_path, kind, "--board", board)
    defaults = project / "sdkconfig.defaults"
    defaults.write_text(defaults.read_text().replace("CONFIG_GOSSAMER_RADIO=y", "CONFIG_GOSSAMER_RADIO=n"))
    variant = Variant(project, project / "out")
    program = variant.build(idf, lambda done, total: None)
    assert variant.settings()["GOSSAMER_RADIO"] == "n"
    # The room for the owner was calculated for the recommended version. With others, the program only has to link.
    owner_bytes = 30_000 if idf.version[:2] == (5, 5) else 0
    assert program.flash_bytes + owner_bytes <= program.room_bytes


def test_the_program_for_tests_on_boards_links(idf: Idf, tmp_path: Path) -> None:
    project = built_project(tmp_path, "sensor")
    image = (project / "out/experiment.bin").read_bytes()
    variants = hooked_variants("hil", load_fleet(project / "door.toml"), project / "main", image, [None])
    [built] = build_hooked(idf, variants, print)
    assert "warning" not in check_ram(built.program, image, 0)


@pytest.mark.parametrize(("connection", "psram_mb"), [("Wi-Fi", 8), ("UART", 0), ("USB", 0)])
def test_an_experiments_node_links(connection: Connection, psram_mb: int, idf: Idf, tmp_path: Path) -> None:
    job = small_job(tmp_path, nodes=2)
    variant = variant_for(job, 0, Board(Port("port"), "", "", 8, psram_mb, {}, {}, {}), connection, print)
    program = variant.build(job, idf, lambda done, total: None)
    assert program.table["identity"][0] == 0xF0000 and program.flash_bytes < program.room_bytes
