"""Write one self-contained HTML page about runs: no network, no scripts but its own, light and dark."""

from __future__ import annotations

from collections.abc import Sequence
from html import escape
from pathlib import Path
from typing import TYPE_CHECKING

from gossamer.errors import RunError
from gossamer.report._assets import COLORS, SCRIPT, asset
from gossamer.report._chart import (
    ACCURACY_NOTE,
    Series,
    chart,
    framed_plot,
    log_axes,
    measured_chart,
    scale_note,
    score_chart,
    spread,
    thinned,
    thinning_step,
    ticks,
)
from gossamer.report._page import Growing, body, document, page, warning_card
from gossamer.report.costs import IDEALIZED, cost_charts, cost_lines
from gossamer.report.extra import extra_charts
from gossamer.report.markup import card, for_script, grid, heading, legend, notice
from gossamer.report.numbers import percent, score_writer, size
from gossamer.report.paper import (
    Axis,
    Curve,
    along,
    check_matplotlib,
    draw_curves,
    run_figure,
    write_figures,
    write_run_figures,
)
from gossamer.report.ports import port_text
from gossamer.report.words import accuracy_text, comparison_text, describe, event_words
from gossamer.results.comparison import Comparison, compare
from gossamer.results.recorded import Recorded
from gossamer.util.files import write_whole
from gossamer.util.lazy import lazy_names
from gossamer.util.outputs import check_outputs, starting_with

if TYPE_CHECKING:
    from gossamer.report.boards import BOARDS, BOARDS_FORMAT, BUTTONS, REFUSED, REQUESTS, TRACE_ENDED, read_boards
    from gossamer.report.bursts import Burst, BurstPart, read_bursts, write_bursts
    from gossamer.report.clips import PLOT_WIDTH, Clip, ClipGroup, ClipKind, Stretch
    from gossamer.report.guesses import BLANK, GUESSES, GUESSES_FORMAT, NO_CLASS, FleetGuesses, Timeline
    from gossamer.report.holdings import holdings_page
    from gossamer.report.review import REVIEW, REVIEW_FORMAT, Headline, Review, ScoreTable
    from gossamer.report.scatter import Scatter
    from gossamer.report.spread_chart import Spread, SpreadBoard
else:  # The report of an experiment's run needs none of these.
    __getattr__ = lazy_names(
        __name__,
        boards="BOARDS BOARDS_FORMAT BUTTONS REFUSED REQUESTS TRACE_ENDED read_boards",
        bursts="Burst BurstPart read_bursts write_bursts",
        clips="PLOT_WIDTH Clip ClipGroup ClipKind Stretch",
        guesses="BLANK GUESSES GUESSES_FORMAT NO_CLASS FleetGuesses Timeline",
        holdings="holdings_page",
        review="REVIEW REVIEW_FORMAT Headline Review ScoreTable",
        scatter="Scatter",
        spread_chart="Spread SpreadBoard",
    )

__all__ = [
    "ACCURACY_NOTE",
    "BLANK",
    "BOARDS",
    "BOARDS_FORMAT",
    "BUTTONS",
    "COLORS",
    "GUESSES",
    "GUESSES_FORMAT",
    "IDEALIZED",
    "NO_CLASS",
    "PLOT_WIDTH",
    "REFUSED",
    "REQUESTS",
    "REVIEW",
    "REVIEW_FORMAT",
    "SCRIPT",
    "TRACE_ENDED",
    "Axis",
    "Burst",
    "BurstPart",
    "Clip",
    "ClipGroup",
    "ClipKind",
    "Curve",
    "FleetGuesses",
    "Growing",
    "Headline",
    "Review",
    "Scatter",
    "ScoreTable",
    "Series",
    "Spread",
    "SpreadBoard",
    "Stretch",
    "Timeline",
    "accuracy_text",
    "along",
    "asset",
    "body",
    "card",
    "chart",
    "check_matplotlib",
    "cost_charts",
    "check_page",
    "comparison_text",
    "cost_lines",
    "describe",
    "document",
    "draw_curves",
    "event_words",
    "extra_charts",
    "for_script",
    "framed",
    "framed_plot",
    "grid",
    "heading",
    "holdings_page",
    "is_page",
    "legend",
    "log_axes",
    "measured_chart",
    "notice",
    "percent",
    "port_text",
    "read_boards",
    "read_bursts",
    "render",
    "run_figure",
    "scale_note",
    "score_chart",
    "score_writer",
    "size",
    "spread",
    "thinned",
    "thinning_step",
    "ticks",
    "warning_card",
    "write_bursts",
    "write_figures",
    "write_page",
    "write_report",
    "write_run_figures",
]

is_page = starting_with(rb'<!doctype html><html lang="en"><head><meta charset="utf-8"><title>[^<]* - Gossamer</title>')


def render(runs: Sequence[Recorded], comparisons: Sequence[Comparison] | None = None) -> str:
    """Return the page. Without `comparisons`, the runs after the first are compared with it bit for bit."""
    return page(runs, compare(runs) if comparisons is None else comparisons)


def framed(page: str) -> str:
    """Return a page for the output of a notebook's cell: in a frame, so that neither changes the other's looks."""
    frame = "width:100%;height:640px;border:0;resize:vertical;overflow:auto"
    return f'<iframe sandbox="allow-scripts" style="{frame}" srcdoc="{escape(page)}"></iframe>'


def write_report(runs: Sequence[Recorded], path: Path) -> None:
    """Write the page about runs. Raises RunError."""
    write_page(render(runs), path)


def check_page(path: Path, option: str = "--out") -> None:
    """Raise RunError if a page would replace anything but a page of Gossamer's. Raises OSError."""
    check_outputs([path], is_page, option)


def write_page(text: str, path: Path) -> None:
    """Write a page, replacing an earlier page of Gossamer's at once. Raises RunError."""
    try:
        check_page(path, "file")
        path.parent.mkdir(parents=True, exist_ok=True)
        write_whole(path, text)
    except OSError as error:
        what = f"the report cannot be written: {error.strerror or error}"
        raise RunError(what, str(path), "name another file") from error
