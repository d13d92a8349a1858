"""Sum up the extra metrics of a study's cases."""

from __future__ import annotations

import math
from collections.abc import Sequence

import numpy as np

from gossamer.results.extra_columns import Values, is_share
from gossamer.trials.file import Trial
from gossamer.trials.results import Outcome, extra_names
from gossamer.util.statistics import one_interval

Seeds = Sequence[tuple[Trial, Outcome]]  # what the seeds of one case found


def extra_heading(name: str) -> str:
    """Return the heading of a column in a table."""
    return f"{name}, %" if is_share(name) else name


def built_in_headings(found: Seeds) -> list[str]:
    """Return the headings of the extra columns whose meaning is known, unlike that of the user's own."""
    known = {"consensus_distance", "mean_model_loss", "macro_f1", "local_loss"}
    for metric in {trial.experiment.network.objective.metric.name for trial, _ in found}:
        known |= {metric, f"mean_model_{metric}", f"local_{metric}"}
    return [extra_heading(name) for name in extra_names(found) if name in known]


def extra_cell(name: str, own: Seeds) -> str:
    """Write a column's last value as the mean over seeds, with its interval."""
    values = [outcome.extra_means(name)[-1] for _, outcome in own]
    found = one_interval([value for value in values if not math.isnan(value)])
    if math.isnan(found.mean):
        return "-"
    scale, form, half_form = (100, ".2f", ".2f") if is_share(name) else (1, ".4g", ".2g")
    return f"{scale * found.mean:{form}}" + ("" if math.isnan(found.half) else f" ± {scale * found.half:{half_form}}")


def side_by_side(own: Seeds) -> dict[str, Values]:
    """Return the columns of a case with the nodes of all its seeds, [rounds, seeds * nodes] by name."""
    return {name: np.hstack([o.extra[name] for _, o in own if name in o.extra]) for name in extra_names(own)}
