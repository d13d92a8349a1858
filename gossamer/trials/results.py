"""Keep what trials found, and put it into one tidy table."""

from __future__ import annotations

import csv
import io
import json
import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import chain
from pathlib import Path
from typing import Any, Final, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.experiment import Experiment, drains
from gossamer.experiment.unstated import full_names, revision_of, unstated
from gossamer.place import Row
from gossamer.results.corrections import REVISION, Computed, corrections_since
from gossamer.results.extra_columns import ExtraColumns, Values, extra_of, node_means
from gossamer.results.guarantee import Guarantee
from gossamer.results.last_scores import untested_nodes, with_last_scores
from gossamer.results.learning import learning_warnings
from gossamer.results.moments import History, courses
from gossamer.results.traffic import COUNTED, divergence_warnings, experiment_warnings, traffic_warnings
from gossamer.results.trial_file import EXTRA, FORMAT, UNREADABLE, stored_extra
from gossamer.spec.metric import ACCURACY, Metric
from gossamer.timing import Cost
from gossamer.timing.cost import cost_of
from gossamer.trials.combinations import options_line
from gossamer.trials.costs import Usage
from gossamer.trials.file import Trial
from gossamer.trials.rank_by import ROW_COUNTERS, ROW_LEVELS, ColumnMetric
from gossamer.trials.text import in_csv
from gossamer.util.files import sha256_of, whole_file
from gossamer.util.formats import check_format
from gossamer.util.outcome import row_scores, scores_of
from gossamer.util.rows import has_column, table_of

_ALL_FILES_COUNT: Final = 15  # From this revision on, a digest covers scalings and the files of a callback.
_ARRAYS = ("correct", "tested", "train_loss", "bytes_sent", "frames_lost", "weights_crc")
_LEVELS: Final = tuple(name for name in ROW_LEVELS if name not in _ARRAYS)
_OPTIONAL: Final = ("traffic", "scores", "diverged", "last_scores")
_COUNTS: Final = (6, 8, len(COUNTED))  # how many columns of `COUNTED` a file can have
_TYPES = (np.int32, np.int32, np.float32, np.int64, np.int32, np.uint32)  # of an outcome's arrays


@dataclass(frozen=True)
class Outcome:
    """Hold what a trial found, [R, N]: R rounds, N nodes. NaN is what was not measured."""

    correct: NDArray[np.int32]  # test samples predicted right
    tested: NDArray[np.int32]  # of so many; 0: not evaluated
    train_loss: NDArray[np.float32]
    bytes_sent: NDArray[np.int64]
    frames_lost: NDArray[np.int32]
    weights_crc: NDArray[np.uint32]
    # The columns of `COUNTED` summed over the rounds, [len(COUNTED), N]; older files have fewer, or none.
    traffic: NDArray[np.int64] | None = field(default=None, kw_only=True)
    extra: Mapping[str, Values] = field(default_factory=dict, kw_only=True)  # columns that only some trials have
    scores: NDArray[np.float32] | None = field(default=None, kw_only=True)  # of other tasks than classification
    metric: Metric = field(default=ACCURACY, kw_only=True)
    diverged: NDArray[np.int64] | None = field(default=None, kw_only=True)  # rounds of each node, [N]
    local: Values | None = field(default=None, kw_only=True)  # scores that count in place of the common test's
    # The rows' other columns, which older files lack: `_LEVELS` as [R, N], and the sums of `ROW_COUNTERS`.
    levels: Mapping[str, NDArray[np.float32]] = field(default_factory=dict, kw_only=True)
    totals: Mapping[str, int] = field(default_factory=dict, kw_only=True)
    noted: tuple[str, ...] = field(default=(), kw_only=True)  # the warnings about the trial's data and boards
    usage: Usage | None = field(default=None, kw_only=True)  # what its cost is computed from
    cost: Cost | None = field(default=None, kw_only=True)  # by the options of the trial that it is scored for
    constant: float | None = field(default=None, kw_only=True)  # The score of the best constant answer.
    # The common and the local scores that the PC measured for nodes that missed the last round, [2, N].
    last_scores: Values | None = field(default=None, kw_only=True)
    guarantee: Guarantee | None = field(default=None, kw_only=True)  # Only a private trial has one.
    # The files that a draft's methods read, which a digest cannot foresee: each with its reader, then with its SHA-256.
    readers: Mapping[str, str] = field(default_factory=dict, kw_only=True)
    opened: tuple[tuple[str, str], ...] = field(default=(), kw_only=True)
    device: str = field(default="", kw_only=True)  # Where the engine torch computed it. Other engines have none.

    @classmethod
    def of(
        cls, rounds: Iterable[Sequence[Row]], liars: NDArray[np.bool_] | None = None, metric: Metric = ACCURACY
    ) -> Outcome:
        """Gather the rows of all rounds; what `liars` [N] know does not count."""
        rows = list(rounds)
        names = ("test_correct", "test_count", "train_loss", "bytes_sent", "frames_lost", "weights_crc")
        columns = [table_of(rows, name) for name in names]
        if liars is not None:
            columns[0][:, liars] = columns[1][:, liars] = 0
        traffic = [table_of(rows, name, np.int64).sum(axis=0) for name in COUNTED]
        arrays: Iterable[np.ndarray] = (column.astype(kind) for column, kind in zip(columns, _TYPES, strict=True))
        scores = np.array([row_scores(own) for own in rows], np.float32) if has_column(rows[0], "test_score") else None
        diverged = table_of(rows, "diverged", np.int64).sum(axis=0)
        extra = _extra(rows, liars)
        found = cls(*arrays, traffic=np.asarray(traffic), extra=extra, scores=scores, metric=metric, diverged=diverged)
        levels = {name: table_of(rows, name, np.float32) for name in _LEVELS}
        totals = {name: int(table_of(rows, name, np.int64).sum()) for name in ROW_COUNTERS}
        return replace(found, levels=levels, totals=totals)

    def scored_for(self, trial: Trial) -> Outcome:
        """Add the trial's cost, and use the scores that its study asks for; the common ones then become a column.

        Raises: ExperimentError if the trial has not recorded them.
        """
        priced = replace(self.priced(trial.experiment), levels={})  # A study keeps all its outcomes in memory.
        metric = trial.metric
        if metric == self.metric:
            return priced
        overflowed = np.isinf(self.score)  # Extra columns have no infinity.
        own = np.where(overflowed, metric.merit(-np.inf), self._column(trial))
        extra = {self.metric.name: np.where(overflowed, np.nan, self.score), **self.extra}
        extra.pop(metric.name, None)
        return replace(priced, metric=metric, extra=extra, local=own)

    def _column(self, trial: Trial) -> Values:
        """Return the honest nodes' values in the column that scores a trial, [R, N]. Raises ExperimentError."""
        name = trial.metric.name
        if trial.is_local:
            return self.extra.get(name, np.full(self.tested.shape, np.nan))
        recorded = {"train_loss": self.train_loss, **self.levels, **self.extra}
        if name not in recorded:
            raise trial.rank_by.missing(name, trial.label, self.metric, self.extra)
        values = np.asarray(recorded[name], np.float64)
        # Only an absent node counts with an earlier value. One that has diverged would be flattered by it.
        has_ceased = np.isnan(values[-1]) & (self.tested[-1] > 0)
        return np.where(trial.experiment.honest_mask & ~has_ceased, values, np.nan)

    def lacks_ranking_column(self, trial: Trial) -> bool:
        """Tell whether the study ranks by a column of the rows that this outcome's release did not keep."""
        figure = trial.rank_by.figure
        is_total = figure is not None and figure.name in ROW_COUNTERS and figure.name != "frames_lost"
        return (trial.metric.name in _LEVELS or is_total) and not self.totals

    def ranking_value(self, trial: Trial) -> float:
        """Return the number by which a trial's study ranks it; NaN if it has none."""
        privacy = self.guarantee._asdict() if self.guarantee else {}
        figures = {**self.totals, **privacy, **self.figures(trial.rank_by.target if trial.rank_by.figure else None)}
        return figures.get((trial.rank_by.figure or self.metric).name, math.nan)

    def priced(self, experiment: Experiment) -> Self:
        """Add the modelled cost under an experiment's options, if the outcome has what that takes."""
        if self.usage is None:
            return self
        return replace(self, cost=cost_of(experiment, self.usage.workload, self.usage.counts))

    def extra_means(self, name: str) -> Values:
        """Return an extra column's mean over the nodes, [R]; NaN if the trial has no such column."""
        return node_means(self.extra[name]) if name in self.extra else np.full(len(self.tested), np.nan)

    def warnings(self, experiment: Experiment) -> list[str]:
        """Say what went wrong with the trial's data, training and messages."""
        found = [*self.noted, *(self.cost.warnings if self.cost else ())]
        if self.traffic is None or self.traffic.shape not in {(n, experiment.experiment.nodes) for n in _COUNTS}:
            return found
        sums = dict(zip(COUNTED, self.traffic, strict=False))
        found += [] if self.diverged is None else divergence_warnings(self.diverged, sums["present"])  # ty: ignore[invalid-argument-type]
        found += experiment_warnings(experiment, sums, len(self.tested))  # ty: ignore[invalid-argument-type]
        found += learning_warnings(experiment, self._measured(is_local=False), self.constant, int(self.tested.max()))
        return found + traffic_warnings(experiment, sums)  # ty: ignore[invalid-argument-type]

    def lacks_last_scores(self, experiment: Experiment) -> bool:
        """Tell whether some nodes' last weights were never tested."""
        if self.last_scores is not None or self.traffic is None or experiment.experiment.eval_every == 1:
            return False
        took_part = self.traffic[COUNTED.index("present")] > 0
        if took_part.shape != self.tested.shape[1:]:
            return False
        # The tests of liars are not kept, and a file does not say which nodes lie.
        liars = min(experiment.faults.liar_count, int((took_part & ~self.tested.any(axis=0)).sum()))
        return len(untested_nodes(self.weights_crc, self.tested, took_part)) > liars

    def fits(self, experiment: Experiment) -> bool:
        """Return whether this may be what the experiment's run finds: by the arrays' shapes and types."""
        shape = (experiment.experiment.rounds, experiment.experiment.nodes)
        if not experiment.network.objective.has_classes and (self.scores is None or self.scores.shape != shape):
            return False
        if self.last_scores is not None and self.last_scores.shape != (2, shape[1]):
            return False
        if any(level.shape != shape or level.dtype != np.float32 for level in self.levels.values()):
            return False
        own: list[NDArray[Any]] = [getattr(self, name) for name in _ARRAYS]
        return all(array.shape == shape and array.dtype == kind for array, kind in zip(own, _TYPES, strict=True))

    @cached_property
    def score(self) -> NDArray[np.float64]:
        """Return the task's metric; of a node that was not evaluated, what it had before."""
        return self.history.latest_scores

    @cached_property
    def history(self) -> History:
        """Return what the nodes reported, and when."""
        scores = self._measured(is_local=self.local is not None)
        return History(self.metric, scores, self.bytes_sent, self.cost, self.reported_s())

    def reported_s(self) -> Values | None:
        """Return when free-running nodes reported their rounds, [R, N]; None in lockstep, or if it was not kept."""
        return None if self.usage is None else self.usage.counts.at_s

    def _measured(self, is_local: bool) -> NDArray[np.float64]:
        """Return a new array of the common or the local scores; NaN where a node was not evaluated."""
        own = {} if self.scores is None else {"test_score": self.scores.astype(np.float64)}
        values = scores_of({"test_correct": self.correct, "test_count": self.tested, **own})
        if is_local and self.local is not None:
            values = self.local.copy()
            if isinstance(self.metric, ColumnMetric):  # The PC has measured only the task's score.
                return values
        last = [] if self.last_scores is None else self.last_scores[int(is_local)].tolist()
        return with_last_scores(values, {node: score for node, score in enumerate(last) if not math.isnan(score)})

    @cached_property
    def mean_score(self) -> NDArray[np.float64]:
        """Return the mean over the nodes that were ever evaluated, [R]."""
        return node_means(self.score)

    @property
    def accuracy(self) -> NDArray[np.float64]:
        """Return `score`, by its name in classification."""
        return self.score

    def reaches(self, scores: NDArray[np.float64], target: float) -> NDArray[np.bool_]:
        """Tell which scores are the target or better."""
        return np.asarray(self.metric.merit(scores) >= self.metric.merit(target))

    @cached_property
    def node_bytes(self) -> NDArray[np.float64]:
        """Return the bytes that a node has sent since the start, mean over the nodes, [R]."""
        mean: NDArray[np.float64] = self.bytes_sent.cumsum(axis=0).mean(axis=1)
        return mean

    def figures(self, target: float | None) -> dict[str, float | int]:
        """Return the figures of the table; NaN where the target was not met, or nothing was measured.

        Those of scores are named after the metric. fairness is Jain's index of the nodes' scores: 1 if all are equal,
        1 / N if one has everything.
        """
        name, final = self.metric.name, self.score[-1][~np.isnan(self.score[-1])]
        worst, best = self.metric.worst_and_best(final)
        is_finite = len(final) > 0 and bool(np.isfinite(final).all())
        has_fairness = is_finite and final.any() and final.min() >= 0
        fairness = final.sum() ** 2 / (len(final) * (final**2).sum()) if has_fairness else math.nan
        found: dict[str, float | int] = {
            name: float(final.mean()) if len(final) else math.nan,
            f"{name}_worst": float(worst),
            f"{name}_best": float(best),
            f"{name}_std": float(final.std()) if is_finite else math.nan,
            "fairness": float(fairness),
            "bytes_node": float(self.node_bytes[-1]),
            "bytes_all": int(self.bytes_sent.sum()),
            "frames_lost": int(self.frames_lost.sum()),
        }
        costs = {"": self.cost.after(len(self.tested)) if self.cost else (math.nan, math.nan)}
        if target is not None:
            moment = self.history.reaching(target)
            found["rounds_to_target"] = moment.mean_rounds if moment else math.nan
            found["bytes_to_target"] = float(moment.bytes_sent.mean()) if moment else math.nan
            costs["_to_target"] = self.history.modelled(moment)
        for until, (seconds, joules) in costs.items():
            found |= {f"modelled_seconds{until}": seconds, f"joules{until}": joules}
        return found

    def cost_curves(self) -> dict[str, Values]:
        """Return the modelled seconds and all nodes' joules by round, each [R]; NaN if they are unknown."""
        seconds, joules = self.history.round_costs()
        return {"modelled_seconds": seconds, "joules": joules}


@dataclass(frozen=True)
class TimedOutcome(Outcome):
    """An outcome with the times at which free-running nodes reported their rounds; they are 0 in lockstep."""

    at_s: NDArray[np.float64]

    @classmethod
    def of(
        cls, rounds: Iterable[Sequence[Row]], liars: NDArray[np.bool_] | None = None, metric: Metric = ACCURACY
    ) -> TimedOutcome:
        """Gather the rows as `Outcome` does."""
        rows = list(rounds)
        at_s = table_of(rows, "at_s") if has_column(rows[0], "at_s") else np.zeros((len(rows), len(rows[0])))
        return cls(**vars(Outcome.of(rows, liars, metric)), at_s=at_s)

    def reported_s(self) -> Values | None:
        """Return `at_s`, or None in lockstep."""
        return self.at_s if self.at_s.any() else None

    @cached_property
    def in_time(self) -> tuple[Values, Values]:
        """Return the times of all reports, ascending, and the nodes' mean score after each."""
        times_s = self.history.report_times_s()
        return times_s, self.history.at(times_s).mean_score

    def seconds_until(self, target: float) -> float:
        """Return when free-running nodes reached a target; else when the last one with a score ended."""
        moment = self.history.reaching(target)
        return float(self.at_s[:, ~np.isnan(self.score[-1])].max()) if moment is None else moment.seconds


class Cache:
    """Keep outcomes in a folder, one file a trial, named by what it ran."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self.faults: dict[str, None] = {}  # Those for which `load` has passed over a stored trial, in order.

    def make(self) -> None:
        """Make the folder, if it is missing. Raises RunError."""
        try:
            self._folder.mkdir(parents=True, exist_ok=True)
        except OSError as error:
            what = f"cannot be written: {error.strerror or error}"
            raise RunError(what, str(self._folder), "choose another --out") from error

    def digests(self) -> set[str]:
        """Return the digests of the trials that have a file."""
        return {path.stem for path in self._folder.glob("*.npz")}

    def paths(self, trial: Trial) -> list[Path]:
        """List the files that may have a trial's result, in the order in which they count."""
        return [*(self._folder / f"{digest}.npz" for digest in trial.digests), *self._earlier_paths(trial)]

    def load(self, trial: Trial) -> Outcome | None:
        """Return what was found before; None if nothing was, or it cannot be it, or it was corrected since.

        Raises: RunError for a newer format, and ExperimentError if it lacks the column that ranks its study.
        """
        paths = chain((self._folder / f"{digest}.npz" for digest in trial.digests), self._earlier_paths(trial))
        path = next(filter(Path.exists, paths), self._path(trial))
        try:
            with path.open("rb") as file, np.load(file, allow_pickle=False) as arrays:
                check_format(arrays.get("format"), FORMAT, path)
                if any(sha256_of(Path(name)) != sha256 for name, sha256 in arrays.get("opened", ())):
                    return None
                revision = revision_of(arrays)
                extra = stored_extra(arrays)
                later = {name: arrays.get(name) for name in _OPTIONAL}
                later |= {"noted": tuple(map(str, arrays.get("noted", ())))}
                later["constant"] = float(arrays["constant"].item()) if "constant" in arrays else None
                later["guarantee"] = Guarantee(*map(float, arrays["guarantee"])) if "guarantee" in arrays else None
                later["usage"] = Usage.read(arrays, arrays["tested"].shape)
                if "totals" in arrays:
                    later["totals"] = dict(json.loads(str(arrays["totals"])))
                    later["levels"] = {name: arrays[name] for name in _LEVELS}
                metric = trial.experiment.network.objective.metric
                outcome = Outcome(*(arrays[name] for name in _ARRAYS), **later, extra=extra, metric=metric)
                if "at_s" in arrays:
                    outcome = TimedOutcome(**vars(outcome), at_s=arrays["at_s"].reshape(outcome.tested.shape))
        except UNREADABLE:
            return None
        is_of_other_files = path.stem not in trial.digests and revision >= _ALL_FILES_COUNT
        if is_of_other_files or not outcome.fits(trial.experiment):
            return None
        experiment = trial.experiment
        faults = [one.fault for one in corrections_since(revision, Computed(experiment, trial.place))]
        then, now = unstated(experiment, revision), unstated(experiment)
        redefined = {key for key in now if then[key] != now[key]}
        is_in_digest = drains(experiment) or not redefined or redefined <= full_names(experiment.identity())
        if outcome.usage and not is_in_digest:
            faults.append("seconds and joules were modelled for older firmware")
        if outcome.lacks_ranking_column(trial):
            faults.append("the column of rank_by was not kept")
        self.faults |= dict.fromkeys(faults)
        return None if faults or outcome.lacks_last_scores(experiment) else outcome.scored_for(trial)

    def save(self, trial: Trial, outcome: Outcome) -> None:
        """Keep an outcome: the whole file, or none. Raises RunError."""
        path = self._path(trial)
        try:
            with whole_file(path) as partial, partial.open("wb") as file:
                arrays = {name: getattr(outcome, name) for name in _ARRAYS}
                arrays |= {EXTRA + name: values for name, values in outcome.extra.items()}
                arrays |= {name: array for name in _OPTIONAL if (array := getattr(outcome, name)) is not None}
                if outcome.levels:
                    arrays |= {**outcome.levels, "totals": np.array(json.dumps(outcome.totals))}
                arrays |= {"noted": np.array(outcome.noted)} if outcome.noted else {}
                arrays |= {"opened": np.array(outcome.opened)} if outcome.opened else {}
                arrays |= {"device": np.array(outcome.device)} if outcome.device else {}
                arrays |= {} if outcome.constant is None else {"constant": np.array(outcome.constant)}
                arrays |= {} if outcome.guarantee is None else {"guarantee": np.array(outcome.guarantee)}
                arrays |= outcome.usage.arrays() if outcome.usage else {}
                if outcome.usage is None and (at_s := outcome.reported_s()) is not None:
                    arrays["at_s"] = at_s
                np.savez_compressed(file, format=np.array(FORMAT), reading=np.array(REVISION), **arrays)
        except OSError as error:
            mend = "free some disk space and repeat the command; finished runs are kept"
            raise RunError(f"cannot be written: {error.strerror or error}", str(path), mend) from error

    def _earlier_paths(self, trial: Trial) -> Iterator[Path]:
        """Yield the files that earlier releases stored under other names, unless the callback's files are newer."""
        for digest in trial.earlier_digests():
            path = self._folder / f"{digest}.npz"
            with suppress(OSError):
                if all(Path(file).stat().st_mtime <= path.stat().st_mtime for file in trial.callback_files):
                    yield path

    def _path(self, trial: Trial) -> Path:
        return self._folder / f"{trial.digest}.npz"


def table(found: Sequence[tuple[Trial, Outcome]], target: float | None) -> str:
    """Return the tidy table as CSV, one row a trial: the same bytes whenever the study is run again."""
    return as_csv(table_rows(found, target))


def table_rows(found: Sequence[tuple[Trial, Outcome]], target: float | None) -> list[dict[str, Any]]:
    """Return the rows of that table."""
    names, is_tuned = extra_names(found), any(trial.setting for trial, _ in found)
    is_private = any(outcome.guarantee for _, outcome in found)
    return [
        {"case": trial.case, **trial.situation, "seed": trial.seed, **outcome.figures(target)}
        | ((outcome.guarantee or Guarantee(math.nan, math.nan))._asdict() if is_private else {})
        | ({figure.name: outcome.ranking_value(trial)} if (figure := trial.rank_by.figure) else {})
        | {name: float(outcome.extra_means(name)[-1]) for name in names}
        | ({"setting": options_line(trial.setting)} if is_tuned else {})
        | {"digest": trial.digest}
        for trial, outcome in found
    ]


def curves(found: Sequence[tuple[Trial, Outcome]]) -> str:
    """Return the learning curves as CSV, one row a trial and round."""
    return as_csv(curve_rows(found))


def curve_rows(found: Sequence[tuple[Trial, Outcome]]) -> list[Mapping[str, Any]]:
    """Return the rows of that table."""
    rows: list[Mapping[str, Any]] = []
    names = extra_names(found)
    for trial, outcome in found:
        keys = {"case": trial.case, **trial.situation, "seed": trial.seed}
        worst, loss = (
            outcome.metric.worst_and_best(outcome.score)[0],
            node_means(outcome.train_loss.astype(np.float64)),
        )
        columns = {
            outcome.metric.name: outcome.mean_score,
            f"{outcome.metric.name}_worst": worst,
            "train_loss": outcome.mean_score if outcome.metric.name == "train_loss" else loss,
            "bytes_node": outcome.node_bytes,
            **outcome.cost_curves(),
            **{name: outcome.extra_means(name) for name in names},
        }
        for number in range(len(loss)):
            rows.append({**keys, "round": number, **{name: float(values[number]) for name, values in columns.items()}})
    return rows


def moments(found: Sequence[tuple[Trial, Outcome]]) -> str | None:
    """Return the curves over modelled time as CSV, one row a trial and moment; None unless some trial runs free."""
    priced = [(trial, outcome) for trial, outcome in found if outcome.cost is not None]
    if not any(outcome.history.is_free for _, outcome in priced):
        return None
    rows: list[Mapping[str, Any]] = []
    for trial, outcome in priced:
        keys = {"case": trial.case, **trial.situation, "seed": trial.seed}
        (course,) = courses([outcome.history])
        columns = {
            "modelled_seconds": course.seconds,
            "rounds": course.rounds.mean(axis=1),
            outcome.metric.name: course.mean_score,
            f"{outcome.metric.name}_worst": outcome.metric.worst_and_best(course.scores)[0],
            "bytes_node": course.bytes_sent.mean(axis=1),
            "joules": course.joules.sum(axis=1),
        }
        rows += ({**keys, **dict(zip(columns, row, strict=True))} for row in np.array([*columns.values()]).T.tolist())
    return as_csv(rows)


def _extra(rounds: Sequence[Sequence[Row]], liars: NDArray[np.bool_] | None) -> dict[str, Values]:
    columns = ExtraColumns(len(rounds[0]))
    for rows in rounds:
        columns.add(extra_of(rows, len(rows)))
    return {name: own if liars is None else np.where(liars, np.nan, own) for name, own in columns.arrays().items()}


def extra_names(found: Iterable[tuple[Trial, Outcome]]) -> list[str]:
    """Name the extra columns that any of the trials has."""
    return list(dict.fromkeys(name for _, outcome in found for name in outcome.extra))


def as_csv(rows: Sequence[Mapping[str, Any]]) -> str:
    """Format a table whose header is the keys of its first row."""
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    writer.writerow(rows[0])
    writer.writerows([_cell(value) for value in row.values()] for row in rows)
    return text.getvalue()


def _cell(value: Any) -> str:
    """Write a number with nine digits, which tell all bits of what a node measured; NaN as nothing."""
    if isinstance(value, float):
        return "" if value != value else f"{value:.9g}"
    if isinstance(value, str):
        return in_csv(value)
    return str(value).lower() if isinstance(value, bool) else str(value)
