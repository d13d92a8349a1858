"""In a real notebook a run shows curves, then its report; its rules may stand in the cell."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

CELL = """
import numpy as np
import gossamer as gs
from gossamer.rules import Rules, scratch, u16

class OnePeer(Rules):
    chosen = scratch(u16, 1)

    def share(self):
        self.choose(1, self.chosen)
        self.pack(1.0)
        self.send(self.chosen[0])

y = np.arange(60) % 2
gs.run({
    "experiment": {"nodes": 3, "rounds": 4},
    "data": {"x": np.stack([y, 1.0 - y], axis=1), "y": y},
    "model": [2, 2],
    "train": {"batch": 4, "local_steps": 2, "lr": 0.1},
    "policy": {"name": OnePeer},
    "topology": {"kind": "full"},
}, engine="numpy")
"""


@pytest.mark.slow
def test_a_cell_shows_curves_and_the_report(tmp_path: Path) -> None:
    nbformat: Any = pytest.importorskip("nbformat")
    nbclient: Any = pytest.importorskip("nbclient")
    pytest.importorskip("ipykernel")
    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(CELL)])
    nbclient.NotebookClient(notebook, timeout=300, resources={"metadata": {"path": str(tmp_path)}}).execute()
    curves, result = (output for output in notebook.cells[0].outputs if output.output_type != "stream")
    assert 'value="4" max="4"' in curves.data["text/html"] and "<polyline" in curves.data["text/html"]
    assert result.data["text/html"].startswith("<iframe sandbox") and "4 of 4 rounds" in result.data["text/plain"]
