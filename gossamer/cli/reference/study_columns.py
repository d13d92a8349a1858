"""Write the page that defines the columns of a study's tables."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from gossamer.cli.reference.markdown import prose, table
from gossamer.trials.columns import EXPERIMENT_COLUMNS, FLEET_COLUMNS, Column


def study_columns_page() -> Iterator[str]:
    """Yield the blocks of the page."""
    yield "# Columns of a study's tables"
    yield (
        "A [study](../experiments/studies.md) writes one row per run to `table.csv`, where a value that was not "
        "measured is empty. Its tables in the terminal, in `summary.md`, in `ranking.tex` and in the report have one "
        "row per case. They show means over the seeds, and ± gives the 95 % confidence interval. There, accuracy and "
        "F1 are in percent."
    )
    yield "## Studies of experiments"
    yield (
        "METRIC stands for the task's metric: `accuracy`, `f1` or `rmse`. If the cases are ranked by another column "
        "of the nodes, such as `local_METRIC`, the worst, the best and the spread are those of that column. "
        "Honest nodes are all but the Byzantine nodes of `faults.liars`. The last five rows come from "
        "`metrics.built_in`. Any further columns come from your callback or your rules, and hold the mean over the "
        "honest nodes in the last round."
    )
    yield _table(EXPERIMENT_COLUMNS)
    yield "## Studies of fleets"
    yield _table(FLEET_COLUMNS)


def _table(columns: Sequence[Column]) -> str:
    rows = (
        [", ".join(f"`{name}`" for name in column.fields), "; ".join(column.headings), prose(column.meaning)]
        for column in columns
    )
    return table(("In `table.csv`", "Heading", "Meaning"), rows)
