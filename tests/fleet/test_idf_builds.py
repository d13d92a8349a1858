"""Every starter links with a plain `idf.py build`, wherever ESP-IDF is installed."""

from __future__ import annotations

from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.fleet._flashing.idf import OLDEST, installed
from gossamer.fleet._flashing.program import Variant
from gossamer.starts import STARTS
from tests.fleet.device_bench import check_codec

pytestmark = pytest.mark.long


STARTERS = [(kind, None) for kind, start in STARTS.items() if "fleet" in start.commands[0]]
WITH_CODECS = ["esp32-s3-box-3", "m5stack-atom-echos3r"]
OTHER_BOARDS = [*(("words", board) for board in ("esp32-s3-devkitc-1", *WITH_CODECS)), ("camera", "m5stack-cores3")]


@pytest.mark.parametrize(("kind", "board"), [*STARTERS, *OTHER_BOARDS])
def test_a_starter_links_and_leaves_room_for_its_fleet(kind: str, board: str | None, tmp_path: Path) -> None:
    if not (found := [idf for idf in installed() if idf.version >= OLDEST]):
        pytest.skip("ESP-IDF is not installed")
    if board == "m5stack-cores3" and found[0].version < (5, 4):
        board = "esp32-s3-eye"  # A camera on the board's bus needs ESP-IDF 5.4.
    project = tmp_path / "mine"
    assert main(["new", str(project), "--from", kind, *(["--board", board] if board else [])]) == 0
    found[0].run(project, project / "out", ["build"], lambda done, total: None)
    program = Variant(project, project / "out").build(found[0], lambda done, total: None)
    assert program.table["identity"][0] == 0xF0000 and 100_000 < program.static_bytes < 300_000
    assert "warning" not in program.check_ram((project / "out/experiment.bin").read_bytes(), 0)
    if board in WITH_CODECS:
        check_codec(board, project / "managed_components/espressif__esp_codec_dev")
