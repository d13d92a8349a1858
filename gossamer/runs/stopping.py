"""Finish a run early, once the nodes' mean score reaches a target."""

from __future__ import annotations

from collections.abc import Sequence

from gossamer.place import Row
from gossamer.record import RunReader
from gossamer.results.comparison import mean
from gossamer.results.recorded import history_of
from gossamer.util.rows import table_of


def has_reached(reader: RunReader, target: float | None, rows: Sequence[Row] | None = None) -> bool:
    """Tell whether the recorded run would meet a target if it ended now. `rows` are those of its newest round."""
    if target is None or (rows is not None and not table_of([rows], "test_count").any()):
        return False
    run = reader.read()
    if not run.metric.merit(mean(run.final_score)) >= run.metric.merit(target):
        return False
    # A round is recorded when its slowest node has ended it, so the record of fast nodes lags behind.
    history = history_of(run, is_priced=False)
    return not history.is_free or (
        (moment := history.reaching(target)) is not None and moment.seconds <= history.known_s
    )
