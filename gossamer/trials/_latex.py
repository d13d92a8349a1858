"""Write the ranking of a study as a LaTeX table that fits one column."""

from __future__ import annotations

from collections.abc import Iterator
from statistics import fmean
from typing import Final

from gossamer._quantities import significant
from gossamer._results.references import REFERENCES
from gossamer.spec import Metric
from gossamer.trials._file import Study, Trial
from gossamer.trials._references import References, reference_intervals
from gossamer.trials._report import Found, grouped, ranking, setting_lines, warnings_of, write_p, write_score
from gossamer.trials._results import Outcome
from gossamer.trials._text import in_line

_ESCAPED: Final = str.maketrans(
    {sign: f"\\{sign}" for sign in "#$%&_{}"}
    | {sign: f"{{{sign}}}" for sign in "[*"}  # After the end of a row, these would be read as its argument.
    | {"\\": r"\textbackslash{}", "~": r"\textasciitilde{}", "^": r"\textasciicircum{}", '"': r"\texttt{\char34}"}
    | {"<": "$<$", ">": "$>$", "|": "$|$", "±": r"$\pm$"}
)
_RULES: Final = ("toprule", "midrule", "bottomrule")


def latex_table(study: Study, found: Found, references: References = ()) -> str:
    """Return a `tabular`, which needs no package, and uses the rules of booktabs if that is loaded."""
    seeds = len({trial.seed for trial, _ in found})
    notes = [
        f"{study.name}: means with 95 % confidence intervals over {seeds} seeds.",
        "Bold: not significantly worse than the best at 5 % (paired t-test with Holm's correction).",
        *(f"Warning: {text}" for text in warnings_of(found, references)),
    ]
    heading = f"{study.metric.title} (%)" if study.metric.is_fraction else study.metric.title
    lines = [
        *(f"% {in_line(note)}" for note in notes),
        *(rf"\providecommand{{\{rule}}}{{\hline}}%" for rule in _RULES),
        r"\begin{tabular}{@{}lrrr@{}}",
        r"\toprule",
        _row("Case", _text(heading), "$p$", "MB/node"),
    ]
    for where, cases in grouped(found).items():
        lines += [r"\midrule", *(f"% {in_line(line)}." for line in setting_lines(cases))]
        if where:
            lines.append(_row(rf"\multicolumn{{4}}{{@{{}}l}}{{\emph{{{_text(where)}}}}}"))
        lines += _case_rows(cases, study.metric)
        for name, score in reference_intervals(references, where).items():
            lines.append(_row(f"({REFERENCES[name]})", _text(write_score(score, study.metric, 1)), "", ""))
    return "\n".join([*lines, r"\bottomrule", r"\end{tabular}%"]) + "\n"


def _case_rows(cases: dict[str, list[tuple[Trial, Outcome]]], metric: Metric) -> Iterator[str]:
    for place in ranking(cases):
        score = _text(write_score(place.value, metric, 1))
        megabytes = fmean(outcome.node_bytes[-1] for _, outcome in cases[place.name]) / 1e6
        p = write_p(place.p)
        p = "--" if p == "-" else _text(p.replace(" ", ""))
        yield _row(_text(place.name), rf"\textbf{{{score}}}" if place.level else score, p, significant(megabytes))


def _row(*cells: str) -> str:
    return " & ".join(cells) + r" \\"


def _text(text: str) -> str:
    return in_line(text).translate(_ESCAPED)
