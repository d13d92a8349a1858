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


BEGINNING = """
import pickle, signal
import numpy as np
import gossamer as gs

y = np.arange(60) % 2
x = np.stack([y, 1.0 - y], axis=1)
experiment = {"experiment": {"nodes": 3, "rounds": 6}, "data": {"x": x, "y": y}, "model": [2, 2],
              "train": {"batch": 4, "local_steps": 2, "lr": 0.5}, "policy": "fedavg"}

def press_stop(view):
    if view.round == 3:
        signal.raise_signal(signal.SIGINT)
"""
CELLS = {
    "beginning": BEGINNING,
    "wrong": 'gs.run(experiment, set={"train.lr": -1})',
    "interrupted": 'gs.run(experiment, engine="numpy", callback=press_stop)',
    "between": 'gs.run({**experiment, "policy": "epidemic", "topology": "line"}, engine="numpy", show=False);',
    "predicted": 'run = gs.load("runs/notebook-sim-numpy"); run.rounds, bool((run.predict(x, 0) == y).all())',
    "pickled": "pickle.loads(pickle.dumps(run)).rounds",
    "resumed": 'run = gs.run(experiment, engine="numpy", resume=True, show=False); run.folder.name, run.rounds',
    "figure": "run.figure()",
    "help": "help(gs.run)",
}


@pytest.mark.long
def test_a_kernel_shows_short_errors_warnings_and_pictures(tmp_path: Path) -> None:
    nbformat: Any = pytest.importorskip("nbformat")
    nbclient: Any = pytest.importorskip("nbclient")
    pytest.importorskip("ipykernel")
    pytest.importorskip("matplotlib")
    notebook = nbformat.v4.new_notebook(cells=list(map(nbformat.v4.new_code_cell, CELLS.values())))
    resources = {"metadata": {"path": str(tmp_path)}}
    nbclient.NotebookClient(notebook, timeout=300, allow_errors=True, resources=resources).execute()
    last = {name: cell.outputs[-1] for name, cell in zip(CELLS, notebook.cells, strict=True) if cell.outputs}
    line, message = last["wrong"].traceback
    assert line.endswith(CELLS["wrong"]) and message.startswith("ExperimentError: set: train.lr: ")
    assert last["interrupted"].ename == "KeyboardInterrupt" and "4 of 6 rounds" in last["interrupted"].evalue
    assert "GossamerWarning" in last["between"].text
    shown = [last[name].data["text/plain"] for name in ("predicted", "pickled", "resumed")]
    assert shown == ["(4, True)", "4", "('notebook-sim-numpy', 6)"]
    assert last["figure"].data["image/png"].startswith("iVBORw0KGgo")  # The signature of PNG, in Base64.
    assert all(f'"{table}":' in last["help"].text for table in ("experiment", "data", "model", "train", "policy"))
