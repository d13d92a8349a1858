"""Show how runs compare with the first. `names` are those of all runs, and `comparisons` belong to the later ones."""

from __future__ import annotations

from collections.abc import Sequence
from html import escape
from itertools import groupby

from gossamer.report._assets import COLORS
from gossamer.report.chosen_options import chosen_differences
from gossamer.report.numbers import changes, option_text, score_change, tolerance_text, why_no_weights
from gossamer.report.ports import port_text
from gossamer.results.comparison import Comparison
from gossamer.util.text import counted


def run_mark(name: str, number: int) -> str:
    """Return a run's name after a square in the colour of its lines."""
    return f'<span class="label"><span class="c{number % COLORS}">&#9632;</span> {escape(name)}</span>'


def differing_options(names: Sequence[str], comparisons: Sequence[Comparison]) -> str:
    """List the chosen options in which any run differs from the first, with each run's value."""
    if not any(comparison.keys for comparison in comparisons):
        return ""
    rows = []
    for key in sorted(set().union(*map(chosen_differences, comparisons))):
        own = next(comparison.keys[key][0] for comparison in comparisons if key in comparison.keys)
        values = [own, *(comparison.keys.get(key, (own, own))[1] for comparison in comparisons)]
        cells = "".join(f"<td>{escape(option_text(value))}</td>" for value in values)
        rows.append(f"<tr><td><code>{escape(key)}</code></td>{cells}</tr>")
    head = "".join(f"<th>{run_mark(name, number)}</th>" for number, name in enumerate(names))
    return (
        f'<div class="card scroll"><table><thead><tr><th>settings that differ</th>{head}</tr></thead>'
        f"<tbody>{''.join(rows)}</tbody></table></div>"
    )


def verdicts(names: Sequence[str], comparisons: Sequence[Comparison]) -> str:
    """Return one sentence for each comparison."""
    found = [_verdict(names[0], name, comparison) for name, comparison in zip(names[1:], comparisons, strict=False)]
    return "".join(
        f'<p class="card verdict{kind}"><b>{title}</b><span>{escape(text)}</span></p>' for kind, title, text in found
    )


def _verdict(first: str, second: str, comparison: Comparison) -> tuple[str, str, str]:
    """Return a CSS class, a title and a sentence."""
    metric, rounds = comparison.first.metric, counted(comparison.rounds, "round")
    relative = f"{second} relative to {first}: {changes(comparison)}."
    agreeing = ("", "They agree") if comparison.caveat is None else (" other", "Incomplete")
    if (free := comparison.free) is not None:
        text = (
            f"Free-running nodes agree if their scores are within {tolerance_text(comparison, free)}. "
            f"{relative} "
            f"The largest gap is {score_change(metric, free.farthest)}, in round {free.farthest_round}."
        )
        return (*agreeing, text) if free.agrees else (" parts", "They differ", text)
    if (port := comparison.port) is not None:
        text = f"{port_text(comparison, port)}. {relative}"
        if port.obstacle is not None:
            return " other", "Not checked", text
        return (*agreeing, text) if comparison.agrees else (" parts", "They differ", text)
    if comparison.agrees:
        nodes = counted(comparison.second.nodes, "node")
        text = f"{second} and {first} have bit-identical weights on {nodes} over {rounds}."
        if comparison.caveat is None:
            return "", "Identical", text
        return " other", "Incomplete", f"{text} {relative}"
    if not comparison.rounds:
        why = f"{why_no_weights(comparison).capitalize()}."
        text = f"{relative} {why}" if comparison.scored_rounds else f"{second} and {first}: {why}"
        return " other", "Different settings" if comparison.keys else "Not compared", text
    if comparison.keys:
        return " other", "Different settings", relative
    equal = counted(comparison.equal_rounds, "identical round")
    return " parts", "They differ", f"{second} differs from {first} after {equal}: {comparison.parting}."


def is_by_bits(comparison: Comparison) -> bool:
    """Tell whether two runs are expected to have the same bits."""
    return comparison.free is None and comparison.port is None and not comparison.keys


def agreement(names: Sequence[str], comparisons: Sequence[Comparison]) -> str:
    """Show in which rounds the lockstep runs that have the first one's settings also have its weights."""
    alike = [(name, c) for name, c in zip(names[1:], comparisons, strict=False) if is_by_bits(c)]
    if not alike:
        return ""
    rounds = max(comparisons[0].first.rounds, *(comparison.second.rounds for _, comparison in alike))
    rows = "".join(f"<span>{escape(name)}</span>{_strip(comparison, rounds)}" for name, comparison in alike)
    scale = f'<span></span><span class="scale"><span>round 0</span><span>round {rounds - 1}</span></span>'
    note = f"A round is green if all weights of all nodes are bit-identical to those of {names[0]}, and red if not."
    return (
        f'<h2>Agreement by round</h2><div class="card"><p class="note">{escape(note)}</p>'
        f'<div class="strip">{rows}{scale}</div></div>'
    )


def _strip(comparison: Comparison, rounds: int) -> str:
    states = ["same" if equal else "apart" for equal in comparison.equal.tolist()]
    cells, start = [], 0
    for state, group in groupby(states + ["missing"] * (rounds - len(states))):
        count = len(list(group))
        cells.append(f'<rect class="{state}" x="{start}" width="{count}" height="1"/>')
        start += count
    return (
        f'<svg viewBox="0 0 {rounds} 1" preserveAspectRatio="none" role="img" aria-label="identical in '
        f'{comparison.equal_rounds} of {comparison.rounds} rounds">{"".join(cells)}</svg>'
    )
