"""Say in plain text how runs ended, and what they have in common."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from gossamer.experiment import ranges
from gossamer.report.chosen_options import chosen_differences
from gossamer.report.numbers import changes, score_change, tolerance_text, why_no_weights
from gossamer.report.ports import port_text
from gossamer.report.stages import stage_lines
from gossamer.results.comparison import Comparison, FreeDifference, mean
from gossamer.results.drafts import untranslated_note
from gossamer.results.guarantee import recorded_guarantee
from gossamer.results.recorded import Recorded, place_text
from gossamer.util.quantities import significant
from gossamer.util.text import aligned, counted

_KEYS_SHOWN = 12
_NODES_LISTED = 12  # More are written as ranges.
_DIFFERENCES_SHOWN = 4


def accuracy_text(run: Recorded) -> str:
    """Return mean and range of the final score over the nodes, with the epsilon of a private run."""
    final, show = run.final_score, run.metric.show
    average = mean(final)
    if math.isnan(average):
        return "not measured"
    text = f"{show(average)} ({show(np.nanmin(final))} .. {show(np.nanmax(final))})"
    if guarantee := recorded_guarantee(run.info):
        text += f" at epsilon {guarantee.epsilon:.3g} and delta {guarantee.delta:g}"
    return text


def score_heading(runs: Sequence[Recorded]) -> str:
    """Name the metric of some runs, or their metrics."""
    return " or ".join(dict.fromkeys(run.metric.label for run in runs))


def seconds_heading(runs: Sequence[Recorded]) -> str:
    """Say whose time the recorded `seconds` of some runs are."""
    return " or ".join(dict.fromkeys("fleet" if run.of_fleet else "PC" for run in runs)) + " seconds"


def event_words(event: Mapping[str, Any]) -> str:
    """Say an event of a record: `lost node 3: it was ended by SIGKILL`."""
    nodes = event.get("nodes", [])
    listed = ranges(sorted(nodes)) if len(nodes) > _NODES_LISTED else ", ".join(map(str, nodes))
    whom = f" node{'s' if len(nodes) > 1 else ''} {listed}" if nodes else ""
    what = f"{event['do']}{whom or ' all'}" if "do" in event else f"{event.get('event', '')}{whom}"
    why = event.get("why") or event.get("error")
    return f"{what}: {why}" if why else what


def _figures_table(runs: Sequence[Recorded], comparisons: Sequence[Comparison], *, with_notes: bool) -> str:
    """Return the table of final figures, aligned for a terminal, and the notes on the runs' costs."""
    score = f"{score_heading(runs)} (min .. max)"
    rows = [["run", "backend", "rounds", "equal", score, "bytes sent", seconds_heading(runs)]]
    for number, run in enumerate(runs):
        found = comparisons[number - 1] if number else None
        equal = f"{found.equal_rounds} of {found.rounds}" if found and found.rounds else "-"
        if found and found.port and found.port.difference > 0:
            equal += ", within the tolerance"
        rounds = run.progress("/")
        sent, seconds = f"{run.bytes_sent:,}", f"{run.info['seconds']:.1f}"
        rows.append([str(run.folder), place_text(run), rounds, equal, accuracy_text(run), sent, seconds])
    costs = [run.cost for run in runs]
    if any(costs):
        rows[0].append("modelled seconds")
        for row, cost in zip(rows[1:], costs, strict=True):
            row.append("-" if cost is None else significant(cost.seconds))
    notes = [f"note: {run.folder}: {text}" for run in runs if run.cost is not None for text in run.cost.notes]
    drafts = [
        f"note: {run.folder}: {untranslated_note(run.untranslated, run.experiment)}" for run in runs if run.untranslated
    ]
    return "\n".join([*aligned(rows, left={0, 1, 4}), *drafts, *(notes if with_notes else ())])


def comparison_text(runs: Sequence[Recorded], comparisons: Sequence[Comparison], *, with_notes: bool = True) -> str:
    """Return the caveats, the table of final figures, and how each run relates to the first."""
    caveats = "\n".join(filter(None, (comparison.caveat for comparison in comparisons)))
    table = _figures_table(runs, comparisons, with_notes=with_notes)
    return "\n\n".join(filter(None, [caveats, table, *("\n".join(describe(found)) for found in comparisons)]))


def describe(comparison: Comparison) -> list[str]:
    """Say in lines how a run relates to the first. Its `caveat` must stand before them."""
    first, second = comparison.first.folder, comparison.second.folder
    lines = []
    if comparison.keys:
        keys = chosen_differences(comparison)
        shown = [(key, comparison.keys[key]) for key in keys[:_KEYS_SHOWN]]
        more = len(keys) - len(shown)
        lines.append(f"{first} and {second} differ in:")
        lines += [f"    {key}: {_shown(a)} and {_shown(b)}" for key, (a, b) in shown]
        lines += [f"    and {more} more"] if more else []
    if comparison.free is not None:
        lines += _describe_free(comparison, comparison.free)
    elif comparison.port is not None:
        lines.append(port_text(comparison, comparison.port))
        lines.append(f"  {changes(comparison)}")
    elif comparison.agrees:
        lines.append(
            f"{first} = {second}: the same bits in every weight of all {comparison.second.nodes} nodes "
            f"after each of {comparison.rounds} rounds"
        )
    elif comparison.parting is None:
        if comparison.scored_rounds:
            lines.append(f"  {changes(comparison)}")
        lines.append(f"{first} and {second}: {why_no_weights(comparison)}")
    else:
        if comparison.equal_rounds or not comparison.keys:  # with other settings, no equal round is no news
            who = "  their weights" if comparison.keys else f"{first} and {second}"
            lines.append(f"{who} differ after {comparison.equal_rounds} equal rounds: {comparison.parting}")
        lines.append(f"  {changes(comparison)}")
    if comparison.differences and comparison.free is None and comparison.port is None and not comparison.keys:
        more = len(comparison.differences) - _DIFFERENCES_SHOWN
        lines.append("  other figures differ, too:" if comparison.parting else "  other figures differ:")
        lines += [f"    {difference}" for difference in comparison.differences[:_DIFFERENCES_SHOWN]]
        lines += [f"    and {more} more"] if more > 0 else []
    return lines + stage_lines(comparison.first, comparison.second)


def _describe_free(comparison: Comparison, found: FreeDifference) -> list[str]:
    """Say how far runs differ, of which one is free: its nodes wait for nobody, so no two are equal to the bit."""
    first, second = comparison.first.folder, comparison.second.folder
    metric = comparison.first.metric
    if math.isnan(found.accuracy):
        why = f"no {metric.label} was measured in a round that both runs completed"
        return [f"{first} and {second} cannot be compared: {why}"]
    verdict = f"{'agree within' if found.agrees else 'differ by more than'} {tolerance_text(comparison, found)}"
    nodes, rounds = comparison.second.nodes, counted(comparison.rounds, "round")
    scores = f"  {changes(comparison)}"
    if comparison.first.is_fetched or comparison.second.is_fetched:
        return [f"{first} and {second} {verdict}, over {nodes} nodes after their last rounds", scores]
    lines = [
        f"{first} and {second} {verdict}, over {nodes} nodes and {rounds}",
        scores,
        f"  largest difference in round {found.farthest_round}: {score_change(metric, found.farthest)}",
    ]
    if any(found.seconds):
        lines.append(f"  the mean node ended after {found.seconds[0]:.2f} s and {found.seconds[1]:.2f} s (0: lockstep)")
    return lines


def _shown(value: object) -> str:
    text = "absent" if value is None else repr(value)
    return text if len(text) <= 40 else f"{text[:37]}..."
