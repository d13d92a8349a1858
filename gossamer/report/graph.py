"""Draw the network graph: nodes on a circle, their links inside, and what they sent and lost outside.

Marks of one kind are one path, so thousands of nodes are a few elements. The page's script tells about single nodes.
"""

from __future__ import annotations

import math
from collections.abc import Collection
from functools import lru_cache
from html import escape
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.report._chart import ticks
from gossamer.report.markup import card, for_script, lines
from gossamer.report.numbers import score_writer, size
from gossamer.report.tally import Tally, noun
from gossamer.spec.metric import ACCURACY
from gossamer.util.text import counted

_LINKS_DRAWN, _LINKS_TOLD = 1000, 10_000  # at most: all at once, and to the script
_NAMED: Final = 40  # nodes at most
_RADIUS, _BARS, _LONGEST, _NAMES, _EDGE = 660, 720, 130, 930, 990  # from the middle; a pixel is about 7
_UNLINKED: Final = {
    "fedavg": "each talks only to the server",
    "local": "none of them communicates",
    "epidemic": "each can talk to any other",
}


def graph(tally: Tally, is_away: NDArray[np.bool_], standing_out: Collection[int]) -> str:
    """Return the card with the last round's graph."""
    run, sums = tally.run, tally.sums
    links, about = _links(tally)
    away = np.flatnonzero(is_away)
    absent = "not fetched" if run.is_fetched else "offline"
    outward, between, dots, names = _circle(run.nodes, links.tobytes())
    at, foot = _RADIUS * outward, _BARS * outward
    most = int(sums["bytes_sent"].max())
    bar = outward * (_LONGEST * sums["bytes_sent"] / max(most, 1))[:, None]
    lost = np.minimum(sums["frames_lost"] / np.maximum(sums["frames_sent"], 1), 1)
    losing, odd = np.flatnonzero(lost), list(standing_out)
    worst = tally.worst[:1]  # The one that the page's tile names.
    width = min(80, 3200 / run.nodes)
    marks = [
        ("links", 7 if len(links) < _LINKS_DRAWN / 4 else 2, between),
        ("sent", width, lines(foot, foot + bar)),
        ("lost", max(width, 5), lines(foot[losing], foot[losing] + bar[losing] * lost[losing, None])),
        ("dot worst", max(width, 36) + 50, lines(at[worst], at[worst])),
        ("dot gap", max(width, 36) + 24, lines(at[worst], at[worst])),
        ("dot", max(width, 14), dots),
        ("dot odd", max(width, 36), lines(at[odd], at[odd])),
        ("dot away", max(width, 36) - 16, lines(at[away], at[away])),
    ]
    paths = "".join(f'<path class="{kind}" stroke-width="{w:.3g}" d="{d}"/>' for kind, w, d in marks)
    data = {
        "radius": _RADIUS,
        "metric": run.metric.label,
        **_scores(tally),
        "sent": sums["bytes_sent"],
        "lost": sums["frames_lost"],
        "away": away,
        "absent": absent,
        "noun": noun(run),
        "links": links.ravel() if len(links) <= _LINKS_TOLD else [],
    }
    label = f"{counted(run.nodes, noun(run))}, {about}."
    key = [
        f"Bars show bytes sent (up to {size(most)}){', with the lost share in red' * bool(len(losing))}." * bool(most),
        f"The ring marks the worst {noun(run)}." if worst else "",
        f"Red {noun(run)}s need attention." * bool(odd),
        f"Hollow {noun(run)}s are {absent} ({len(away)})." * bool(len(away)),
    ]
    inside = (
        f'<div class="plot graph"><svg viewBox="{-_EDGE} {-_EDGE} {2 * _EDGE} {2 * _EDGE}" role="img" tabindex="0" '
        f'aria-label="{escape(label)}">{paths}{names}<path class="cursor"/></svg>'
        f'<div class="tip" role="status" hidden></div>{for_script(data)}</div>'
    )
    return card("Network graph", " ".join(filter(None, [label, *key])), inside)


def _scores(tally: Tally) -> dict[str, object]:
    """Return each node's score for the script: an accuracy as a whole number, which is shortest, else as text."""
    metric = tally.run.metric
    if metric == ACCURACY:
        return {"permille": np.rint(np.fmax(1000 * tally.score, -1)).astype(np.int64)}
    return {"scores": list(map(score_writer(metric), tally.score.tolist()))}


def _links(tally: Tally) -> tuple[NDArray[np.int64], str]:
    """Return the links of the last round, [links, 2], and words about them."""
    if how := _UNLINKED.get(tally.run.experiment.policy.name):
        return np.empty((0, 2), np.int64), how
    links = np.asarray(tally.plan.links(tally.run.rounds - 1), np.int64)
    words = "1 link" if len(links) == 1 else f"{len(links):,} links"
    return links, words + (f" ({_LINKS_DRAWN:,} are drawn)" if len(links) > _LINKS_DRAWN else "")


@lru_cache(1)
def _circle(nodes: int, packed_links: bytes) -> tuple[NDArray[np.float64], str, str, str]:
    """Return what stays from round to round: the nodes' directions, the lines of links and of dots, and the names."""
    angle = np.arange(nodes) * (2 * math.pi / nodes)
    outward = np.column_stack([np.sin(angle), -np.cos(angle)])
    at, links = _RADIUS * outward, np.frombuffer(packed_links, np.int64).reshape(-1, 2)
    drawn = links[np.linspace(0, len(links) - 1, min(len(links), _LINKS_DRAWN), dtype=np.int64)]
    return outward, lines(at[drawn[:, 0]], at[drawn[:, 1]]), lines(at, at), _names(outward)


def _names(outward: NDArray[np.float64]) -> str:
    """Number all nodes, or those at round numbers."""
    nodes = len(outward)
    named = range(nodes) if nodes <= _NAMED else [int(node) for node in ticks(0, nodes, 12) if node < 0.97 * nodes]
    places = (_NAMES * outward[named]).tolist()
    return "".join(f'<text x="{x:.0f}" y="{y:.0f}">{node}</text>' for node, (x, y) in zip(named, places, strict=True))
