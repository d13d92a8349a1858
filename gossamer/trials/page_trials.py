"""List the trials on a study's page, each with its settings, its result, its curves, and the way to open it.

A chart in SVG for each trial would make the page too large. So the page has only the numbers, and `trials.js` draws
them when a trial is unfolded.
"""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass
from html import escape
from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.report import for_script, score_writer, size, thinned, thinning_step
from gossamer.results.extra_columns import node_means
from gossamer.trials.combinations import options_line
from gossamer.trials.description import Description
from gossamer.trials.file import Trial
from gossamer.trials.report import TrialKey, trial_key
from gossamer.trials.results import Outcome
from gossamer.trials.trial_names import run_folder, why_not_opened

_POINTS_ALL: Final = 40_000  # of all trials together; each takes about 22 bytes
_POINTS_LEAST: Final = 20  # of one trial
_POINTS_MOST: Final = 1000
_DIGITS: Final = 4
_SETTING_LETTERS: Final = 120
_FOLDERS: Final = re.compile(r'(?<=")(?:/|[A-Za-z]:[/\\])[^"]*[/\\]')  # of an absolute path in a string of TOML
_NOTE: Final = (
    "Select a trial to see its curves, and how to open it as a run. Enter the commands in the folder of the study's "
    "results. In Python, <code>study</code> is what <code>gossamer.study</code> returns."
)


@dataclass(frozen=True)
class _Result:
    """What the page shows of a finished trial."""

    cells: str
    opening: str
    curves: NDArray[np.float32]  # The mean, worst and best score and the training loss, [4, R].


class TrialList:
    """Write the list. What it shows of a finished trial is kept from one page to the next."""

    def __init__(self) -> None:
        self._results: dict[TrialKey, _Result] = {}

    def section(self, description: Description) -> str:
        """Return the list; nothing while it is not known which settings the trials will have."""
        study = description.study
        if study.validation or not study.trials:
            return ""
        outcomes = {trial_key(trial): outcome for trial, outcome in description.found}
        failed = {trial_key(trial) for trial, _ in description.failures}
        shared, settings = _settings(study.trials)
        has_situations = len({trial.where for trial in study.trials}) > 1
        is_private = any(trial.experiment.train.is_private for trial in study.trials)
        points = min(max(_POINTS_ALL // len(study.trials), _POINTS_LEAST), _POINTS_MOST)
        rows = []
        for number, (trial, setting) in enumerate(zip(study.trials, settings, strict=True)):
            key = trial_key(trial)
            name = ", ".join(filter(None, (trial.case, trial.situation_name)))
            head = f"<b>{escape(name)}</b><code>{escape(setting, False)}</code><span>{trial.seed}</span>"
            if key not in outcomes:
                state = "<span class=alarm>failed</span>" if key in failed else "<span>not done</span>"
                rows.append(f'<div class="trial"><div>{head}{state}</div></div>')
                continue
            if key not in self._results:
                self._results[key] = _result(trial, outcomes[key], _opening(trial, has_situations, is_private))
            result = self._results[key]
            inside = f"<summary>{head}{result.cells}</summary>{result.opening}{_numbers(result.curves, points)}"
            rows.append(f'<details class="trial" id="trial-{number}">{inside}</details>')
        metric = study.metric
        note = _NOTE + (f" All trials set <code>{escape(shared, False)}</code>." if shared else "")
        figures = "".join(f"<span>{name}</span>" for name in ("seed", metric.label, "worst node", "sent per node"))
        names = f'<div class="trial names"><div><b>case</b><code>settings</code>{figures}</div></div>'
        about = f'data-title="{escape(metric.title)}" data-unit="{" %" if metric.is_fraction else ""}"'
        return f'<h2>Trials</h2><div class="card trials" {about}><p class="note">{note}</p>{names}{"".join(rows)}</div>'


def _settings(trials: Sequence[Trial]) -> tuple[str, list[str]]:
    """Return what all trials set, and what each one sets beyond that."""
    has_files = len({trial.source.name for trial in trials}) > 1
    texts = []
    for trial in trials:
        own = [f"experiment={trial.source.name}"] if has_files else []
        own += [] if trial.place == "sim" else [f"place={trial.place}"]
        own += [] if trial.engine == "auto" else [f"engine={trial.engine}"]
        own += (_short(text) for text in trial.overrides if not text.startswith("experiment.seed="))
        own += (options_line({key: label}) for key, label in trial.objects.items())
        texts.append(own)
    shared = set(texts[0]).intersection(*texts)
    lines = [", ".join(text for text in own if text not in shared) for own in texts]
    return ", ".join(text for text in texts[0] if text in shared), lines


def _short(setting: str) -> str:
    text = _FOLDERS.sub("", setting)
    return text if len(text) <= _SETTING_LETTERS else f"{text[: _SETTING_LETTERS - 3]}..."


def _result(trial: Trial, outcome: Outcome, opening: str) -> _Result:
    metric, show = outcome.metric, score_writer(outcome.metric)
    worst, best = metric.worst_and_best(outcome.score)
    cells = (show(outcome.mean_score[-1]), show(worst[-1]), size(outcome.node_bytes[-1]))
    scores = metric.factor * np.array([outcome.mean_score, worst, best])
    curves = np.vstack([scores, node_means(outcome.train_loss.astype(np.float64))])
    return _Result("".join(f"<span>{cell}</span>" for cell in cells), opening, _rounded(curves))


def _opening(trial: Trial, has_situations: bool, is_private: bool) -> str:
    """Say how to open a trial as a run."""
    if why := why_not_opened(trial, is_private):
        return f"<p>This trial cannot be opened: {escape(why)}.</p>"
    situation = f", situation={_literal(trial.where)}" if has_situations else ""
    call = f"study.run({_literal(trial.case)}, seed={trial.seed}{situation})"
    return f"<pre>gossamer report {run_folder(Path(), trial).as_posix()}\n{escape(call, False)}</pre>"


def _literal(text: str) -> str:
    """Write a string as Python reads it."""
    return repr(text) if '"' in text else json.dumps(text, ensure_ascii=False)


def _rounded(values: NDArray[np.float64]) -> NDArray[np.float32]:
    """Keep the digits that the page shows. What is not finite becomes NaN."""
    with np.errstate(all="ignore"):
        unit = 10.0 ** (np.floor(np.log10(np.abs(values))) - (_DIGITS - 1))
        return np.where(values == 0, 0, np.round(values / unit) * unit).astype(np.float32)


def _numbers(curves: NDArray[np.float32], points: int) -> str:
    rounds = curves.shape[1]
    kept = np.ascontiguousarray(curves[:, thinned(np.arange(rounds), points)])
    return for_script([rounds, thinning_step(rounds, points), kept])
