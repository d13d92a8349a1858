"""The example notebook runs in a real kernel."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

NOTEBOOK = Path(__file__).parents[2] / "examples/pytorch_study.ipynb"
RESULTS = """
import json
print(json.dumps({
    "in_table": float(study.table["accuracy"][study.table["seed"] < 3].min()),
    "opened": float(worst.final_accuracy.mean()),
    "node": float(worst.final_accuracy.min()),
    "in_pytorch": float(accuracy),
    "pruned_after": [len(trial.intermediate_values) for trial in pruned],
    "best": search.best_value,
    "tuned": sorted(search.best_params),
}))
"""


@pytest.mark.long
def test_it_ports_a_model_opens_a_trial_adds_a_seed_and_tunes(tmp_path):
    nbformat, nbclient, *_ = map(pytest.importorskip, ("nbformat", "nbclient", "ipykernel", "torch", "optuna"))
    notebook = nbformat.read(NOTEBOOK, 4)
    notebook.cells.append(nbformat.v4.new_code_cell(RESULTS))
    nbclient.NotebookClient(notebook, timeout=600, resources={"metadata": {"path": str(tmp_path)}}).execute()
    *texts, last = ("".join(one.get("text", "") for one in cell.get("outputs", ())) for cell in notebook.cells)
    printed, found = "".join(texts[2:]), json.loads(last)  # Importing Optuna warns of missing widgets.
    assert "4 runs, 0 of them cached" in printed
    assert "6 runs, 4 of them cached" in printed
    assert "Held fixed" not in printed
    assert "warning" not in printed.lower()
    assert found["opened"] == pytest.approx(found["in_table"])
    assert found["in_pytorch"] == pytest.approx(found["node"], abs=1 / 360)
    assert min(found["pruned_after"]) < 10
    assert (found["tuned"], found["best"] > 0.8) == (["lr", "ratio"], True)
