"""Draw accuracy against bytes for tinyGist's two tasks, from the tables in studies/results.

The manual's picture: python benchmarks/accuracy_bytes.py docs/accuracy-bytes.svg
"""

from __future__ import annotations

import argparse
import csv
import math
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from statistics import fmean

RESULTS = Path(__file__).parents[1] / "studies/results"
WIDTH, LEFT, RIGHT, TOP, BOTTOM = 430, 50, 410, 40, 270  # These are the pixels of one panel and of its plot.
PERCENTS = (80, 85, 90, 95)
GIST_COLOUR = "#b45309"
TUNED = {
    "steady": ("Steady", "#1d4ed8"),
    "gossipfl": ("GossipFL", "#047857"),
    "gist": ("Gist, tuned", GIST_COLOUR),
    "gist_head": ("Gist, head", GIST_COLOUR),
}
# Other labels stand to the right.
LABEL_PLACES = {
    "Steady": ("start", 9, 9),
    "GossipFL": ("end", -9, 4),
    "Gist, head": ("end", -9, 2),
    "Gist, published": ("middle", 0, -10),
}


@dataclass(frozen=True)
class Panel:
    """The plot of one task. Its last mark ends the axis, and is not drawn."""

    task: str
    title: str
    marks_mb: tuple[float, ...]

    def x(self, megabytes: float) -> float:
        """Return the horizontal position, on a logarithmic scale."""
        least, most = self.marks_mb[0], self.marks_mb[-1]
        return round(LEFT + (RIGHT - LEFT) * math.log(megabytes / least) / math.log(most / least), 1)

    def y(self, percent: float) -> float:
        """Return the vertical position."""
        return round(BOTTOM - (BOTTOM - TOP) * (percent - PERCENTS[0]) / (PERCENTS[-1] - PERCENTS[0]), 1)


PANELS = (Panel("mnist", "MNIST", (0.25, 1, 4, 16, 32)), Panel("gestures", "Gestures", (0.1, 0.4, 1.6, 6.4, 12.8)))


def read(study: str, name: str) -> list[dict[str, str]]:
    """Read the rows of one of a study's stored tables."""
    return list(csv.DictReader((RESULTS / study / name).read_text("utf-8").splitlines()))


def means(study: str, case: str) -> tuple[float, float] | None:
    """Return a case's megabytes per node and accuracy in % on ten nodes, or None if the study has no such case."""
    rows = [row for row in read(study, "table.csv") if (row["case"], row.get("experiment.nodes", "10")) == (case, "10")]
    if not rows:
        return None
    return fmean(float(row["bytes_node"]) for row in rows) / 1e6, 100 * fmean(float(row["accuracy"]) for row in rows)


def draw_axes(panel: Panel) -> Iterator[str]:
    """Yield the title, the grid and the line of pooled training."""
    yield f'<text x="{LEFT}" y="22" font-size="15" font-weight="600">{panel.title}: accuracy in %</text>'
    for percent in PERCENTS:
        yield f'<path d="M{LEFT},{panel.y(percent)}H{RIGHT}" stroke="#e2e5ea"/>'
        yield f'<text x="{LEFT - 8}" y="{panel.y(percent) + 4}" text-anchor="end">{percent}</text>'
    for mark in panel.marks_mb[:-1]:
        yield f'<path d="M{panel.x(mark)},{TOP}V{BOTTOM}" stroke="#e2e5ea"/>'
        yield f'<text x="{panel.x(mark)}" y="{BOTTOM + 18}" text-anchor="middle">{mark:g}</text>'
    yield f'<text x="{(LEFT + RIGHT) / 2}" y="{BOTTOM + 36}" text-anchor="middle">MB sent per node, log scale</text>'
    references = read(f"tinygist_{panel.task}_tuned", "references.csv")
    pooled = panel.y(100 * fmean(float(row["pooled"]) for row in references))
    yield f'<path d="M{LEFT},{pooled}H{RIGHT}" stroke="#1d2430" stroke-dasharray="5 4"/>'
    yield f'<text x="{RIGHT}" y="{pooled - 6}" text-anchor="end">pooled samples</text>'


def draw_methods(panel: Panel) -> Iterator[str]:
    """Yield a labelled dot for each method, and a ring for its lossy case."""
    study = f"tinygist_{panel.task}"
    methods = [(f"{study}_schedule", "gist", "Gist, published", GIST_COLOUR)]
    methods += [(f"{study}_tuned", case, label, colour) for case, (label, colour) in TUNED.items()]
    for source, case, label, colour in methods:
        if (clean := means(source, case)) is None:
            continue
        x, y = panel.x(clean[0]), panel.y(clean[1])
        if lossy := means(source, f"{case}_lossy"):
            lossy_x, lossy_y = panel.x(lossy[0]), panel.y(lossy[1])
            yield f'<path d="M{x},{y}L{lossy_x},{lossy_y}" stroke="{colour}" opacity="0.4"/>'
            yield f'<circle cx="{lossy_x}" cy="{lossy_y}" r="4" fill="#fff" stroke="{colour}" stroke-width="1.5"/>'
        yield f'<circle cx="{x}" cy="{y}" r="4.5" fill="{colour}"/>'
        anchor, right, down = LABEL_PLACES.get(label, ("start", 9, 4))
        yield f'<text x="{x + right:.1f}" y="{y + down:.1f}" text-anchor="{anchor}" fill="{colour}">{label}</text>'


def draw() -> str:
    """Return the whole picture as SVG."""
    width = WIDTH * len(PANELS)
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} 340" font-family="system-ui, sans-serif" '
        'font-size="13" fill="#1d2430" role="img" aria-label="Accuracy against bytes on MNIST and on gestures">',
        f'<rect width="{width}" height="340" fill="#fff"/>',
        f'<text x="{LEFT}" y="330">Means of five seeds. Rings show 20 % frame loss with churn.</text>',
    ]
    for number, panel in enumerate(PANELS):
        lines += [f'<g transform="translate({number * WIDTH},0)">', *draw_axes(panel), *draw_methods(panel), "</g>"]
    return "\n".join([*lines, "</svg>\n"])


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("svg", type=Path, help="the file to write")
    parser.parse_args().svg.write_text(draw(), "utf-8")
