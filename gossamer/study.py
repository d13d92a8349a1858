"""Let programs import from the package that `gossamer.study` was: today a function, and gossamer._study."""

from gossamer import _api, _study
from gossamer._study import (
    Cache,
    Interval,
    Outcome,
    Rank,
    Study,
    Trial,
    curves,
    figure,
    grouped,
    holm,
    in_line,
    interval,
    load_study,
    one_interval,
    page,
    paired_p,
    rank,
    ranking,
    summary,
    table,
    write_interval,
    write_p,
)
from gossamer.older_names import stand_for_module

__all__ = [
    "Cache",
    "Interval",
    "Outcome",
    "Rank",
    "Study",
    "Trial",
    "curves",
    "figure",
    "grouped",
    "in_line",
    "holm",
    "interval",
    "load_study",
    "one_interval",
    "page",
    "paired_p",
    "rank",
    "ranking",
    "summary",
    "table",
    "write_interval",
    "write_p",
]

stand_for_module(_api.study, __name__, _study)
