"""Tell programs how a run ended: by its exit code, and as one JSON object."""

from __future__ import annotations

import codecs
import contextlib
import json
import math
import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, Final

from gossamer._quantities import duration, joules
from gossamer._results.recorded import Recorded
from gossamer.cli._options import INTERRUPTED_EXIT, LOST_EXIT, UNMET_EXIT
from gossamer.cli._run import Ending
from gossamer.comparison import Comparison, compare, mean
from gossamer.errors import ExperimentError, GossamerError
from gossamer.experiment import load_experiment
from gossamer.record import Run
from gossamer.runs.running import missing_nodes
from gossamer.spec import ACCURACY
from gossamer.timing import Cost
from gossamer.words import counted

_FORMAT: Final = 1  # of the objects; later ones may have more keys


@dataclass(frozen=True)
class Wanted:
    """Hold what a run must reach, as the command line says it."""

    min_accuracy: float | None = None
    max_bytes: int | None = None
    equal_to: Run | None = None
    target: float | None = None  # of the task's metric
    max_seconds: float | None = None  # modelled, until the target if there is one
    max_joules: float | None = None

    @property
    def score(self) -> float | None:
        """The score until which time and energy count."""
        return self.min_accuracy if self.target is None else self.target

    def check(self, experiment: Path, overrides: Sequence[str]) -> None:
        """Refuse a threshold that does not suit the experiment's metric, before the run. Raises GossamerError."""
        if self.min_accuracy is None and self.target is None:
            return
        try:
            metric = load_experiment(experiment, overrides, run_files=False).network.objective.metric
        except ExperimentError:
            return  # the run reports it, together with the problems of the data
        if self.min_accuracy is not None and metric != ACCURACY:
            raise GossamerError(f"the task is scored by {metric.label}", "--min-accuracy", "use --target")
        if metric.is_fraction and (self.target or 0) > 1:
            raise GossamerError(f"is {self.target:g}", "--target", f"give the {metric.label} from 0 to 1")


def judge(ending: Ending, wanted: Wanted) -> tuple[int, dict[str, Any]]:
    """Say what a run lacks; return its exit code and what programs are told of it."""
    run = ending.read()
    missing, words = missing_nodes(ending, run)
    unmet = list(_unmet(run, wanted)) if ending.finished else []
    if missing:
        _warn(words)
    for text in unmet:
        _warn(text)
    code = INTERRUPTED_EXIT if not ending.finished else LOST_EXIT if missing else UNMET_EXIT if unmet else 0
    found = describe_run(run)
    if wanted.score is not None:
        rounds = run.rounds_to(wanted.score)
        seconds, spent_j = (None, None) if run.cost is None else run.cost.after(rounds)
        found |= {"rounds_to_target": rounds, "modelled_seconds_to_target": seconds, "joules_to_target": spent_j}
        if ending.finished and rounds is not None and seconds is not None and spent_j is not None:
            cost = f"{duration(seconds)} and {joules(spent_j / run.nodes)} per node (modelled)"
            print(_reached(run, wanted.score, rounds, cost, "--min-accuracy" if wanted.target is None else "--target"))
    return code, {**found, "missing_nodes": missing, "unmet": unmet, "exit_code": code}


def _reached(run: Run, target: float, rounds: int, cost: str, option: str) -> str:
    """Say when a score was first reached, and whether the run lost it again."""
    metric, final = run.metric, mean(run.final_score)
    text = f"{metric.label} {target:g} was reached after {counted(rounds, 'round')}: {cost}"
    if metric.merit(final) >= metric.merit(target):
        return text
    return f"{text}, but the run ended at {metric.show(final)}, and {option} judges the final {metric.label}"


def _unmet(run: Run, wanted: Wanted) -> Iterator[str]:
    metric, score = run.metric, mean(run.final_score)
    for option, limit in (("--min-accuracy", wanted.min_accuracy), ("--target", wanted.target)):
        if limit is not None and not metric.merit(score) >= metric.merit(limit):
            found = "was not measured" if math.isnan(score) else f"is {metric.show(score)}"
            yield f"{metric.label} {found}, {'below' if metric.higher_is_better else 'above'} {option} {limit:g}"
    if wanted.max_bytes is not None and run.bytes_sent > wanted.max_bytes:
        yield f"{run.bytes_sent:,} bytes were sent, more than --max-bytes {wanted.max_bytes}"
    yield from _too_costly(run, wanted)
    if wanted.equal_to is not None:
        yield from _hold_against(wanted.equal_to, run)


def _too_costly(run: Run, wanted: Wanted) -> Iterator[str]:
    limits = (("--max-seconds", wanted.max_seconds, "s"), ("--max-joules", wanted.max_joules, "J"))
    for at, (option, limit, unit) in enumerate(limits):
        if limit is None:
            continue
        rounds = run.rounds if wanted.score is None else run.rounds_to(wanted.score)
        if run.cost is None:
            yield f"{option} cannot be checked, because this run has no modelled cost; use --on sim"
        elif rounds is None:
            yield f"{option} is not met, because the {run.metric.label} never reached {wanted.score:g}"
        elif not (found := run.cost.after(rounds)[at]) <= limit:
            what = "the run" if wanted.score is None else f"reaching {wanted.score:g}"
            yield f"{what} takes {found:,.6g} {unit} (modelled), more than {option} {limit:g}"


def _hold_against(other: Run, run: Run) -> list[str]:
    """Print in what a run equals another, or return in what it does not."""
    (found,) = compare([other, run])
    same = "the same bits" if found.free is None else f"statistically the same final {run.metric.label}"
    if found.agrees and other.rounds == run.rounds:
        print(f"{same} as --equal-to {other.folder}: {counted(run.rounds, 'round')} of {run.nodes} nodes")
        return []
    return [f"not {same} as --equal-to {other.folder}" + (f": {found.parting}" if found.parting else "")]


def describe_run(run: Recorded) -> dict[str, Any]:
    """Return a run's figures for programs."""
    name, final = run.metric.name, run.final_score
    worst, best = run.metric.worst_and_best(final)
    figures = {name: mean(final), f"{name}_worst": float(worst), f"{name}_best": float(best)}
    return {
        "run": str(run.folder),
        "name": run.experiment.experiment.name,
        "place": run.info["place"],
        "engine": run.info["engine"],
        "finished": run.rounds == run.experiment.experiment.rounds,
        "rounds": run.rounds,
        "nodes": run.nodes,
        **{key: None if math.isnan(value) else value for key, value in figures.items()},
        "bytes_sent": run.bytes_sent,
        "seconds": run.info["seconds"],
        **_describe_cost(run.cost),
        "warnings": run.warnings,
    }


def _describe_cost(cost: Cost | None) -> dict[str, Any]:
    if cost is None:
        return dict.fromkeys(("modelled_seconds", "joules", "modelled"))
    details = {
        "network": cost.network,
        "joules_by_cause": {cause: float(own.sum()) for cause, own in cost.joules_by_cause.items()},
        "joules_by_node": cost.spent_j[-1].tolist(),
        **{
            name: getattr(cost, name).tolist()
            for name in ("airtime_s", "mean_ma", "battery_mah", "battery_life_h", "flash_erases", "flash_life_h")
        },
        "empty_after": cost.empty_after,
    }
    return {"modelled_seconds": cost.seconds, "joules": cost.joules, "modelled": details}


def describe_comparisons(comparisons: Sequence[Comparison]) -> dict[str, Any]:
    """Return what runs have in common with the first, for programs."""
    return {
        "agree": all(comparison.agrees for comparison in comparisons),
        "runs": [describe_run(run) for run in (comparisons[0].first, *(found.second for found in comparisons))],
        "comparisons": [
            {
                "first": str(found.first.folder),
                "second": str(found.second.folder),
                "agree": found.agrees,
                "rounds": found.rounds,
                "equal_rounds": found.equal_rounds,
                "parting": None if found.parting is None else asdict(found.parting),
                f"{found.first.metric.name}_difference": found.score_difference,
                "bytes_difference": found.bytes_difference,
                "options": {key: list(values) for key, values in found.keys.items()},
            }
            for found in comparisons
        ],
    }


@contextlib.contextmanager
def aside(for_programs: bool) -> Iterator[None]:
    """Print words for people to standard error where standard output is for programs."""
    with contextlib.redirect_stdout(sys.stderr) if for_programs else contextlib.nullcontext():
        yield


def print_object(values: Mapping[str, Any]) -> None:
    """Print one JSON object in a line; what is no number is null."""
    is_utf8 = codecs.lookup(sys.stdout.encoding or "utf-8").name == "utf-8"  # JSON has no other encoding
    print(json.dumps(_plain({"format": _FORMAT, **values}), ensure_ascii=not is_utf8))


def _plain(value: Any) -> Any:
    match value:
        case Mapping():
            return {str(key): _plain(item) for key, item in value.items()}
        case list() | tuple():
            return [_plain(item) for item in value]
        case float() if not math.isfinite(value):
            return None
        case Path():
            return str(value)
        case _:
            return value


def _warn(text: str) -> None:
    print(f"failed: {text}", file=sys.stderr, flush=True)
