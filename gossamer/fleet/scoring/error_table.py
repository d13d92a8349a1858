"""Show the errors of a trial: in the terminal, on its page, and before and after its lessons."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.experiment import ranges
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.row_tables import row_traces
from gossamer.fleet.scoring.errors import Estimates, error_lines, error_text, error_warnings, reference_errors
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.traces.targets import taught_rows
from gossamer.report import Headline, Scatter

_POINTS_MAX: Final = 1000
_LESSONS_MIN: Final = 3  # Cross-validation of the linear model needs a few.
_WORSE: Final = 1.05
_STANDARD_ERRORS: Final = 2


def add_references(fleet: Fleet, folder: Path | None, scores: Sequence[Score]) -> None:
    """Compare the scored boards with models of all rows in the tables that do not test. Raises RunError."""
    if not (scored := [score.estimates for score in scores if score.estimates]):
        return
    traces = row_traces(fleet, folder, lambda note: None, with_learned=True).values()
    taught = np.concatenate(list(map(taught_rows, traces)))
    if len(taught) >= _LESSONS_MIN:
        references = reference_errors(taught, max((one.rows for one in scored), key=len))
        for score in scores:
            score.estimates = score.estimates and replace(
                score.estimates, references=references, reference_rows=len(taught)
            )


def all_estimates(scores: Sequence[Score]) -> Estimates | None:
    """Join the answers of the boards that were scored."""
    scored = [score.estimates for score in scores if score.estimates]
    return Estimates.pooled(scored) if scored else None


def error_notes(fleet: Fleet, scores: Sequence[Score]) -> list[str]:
    """Return the lines below the table of boards."""
    if (boards := all_estimates(scores)) is None:
        return []
    figures = {"all boards": boards.rmse}
    untaught = [number for number, score in enumerate(scores) if score.estimates and not score.told]
    if 0 < len(untaught) < len(scores) and (own := all_estimates([scores[number] for number in untaught])):
        figures[f"never taught: board{'s' * (len(untaught) > 1)} {ranges(untaught)}"] = own.rmse
    errors = error_lines(figures, boards.references, boards.reference_rows)
    return [f"RMSE of {fleet.own.target}:", *errors, *error_warnings(boards)]


def error_headlines(fleet: Fleet, scores: Sequence[Score]) -> list[Headline]:
    """Return the figures at the top of the page."""
    if (boards := all_estimates(scores)) is None:
        return []
    names = {"linear": "linear model", "forest": "random forest", "mean": "predicting the mean"}
    others = [(names[name], error_text(error), "RMSE") for name, error in boards.references.items()]
    return [("boards", error_text(boards.rmse), f"RMSE of {fleet.own.target}"), *others]


def scatter_of(fleet: Fleet, scores: Sequence[Score]) -> Scatter | None:
    """Return the answers of the last scored board, which is the untaught one of a new project."""
    scored = [(number, score.estimates) for number, score in enumerate(scores) if score.estimates]
    if not scored or scored[-1][1].unknown == len(scored[-1][1].answers):
        return None
    board, own = scored[-1]
    known = np.flatnonzero(~np.isnan(own.answers))
    shown = known[:: -(-len(known) // _POINTS_MAX)]
    return Scatter(str(fleet.own.target), board, own.truths[shown].tolist(), own.answers[shown].tolist())


def is_clearly_worse(before: Estimates, after: Estimates) -> bool:
    """Tell whether the error has grown noticeably, and by more than chance explains."""
    if after.rmse <= _WORSE * before.rmse or len(after.answers) != len(before.answers):
        return False
    growth = np.square(after.errors) - np.square(before.errors)
    return bool(growth.mean() > _STANDARD_ERRORS * growth.std() / math.sqrt(len(growth)))
