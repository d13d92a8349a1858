"""Show the nodes of one run: who is linked to whom, who stands out, where time goes, and what happened."""

from __future__ import annotations

import math
from html import escape
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.report.each_node import each_node
from gossamer.report.graph import graph
from gossamer.report.markup import card, grid
from gossamer.report.numbers import amount, clock_time
from gossamer.report.tally import Tally, noun
from gossamer.report.words import event_words
from gossamer.results.logs import last_words
from gossamer.results.recorded import Recorded
from gossamer.results.stopping import early_end
from gossamer.spec.constants import PHASES
from gossamer.spec.metric import Metric

_LISTED, _EVENTS_LISTED = 10, 20
_FAR: Final = 4.0  # median deviations below the others
_LEAST: Final = 0.05  # of a fraction, or that share of an error: nearer ones do not stand out


class Nodes:
    """Draw the parts of a page that are about the nodes in the last round, of a run that has one."""

    def __init__(self, tally: Tally, events: list[dict[str, Any]]) -> None:
        self._tally = tally
        self._away, troubles = _condition(tally.run, events)
        self._reasons = _reasons(tally, self._away, troubles)

    def graph(self) -> str:
        """Return the card with the network graph."""
        return graph(self._tally, self._away, self._reasons)

    def attention(self) -> str:
        """Return the card of the nodes that need attention; nothing if there are none."""
        return _standing_out(self._tally, self._reasons)

    def details(self) -> str:
        """Return where the nodes' time went, and the table of nodes."""
        return _time(self._tally) + each_node(self._tally, self._reasons)


def log_section(run: Recorded, events: list[dict[str, Any]], by_time: bool = False) -> str:
    """Return the events and logs of a run, if it has any; `by_time` is for fleets that do not train in rounds."""
    cards = grid([_events(run, _with_faults(run, events), by_time), _logs(run)], "lists")
    return f"<h2>Events and logs</h2>{cards}" if cards else ""


def ending(run: Recorded, events: list[dict[str, Any]]) -> str:
    """Say how a run has ended; nothing if it may still be going."""
    if run.info.get("finished"):
        return "Finished"
    return "Stopped" if early_end(run, events) else ""


def _condition(run: Recorded, events: list[dict[str, Any]]) -> tuple[NDArray[np.bool_], dict[int, list[str]]]:
    """Return which nodes are away [N], and the troubles of a fleet's boards; these come and go between rounds, too."""
    away = ~run.columns["present"][-1]
    last = {event["board"]: event for event in events if event.get("board", run.nodes) < run.nodes}
    for board, event in last.items():
        if event["round"] >= run.rounds:
            away[board] = not event["there"]
    return away, {board: event["troubles"] for board, event in last.items() if event["troubles"]}


def _reasons(tally: Tally, away: NDArray[np.bool_], troubles: dict[int, list[str]]) -> dict[int, list[str]]:
    """Return the nodes that are in trouble, diverged, slow, far behind the others or away, and which of these.

    The gravest come first: where nodes come and go, those that are away would fill every list.
    """
    reasons = {board: list(words) for board, words in sorted(troubles.items())}

    def mark(nodes: NDArray[np.bool_], words: str) -> None:
        for node in np.nonzero(nodes)[0].tolist():
            reasons.setdefault(node, []).append(words)

    run, final = tally.run, tally.score
    mark(tally.sums["diverged"] > 0, "diverged")
    if (took := _took(run)).any():
        mark(took > 2 * _median(took[took > 0]), "takes more than twice the median time per round")
    metric, middle = run.metric, _median(tally.ranked)
    with np.errstate(invalid="ignore"):  # errors may be infinite
        far = max(_FAR * _median(np.abs(tally.ranked - middle)), _LEAST * (1 if metric.is_fraction else middle))
    mark(metric.merit(final) < metric.merit(middle) - far, f"far worse than the median of {_score(metric, middle)}")
    if not run.is_fetched:  # else who is missing need not be away
        mark(away, "offline")
    return reasons


def _score(metric: Metric, value: float) -> str:
    return f"{100 * value:.1f} %" if metric.is_fraction and not math.isnan(value) else amount(value)


def _took(run: Recorded) -> NDArray[Any]:
    """Return how long each node's last round took, in any unit, [N]; 0 where that is not known."""
    if run.at_s[-1].any() and not run.of_fleet:  # boards of a fleet begin rounds when they like
        return np.asarray(np.diff(run.at_s[-2:], axis=0, prepend=0)[-1].clip(min=0))
    return np.asarray(run.ticks[-1].sum(axis=1))


def _median(values: NDArray[Any]) -> float:
    ordered = np.sort(values)  # several times faster than np.median
    return float(ordered[len(values) // 2] + ordered[(len(values) - 1) // 2]) / 2


def _standing_out(tally: Tally, reasons: dict[int, list[str]]) -> str:
    run, final = tally.run, tally.score
    if not reasons:
        return ""
    rows = [
        f"<tr><td>{noun(run)} {node}</td><td class=n>{_score(run.metric, final[node])}</td>"
        f"<td>{escape('; '.join(words))}</td></tr>"
        for node, words in list(reasons.items())[:_LISTED]
    ]
    note = f"{len(reasons)} of {run.nodes}, with their latest {run.metric.label}."
    note += f" The {_LISTED} most serious are listed." * (len(reasons) > _LISTED)
    table = f'<table class="said">{"".join(rows)}</table>'
    return card(f"{noun(run).title()}s that need attention", note, table, "wide")


def _time(tally: Tally) -> str:
    """Show what nodes spend their time on, where they have clocks."""
    if not tally.ticks.any():
        return ""
    took = tally.ticks.sum(axis=0).astype(np.float64)
    shares = took / took.sum()
    rows = [
        f'<tr><td>{phase}</td><td class=n>{100 * share:.1f} %</td><td class="share">'
        f'<svg viewBox="0 0 100 4" preserveAspectRatio="none" aria-hidden="true"><rect width="{100 * share:.2f}" '
        f'height="4"/></svg></td></tr>'
        for phase, share in zip(PHASES, shares, strict=True)
    ]
    return card("Time per phase", f"Summed over all {noun(tally.run)}s and rounds.", f"<table>{''.join(rows)}</table>")


def _with_faults(run: Recorded, events: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Add the faults that a simulation went through: it does them to nobody, so it records none."""
    if run.info["place"] != "sim":
        return events
    faults = [vars(fault) for fault in run.experiment.fault_schedule() if fault.round < run.rounds]
    return sorted([*events, *faults], key=lambda event: event.get("round", 0)) if faults else events


def _events(run: Recorded, events: list[dict[str, Any]], by_time: bool) -> str:
    if all(event.get("event") in ("started", "finished") for event in events):
        return ""
    lines = [(_when(run, event, by_time), event_words(event)) for event in events[-_EVENTS_LISTED:]]
    note = f"The last {len(lines)} of {len(events)}." if len(events) > len(lines) else ""
    return card("Events", note, _said(lines))


def _when(run: Recorded, event: dict[str, Any], by_time: bool) -> str:
    """Date an event. It has the number of the round in progress, and a finished run has no such round."""
    if by_time:
        return clock_time(str(event.get("time", "")))
    is_last = run.info.get("finished") and event.get("round", 0) >= run.rounds
    return "at the end" if is_last else f"round {event.get('round', '')}"


def _logs(run: Recorded) -> str:
    entries = last_words(run.folder, _LISTED)
    if not entries:
        return ""
    lines = [(entry.who.replace("node", noun(run)), entry.text) for entry in entries]
    return card("Logs", "The last lines. The command gossamer logs prints all of them.", _said(lines))


def _said(lines: list[tuple[str, str]]) -> str:
    rows = [f"<tr><td>{escape(head)}</td><td>{escape(text[:200])}</td></tr>" for head, text in lines]
    return f'<table class="said">{"".join(rows)}</table>'
