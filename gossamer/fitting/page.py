"""Lay out a search as one self-contained page: the finalists, the fronts of size and time, and the ancestry."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from html import escape
from typing import Final

import numpy as np

from gossamer.fitting.limits import Size
from gossamer.fitting.result import Found
from gossamer.fitting.search import Candidate
from gossamer.report import card, document, framed_plot, grid, heading, log_axes, percent, size
from gossamer.util.text import counted

_STYLE: Final = ".tried { opacity: .35; } .front { fill: none; stroke: currentColor; stroke-width: 1.5; }"
_SHOWN_BELOW: Final = 0.15  # of the best accuracy; worse models would squeeze the others
_KEY: Final = "Large dots are the int8 finalists, and small dots the float candidates. The line is the Pareto front."


def page(found: Found) -> str:
    """Return the page as HTML."""
    problem, limits = found.problem, found.limits
    facts = [
        counted(len(found.candidates), "candidate"),
        f"{len(problem.train):,} training samples, split {problem.split}",
        f"at most {limits.ram_bytes:,} bytes of RAM" if limits.ram_bytes else "",
        f"at most {limits.flash_bytes:,} bytes of flash" if limits.flash_bytes else "",
        f"at most {limits.ms:g} ms" if limits.ms else "",
        f"seed {found.seed}",
    ]
    notes = "".join(f'<p class="note">{escape(_sentence(note))}</p>' for note in (found.chance_note(), *found.notes))
    ram = "RAM to learn" if problem.fleet else "RAM"
    parts = [
        heading(problem.name, facts),
        card(
            "Finalists", "Sizes are in bytes. The first is the result.", _table(found.finalist_table(), {1, 7}) + notes
        ),
        card("Several boards", "", _table(found.team_table(), {0})) if found.team else "",
        grid(
            [
                _front(found, "flash", lambda own: own.flash_bytes, size),
                _front(found, ram, lambda own: own.ram_bytes, size),
                _front(found, "time", lambda own: own.ms, "{:.3g} ms".format),
            ]
        ),
        card("Ancestry of the result", "Each model inherited the weights of the one above it.", _ancestry(found)),
        "<footer>Accuracies of finalists are those of the generated C. Times come from the cycle model, for 240 MHz, "
        "QIO flash and a 32 KB cache. Flash counts constants, not code.</footer>",
    ]
    return document(problem.name, "".join(parts), style=_STYLE)


def _sentence(note: str) -> str:
    return f"{note[0].upper()}{note[1:]}."


def _table(rows: Sequence[Sequence[str]], left: set[int]) -> str:
    def line(tag: str, cells: Sequence[str]) -> str:
        kinds = ("" if at in left else ' class="n"' for at in range(len(cells)))
        return "".join(f"<{tag}{kind}>{escape(cell)}</{tag}>" for kind, cell in zip(kinds, cells, strict=True))

    body = "".join(f"<tr>{line('td', row)}</tr>" for row in rows[1:])
    return (
        f'<div class="scroll"><table><thead><tr>{line("th", rows[0])}</tr></thead><tbody>{body}</tbody></table></div>'
    )


def _ancestry(found: Found) -> str:
    line: list[Candidate] = []
    number = found.finalists[0].candidate
    while number is not None:
        line.insert(0, found.candidates[number])
        number = line[0].parent
    rows = [[str(one.number), str(one.architecture), f"{100 * one.accuracy:.1f} %", f"{one.loss:.3f}"] for one in line]
    return _table([["candidate", "model", "validation", "loss"], *rows], {0, 1})


def _front(found: Found, name: str, cost_of: Callable[[Size], float | None], show: Callable[[float], str]) -> str:
    """Plot validation accuracy against a cost on a logarithmic axis; nothing if the cost was not measured."""
    models = [(one.size, one.accuracy, one.architecture, 'class="c0 tried" r="3"') for one in found.candidates]
    models += [(one.size, one.validation, one.architecture, 'class="c1" r="5"') for one in found.finalists]
    least = found.finalists[0].validation - _SHOWN_BELOW
    dots = [(cost, *model[1:]) for model in models if (cost := cost_of(model[0])) and model[1] >= least]
    if not dots:
        return ""
    costs, accuracies = (np.array([dot[at] for dot in dots], np.float64) for at in (0, 1))
    x, y = log_axes(costs.min() / 1.1, costs.max() * 1.1, min(accuracies.min(), 0.99), accuracies.max())
    order = np.argsort(costs, kind="stable")
    steps = np.column_stack([x(costs[order]), y(np.maximum.accumulate(accuracies[order]))]).repeat(2, axis=0)
    steps[:-1, 0] = steps[1:, 0]
    front = f'<polyline class="front c0" points="{",".join(f"{at:.1f}" for at in steps.ravel())}"/>'
    circles = "".join(
        f'<circle {style} cx="{x(cost):.1f}" cy="{y(accuracy):.1f}">'
        f"<title>{architecture}: {percent(accuracy)}, {show(cost)}</title></circle>"
        for cost, accuracy, architecture, style in dots
    )
    title = f"Accuracy against {name}"
    return card(title, _KEY, framed_plot(title, x, y, name, show, front + circles))
