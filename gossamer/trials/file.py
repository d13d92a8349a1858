"""Turn a study file into trials: every experiment to run, each checked before the first runs."""

from __future__ import annotations

import hashlib
import re
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from pathlib import Path
from typing import Any

from gossamer.errors import ExperimentError, Problem, RunError
from gossamer.experiment import (
    TAGS,
    Experiment,
    as_toml,
    as_toml_line,
    drains,
    line_of,
    load_experiment,
)
from gossamer.experiment._model import has_virtual_time
from gossamer.experiment.defaults import defaults
from gossamer.experiment.experiment_file import replaces_radio
from gossamer.experiment.taken_weights import are_taken
from gossamer.experiment.trained_scaling import TrainedScaling, scaling_files
from gossamer.experiment.unstated import full_names
from gossamer.results.recipes import Recipes
from gossamer.spec.metric import ACCURACY, Metric
from gossamer.timing import STANDARD
from gossamer.timing.tuned import CYCLE_TABLES
from gossamer.trials.combinations import NAME_COLUMN, Options, combinations, options_line
from gossamer.trials.copies import class_keys, copy_files, draft_inputs, in_mirror, with_copied_code
from gossamer.trials.rank_by import ColumnMetric, RankBy, resolve_rank_by
from gossamer.trials.tables import StudyFile, read_study_file
from gossamer.trials.text import in_line
from gossamer.util.code_copy import CodeCopy

# data.sha256 says what is in the files.
_BITLESS = (("experiment", "name"), ("data", "file"), ("data", "labels_file"), ("data", "test_labels_file"))
# The hash in the name of a folder with inputs from Python also covers what a case overrides, so it must not count.
_GIVEN_HASH = re.compile(r"(given[/\\](?:base|case-\d+))-[0-9a-f]{12}")
_VALIDATED = "data.score_on=validation"


@dataclass(frozen=True)
class Trial:
    """Name one run of a study."""

    case: str
    situation: Options  # The columns of tables that tell it from others: its name, if any, and the values of the grid.
    seed: int
    experiment: Experiment
    source: Path
    overrides: tuple[str, ...]
    place: str = "sim"
    rank_by: RankBy = field(default_factory=RankBy)
    setting: Options = field(default_factory=dict)  # of its case's own grid
    tuned_case: str = ""  # the case of which it is a candidate, as long as no setting has been chosen
    objects: Mapping[str, str] = field(default_factory=dict)  # The labels of its values from Python, by option.
    mirror: Path | None = None  # While the study runs, this folder has the copies of its data and weights.
    engine: str = "auto"

    @property
    def uses_torch(self) -> bool:
        """Whether the engine torch runs it, whose bits differ from those of the exact engines."""
        return self.engine == "torch" or self.experiment.model.needs_torch

    @property
    def on_copies(self) -> Experiment:
        """The experiment to run, which reads the copies of its files."""
        return self.experiment if self.mirror is None else in_mirror(self.experiment, self.mirror)

    @property
    def label(self) -> str:
        """Name it for people."""
        return in_line(", ".join(filter(None, (self.case, self.where, f"seed {self.seed}"))))

    @property
    def is_local(self) -> bool:
        """Whether it is scored on each node's own test samples."""
        return self.rank_by.is_local

    @property
    def metric(self) -> Metric:
        """Return what scores its nodes: the study's column, or the task's metric, named after the test samples."""
        if self.rank_by.column is not None:
            return self.rank_by.column
        own = self.experiment.network.objective.metric
        return replace(own, name=f"local_{own.name}", label=f"local {own.label}") if self.is_local else own

    @property
    def where(self) -> str:
        """Name the situation for people; empty if there is but one."""
        return ", ".join(filter(None, (self.situation_name, self.grid_line)))

    @property
    def situation_name(self) -> str:
        """The name of its `[[situation]]`; empty if the study has none."""
        return str(self.situation.get(NAME_COLUMN, ""))

    @property
    def grid_line(self) -> str:
        """The values that the study's grid gives its situation; empty if there are none."""
        return options_line({key: value for key, value in self.situation.items() if key != NAME_COLUMN})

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
        for name, key in class_keys(copies).items():
            values[name][TAGS[name]] = key
        if (path := self.experiment.model.weights) is not None:  # Stored trials are named with this path.
            values["model"]["weights"] = "module" if are_taken(path) else _GIVEN_HASH.sub(r"\1", path)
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
        if self.uses_torch:
            text.update(f"torch {self.experiment.train.device}".encode())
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
    recipes: Recipes | None = field(default=None, compare=False, repr=False)  # from which its trials are opened
    begun_ns: int = field(default_factory=time.time_ns, compare=False)

    @property
    def rank_by(self) -> RankBy:
        """How all its trials are ranked."""
        return self.trials[0].rank_by if self.trials else RankBy()

    @property
    def ranking_metric(self) -> Metric:
        """The column that orders the cases: their score, or a figure of whole trials."""
        return self.rank_by.figure or self.metric


def load_study(path: Path, mirror: Path | None = None) -> Study:
    """Read a study file. Its trials carry copies of their code, and those of their other files go into a `mirror`.

    Without [[case]], the combinations of the grid are the cases, and compared with each other.

    Raises: ExperimentError, which names every problem of the file and of every experiment in it, once. RunError if
    the files cannot be copied.
    """
    file, lines = read_study_file(path)
    load = partial(load_experiment, inherit=False)
    loaded = load_trials(path, file, "experiment.seed", load)
    trials = [replace(drawn, experiment=experiment) for drawn, experiment in loaded]
    sources = {trial.source for trial in trials if replaces_radio(trial.experiment)}
    trials = [_without_radio_kind(trial, load) if trial.source in sources else trial for trial in trials]
    head = file.study
    _check_one_task(trials, path)
    where = f"{path}:{line_of(lines, ('study', 'rank_by'))}"
    rank_by = resolve_rank_by(head, {trial.label: trial.experiment for trial in trials}, where)
    trials = [replace(trial, rank_by=rank_by) for trial in trials]
    validation = tuple(
        replace(trial, experiment=load(trial.source, (*trial.overrides, _VALIDATED)), place="sim")
        for trial in trials
        if trial.tuned_case
    )
    has_baselines = head.references and rank_by.other is None  # They have only the task's score.
    study = Study(head.name, head.target, tuple(trials), trials[0].metric, has_baselines, validation)
    _check_target(study, f"{path}:{line_of(lines, ('study', 'target'))}")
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


def load_trials[T](
    path: Path, file: StudyFile, seed_key: str, load: Callable[[Path, Sequence[str]], T]
) -> list[tuple[Trial, T]]:
    """Load the file of each trial with its overrides. Raises ExperimentError, which names every problem once."""
    trials = []
    problems: list[Problem] = []
    for drawn in _drawn(path, file, seed_key):
        try:
            trials.append((drawn, load(drawn.source, drawn.overrides)))
        except ExperimentError as error:
            where = f"{path}: {drawn.label}"
            problems += [replace(p, where=f"{where}: {p.where}" if p.where.startswith("--set") else p.where)
                         for p in error.problems]  # fmt: skip
    if problems:
        raise ExperimentError(_once(problems))
    return trials


def _check_one_task(trials: Sequence[Trial], path: Path) -> None:
    """Raise ExperimentError unless all trials have the same kind of score."""
    metric = trials[0].metric
    for trial in trials:
        if trial.metric != metric:
            what = f"{trial.label} is scored by {trial.metric.label}, and {trials[0].label} by {metric.label}"
            raise ExperimentError([Problem(str(path), "train.task", what, "make a study for each task")])


def _check_target(study: Study, where: str) -> None:
    """Raise ExperimentError for a target that the score cannot have."""
    target, metric = study.target or 0, study.metric
    if metric.is_fraction and target > 1:
        raise ExperimentError([Problem(where, "study.target", f"is {target:g}", "allowed <= 1")])
    if target < 0 and (metric.is_fraction or not isinstance(metric, ColumnMetric)):
        raise ExperimentError([Problem(where, "study.target", f"is {target:g}", "allowed >= 0")])


def _once(problems: list[Problem]) -> list[Problem]:
    """Leave out what is the same but for the trial that it was found in."""
    seen: dict[tuple[str, str, str | None], Problem] = {}
    for problem in problems:
        seen.setdefault((problem.key, problem.what, problem.mend), problem)
    return list(seen.values())


def _drawn(path: Path, file: StudyFile, seed_key: str) -> Iterator[Trial]:
    """List the trials; their experiments are still to be loaded. Raises ExperimentError."""
    variants = {(one.case, one.seed, frozenset(one.objects.items())): one.experiment for one in file.variant}
    varied = {one.case for one in file.variant}
    for one in combinations(file):
        case, source = one.case, one.case.experiment or file.study.experiment
        if one.objects or case.name in varied:
            source = variants.get((case.name, one.seed, frozenset(one.objects.items())), "")
            if not source:
                what = f"has no experiment for the case '{case.name}' with the seed {one.seed}"
                raise ExperimentError([Problem(str(path), "variant", what, "repeat the study from Python")])
        whole = {"emu.on_loss": "stop"} if case.place == "emu" else {}  # all nodes, or no result
        options = {**whole, **one.options, seed_key: one.seed}
        overrides = tuple(f"{key}={as_toml_line(value)}" for key, value in options.items())
        trial = Trial(one.name, one.situation, one.seed, _NOT_LOADED, path.parent / source, overrides, case.place)
        engine = (case.engine or file.study.engine) if case.place == "sim" else "auto"
        trial = replace(trial, objects=one.objects, engine=engine)
        if one.setting:
            label = f"{one.name}, {options_line(one.setting)}"
            trial = replace(trial, case=label, setting=one.setting, tuned_case=one.name)
        yield trial


_NOT_LOADED: Any = None
