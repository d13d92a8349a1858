"""Define the tables of a study file, and read and check them."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Annotated, Any, Literal

from pydantic import BeforeValidator, Field, FiniteFloat, ValidationError

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment import Section, as_toml, explain, explain_unknown, frozen_tables, line_of, locate
from gossamer.util.settings import read_toml

Name = Annotated[str, Field(min_length=1, max_length=64)]
Engine = Literal["auto", "torch"]
FLEET_FIGURES = ("accuracy", "found", "false_alarms_per_hour", "rmse")
TRIALS_MAX = 20_000  # All are loaded and checked before the first one runs.
SEEDS_MAX = 10_000
OBJECT_KEY = "python"
_Seeds = Annotated[int, Field(ge=1, le=SEEDS_MAX)] | Annotated[tuple[int, ...], Field(min_length=1)]


def _seeds(given: Any) -> tuple[int, ...]:
    """Take how many seeds, or which."""
    if isinstance(given, int) and not isinstance(given, bool) and 1 <= given <= SEEDS_MAX:
        return tuple(range(1, given + 1))
    if isinstance(given, tuple) and given and all(type(seed) is int for seed in given):
        if len(set(given)) < len(given):
            raise ValueError("a repeated seed would repeat the same run")
        return given
    raise ValueError(f"must be a count from 1 to {SEEDS_MAX:,}, or a list such as [1, 2, 3]")


class Head(Section):
    """The settings that all runs share."""

    name: Annotated[str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$")]
    """Name of the study, used for the default output folder."""
    experiment: str
    """The experiment file or fleet file that all runs start from, relative to the study file."""
    seeds: Annotated[tuple[int, ...], BeforeValidator(_seeds, json_schema_input_type=_Seeds)] = (1, 2, 3, 4, 5)
    """A number n for the seeds 1 to n, or a list of seeds."""
    target: FiniteFloat | None = None
    """Count the rounds and bytes until the nodes' mean score reaches this value."""
    set: dict[str, Any] = {}
    """Experiment options to override in all runs, such as `{ "train.lr" = 0.1 }`."""
    rank_by: Name | None = None
    """The column that ranks the cases, such as `macro_f1`, `test_loss`, `joules_to_target` or one of your callback.
    The default is the task's score on the nodes' own test samples (`local_test`) if every run has that metric, and
    otherwise on the common ones (`common_test`). For a fleet, it is `accuracy`, `found`, `false_alarms_per_hour` or
    `rmse`, and the default is `accuracy`, or `found` with `fleet.learn_normal_s`."""
    higher_is_better: bool | None = None
    """Which way is better in the column `rank_by`. A column of your callback or rules needs it."""
    references: bool = True
    """Add two baselines: centralized training on all nodes' samples, and nodes that share nothing. This
    takes up to two further runs per grid point and seed, and eight short ones that choose their settings. A study
    has no baselines if it is of a fleet, or is ranked by anything but the task's score."""
    engine: Engine = "auto"
    """The simulator's engine for the trials on `sim`. `auto` takes `torch` only for a model or a loss that needs it."""


class Case(Section):
    """One of the configurations that are compared."""

    name: Name
    """Name of the case in tables and charts."""
    experiment: str | None = None
    """An experiment file to use instead of `study.experiment`."""
    place: Literal["sim", "host", "emu"] = "sim"
    """The backend that runs the nodes, as with `gossamer run --on`."""
    engine: Engine | None = None
    """The simulator's engine, instead of `study.engine`."""
    set: dict[str, Any] = {}
    """Experiment options to override in this case. With `policy.name`, the case gets that policy's defaults instead of
    the experiment file's values, except for the options of the transport, such as `bits`."""
    grid: dict[str, Annotated[tuple[Any, ...], Field(min_length=1)]] = {}
    """Experiment options with a list of candidates each. All combinations are run with `data.score_on = "validation"`,
    and only the best one at each grid point is tested and reported."""


class Situation(Section):
    """A named grid point: a condition under which all cases are compared."""

    name: Name
    """Name of the grid point in tables and charts."""
    set: dict[str, Any] = {}
    """Experiment options to override at this grid point."""


class Variant(Section):
    """The experiment of a case's trials with one seed. `gs.study` writes these tables."""

    case: Name
    """Name of the case."""
    seed: int
    """The seed of the trials that use this experiment."""
    objects: dict[str, str] = {}
    """The labels of the Python objects that the experiment contains, by option. In `set` and `grid`, they are written
    as `{ python = "label" }`."""
    experiment: str
    """The experiment file."""


class StudyFile(Section):
    """A study runs every case at every grid point, with every seed."""

    study: Head
    case: tuple[Case, ...] = ()
    """The configurations to compare. Without cases, the combinations of the grid are compared."""
    situation: tuple[Situation, ...] = ()
    """Named grid points to compare the cases at, such as attacks. They are the columns of `ranking.tex`. With a grid,
    each is run with all of its combinations."""
    grid: dict[str, Annotated[tuple[Any, ...], Field(min_length=1)]] = {}
    """Experiment options with a list of values each, such as `"link.loss" = [0.0, 0.2]`. All combinations are run."""
    variant: tuple[Variant, ...] = ()
    """The experiments of cases that differ between trials by more than options."""


def object_label(value: Any) -> str | None:
    """Return the label of a value that stands for a Python object, and None for any other."""
    return str(value[OBJECT_KEY]) if isinstance(value, Mapping) and value.keys() == {OBJECT_KEY} else None


def read_study_file(path: Path) -> tuple[StudyFile, dict[tuple[str | int, ...], int]]:
    """Return a study file's checked tables, and the line of each key. Raises ExperimentError."""
    tables, lines = _read(path)
    if "study" not in tables and tables.keys() & {"experiment", "fleet"}:
        mend = "`gossamer run` or `fleet try` runs this file; `gossamer live` takes the folder that they write"
        raise ExperimentError([Problem(str(path), "", "has no [study]", mend)])
    if isinstance(head := tables.get("study"), dict):
        head.pop("published_defaults", None)  # Stored studies have this former option, which now always applies.
    file = _validate(path, tables, lines)
    problems = _check(path, file, lines)
    if problems:
        raise ExperimentError(problems)
    return file, lines


def count_trials(file: StudyFile) -> int:
    """Return the number of a study's runs, without its baselines."""
    settings = sum(math.prod(map(len, case.grid.values())) for case in file.case)
    points = math.prod(map(len, file.grid.values()))
    return max(settings, 1) * max(len(file.situation), 1) * points * len(file.study.seeds)


def is_fleet_study(path: Path) -> bool:
    """Tell whether a study's `experiment` is a fleet file. If either cannot be read, loading the study says why."""
    try:
        tables = _read(path.parent / _read(path)[0]["study"]["experiment"])[0]
    except ExperimentError, KeyError, TypeError:
        return False
    return "fleet" in tables and "experiment" not in tables


def _read(path: Path) -> tuple[dict[str, Any], dict[tuple[str | int, ...], int]]:
    tables, text = read_toml(path)
    return tables, locate(text)


def _validate(path: Path, tables: dict[str, Any], lines: dict[tuple[str | int, ...], int]) -> StudyFile:
    try:
        return StudyFile.model_validate(frozen_tables(tables))
    except ValidationError as error:
        problems = []
        for detail in error.errors(include_url=False):
            key = tuple(detail["loc"])
            if detail["type"] == "extra_forbidden":
                fields = (_PARTS[str(key[0])] if len(key) > 1 else StudyFile).model_fields
                _, what, mend = explain_unknown(key, list(fields), [], "key")
            else:
                key, what, mend = explain(key, detail, None)
            problems.append(Problem(f"{path}:{line_of(lines, key)}", ".".join(map(str, key)), what, mend))
        raise ExperimentError(problems) from error


def _check(path: Path, file: StudyFile, lines: dict[tuple[str | int, ...], int]) -> list[Problem]:
    """Find what each part allows, but not all together."""

    def problem(key: tuple[str | int, ...], what: str, mend: str) -> Problem:
        return Problem(f"{path}:{line_of(lines, key)}", ".".join(map(str, key)), what, mend)

    if (trials := count_trials(file)) > TRIALS_MAX:
        what = f"makes {trials:,} runs, but the limit is {TRIALS_MAX:,}"
        return [problem(("grid",) if file.grid else ("study",), what, "use fewer values or seeds, or split the study")]
    found = []
    named: dict[str, Sequence[Case | Situation]] = {"case": file.case, "situation": file.situation}
    for kind, tables in named.items():
        names = [table.name for table in tables]
        for number, name in enumerate(names):
            if name in names[:number]:
                what = f"is '{name}', the name of another {kind}"
                found.append(problem((kind, number, "name"), what, "give each its own name"))
    for number, case in enumerate(file.case):
        if case.engine == "torch" and case.place != "sim":
            found.append(
                problem(("case", number, "engine"), f"does not apply to the place '{case.place}'", "remove it")
            )
    grids: list[tuple[tuple[str | int, ...], Mapping[str, Any]]] = [(("grid",), file.grid)]
    grids += [(("case", number, "grid"), case.grid) for number, case in enumerate(file.case)]
    for place, grid in grids:
        for key, values in grid.items():
            if twice := [value for number, value in enumerate(values) if value in values[:number]]:
                found.append(problem((*place, key), f"has {as_toml(twice[0])} twice", "name each value once"))
    given: list[tuple[tuple[str | int, ...], Mapping[str, Any]]] = [(("study", "set"), file.study.set)]
    for kind, tables in named.items():
        given += [((kind, number, "set"), table.set) for number, table in enumerate(tables)]
    given += grids
    for place, options in given:
        for key, value in options.items():
            if "." not in key and not all(map(object_label, value if place[-1] == "grid" else [value])):
                found.append(problem((*place, key), "is not an option", 'write "section.key", in quotes'))
            elif key in ("experiment.seed", "fleet.seed"):
                found.append(problem((*place, key), "is given by study.seeds", "leave it out here"))
    found += (problem(key, what, "give it in one place") for key, what in _overridden(file))
    return found


def _overridden(file: StudyFile) -> Iterator[tuple[tuple[str | int, ...], str]]:
    """Yield the options that one trial would get twice, apart from those of `study.set`, each with its other source."""
    sources = dict.fromkeys(file.grid, "the grid")
    for number, situation in enumerate(file.situation):
        for key in situation.set:
            if key in file.grid:
                yield ("situation", number, "set", key), "is also set by the grid, which would override it"
            sources.setdefault(key, f"[[situation]] '{situation.name}'")
    for number, case in enumerate(file.case):
        for table, options in ("set", case.set), ("grid", case.grid):
            for key in filter(sources.__contains__, options):
                yield ("case", number, table, key), f"is also set by {sources[key]}, which would override it"
        for key in case.grid.keys() & case.set.keys():
            yield ("case", number, "grid", key), "is also set by the case"


_PARTS: dict[str, type[Section]] = {"study": Head, "case": Case, "situation": Situation, "variant": Variant}
