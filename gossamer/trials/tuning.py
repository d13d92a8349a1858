"""Choose the setting of each case that has its own grid, by the scores on validation samples."""

from __future__ import annotations

from dataclasses import replace

from gossamer.trials.combinations import Options
from gossamer.trials.file import Study
from gossamer.trials.report import Found, grouped, ranking


def with_best_settings(study: Study, validated: Found) -> Study:
    """Keep only the best candidate of each such case and situation, under the name of its case.

    A candidate that failed with some seed is not chosen.
    """
    seeds = len({trial.seed for trial in study.validation})
    chosen = set()
    for where, candidates in grouped(validated).items():
        complete = {name: own for name, own in candidates.items() if len(own) == seeds}
        for case in {own[0][0].tuned_case for own in complete.values()}:
            rivals = {name: own for name, own in complete.items() if own[0][0].tuned_case == case}
            chosen.add((where, ranking(rivals)[0].name))
    trials = tuple(
        replace(trial, case=trial.tuned_case or trial.case, tuned_case="")
        for trial in study.trials
        if not trial.tuned_case or (trial.where, trial.case) in chosen
    )
    return replace(study, trials=trials, validation=())


def chosen_settings(found: Found) -> dict[str, dict[str, Options]]:
    """Return the settings that were chosen, by situation and case."""
    return {
        where: {name: own[0][0].setting for name, own in cases.items() if own[0][0].setting}
        for where, cases in grouped(found).items()
    }
