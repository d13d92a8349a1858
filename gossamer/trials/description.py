"""Describe a study as it stands. Its live page and its report show nothing else."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from gossamer.trials.file import Study, Trial
from gossamer.trials.references import References
from gossamer.trials.report import Found

State = Literal["running", "finished", "interrupted", "failed"]


@dataclass(frozen=True)
class Description:
    """What a study has found so far, what has gone wrong, and whether it goes on."""

    study: Study  # It has `validation` only until the settings of its cases have been chosen.
    found: Found = ()
    failures: Sequence[tuple[Trial, str]] = ()  # The trials without a result, each with its error.
    references: References = ()
    state: State = "running"
    error: str = ""  # Why the whole study has failed.
    validated: int = 0  # How many of `study.validation` have a result.

    @property
    def planned(self) -> set[tuple[str, str, int]]:
        """The situation, case and seed of each reported trial. The candidates of a case's grid give only one."""
        return {(trial.where, trial.tuned_case or trial.case, trial.seed) for trial in self.study.trials}

    @property
    def pending(self) -> int:
        """The number of reported trials that have neither a result nor an error."""
        ended = {
            (trial.where, trial.case, trial.seed) for trial, _ in (*self.found, *self.failures) if not trial.tuned_case
        }
        return len(self.planned - ended)
