"""Combine the cases, situations, grids and seeds of a study file."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from gossamer.experiment import as_toml_line, names_rules
from gossamer.trials.tables import Case, StudyFile, object_label

Options = Mapping[str, Any]  # dotted key -> value, as `--set` takes them

NAME_COLUMN: Final = "situation"  # No option or table has this key.


@dataclass(frozen=True)
class Combination:
    """What a study file says about one trial."""

    case: Case
    name: str  # of the case, or of the grid's values if the study has no cases
    situation: Options  # as it is shown
    setting: Options  # of the case's own grid, as it is shown
    seed: int
    options: Options  # They override the experiment.
    objects: Mapping[str, str]  # The labels of the values from Python that its experiment contains, by key.


def options_line(options: Options) -> str:
    """Write options as people read them."""
    return ", ".join(f"{key}={as_toml_line(value)}" for key, value in options.items())


def combinations(file: StudyFile) -> Iterator[Combination]:
    """List the trials by situation, then case, then seed."""
    head = file.study
    cases = file.case or (Case(name=head.name),)
    situations = [({NAME_COLUMN: one.name}, one.set) for one in file.situation] or [({}, {})]
    for (point, shown), (named, common), case in itertools.product(_points(file.grid), situations, cases):
        name, situation = (options_line(shown), named) if point and not file.case else (case.name, named | shown)  # ty: ignore[unsupported-operator]
        for candidate, setting in _points(case.grid):
            merged = _merged(head.set, case.set, candidate, common, point)
            objects = {key: label for key, value in merged.items() if (label := object_label(value)) is not None}
            options = {key: value for key, value in merged.items() if key not in objects}
            yield from (Combination(case, name, situation, setting, seed, options, objects) for seed in head.seeds)


def _merged(*levels: Options) -> Options:
    """Let later options override earlier ones. A whole table overrides all earlier options in it."""
    merged: dict[str, Any] = {}
    for level in levels:
        merged = {key: value for key, value in merged.items() if key.partition(".")[0] not in level} | dict(level)
    return merged


def _points(grid: Mapping[str, Sequence[Any]]) -> Iterator[tuple[Options, Options]]:
    """Yield each combination of a grid, and the same as it is shown. An empty grid has one, which is empty."""
    axes = [list(zip(values, _shown(values), strict=True)) for values in grid.values()]
    for pairs in itertools.product(*axes):
        named = list(zip(grid, pairs, strict=True))
        yield {key: value for key, (value, _) in named}, {key: shown for key, (_, shown) in named}


def _shown(values: Sequence[Any]) -> Sequence[Any]:
    """Leave out the folders of rule files that have an absolute path, unless only these tell the classes apart."""
    values = [object_label(value) or value for value in values]
    short = [Path(value).name if names_rules(value) and Path(value).is_absolute() else value for value in values]
    return values if any(value in short[:number] for number, value in enumerate(short)) else short
