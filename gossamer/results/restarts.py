"""Find the restarts of a run's nodes that no fault of the experiment had scheduled."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final, NamedTuple

from gossamer.util.text import counted

_LISTED: Final = 3


class Restart(NamedTuple):
    """A node that was lost in a round, and then came back or was reset."""

    node: int
    round: int
    cause: str


def unscheduled_restarts(events: Iterable[Mapping[str, Any]]) -> list[Restart]:
    """Return the restarts among a run's events. A scheduled fault is no loss, and leaving as planned is no restart."""
    away: dict[int, Restart] = {}
    restarts: list[Restart] = []
    for event in events:
        if event.get("event") == "lost" and not (cause := str(event.get("why", ""))).startswith("it left"):
            for node in event.get("nodes", ()):
                away[node] = Restart(node, event.get("round", 0), cause.partition("\n")[0])
                if cause.startswith("it restarted"):  # A free-running node is not taken back.
                    restarts.append(away.pop(node))
        elif event.get("event") in ("back", "returned"):
            restarts += [away.pop(node) for node in event.get("nodes", ()) if node in away]
        elif event.get("event") in ("started", "resumed"):  # --resume has started them again.
            restarts += away.values()
            away.clear()
    return restarts


def describe_restarts(restarts: Sequence[Restart]) -> str:
    """Say how often which nodes restarted, and why they did so last."""
    counts = Counter(restart.node for restart in restarts)
    last = {restart.node: restart for restart in restarts}
    parts = [
        f"node {node}{f' ({count} times), last' if count > 1 else ''} in round {last[node].round} ({last[node].cause})"
        for node, count in counts.most_common(_LISTED)
    ]
    if len(counts) > _LISTED:
        parts.append(counted(len(counts) - _LISTED, "other node"))
    return f"{counted(len(restarts), 'unscheduled restart')}: {'; '.join(parts)}"
