"""Hold what a study found, for whoever ran it and whoever watches it."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from gossamer._study import Outcome, References, Study, Trial

Found = list[tuple[Trial, Outcome]]


@dataclass(frozen=True)
class StudyEnding:
    """Hold what a study found, and what the trials say that failed."""

    study: Study
    found: Found
    failed: tuple[str, ...]
    folder: Path
    references: References = ()
