"""Simulate what the boards of a fleet reach on their tables alone, together and with all rows in one place."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from statistics import fmean
from tempfile import TemporaryDirectory

from gossamer._measuring.last_scores import common_scores
from gossamer._measuring.references import train_references
from gossamer._measuring.simulating import final_weights
from gossamer.errors import RunError
from gossamer.experiment import Fleet, Tables, dump, learning_tables, load_experiment


def preview(fleet: Fleet, tables: Sequence[Path], tests: Path, classes: int) -> dict[str, float]:
    """Return the mean accuracies `together`, `alone`, `pooled` and `constant` after one burst. Raises GossamerError.

    The tables have rows of so many `classes`. No C compiler is needed: for so short a run, numpy is faster than
    building the native engine.
    """
    from gossamer.models.prepare import prepare

    assert fleet.bursts is not None
    data = {"file": [str(path.absolute()) for path in tables], "test_file": str(tests.absolute())}
    options: Tables = {
        "experiment": {"name": "preview", "seed": fleet.own.seed, "nodes": len(tables), "rounds": fleet.bursts.rounds},
        "data": data | {"features": fleet.own.features, "partition": "groups", "validation": fleet.own.held_out},
        "topology": {"kind": "full"},
        **learning_tables(fleet.rules),
    }
    options["model"]["layers"][-1] = classes
    if not fleet.own.held_out:  # A burst weighs boards by their numbers of rows then, which nodes do not know.
        options["policy"]["success"] = "equal"
    with TemporaryDirectory(prefix="gossamer-") as folder:
        (file := Path(folder, "preview.toml")).write_text(dump(options), "utf-8", newline="\n")
        experiment = load_experiment(file)
    job = prepare(experiment)
    weights = final_weights(job, engine="numpy")
    together = fmean(common_scores(job, dict(enumerate(weights.T))).values())
    if isinstance(references := train_references(experiment, engine="numpy"), str):
        raise RunError(references, str(fleet.path))
    return references | {"together": together}
