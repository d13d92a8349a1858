"""Read a study file and turn it into trials: every experiment to run, each checked before the first runs."""

from __future__ import annotations

import hashlib
import itertools
import math
import re
import time
import tomllib
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from pathlib import Path
from typing import Annotated, Any, Literal

from pydantic import BeforeValidator, Field, ValidationError

from gossamer._study._copies import copy_files, draft_inputs, in_mirror, with_copied_code
from gossamer._study._text import in_line
from gossamer._util.code_copy import CodeCopy
from gossamer.errors import ExperimentError, Problem, RunError
from gossamer.experiment import (
    Experiment,
    NonNegative,
    Section,
    as_toml,
    as_toml_line,
    drains,
    explain,
    explain_unknown,
    frozen_tables,
    line_of,
    load_experiment,
    locate,
    names_rules,
)
from gossamer.experiment._defaults import defaults
from gossamer.experiment._experiment_file import replaces_radio
from gossamer.experiment._locate import quoting_advice
from gossamer.experiment._model import has_virtual_time
from gossamer.experiment._trained_scaling import TrainedScaling, scaling_files
from gossamer.experiment._unstated import full_names
from gossamer.spec._metric import ACCURACY, Metric
from gossamer.timing import STANDARD
from gossamer.timing._tuned import CYCLE_TABLES

Options = Mapping[str, Any]  # dotted key -> value, as `--set` takes them
Name = Annotated[str, Field(min_length=1, max_length=64)]

# data.sha256 says what is in the files.
_BITLESS = (("experiment", "name"), ("data", "file"), ("data", "labels_file"), ("data", "test_labels_file"))
# The hash in the name of a folder with inputs from Python also covers what a case overrides, so it must not count.
_GIVEN_HASH = re.compile(r"(given[/\\](?:base|case-\d+))-[0-9a-f]{12}")
FLEET_FIGURES = ("accuracy", "found", "false_alarms_per_hour", "rmse")
_VALIDATED = "data.score_on=validation"
TRIALS_MAX = 1_000_000
SEEDS_MAX = 10_000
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
    target: NonNegative | None = None
    """Count the rounds and bytes until the nodes' mean score reaches this value."""
    set: dict[str, Any] = {}
    """Experiment options to override in all runs, such as `{ "train.lr" = 0.1 }`."""
    rank_by: Literal["common_test", "local_test", "accuracy", "found", "false_alarms_per_hour", "rmse"] | None = None
    """The test samples that score the nodes. The default is `local_test` if every run has that metric. For a fleet,
    it is the figure that ranks the cases. The default is `accuracy`, or `found` with `fleet.learn_normal_s`."""
    references: bool = True
    """Compare the cases with training on the union of the nodes' samples, and with nodes that share nothing. This
    takes up to two further runs per situation and seed, and eight short ones that choose their settings. A study of a
    fleet has no references."""


class Case(Section):
    """One of the configurations that are compared."""

    name: Name
    """Name of the case in tables and charts."""
    experiment: str | None = None
    """An experiment file to use instead of `study.experiment`."""
    place: Literal["sim", "host", "emu"] = "sim"
    """Where the nodes run, as with `gossamer run --on`."""
    set: dict[str, Any] = {}
    """Experiment options to override in this case. With `policy.name`, the case gets that policy's defaults instead of
    the experiment file's values, except for the options of the transport, such as `bits`."""
    grid: dict[str, Annotated[tuple[Any, ...], Field(min_length=1)]] = {}
    """Experiment options with a list of candidates each. All combinations are run with `data.score_on = "validation"`,
    and only the best one in each situation is tested and reported."""


class StudyFile(Section):
    """A study runs every case with every combination of the grid and with every seed."""

    study: Head
    case: tuple[Case, ...] = ()
    """The configurations to compare. Without cases, the combinations of the grid are compared."""
    grid: dict[str, Annotated[tuple[Any, ...], Field(min_length=1)]] = {}
    """Experiment options with a list of values each, such as `"link.loss" = [0.0, 0.2]`. All combinations are run."""


@dataclass(frozen=True)
class Trial:
    """Name one run of a study."""

    case: str
    situation: Options  # of the grid; what differs between groups of cases that are compared
    seed: int
    experiment: Experiment
    source: Path
    overrides: tuple[str, ...]
    place: str = "sim"
    is_local: bool = False  # scored on each node's own test samples
    setting: Options = field(default_factory=dict)  # of its case's own grid
    tuned_case: str = ""  # the case of which it is a candidate, as long as no setting has been chosen
    mirror: Path | None = None  # While the study runs, this folder has the copies of its data and weights.

    @property
    def on_copies(self) -> Experiment:
        """The experiment to run, which reads the copies of its files."""
        return self.experiment if self.mirror is None else in_mirror(self.experiment, self.mirror)

    @property
    def label(self) -> str:
        """Name it for people."""
        return in_line(", ".join(filter(None, (self.case, self.where, f"seed {self.seed}"))))

    @property
    def metric(self) -> Metric:
        """Return the metric of its task, named after the test samples that score it."""
        own = self.experiment.network.objective.metric
        return replace(own, name=f"local_{own.name}", label=f"local {own.label}") if self.is_local else own

    @property
    def where(self) -> str:
        """Name the situation for people; empty if there is but one."""
        return options_line(self.situation)

    @cached_property
    def digest(self) -> str:
        """Return what names its result: the same for the same bits, whatever the experiment is called."""
        return self._digest()

    @cached_property
    def digests(self) -> tuple[str, ...]:
        """Return the names under which its result may be stored. Up to 0.26.0, a default counted if it was written."""
        return (self.digest, self._digest(self._written)) if self._written else (self.digest,)

    @cached_property
    def _written(self) -> set[str]:
        """The options with computed defaults that the user has stated, and that a digest would otherwise leave out."""
        experiment = self.experiment
        filled_in = (
            {"radio.kind"} if "frames" in experiment.policy.model_fields_set else {"radio.kind", "policy.frames"}
        )
        return (full_names(experiment.values()) & defaults(experiment).keys()) - filled_in

    @cached_property
    def callback_files(self) -> dict[str, str]:
        """The SHA-256 of what its callback imports and opens, by path."""
        metrics = self.experiment.metrics
        return metrics.code().further_files if metrics.may_run else {}

    @cached_property
    def _further_contents(self) -> bytes:
        """What stands for the scaling of its first weights and for `callback_files` in its digest."""
        scalings = [TrainedScaling.read(file).dumps() for file in scaling_files(self.on_copies)]
        stated = [scaling for scaling in scalings if scaling != TrainedScaling().dumps()]
        return b"".join(stated) + "".join(self.callback_files.values()).encode()

    def earlier_digests(self) -> tuple[str, ...]:
        """Return the other names that its result had up to 0.27.0, when scalings and `callback_files` did not count."""
        if not self._further_contents:
            return ()
        return tuple(self._digest(kept, with_further_files=False) for kept in (set(), self._written))

    def _digest(self, kept: Collection[str] = (), *, with_further_files: bool = True) -> str:
        copies = self.on_copies
        values = {
            name: {key: value for key, value in options.items() if (name, key) not in _BITLESS}
            for name, options in copies.resolved().identity(kept).items()
        }
        if self.experiment.model.weights is not None:  # Stored trials are named with this path.
            values["model"]["weights"] = _GIVEN_HASH.sub(r"\1", self.experiment.model.weights)
        cycles = CYCLE_TABLES[self.experiment.time.cycle_table_number]
        text = hashlib.sha256(f"spec {self.experiment.spec_version}\n{as_toml(values)}".encode())
        if (weights := copies.model.weights) is not None:
            text.update(Path(weights).read_bytes())
        if with_further_files:
            text.update(self._further_contents)
        text.update(draft_inputs(self.experiment))
        if self.experiment.experiment.pace == "free":  # whose time is that of the cost table
            text.update(STANDARD.read_bytes())
            text.update(b"reading 3")  # Stored trials are named with these two strings.
            if has_virtual_time(self.experiment, self.place):
                text.update(b"reading 9" + cycles.read_bytes())
        if drains(self.experiment):  # the modelled energy decides when nodes leave
            text.update(STANDARD.read_bytes() + cycles.read_bytes())
        if self.place != "sim":  # what other places find must be their own, where it should be the same, too
            text.update(self.place.encode())
        if self.place == "emu" and self.experiment.has_virtual_clock:
            text.update(self.experiment.emu.clock.encode())
        return text.hexdigest()[:24]


@dataclass(frozen=True)
class Study:
    """Hold a study with its trials, by situation, then case, then seed."""

    name: str
    target: float | None
    trials: tuple[Trial, ...]
    metric: Metric = ACCURACY  # of all trials
    references: bool = True  # Whether they are wanted.
    validation: tuple[Trial, ...] = ()  # The candidates among the trials once more, scored on validation samples.
    begun_ns: int = field(default_factory=time.time_ns, compare=False)


def options_line(options: Options) -> str:
    """Write options as people read them."""
    return ", ".join(f"{key}={as_toml_line(value)}" for key, value in options.items())


def load_study(path: Path, mirror: Path | None = None) -> Study:
    """Read a study file. Its trials carry copies of their code, and those of their other files go into a `mirror`.

    Without [[case]], the combinations of the grid are the cases, and compared with each other.

    Raises: ExperimentError, which names every problem of the file and of every experiment in it, once. RunError if
    the files cannot be copied.
    """
    file, lines = read_study_file(path)
    if file.study.rank_by in FLEET_FIGURES:
        where = f"{path}:{line_of(lines, ('study', 'rank_by'))}"
        fix = 'choose "common_test" or "local_test"'
        raise ExperimentError([Problem(where, "study.rank_by", "applies only to fleets", fix)])
    load = partial(load_experiment, inherit=False)
    loaded = load_trials(path, file, "experiment.seed", load)
    trials = [replace(drawn, experiment=experiment) for drawn, experiment in loaded]
    sources = {trial.source for trial in trials if replaces_radio(trial.experiment)}
    trials = [_without_radio_kind(trial, load) if trial.source in sources else trial for trial in trials]
    lacking = [trial for trial in trials if "local_test" not in (trial.experiment.metrics.built_in or ())]
    if lacking and file.study.rank_by == "local_test":
        where, what = f"{path}:{line_of(lines, ('study', 'rank_by'))}", f"{lacking[0].label} has no such metric"
        mend = 'add "metrics.built_in" = ["local_test"] to study.set'
        raise ExperimentError([Problem(where, "study.rank_by", what, mend)])
    if not lacking and file.study.rank_by != "common_test":
        trials = [replace(trial, is_local=True) for trial in trials]
    validation = tuple(
        replace(trial, experiment=load(trial.source, (*trial.overrides, _VALIDATED)), place="sim")
        for trial in trials
        if trial.tuned_case
    )
    head = file.study
    study = Study(head.name, head.target, tuple(trials), trials[0].metric, head.references, validation)
    _check_metric(study, path, lines)
    copied = _with_copies(study, mirror)
    if mirror is not None:
        _check_unchanged(study, load)
    return copied


def _with_copies(study: Study, mirror: Path | None) -> Study:
    code: dict[Path, CodeCopy] = {}
    trials, validation = (
        tuple(replace(trial, experiment=with_copied_code(trial.experiment, code), mirror=mirror) for trial in part)
        for part in (study.trials, study.validation)
    )
    if mirror is not None:
        copy_files((trial.experiment for trial in trials), mirror)
    return replace(study, trials=trials, validation=validation)


def _check_unchanged(study: Study, load: Callable[[Path, Sequence[str]], Experiment]) -> None:
    """Raise RunError if a file was edited between loading the trials, one after the other, and copying their files."""
    for trial in study.trials:
        is_first = trial.seed == study.trials[0].seed  # The other seeds were loaded later, from the same files.
        if is_first and load(trial.source, trial.overrides).values() != trial.experiment.values():
            what = "has changed while the study was starting, or a file that it names has"
            raise RunError(what, str(trial.source), "repeat the command")


def _without_radio_kind(trial: Trial, load: Callable[[Path, Sequence[str]], Experiment]) -> Trial:
    """Remove the file's `radio.kind` as other trials did, so that they can be compared, unless this one asks for it."""
    asks_for_kind = any(text.startswith(("radio.kind=", "radio.throughput_kbps=")) for text in trial.overrides)
    if asks_for_kind or trial.experiment.radio.kind is None:
        return trial
    overrides = (*trial.overrides, 'radio.kind="none"')
    return replace(trial, overrides=overrides, experiment=load(trial.source, overrides))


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


def is_fleet_study(path: Path) -> bool:
    """Tell whether a study's `experiment` is a fleet file. If either cannot be read, loading the study says why."""
    try:
        tables = _read(path.parent / _read(path)[0]["study"]["experiment"])[0]
    except ExperimentError, KeyError, TypeError:
        return False
    return "fleet" in tables and "experiment" not in tables


def load_trials[T](
    path: Path, file: StudyFile, seed_key: str, load: Callable[[Path, Sequence[str]], T]
) -> list[tuple[Trial, T]]:
    """Load the file of each trial with its overrides. Raises ExperimentError, which names every problem once."""
    trials = []
    problems: list[Problem] = []
    for drawn in _drawn(path.parent, file, seed_key):
        try:
            trials.append((drawn, load(drawn.source, drawn.overrides)))
        except ExperimentError as error:
            where = f"{path}: {drawn.label}"
            problems += [replace(p, where=f"{where}: {p.where}" if p.where.startswith("--set") else p.where)
                         for p in error.problems]  # fmt: skip
    if problems:
        raise ExperimentError(_once(problems))
    return trials


def _check_metric(study: Study, path: Path, lines: dict[tuple[str | int, ...], int]) -> None:
    """Raise ExperimentError unless the trials' scores can be ranked, and held against the target."""
    metric = study.metric
    for trial in study.trials:
        if trial.metric != metric:
            what = f"{trial.label} is scored by {trial.metric.label}, and {study.trials[0].label} by {metric.label}"
            raise ExperimentError([Problem(str(path), "train.task", what, "make a study for each task")])
    if metric.is_fraction and (study.target or 0) > 1:
        where = f"{path}:{line_of(lines, ('study', 'target'))}"
        raise ExperimentError([Problem(where, "study.target", f"is {study.target:g}", "allowed <= 1")])


def _once(problems: list[Problem]) -> list[Problem]:
    """Leave out what is the same but for the trial that it was found in."""
    seen: dict[tuple[str, str, str | None], Problem] = {}
    for problem in problems:
        seen.setdefault((problem.key, problem.what, problem.mend), problem)
    return list(seen.values())


def _read(path: Path) -> tuple[dict[str, Any], dict[tuple[str | int, ...], int]]:
    try:
        text = path.read_text("utf-8-sig")
        return tomllib.loads(text), locate(text.replace("\r\n", "\n"))
    except OSError as error:
        raise ExperimentError([Problem(str(path), "", f"cannot be read: {error.strerror}")]) from error
    except (UnicodeDecodeError, tomllib.TOMLDecodeError, RecursionError) as error:
        mend = quoting_advice(text, str(error)) if isinstance(error, tomllib.TOMLDecodeError) else None
        raise ExperimentError([Problem(str(path), "", f"not TOML: {error}", mend)]) from error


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

    found = []
    names = [case.name for case in file.case]
    for number, name in enumerate(names):
        if name in names[:number]:
            found.append(
                problem(("case", number, "name"), f"is '{name}', the name of another case", "give each its own name")
            )
    grids: list[tuple[tuple[str | int, ...], Mapping[str, Any]]] = [(("grid",), file.grid)]
    grids += [(("case", number, "grid"), case.grid) for number, case in enumerate(file.case)]
    for place, grid in grids:
        for key, values in grid.items():
            if twice := [value for number, value in enumerate(values) if value in values[:number]]:
                found.append(problem((*place, key), f"has {as_toml(twice[0])} twice", "name each value once"))
    given: list[tuple[tuple[str | int, ...], Mapping[str, Any]]] = [(("study", "set"), file.study.set)]
    given += [(("case", number, "set"), case.set) for number, case in enumerate(file.case)]
    given += grids
    for place, options in given:
        for key in options:
            if "." not in key:
                found.append(problem((*place, key), "is not an option", 'write "section.key", in quotes'))
            elif key in ("experiment.seed", "fleet.seed"):
                found.append(problem((*place, key), "is given by study.seeds", "leave it out here"))
    for number, case in enumerate(file.case):
        for key in case.set.keys() & file.grid.keys():
            what = "is also set by the grid, which would override it"
            found.append(problem(("case", number, "set", key), what, "give it in one place"))
        for key in case.grid.keys() & (case.set.keys() | file.grid.keys()):
            what = "is also set by the case or by the study's grid"
            found.append(problem(("case", number, "grid", key), what, "give it in one place"))
    settings = sum(math.prod(map(len, case.grid.values())) for case in file.case)
    trials = max(settings, 1) * len(file.study.seeds)
    for values in file.grid.values():
        trials *= len(values)
    if trials > TRIALS_MAX:
        found.append(problem(("grid",), f"makes {trials:,} runs", f"allowed {TRIALS_MAX:,}"))
    return found


def _drawn(folder: Path, file: StudyFile, seed_key: str) -> Iterator[Trial]:
    """List the trials; their experiments are still to be loaded."""
    head = file.study
    cases = file.case or (Case(name=head.name),)
    for point, shown in _points(file.grid):
        for case in cases:
            name, situation = (options_line(shown), {}) if point and not file.case else (case.name, shown)
            for candidate, setting in _points(case.grid):
                for seed in head.seeds:
                    whole = {"emu.on_loss": "stop"} if case.place == "emu" else {}  # all nodes, or no result
                    options = {**whole, **head.set, **case.set, **candidate, **point, seed_key: seed}
                    overrides = tuple(f"{key}={as_toml_line(value)}" for key, value in options.items())
                    source = folder / (case.experiment or head.experiment)
                    trial = Trial(name, situation, seed, _NOT_LOADED, source, overrides, case.place)
                    if setting:
                        label = f"{name}, {options_line(setting)}"
                        trial = replace(trial, case=label, setting=setting, tuned_case=name)
                    yield trial


def _points(grid: Mapping[str, Sequence[Any]]) -> Iterator[tuple[Options, Options]]:
    """Yield each combination of a grid, and the same as it is shown. An empty grid has one, which is empty."""
    axes = [list(zip(values, _shown(values), strict=True)) for values in grid.values()]
    for pairs in itertools.product(*axes):
        named = list(zip(grid, pairs, strict=True))
        yield {key: value for key, (value, _) in named}, {key: shown for key, (_, shown) in named}


def _shown(values: Sequence[Any]) -> Sequence[Any]:
    """Leave out the folders of rule files that have an absolute path, unless only these tell the classes apart."""
    short = [Path(value).name if names_rules(value) and Path(value).is_absolute() else value for value in values]
    return values if any(value in short[:number] for number, value in enumerate(short)) else short


_PARTS: dict[str, type[Section]] = {"study": Head, "case": Case}
_NOT_LOADED: Any = None
