"""Choose, keep and sum up the references of a study. They are no cases, and take no part in its ranking."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, replace
from pathlib import Path
from typing import Final

from pydantic import TypeAdapter

from gossamer.experiment.references import Training, without_sharing
from gossamer.results.corrections import Computed, corrections_since
from gossamer.results.references import REFERENCES, stored_references
from gossamer.trials.file import Trial
from gossamer.trials.results import as_csv
from gossamer.util.files import write_whole
from gossamer.util.statistics import Interval, one_interval

References = Sequence[tuple[Trial, Mapping[str, float]]]  # Each has the trial whose data and training it used.

REFERENCES_NOTE: Final = (
    "For comparison: centralized training on all nodes' samples, nodes that share nothing, and the best prediction "
    "that ignores the input. The first two take as many steps as the best case, with an optimizer, a learning rate "
    "and a weight decay that were chosen on validation samples."
)
_REVISION: Final = 3  # Raise it when references are trained differently, so that stored ones are not used.
_CORRECTED_UP_TO: Final = 7  # No stored references are older than this correction. Later ones change the key.


def reference_key(trial: Trial) -> str:
    """Name the references of a trial. Trials that differ only in how nodes share have the same ones."""
    alone = replace(trial, experiment=without_sharing(trial.experiment), place="sim", engine="auto")
    corrections = corrections_since(_CORRECTED_UP_TO, Computed(alone.experiment, alone.place))
    corrected = "".join(f"-{correction.revision}" for correction in corrections)
    return f"{alone.digest}-{'local' if trial.is_local else 'common'}-{_REVISION}{corrected}"


class ReferenceCache:
    """Keep references in a folder, with one file for each `reference_key`."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def load(self, key: str) -> dict[str, float]:
        """Return the scores that were found before; none if their file is missing or damaged."""
        try:
            return stored_references(json.loads((self._folder / f"{key}.json").read_bytes()))
        except OSError, ValueError:
            return {}

    def save(self, key: str, scores: Mapping[str, float]) -> None:
        """Keep scores, if the folder allows it. Otherwise they are trained again the next time."""
        self._write(f"{key}.json", scores)

    def load_training(self, key: str) -> Training | None:
        """Return the settings that were chosen before; None if their file is missing or damaged."""
        try:
            return TypeAdapter(Training).validate_json((self._folder / f"{key}-training.json").read_bytes())
        except OSError, ValueError:
            return None

    def save_training(self, key: str, training: Training) -> None:
        """Keep chosen settings, if the folder allows it."""
        self._write(f"{key}-training.json", asdict(training))

    def _write(self, name: str, values: Mapping[str, object]) -> None:
        with suppress(OSError):
            self._folder.mkdir(parents=True, exist_ok=True)
            write_whole(self._folder / name, json.dumps(values) + "\n")


def reference_intervals(references: References, where: str) -> dict[str, Interval]:
    """Return the means over seeds of a situation's references. One that some seeds lack is left out."""
    seeds = [scores for trial, scores in references if trial.where == where]
    known = [name for name in REFERENCES if seeds and all(name in scores for scores in seeds)]
    return {name: one_interval([scores[name] for scores in seeds]) for name in known}


def reference_means(references: References, where: str) -> dict[str, float]:
    """Return `reference_intervals` without the intervals."""
    return {name: value.mean for name, value in reference_intervals(references, where).items()}


def references_table(references: References) -> str:
    """Return the references as CSV, with one row per situation and seed."""
    rows = [
        {"case": trial.case, **trial.situation, "seed": trial.seed}
        | {name: scores.get(name, float("nan")) for name in REFERENCES}
        | {name: getattr(trial.experiment.train, name) for name in ("optimizer", "lr", "weight_decay")}
        for trial, scores in references
    ]
    return as_csv(rows)
