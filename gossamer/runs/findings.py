"""Hold what a study found, for whoever ran it and whoever watches it."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from gossamer.trials import Description, Outcome, References, Study, Trial

Found = list[tuple[Trial, Outcome]]


@dataclass(frozen=True)
class StudyEnding:
    """A finished study, and the folder of its results."""

    description: Description
    folder: Path

    @property
    def study(self) -> Study:
        """The study, with the settings that its cases have chosen."""
        return self.description.study

    @property
    def found(self) -> Found:
        """The trials that have a result."""
        return list(self.description.found)

    @property
    def failed(self) -> tuple[str, ...]:
        """The error of each other trial, after its name."""
        return tuple(f"{trial.label}: {error}" for trial, error in self.description.failures)

    @property
    def references(self) -> References:
        """The scores of the baselines."""
        return self.description.references
