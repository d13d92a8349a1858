"""List nodes one by one: what the graph shows to a pointer, and each one's own curve and times."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from html import escape
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.report._chart import measured_rounds
from gossamer.report.extra import extra_writer
from gossamer.report.markup import points, tenths
from gossamer.report.numbers import score_writer, size
from gossamer.report.tally import Tally, noun
from gossamer.spec.constants import PHASES

_LISTED: Final = 50
_POINTS: Final = 32  # of a node's curve


def each_node(tally: Tally, first: Iterable[int]) -> str:
    """Return a table of the nodes; where there are too many, of these `first`, then of those that do worst."""
    run = tally.run
    merits = run.metric.merit(tally.score)
    limit = run.metric.merit(tally.ranked[:_LISTED][-1])  # spares sorting all
    among = (~(merits > limit)).nonzero()[0]
    worst = among[merits[among].argsort(kind="stable")[:_LISTED]].tolist()
    listed = np.sort(list(dict.fromkeys([*first, *worst]))[:_LISTED])
    columns: dict[str, Iterable[object]] = {
        run.metric.label: map(score_writer(run.metric), tally.score[listed].tolist()),
        "history": _curves(tally, listed),
        "sent": map(size, tally.sums["bytes_sent"][listed].tolist()),
        "frames lost": tally.sums["frames_lost"][listed].tolist(),
        "rounds offline": (run.rounds - tally.sums["present"][listed]).tolist(),
    }
    if run.experiment.faults.liars:
        columns["lies"] = ["yes" if lies else "no" for lies in run.experiment.liar_mask[listed]]
    if tally.run.is_fetched:
        columns["fetched"] = ["no" if missing else "yes" for missing in columns.pop("rounds offline")]
    if (took := tally.ticks[listed]).any():
        shares = 100 * took.T / np.maximum(took.sum(axis=1), 1)
        columns |= {phase: map("{:.0f} %".format, own) for phase, own in zip(PHASES, shares.tolist(), strict=True)}
    for name, values in tally.extra.items():
        columns[f"<code>{escape(name)}</code>"] = map(extra_writer(name), values[listed].tolist())
    row = f"<tr><th scope=row>%d</th>{'<td class=n>%s</td>' * len(columns)}</tr>"
    rows = [row % cells for cells in zip(listed.tolist(), *columns.values(), strict=True)]
    title = (
        f"The {_LISTED} {noun(run)}s that need attention or score worst" if run.nodes > _LISTED else f"All {noun(run)}s"
    )
    head = "".join(f"<th class=n>{name}</th>" for name in columns)
    return (
        f'<details class="card" id="nodes"><summary>{title}</summary><div class="scroll"><table>'
        f"<thead><tr><th>{noun(run)}</th>{head}</tr></thead><tbody>{''.join(rows)}</tbody></table></div></details>"
    )


def _curves(tally: Tally, nodes: NDArray[np.int64]) -> Iterator[str]:
    """Draw each node's scores over the rounds, as high as a line of text: from 0 to 1, or to the greatest error."""
    rounds = measured_rounds(tally.spreads["score"], _POINTS)
    across = 100 * rounds / max(tally.run.rounds - 1, 1)
    scores = tally.run.score_at((rounds[:, None], nodes)).T
    measured = np.isfinite(scores)
    top = 1 if tally.run.metric.is_fraction else scores[measured].max(initial=0) or 1
    heights = 20 - 20 * scores / top
    places = tenths(across, np.where(measured, heights, 0))
    for own in places if measured.all() else [row[known] for row, known in zip(places, measured, strict=True)]:  # ty: ignore[invalid-argument-type]
        yield f'<svg class="curve" viewBox="0 0 1000 200" aria-hidden="true"><polyline points="{points(own)}"/></svg>'
