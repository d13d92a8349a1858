"""Name the run folder in which a trial opens, and tell which trials cannot be opened."""

from __future__ import annotations

import hashlib
import re
from pathlib import Path
from typing import Final

from gossamer.errors import GossamerError
from gossamer.experiment import as_toml
from gossamer.experiment.named_files import with_files
from gossamer.experiment.public_rows import ARRAYS_PREFIX
from gossamer.results.recipes import RUNS
from gossamer.trials.combinations import Options, options_line
from gossamer.trials.file import Study, Trial
from gossamer.util.suggestions import did_you_mean, joined_advice, similar_names

_NAME_LETTERS: Final = 48
_LISTED: Final = 12


def run_folder(out: Path, trial: Trial) -> Path:
    """Return the run folder of a trial in a study's folder. It exists only once the trial has been opened."""
    case = trial.tuned_case or trial.case
    if trial.experiment.data.score_on == "validation":
        case = f"validation {case} {options_line(trial.setting)}"
    words = re.sub(r"[^A-Za-z0-9]+", "-", f"{case} {trial.where}")[:_NAME_LETTERS]
    # The digest leaves out the options that change only the modelled cost.
    values = with_files(trial.experiment, lambda path: Path(path).name).values()
    mark = hashlib.sha256(f"{trial.digest}{as_toml(values)}".encode()).hexdigest()[:8]
    return out / RUNS / f"{words.strip('-') or 'trial'}-seed{trial.seed}-{mark}"


def chosen_trial(study: Study, case: str, seed: int, situation: str | Options | None) -> Trial:
    """Find a trial. Its situation need not be named if it is the only one. Raises GossamerError."""
    trials = list(study.trials)
    if situation is None and len({trial.where for trial in trials}) == 1:
        situation = trials[0].where
    elif situation is not None and hasattr(situation, "items"):  # A row of pandas is no Mapping.
        values = dict(situation.items())  # ty: ignore[not-callable]
        situation = next((trial.where for trial in trials if trial.situation == values), str(values))
    for what, attribute, wanted in ("case", "case", case), ("grid point", "where", situation), ("seed", "seed", seed):
        choices = list(dict.fromkeys(getattr(trial, attribute) for trial in trials))
        if wanted not in choices:
            fix = f"choose one of {', '.join(map(repr, choices[:_LISTED]))}{', ...' if choices[_LISTED:] else ''}"
            if isinstance(wanted, str):
                fix = joined_advice(did_you_mean(similar_names(wanted, map(str, choices))), fix)
            problem = f"has several {what}s" if wanted is None else f"has no {what} {wanted!r}"
            raise GossamerError(problem, study.name, fix)
        trials = [trial for trial in trials if getattr(trial, attribute) == wanted]
    return trials[0]


def why_not_opened(trial: Trial, is_study_private: bool) -> str | None:
    """Say why a trial cannot be opened, or return None if it can. A study is private if any of its trials is."""
    experiment = trial.experiment
    if experiment.train.is_private and not experiment.train.dp_repeatable:
        return "its noise was secret, and is not stored"
    if trial.place != "sim" and experiment.experiment.pace == "free":
        return f"its nodes ran free on {trial.place}, whose timing is not stored"
    if is_study_private and (files := experiment.data.files):
        if ARRAYS_PREFIX in files[0]:
            return "a study with private training does not store samples that were given in Python"
        if not experiment.train.is_private:
            return "its run would store samples in the folder of a study with private training"
    return None
