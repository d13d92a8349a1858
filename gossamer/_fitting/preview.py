"""Simulate what the boards of a fleet reach on their tables, and compare that with a random forest."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer._measuring.last_scores import common_scores
from gossamer._measuring.references import train_references
from gossamer._measuring.simulating import final_weights
from gossamer.errors import RunError
from gossamer.experiment import Experiment, Fleet, Tables, dump, learning_tables, load_experiment
from gossamer.fleet import BYTES_PER_UNIT, Given, air_ms, burst_length, row_checksum, row_scaling
from gossamer.spec.nn import F32

_TREES: Final = 30
_COVERED: Final = 0.995
_REACH_MARGIN: Final = 1.25
_REACH_MIN: Final = 4  # A byte holds so many standard deviations to either side.
_SPREADS_MAX: Final = 16
_NUMPY_STEPS_MAX: Final = 2000  # For a shorter run, numpy is faster than building the native engine.

Rows = tuple[F32, NDArray[np.uint8]]  # Features [n, F] in their own units, and positions in `fleet.classes` [n].


@dataclass(frozen=True, eq=False)
class Preview:
    """The accuracies `together`, `alone`, `pooled`, `forest` and `constant`, and two of the models."""

    scores: dict[str, float]
    together: Given
    reach: float  # A value of `fleet.unknown_beyond` that covers the tables.
    forest: Any  # It is scikit-learn's classifier.


def preview(fleet: Fleet, boards: Sequence[Rows], tests: Rows) -> Preview:
    """Train for one burst on the rows as boards store them. No C compiler is needed. Raises GossamerError."""
    from gossamer.models.prepare import prepare

    scaling = np.array(row_scaling(fleet, lambda note: None))
    x, y = map(np.concatenate, zip(*boards, tests, strict=True))
    owners = np.repeat(np.arange(len(boards) + 1), [len(labels) for _, labels in (*boards, tests)])
    is_test = owners == len(boards)
    steps = np.clip(np.rint((x - scaling[0]) * scaling[1]), -128, 127)
    present = np.unique(y)
    distances = _distances(x, scaling)
    reach = _reach(distances, y)
    is_unknown = is_test & (distances > reach)  # Boards give these rows no class, whatever the network says.
    columns = {"x": steps / BYTES_PER_UNIT, "y": y, "board": owners % len(boards), "test": is_test}
    arrays: dict[str, Any] = {name: column[~is_unknown] for name, column in columns.items()}
    with TemporaryDirectory(prefix="gossamer-") as folder:
        np.savez(Path(folder, "rows.npz"), **arrays)
        rounds = burst_length(fleet, air_ms(fleet), int((~is_test).sum()), len(boards)).rounds
        experiment = _experiment(fleet, Path(folder), len(boards), len(present), rounds)
        job = prepare(experiment)
        all_steps = experiment.experiment.rounds * int(job.local_steps.sum())
        engine = "numpy" if all_steps <= _NUMPY_STEPS_MAX else None
        # After a burst, all boards take the weights of the teacher with the most rows.
        weights = final_weights(job, engine=engine)[:, np.argmax([len(shard) for shard in job.shards])]
        if isinstance(scores := train_references(experiment, engine=engine), str):
            raise RunError(scores, str(fleet.path))
    names = np.array(fleet.own.classes)
    forest = _forest().fit(x[~is_test], names[y[~is_test]])
    scores["together"] = common_scores(job, {0: weights})[0]
    known_share = 1 - float(is_unknown[is_test].mean())
    scores = {name: score * known_share for name, score in scores.items()}
    scores["constant"] = float(np.bincount(y[is_test]).max() / is_test.sum())
    scores["forest"] = float(forest.score(x[is_test], names[y[is_test]]))
    rows = frozenset(map(row_checksum, x[~is_test], names[y[~is_test]]))
    given = replace(Given.of_fleet(fleet, scaling, weights), rows=rows, is_from_tables=True)
    given = given.with_outlines((steps[~is_test] + 128).astype(np.uint8), names[y[~is_test]])
    model = given.model | {"layers": [*given.model["layers"][:-1], len(present)]}
    return Preview(scores, replace(given, model=model, classes=tuple(names[present].tolist())), reach, forest)


def _distances(x: F32, scaling: F32) -> F32:
    """Return each row's distance from the mean, which boards compare with `fleet.unknown_beyond` (SPEC.md 15.25)."""
    spreads = np.minimum(np.abs((x - scaling[0]) * scaling[1] / BYTES_PER_UNIT), _SPREADS_MAX)
    distances: F32 = np.sqrt(np.square(spreads).mean(axis=1))
    return distances


def _reach(distances: F32, y: NDArray[np.uint8]) -> float:
    """Go beyond the class that lies farthest out, such as a rare fault, but ignore glitches."""
    farthest = max(np.quantile(distances[y == label], _COVERED, method="higher") for label in np.unique(y))
    return float(np.clip(np.ceil(_REACH_MARGIN * farthest), _REACH_MIN, _SPREADS_MAX))


def _experiment(fleet: Fleet, folder: Path, boards: int, classes: int, rounds: int) -> Experiment:
    data = {"file": "rows.npz", "split": "test", "group": "board", "partition": "nodes", "scaling": "none"}
    options: Tables = {
        "experiment": {
            "name": "preview",
            "seed": fleet.own.seed,
            "nodes": boards,
            "rounds": rounds,
            "eval_every": rounds,
        },
        "data": data | {"validation": fleet.own.held_out},
        "topology": {"kind": "full"},
        **learning_tables(fleet.rules),
    }
    options["model"]["layers"][-1] = classes
    if not fleet.own.held_out:  # A burst weighs boards by their numbers of rows then, which nodes do not know.
        options["policy"]["success"] = "equal"
    (file := folder / "preview.toml").write_text(dump(options), "utf-8", newline="\n")
    return load_experiment(file)


def _forest() -> Any:
    from sklearn.ensemble import RandomForestClassifier  # This import takes a second.

    return RandomForestClassifier(_TREES, random_state=0)
