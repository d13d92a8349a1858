"""Ask which of several experiments does best: read a study, keep what its runs find, and sum it up."""

from gossamer._study._costs import Usage
from gossamer._study._file import Study, Trial, load_study
from gossamer._study._latex import latex_table
from gossamer._study._paper import study_figure, write_study_figures
from gossamer._study._privacy import has_privacy, weakest_guarantee
from gossamer._study._references import (
    ReferenceCache,
    References,
    reference_intervals,
    reference_key,
    reference_means,
    references_table,
)
from gossamer._study._report import (
    checkpoint_note,
    grouped,
    modelled_costs,
    network_note,
    ranking,
    setting_lines,
    warnings_of,
    with_common_seeds,
    write_interval,
    write_p,
    write_score,
)
from gossamer._study._results import Cache, Outcome, TimedOutcome, curves, moments, table, table_rows
from gossamer._study._summary import figure, summary
from gossamer._study._tables import StudyFile, is_fleet_study
from gossamer._study._text import in_line
from gossamer._study._tuning import chosen_settings, with_best_settings
from gossamer._study.description import Description
from gossamer._study.study_page import StudyPage, page
from gossamer._util.statistics import Interval, Rank, holm, interval, one_interval, paired_p, rank

__all__ = [
    "Cache",
    "Description",
    "Interval",
    "Outcome",
    "Rank",
    "ReferenceCache",
    "References",
    "Study",
    "StudyFile",
    "StudyPage",
    "TimedOutcome",
    "Trial",
    "Usage",
    "checkpoint_note",
    "chosen_settings",
    "curves",
    "figure",
    "grouped",
    "has_privacy",
    "holm",
    "in_line",
    "interval",
    "is_fleet_study",
    "latex_table",
    "load_study",
    "modelled_costs",
    "moments",
    "network_note",
    "one_interval",
    "page",
    "paired_p",
    "rank",
    "ranking",
    "reference_intervals",
    "reference_key",
    "reference_means",
    "references_table",
    "setting_lines",
    "study_figure",
    "summary",
    "table",
    "table_rows",
    "warnings_of",
    "weakest_guarantee",
    "with_best_settings",
    "with_common_seeds",
    "write_interval",
    "write_p",
    "write_score",
    "write_study_figures",
]
