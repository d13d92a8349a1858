"""Every starter links with a plain `idf.py build`, wherever ESP-IDF is installed."""

from __future__ import annotations

from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.fleet._flashing.idf import OLDEST, installed
from gossamer.fleet._flashing.program import Variant
from gossamer.starts import STARTS

pytestmark = pytest.mark.long


@pytest.mark.parametrize("kind", [kind for kind, start in STARTS.items() if "fleet" in start.commands[0]])
def test_a_starter_links_and_leaves_room_for_its_fleet(kind: str, tmp_path: Path) -> None:
    if not (found := [idf for idf in installed() if idf.version >= OLDEST]):
        pytest.skip("ESP-IDF is not installed")
    project = tmp_path / "mine"
    assert main(["new", str(project), "--from", kind]) == 0
    found[0].run(project, project / "out", ["build"], lambda done, total: None)
    program = Variant(project, project / "out").build(found[0], lambda done, total: None)
    assert program.table["identity"][0] == 0xF0000 and 100_000 < program.static_bytes < 300_000
    assert "warning" not in program.check_ram((project / "out/experiment.bin").read_bytes(), 0)
