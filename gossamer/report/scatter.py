"""Plot a board's numeric answers against the true values."""

from __future__ import annotations

from dataclasses import dataclass

from gossamer.report._chart import equal_axes, framed_plot
from gossamer.report.markup import card
from gossamer.report.numbers import amount


@dataclass(frozen=True)
class Scatter:
    """The answers of one board, without the unknown ones, and their true values."""

    target: str
    board: int
    truths: list[float]
    answers: list[float]


def scatter_card(scatter: Scatter) -> str:
    """Return the plot, on whose diagonal right answers lie."""
    if not (values := scatter.truths + scatter.answers):
        return ""
    x, y = equal_axes(min(values), max(values))
    ends = f'x1="{x.at_first}" y1="{y.at_first}" x2="{x.at_last}" y2="{y.at_last}"'
    places = zip(x(scatter.truths).tolist(), y(scatter.answers).tolist(), strict=False)
    points = "".join(f'<circle cx="{across:.1f}" cy="{down:.1f}" r="2"/>' for across, down in places)
    shapes = f'<g class="reference"><line {ends}/></g><g class="c0" opacity=".55">{points}</g>'
    plot = framed_plot("Predicted against true values", x, y, f"true {scatter.target}", amount, shapes, amount)
    note = f"What board {scatter.board} answered to {len(scatter.truths):,} of the test rows. "
    note += "Right answers lie on the dashed line."
    return card("Predicted against true values", note, plot, "chart")
