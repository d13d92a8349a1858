"""Write the ranking of a study as a LaTeX table that fits one column."""

from __future__ import annotations

import re
from collections.abc import Iterator
from statistics import fmean
from typing import Final
from unicodedata import normalize

from gossamer._results.guarantee import NOT_PRIVATE, guarantee_cell
from gossamer._results.references import REFERENCES
from gossamer._study._file import Study, Trial
from gossamer._study._privacy import has_privacy, weakest_guarantee
from gossamer._study._references import References, reference_intervals
from gossamer._study._report import (
    ONE_SEED,
    Found,
    grouped,
    has_several_seeds,
    ranking,
    setting_lines,
    warnings_of,
    write_p,
    write_score,
)
from gossamer._study._results import Outcome
from gossamer._study._text import in_line
from gossamer._util.quantities import significant
from gossamer.spec._metric import Metric

# pdflatex has Greek only in math mode, and no commands for the letters that look like Latin ones.
_GREEK_NAMES: Final = (
    "alpha beta gamma delta varepsilon zeta eta theta iota kappa lambda mu nu xi pi rho varsigma sigma tau upsilon "
    "varphi chi psi omega Gamma Delta Theta Lambda Xi Pi Sigma Upsilon Phi Psi Omega epsilon vartheta phi varpi varrho"
)
_MATH: Final = {
    **dict(zip("αβγδεζηθικλμνξπρςστυφχψωΓΔΘΛΞΠΣΥΦΨΩϵϑϕϖϱ", _GREEK_NAMES.split(), strict=True)),
    **{"≤": "leq", "≥": "geq", "≈": "approx", "≠": "neq", "∞": "infty"},
}
_ESCAPED: Final = str.maketrans(
    {sign: f"\\{sign}" for sign in "#$%&_{}"}
    | {sign: f"{{{sign}}}" for sign in "[*"}  # After the end of a row, these would be read as its argument.
    | {"\\": r"\textbackslash{}", "~": r"\textasciitilde{}", "^": r"\textasciicircum{}", '"': r"\texttt{\char34}"}
    | {"<": "$<$", ">": "$>$", "|": "$|$", "±": r"$\pm$"}
    | {sign: f"$\\{name}$" for sign, name in _MATH.items()}
    | dict(zip("ΑΒΕΖΗΙΚΜΝΟΡΤΧο", "ABEZHIKMNOPTXo", strict=True))
)
_ACCENTED_GREEK: Final = re.compile(r"[\u0386-\u03ce\u1f00-\u1ffc]")
_RULES: Final = ("toprule", "midrule", "bottomrule")


def latex_table(study: Study, found: Found, references: References = ()) -> str:
    """Return a `tabular`, which needs no package, and uses the rules of booktabs if that is loaded."""
    seeds = len({trial.seed for trial, _ in found})
    notes = [
        f"{study.name}: means with 95 % confidence intervals over {seeds} seeds.",
        "Bold: not significantly worse than the best at 5 % (paired t-test with Holm's correction).",
    ]
    if not has_several_seeds(found):
        notes = [f"{study.name}: {ONE_SEED}"]
    notes += (f"Warning: {text}" for text in warnings_of(found, references))
    heading = f"{study.metric.title} (%)" if study.metric.is_fraction else study.metric.title
    headings = ["Case", _text(heading), "$p$", "MB/node"]
    if is_private := has_privacy(found):
        headings.append(r"$\varepsilon$ ($\delta$)")
    lines = [
        *(f"% {in_line(note)}" for note in notes),
        *(rf"\providecommand{{\{rule}}}{{\hline}}%" for rule in _RULES),
        rf"\begin{{tabular}}{{@{{}}l{'r' * (len(headings) - 1)}@{{}}}}",
        r"\toprule",
        _row(*headings),
    ]
    for where, cases in grouped(found).items():
        lines += [r"\midrule", *(f"% {in_line(line)}." for line in setting_lines(cases))]
        if where:
            lines.append(_row(rf"\multicolumn{{{len(headings)}}}{{@{{}}l}}{{\emph{{{_text(where)}}}}}"))
        lines += _case_rows(cases, study.metric, is_private)
        for name, score in reference_intervals(references, where).items():
            cells = [f"({REFERENCES[name]})", _text(write_score(score, study.metric, 1)), "", ""]
            if is_private:
                cells.append("" if name == "constant" else NOT_PRIVATE)
            lines.append(_row(*cells))
    return "\n".join([*lines, r"\bottomrule", r"\end{tabular}%"]) + "\n"


def _case_rows(cases: dict[str, list[tuple[Trial, Outcome]]], metric: Metric, is_private: bool) -> Iterator[str]:
    for place in ranking(cases):
        score = _text(write_score(place.value, metric, 1))
        megabytes = fmean(outcome.node_bytes[-1] for _, outcome in cases[place.name]) / 1e6
        p = write_p(place.p)
        p = "--" if p == "-" else _text(p.replace(" ", ""))
        cells = [_text(place.name), rf"\textbf{{{score}}}" if place.level else score, p, significant(megabytes)]
        if is_private:
            cells.append(_with_powers(guarantee_cell(weakest_guarantee(cases[place.name]))))
        yield _row(*cells)


def _with_powers(text: str) -> str:
    """Typeset numbers such as 1e-05 with a power of ten."""

    def power(match: re.Match[str]) -> str:
        factor = "" if match[1] == "1" else rf"{match[1]}\cdot"
        return f"${factor}10^{{{int(match[2])}}}$"

    return re.sub(r"([\d.]+)e([+-]\d+)", power, text)


def _row(*cells: str) -> str:
    return " & ".join(cells) + r" \\"


def _text(text: str) -> str:
    unaccented = _ACCENTED_GREEK.sub(lambda match: normalize("NFD", match[0])[0], in_line(text))
    return unaccented.translate(_ESCAPED)
