"""Ask which of several experiments does best: read a study, keep what its runs find, and sum it up."""

from gossamer.trials.costs import Usage
from gossamer.trials.description import Description
from gossamer.trials.file import Study, Trial, load_study
from gossamer.trials.latex import latex_table
from gossamer.trials.paper import study_figure, write_study_figures
from gossamer.trials.privacy import has_privacy, weakest_guarantee
from gossamer.trials.references import (
    ReferenceCache,
    References,
    reference_intervals,
    reference_key,
    reference_means,
    references_table,
)
from gossamer.trials.report import (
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
from gossamer.trials.results import Cache, Outcome, TimedOutcome, curves, moments, table, table_rows
from gossamer.trials.study_page import StudyPage, page
from gossamer.trials.summary_files import figure, summary
from gossamer.trials.tables import StudyFile, is_fleet_study
from gossamer.trials.text import in_line
from gossamer.trials.tuning import chosen_settings, with_best_settings
from gossamer.util.statistics import Interval, Rank, holm, interval, one_interval, paired_p, rank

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
