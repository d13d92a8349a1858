"""Draw the data partition: every node's samples of every class."""

from __future__ import annotations

from collections.abc import Sequence
from html import escape
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import Experiment
from gossamer.report._chart import ticks
from gossamer.report._page import document
from gossamer.report.markup import heading, tiles
from gossamer.report.numbers import percent

_WIDTH, _LEFT, _TOP, _BARS, _GAP, _BELOW = 1060, 104, 6, 90, 14, 34
_NAME_LETTERS: Final = 14  # of a class, beside the picture
_CELL_MAX, _CELL_LEAST = 26.0, 3.0  # height of a class's row; least where there are many
_SHADES: Final = 8  # cells of one shade are one path: a page of thousands of nodes stays small
_TABLE_NODES, _TABLE_CLASSES = 200, 20


def holdings_page(
    experiment: Experiment,
    counts: NDArray[np.int64],
    test: int,
    filled: Sequence[int],
    classes: Sequence[str] = (),
    more: str = "",
    images: NDArray[np.int64] | None = None,
) -> str:
    """Return a page about samples [nodes, classes]; `filled` are the nodes that were given some of others'.

    `classes` names them; without names they are numbered. `more` is markup for the end of the page. With each
    node's number of `images`, `counts` are those of the objects in them.
    """
    classes = classes or [str(number) for number in range(counts.shape[1])]
    name, data = experiment.experiment.name, experiment.data
    title, partition = f"{name}: data partition", ", ".join([f"partition {data.partition}", *_options(experiment)])
    facts = [f"{len(counts):,} nodes", f"data {data.called}", partition, f"seed {experiment.experiment.seed}"]
    sizes, unit = (counts.sum(axis=1), "samples") if images is None else (images, "objects")
    bars = "total" if images is None else "images"
    note = (
        f"Columns are nodes, rows are classes, and a stronger colour means more {unit}. Bars show each node's {bars}."
    )
    given = f"<p class=note>{escape(_filled(filled))}</p>" if filled else ""
    body = (
        f"{heading(title, facts)}{_tiles(counts, sizes, test)}<h2>{unit.capitalize()} per class</h2>"
        f'<div class="card scroll"><p class=note>{note}</p>{given}{_picture(counts, sizes, classes)}</div>'
        f"{_table(counts, sizes, classes)}{more}"
    )
    return document(title, body)


def _options(experiment: Experiment) -> list[str]:
    data = experiment.data
    match data.partition:
        case "dirichlet" | "quantity":
            return [f"alpha {data.alpha:g}"]
        case "labels":
            return [f"{data.labels_per_node} per node"]
        case "shards":
            return [f"{data.shards_per_node} per node"]
        case "groups" | "nodes":
            return [f"by {data.group}"]
    return []


def _filled(nodes: Sequence[int]) -> str:
    shown = ", ".join(map(str, nodes[:20])) + (", ..." if len(nodes) > 20 else "")
    return f"These nodes had fewer than two samples, and were given some from the largest shards: {shown}"


def skew(counts: NDArray[np.int64]) -> float:
    """Return how far nodes' classes are from those of all: half the sum of differences of shares, mean over nodes.

    0 where every node has the classes as all have them together, near 1 where nodes share no classes.
    """
    whole = counts.sum(axis=0) / counts.sum()
    own = counts / np.maximum(counts.sum(axis=1, keepdims=True), 1)
    return float(np.abs(own - whole).sum(axis=1).mean() / 2)


def _tiles(counts: NDArray[np.int64], sizes: NDArray[np.int64], test: int) -> str:
    held = (counts > 0).sum(axis=1)
    figures = {
        "samples on the nodes": f"{sizes.sum():,}",
        "test samples": f"{test:,}",
        "samples per node": f"{sizes.min():,} to {sizes.max():,}",
        f"classes per node, of {counts.shape[1]}": f"{held.min()} to {held.max()}",
        "class skew (0 % is IID)": percent(skew(counts)),
    }
    return tiles(figures)


def _picture(counts: NDArray[np.int64], sizes: NDArray[np.int64], names: Sequence[str]) -> str:
    nodes, classes = counts.shape
    across = (_WIDTH - _LEFT) / nodes
    down = min(_CELL_MAX, max(_CELL_LEAST, 520 / classes))
    bars_top = _TOP + classes * down + _GAP
    bottom = bars_top + _BARS
    parts = [
        f'<rect class="frame" x="{_LEFT}" y="{_TOP}" width="{_WIDTH - _LEFT}" height="{classes * down:.1f}"/>',
        *_cells(counts, across, down),
        *_sizes(sizes, across, bars_top, bottom),
        *_class_names(names, down),
        *_node_names(nodes, across, bottom + 16),
        f'<text class="name" x="{_WIDTH}" y="{bottom + 30:.0f}">node</text>',
    ]
    label = f"samples of {classes} classes on {nodes} nodes"
    box = f"0 0 {_WIDTH} {bottom + _BELOW:.0f}"
    return f'<svg class="holdings" viewBox="{box}" role="img" aria-label="{label}">{"".join(parts)}</svg>'


def _cells(counts: NDArray[np.int64], across: float, down: float) -> list[str]:
    """Shade by the square root of the count: so that few samples still show beside many."""
    shades = np.ceil(np.sqrt(counts / max(1, int(counts.max()))) * _SHADES).astype(np.int64)
    gap = 1.0 if across > 8 and down > 8 else 0.0
    cell = f"h{across - gap:.1f}v{down - gap:.1f}h-{across - gap:.1f}z"
    paths = []
    for shade in range(1, _SHADES + 1):
        found = np.argwhere(shades == shade).tolist()
        if not found:
            continue
        steps = (f"M{_LEFT + node * across:.1f} {_TOP + c * down:.1f}{cell}" for node, c in found)
        paths.append(f'<path class="cells c0" opacity="{shade / _SHADES:.3g}" d="{"".join(steps)}"/>')
    return paths


def _sizes(sizes: NDArray[np.int64], across: float, top: float, bottom: float) -> list[str]:
    gap = 1.0 if across > 8 else 0.0
    scale = (bottom - top) / max(1, int(sizes.max()))
    bars = "".join(
        f"M{_LEFT + node * across:.1f} {bottom:.1f}v-{size * scale:.1f}h{across - gap:.1f}v{size * scale:.1f}z"
        for node, size in enumerate(sizes.tolist())
    )
    return [
        f'<path class="bars c0" d="{bars}"/>',
        f'<text class="y" x="{_LEFT - 8}" y="{top + 9:.1f}">{sizes.max():,}</text>',
        f'<text class="y" x="{_LEFT - 8}" y="{bottom:.1f}">0</text>',
    ]


def _class_names(names: Sequence[str], down: float) -> list[str]:
    every = max(1, -(-14 // int(down)))
    return [
        f'<text class="y" x="{_LEFT - 8}" y="{_TOP + (c + 0.5) * down + 4:.1f}">{escape(_short(names[c]))}</text>'
        for c in range(0, len(names), every)
    ]


def _short(name: str) -> str:
    return name if len(name) <= _NAME_LETTERS else f"{name[: _NAME_LETTERS - 1]}…"


def _node_names(nodes: int, across: float, y: float) -> list[str]:
    named = range(nodes) if across >= 22 else [int(t) for t in ticks(0, nodes - 1, 10) if t < nodes and t == int(t)]
    return [f'<text class="x" x="{_LEFT + (n + 0.5) * across:.1f}" y="{y:.0f}">{n}</text>' for n in named]


def _table(counts: NDArray[np.int64], sizes: NDArray[np.int64], names: Sequence[str]) -> str:
    """Write the figures out, where there are not too many."""
    shown, classes = counts[:_TABLE_NODES], counts.shape[1]
    columns = classes if classes <= _TABLE_CLASSES else 0
    head = "".join(f'<th class="n">{name}</th>' for name in ("samples", "classes", *map(escape, names[:columns])))
    rows = []
    for node, own in enumerate(shown.tolist()):
        cells = (sizes[node], sum(n > 0 for n in own), *own[:columns])
        rows.append(f"<tr><td>{node}</td>{''.join(f'<td class=n>{n:,}</td>' for n in cells)}</tr>")
    more = f"<p class=note>and {len(counts) - len(shown):,} more nodes</p>" if len(counts) > len(shown) else ""
    return (
        f'<h2>Sample counts</h2><div class="card scroll"><table><thead><tr><th>node</th>{head}</tr></thead>'
        f"<tbody>{''.join(rows)}</tbody></table>{more}</div>"
    )
