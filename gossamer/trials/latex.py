"""Write the ranking of a study as a LaTeX table."""

from __future__ import annotations

import re
from collections.abc import Iterable
from statistics import fmean
from typing import Final
from unicodedata import normalize

from gossamer.results.guarantee import NOT_PRIVATE, guarantee_cell
from gossamer.results.references import labelled, reference_label
from gossamer.spec.metric import Metric
from gossamer.trials.file import Study
from gossamer.trials.privacy import has_privacy, weakest_guarantee
from gossamer.trials.references import References, reference_intervals
from gossamer.trials.report import (
    ONE_SEED,
    Found,
    final_score,
    grouped,
    has_several_seeds,
    ranking,
    ranking_note,
    setting_lines,
    warnings_of,
    with_common_seeds,
    write_p,
    write_score,
)
from gossamer.trials.text import in_line
from gossamer.util.quantities import significant
from gossamer.util.statistics import Interval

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
_GUARANTEE: Final = r"$\varepsilon$ ($\delta$)"
_MISSING: Final = "--"


def latex_table(study: Study, found: Found, references: References = ()) -> str:
    """Return a `tabular`, which needs no package, and uses the rules of booktabs if that is loaded."""
    seeds = len({trial.seed for trial, _ in found})
    notes = [
        f"{study.name}: means with 95 % confidence intervals over {seeds} seeds.",
        "Bold: not significantly worse than the best at 5 % (paired t-test with Holm's correction).",
    ]
    if not has_several_seeds(found):
        notes = [f"{study.name}: {ONE_SEED}"]
    notes += filter(None, [ranking_note(study)])
    notes += (f"Warning: {text}" for text in warnings_of(found, references))
    has_columns = any(trial.situation_name for trial in study.trials)
    columns, body = (_side_by_side if has_columns else _stacked)(study, found, references)
    lines = [
        *(f"% {in_line(note)}" for note in notes),
        *(rf"\providecommand{{\{rule}}}{{\hline}}%" for rule in _RULES),
        rf"\begin{{tabular}}{{@{{}}l{'r' * (columns - 1)}@{{}}}}",
        r"\toprule",
        *body,
        r"\bottomrule",
        r"\end{tabular}%",
    ]
    return "\n".join(lines) + "\n"


def _stacked(study: Study, found: Found, references: References) -> tuple[int, list[str]]:
    """Return the number of columns, and lines that rank the cases in one block per situation."""
    metric = study.ranking_metric
    headings = ["Case", _heading(metric), "$p$", "MB/node"]
    if study.rank_by.figure:
        headings.append(_heading(study.metric))
    if is_private := has_privacy(found):
        headings.append(_GUARANTEE)
    lines = [_row(*headings)]
    for where, cases in grouped(found).items():
        lines += _block_head(where, len(headings), setting_lines(cases))
        for place in ranking(cases):
            megabytes = fmean(outcome.node_bytes[-1] for _, outcome in cases[place.name]) / 1e6
            p = write_p(place.p)
            p = _MISSING if p == "-" else _text(p.replace(" ", ""))
            cells = [_text(place.name), _score(place.value, metric, place.level), p, significant(megabytes)]
            if study.rank_by.figure:
                cells.append(_score(final_score(with_common_seeds(cases)[place.name]), study.metric))
            if is_private:
                cells.append(_guarantee(cases[place.name]))
            lines.append(_row(*cells))
        for name, score in reference_intervals(references, where).items():
            cells = [f"({reference_label(name, metric)})", _score(score, metric), "", ""]
            if is_private:
                cells.append("" if name == "constant" else NOT_PRIVATE)
            lines.append(_row(*cells))
    return len(headings), lines


def _side_by_side(study: Study, found: Found, references: References) -> tuple[int, list[str]]:
    """Return the same with a column for each named situation, and a block for each combination of the grid.

    Rows and columns keep the order of the study's file, even where trials have failed.
    """
    names = list(dict.fromkeys(trial.situation_name for trial in study.trials))
    case_names = dict.fromkeys(trial.case for trial in study.trials)
    wheres = {(trial.grid_line, trial.situation_name): trial.where for trial in study.trials}
    groups, metric, is_private = grouped(found), study.ranking_metric, has_privacy(found)
    lines = [_row(_heading(metric), *map(_text, names))]
    for block in dict.fromkeys(trial.grid_line for trial in study.trials):
        situations = [wheres.get((block, name), "") for name in names]
        columns = [groups.get(where, {}) for where in situations]
        settings = [f"{where}: {line}" for where in situations for line in setting_lines(groups.get(where, {}))]
        lines += _block_head(block, 1 + len(names), settings)
        scores = [
            {place.name: _score(place.value, metric, place.level) for place in (ranking(cases) if cases else ())}
            for cases in columns
        ]
        for case in case_names:
            lines.append(_row(_text(case), *(column.get(case, _MISSING) for column in scores)))
            if is_private:
                guarantees = (_guarantee(cases[case]) if case in cases else _MISSING for cases in columns)
                lines.append(_row(rf"\quad {_GUARANTEE}", *guarantees))
        baselines = [labelled(reference_intervals(references, where), metric, is_private) for where in situations]
        for name in dict.fromkeys(name for column in baselines for name in column):
            cells = (_score(column[name], metric) if name in column else _MISSING for column in baselines)
            lines.append(_row(f"({name})", *cells))
    return 1 + len(names), lines


def _block_head(title: str, columns: int, comments: Iterable[str]) -> list[str]:
    lines = [r"\midrule", *(f"% {in_line(comment)}." for comment in comments)]
    if title:
        lines.append(_row(rf"\multicolumn{{{columns}}}{{@{{}}l}}{{\emph{{{_text(title)}}}}}"))
    return lines


def _heading(metric: Metric) -> str:
    return _text(f"{metric.title} (%)" if metric.is_fraction else metric.title)


def _score(value: Interval, metric: Metric, is_bold: bool = False) -> str:
    text = _text(write_score(value, metric, 1))
    return rf"\textbf{{{text}}}" if is_bold else text


def _guarantee(trials: Found) -> str:
    return _with_powers(guarantee_cell(weakest_guarantee(trials)))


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
