"""Resolve `study.rank_by`: find the column that it names, and which way is better.

A column with a value for each node and round becomes the trials' score, so curves and the target follow it. A figure
of a whole trial, such as `joules_to_target`, only orders the cases.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from typing import Final

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment import Experiment
from gossamer.experiment.rules_needs import metrics_of
from gossamer.place import Row, is_column_name
from gossamer.results.extra_columns import is_share
from gossamer.spec.metric import Metric
from gossamer.trials.tables import FLEET_FIGURES, Head
from gossamer.util.suggestions import did_you_mean, joined_advice, similar_names

# Each table tells whether higher is better in a column. None leaves that to the user.
type _Directions = Mapping[str, bool | None]

ROW_LEVELS: Final[_Directions] = {"train_loss": False, "val_loss": False, "test_loss": False, "lr": None}
ROW_COUNTERS: Final[_Directions] = {
    name: False if name.endswith(("_sent", "_lost", "diverged")) or name.startswith("dropped_") else None
    for name in Row.__annotations__
    if name.startswith(("frames_", "bytes_", "messages_", "dropped_", "diverged"))
}
_UNTIL_TARGET: Final = ("rounds_to_target", "bytes_to_target", "modelled_seconds_to_target", "joules_to_target")
_FIGURES: Final[_Directions] = {
    "fairness": True,
    **dict.fromkeys(("bytes_node", "bytes_all", "modelled_seconds", "joules", "epsilon", *_UNTIL_TARGET), False),
    **ROW_COUNTERS,
}
_OVER_NODES: Final = ("worst", "best", "std")


@dataclass(frozen=True)
class ColumnMetric(Metric):
    """A column other than the task's score. It may be negative, and better in either direction."""

    is_higher_better: bool

    @property
    def higher_is_better(self) -> bool:
        """Tell which way is better."""
        return self.is_higher_better

    @property
    def title(self) -> str:
        """Return the column's name as it is spelled."""
        return self.label


@dataclass(frozen=True)
class RankBy:
    """What ranks the cases of a study. By default, it is the task's score on the common test samples."""

    is_local: bool = False  # The score is that on each node's own test samples.
    column: ColumnMetric | None = None  # It replaces the task's score.
    figure: ColumnMetric | None = None  # It orders the cases instead of the final score.
    target: float | None = None  # The study's target, which the figure may depend on.
    where: str = field(default="", compare=False)  # The file and line of `rank_by`.

    @property
    def other(self) -> ColumnMetric | None:
        """What ranks the cases, unless that is the task's score."""
        return self.figure or self.column

    def missing(self, name: str, label: str, task: Metric, recorded: Collection[str]) -> ExperimentError:
        """Return the error for a column that the trial `label` does not record."""
        if source := _built_in(task).get(name):
            fix = f'add "{source[0]}" to metrics.built_in, as in set = {{ "metrics.built_in" = ["{source[0]}"] }}'
        elif name in FLEET_FIGURES and name not in ("accuracy", "rmse"):
            fix = "it applies only to fleets"
        else:
            columns = dict.fromkeys([task.name, *recorded, *ROW_LEVELS])
            suggestion = did_you_mean(similar_names(name, [*columns, *_built_in(task), *_FIGURES]))
            fix = joined_advice(suggestion, f"choose {', '.join(columns)}, or another column of table.csv")
        return self.refusal(f"{label} records no column {name!r}", fix)

    def refusal(self, what: str, fix: str) -> ExperimentError:
        """Return an error at the line of `rank_by`."""
        return ExperimentError([Problem(self.where, "study.rank_by", what, fix)])


def resolve_rank_by(head: Head, experiments: Mapping[str, Experiment], where: str) -> RankBy:
    """Return what ranks the trials, given their experiments by label. Raises ExperimentError.

    The columns of a callback are known only when a trial has run, so `Outcome.scored_for` checks those.
    """
    task = next(iter(experiments.values())).network.objective.metric
    local = f"local_{task.name}"
    recorded = {label: _extra_columns(experiment) for label, experiment in experiments.items()}
    usual = local if all(local in columns for columns in recorded.values()) else task.name
    name = {None: usual, "common_test": task.name, "local_test": local}.get(head.rank_by, head.rank_by)
    assert name is not None
    by_node = {task.name: task.higher_is_better, **ROW_LEVELS}
    by_node |= {column: direction for column, (_, direction) in _built_in(task).items()}

    score, direction = name, by_node.get(name)
    stem, _, ending = name.rpartition("_")
    if name in _FIGURES:
        score, direction = usual, _FIGURES[name]
    elif ending in _OVER_NODES and by_node.get(stem) is not None:
        score, direction = stem, ending != "std" and by_node[stem]

    found = RankBy(is_local=score == local, target=head.target, where=where)
    for label, experiment in experiments.items() if score not in (task.name, *ROW_LEVELS) else ():
        may_come_later = experiment.metrics.callback and score != local and is_column_name(score, task.name)
        if score not in recorded[label] and not may_come_later:
            raise found.missing(score, label, task, recorded[label])
    if name in _UNTIL_TARGET and head.target is None:
        raise found.refusal(f"{name} needs a target", "set study.target")
    if name == "epsilon" and not any(experiment.train.is_private for experiment in experiments.values()):
        raise found.refusal("no case trains privately, so none has an epsilon", "choose another column")
    if direction is None and head.higher_is_better is None:
        known = {*by_node, *_FIGURES}.union(*recorded.values())
        suggestion = "" if name in known else did_you_mean(similar_names(name, sorted(known), cutoff=0.8))
        fix = joined_advice(suggestion, "add higher_is_better = true or false to [study]")
        raise found.refusal(f"it is not known whether a higher or a lower {name} is better", fix)
    if direction is not None and head.higher_is_better not in (None, direction):
        what = f"a {'higher' if direction else 'lower'} {name} is better, but study.higher_is_better says otherwise"
        raise found.refusal(what, "remove higher_is_better")

    is_higher_better = bool(head.higher_is_better if direction is None else direction)
    if score not in (task.name, local):
        column = ColumnMetric(
            score, score, is_share(score), is_higher_better if name == score else bool(by_node[score])
        )
        found = replace(found, column=column)
    if name != score:
        is_fraction = name not in _FIGURES and is_share(score)
        found = replace(found, figure=ColumnMetric(name, name, is_fraction, is_higher_better))
    return found


def _built_in(task: Metric) -> dict[str, tuple[str, bool]]:
    """Return the columns of `metrics.built_in`, each with the metric that records it and whether higher is better."""
    return {
        "consensus_distance": ("consensus_distance", False),
        f"mean_model_{task.name}": ("mean_model", task.higher_is_better),
        "mean_model_loss": ("mean_model", False),
        "macro_f1": ("macro_f1", True),
        f"local_{task.name}": ("local_test", task.higher_is_better),
        "local_loss": ("local_test", False),
    }


def _extra_columns(experiment: Experiment) -> list[str]:
    """List the columns that the built-in metrics and the rule classes of an experiment record."""
    columns = _built_in(experiment.network.objective.metric)
    chosen = experiment.metrics.built_in or ()
    return [*(name for name, (source, _) in columns.items() if source in chosen), *metrics_of(experiment)]
