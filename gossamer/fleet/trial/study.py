"""Run a study whose trials are runs of `gossamer fleet try`."""

from __future__ import annotations

import tempfile
from collections.abc import Sequence
from pathlib import Path
from statistics import fmean

from gossamer.errors import GossamerError, RunError
from gossamer.experiment import ranges
from gossamer.fleet.as_data.best_settings import write_winners
from gossamer.fleet.as_data.samples import app_of
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.scoring.score_table import unit_of
from gossamer.fleet.scoring.scoring import follows_reports, has_events
from gossamer.fleet.trial.judging import fleet_figures, is_silent
from gossamer.fleet.trial.request import SURE, TryRequest
from gossamer.fleet.trial.study_file import FleetOutcome, FleetTrial, load_fleet_study
from gossamer.fleet.trial.study_report import FleetEnding
from gossamer.fleet.trial.trial import try_boards
from gossamer.report import read_bursts
from gossamer.runs.cores import on_cores
from gossamer.runs.studying import StudyRequest
from gossamer.runs.watching import Watcher
from gossamer.trials import Cache, in_line
from gossamer.trials.columns import WHERE_DEFINED
from gossamer.trials.outputs import best_files, check_outputs, write_outputs
from gossamer.util.processors import processors
from gossamer.util.text import aligned, counted


def run_fleet_study(request: StudyRequest, watcher: Watcher) -> FleetEnding:
    """Run the trials that have no result yet, and write the ranking and the best tables. Raises GossamerError."""
    for flag, is_given in (
        ("--engine ray", request.engine == "ray"),
        ("--track", request.track),
        ("--live", request.live),
    ):
        if is_given:
            raise GossamerError("does not apply to a study of a fleet", flag, "leave it out")
    study = load_fleet_study(request.study)
    out = request.out or Path("runs") / f"{study.name}-study"
    cache = request.cache or out / "trials"
    results_files = [out / name for name in ("table.csv", "summary.md", "report.html")]
    check_outputs([*results_files, *best_files(out, len({trial.where for trial in study.trials}))])
    Cache(cache).make()
    results: dict[str, FleetOutcome | str] = {
        trial.digest: outcome for trial in study.trials if (outcome := FleetOutcome.read(_file_of(trial, cache)))
    }
    cached = sum(trial.digest in results for trial in study.trials)
    watcher.say(f"{study.name}: {counted(len(study.trials), 'run')}, {cached} of them cached")
    if missing := {trial.digest: trial for trial in study.trials if trial.digest not in results}:
        results |= _run(list(missing.values()), cache, request.jobs, watcher)
    found = [(trial, result) for trial in study.trials if isinstance(result := results[trial.digest], FleetOutcome)]
    failed = [f"{trial.label}: {result}" for trial in study.trials if isinstance(result := results[trial.digest], str)]
    for text in failed:
        watcher.say(f"error: {text}")
    ending = FleetEnding(study, found, tuple(failed), out)
    if found:
        _conclude(ending, watcher)
    return ending


def _file_of(trial: FleetTrial, cache: Path) -> Path:
    return cache / f"{trial.digest}.json"


def _run(
    trials: Sequence[FleetTrial], cache: Path, jobs: int | None, watcher: Watcher
) -> dict[str, FleetOutcome | str]:
    results = {}
    with on_cores(min(jobs or processors(), len(trials))) as workers:
        for number, result in workers.map(_try_and_keep, [(trial, cache) for trial in trials]):
            results[trials[number].digest] = result
            state = "failed" if isinstance(result, str) else "done"
            watcher.say(f"[{len(results)}/{len(trials)}] {trials[number].label}: {state}")
    return results


def _try_and_keep(trial: FleetTrial, cache: Path) -> FleetOutcome | str:
    """Run a trial in a worker, and return its outcome or its error."""
    try:
        trial.check_unchanged()
        outcome = _try(trial)
        trial.check_unchanged()
        outcome.write(_file_of(trial, cache))
    except (GossamerError, OSError) as error:
        return str(error)
    return outcome


def _try(trial: FleetTrial) -> FleetOutcome:
    said: list[str] = []
    with tempfile.TemporaryDirectory(prefix="gossamer-") as scratch:
        app, out = app_of(trial.source), Path(scratch, "run")
        request = TryRequest(trial.source, trial.overrides, app, None, speed=None, seconds=None, out=out, sure=SURE)
        tried = try_boards(request, said.append, lambda event, fleet: None)
        bursts = read_bursts(out) or []
    fleet, scores = tried.fleet, tried.scores
    _check_taught(fleet, scores)
    figures = fleet_figures(fleet, scores)
    notes = dict.fromkeys(note for score in scores for note in score.notes)
    if all(value is None for value in figures.values()):
        raise RunError("gives nothing to measure", str(trial.source), "; ".join(notes) or "add a column truth")
    warnings = [line.removeprefix("warning: ") for line in said if line.startswith("warning: ")]
    for note in notes:
        warnings.append(f"board {ranges([at for at, score in enumerate(scores) if note in score.notes])}: {note}")
    if silent := [board for board, score in enumerate(scores) if is_silent(score)]:
        warnings.append(f"board {ranges(silent)} neither learned nor answered, so the others' figures do not count")
        figures = dict.fromkeys(figures)
    return FleetOutcome(
        **figures,
        bytes_node=fmean(tried.sent_bytes),
        scored=_how_scored(fleet, scores),
        warnings=tuple(warnings),
        rounds=max((part.rounds for burst in bursts for part in burst.parts.values()), default=None),
        adapted=fleet.adapts_training if fleet.bursts else None,
        origins=tried.origins.values() | {"text": str(tried.origins)} if tried.origins else None,
    )


def _check_taught(fleet: Fleet, scores: Sequence[Score]) -> None:
    options = fleet.own
    knows_already = options.commands.names or options.lessons or options.ask or fleet.rules.model.weights
    if not (fleet.learner.learns_normal or knows_already or any(score.told for score in scores)):
        fix = "add a column label or a file NAME.told.txt, or import recordings with `gossamer fleet traces`"
        raise RunError("has no labels, so the boards learn nothing", str(fleet.path.parent / options.scaling), fix)


def _how_scored(fleet: Fleet, scores: Sequence[Score]) -> str:
    if not has_events(fleet):
        return f"on {sum(score.windows for score in scores):,} {unit_of(fleet)}"
    rule = "by their best windows" if follows_reports(fleet) else f"by predictions of at least {SURE:.0%}"
    return f"on {counted(sum(score.events for score in scores), 'event')}, {rule}"


def _conclude(ending: FleetEnding, watcher: Watcher) -> None:
    out = ending.folder
    write_outputs(out, ending.files())
    for where in ending.ranking:
        rows = ending.cells(where)
        rows[0][0] = in_line(where) or rows[0][0]
        watcher.conclude("\n".join(["", *aligned(rows)]))
    for text in ending.origin_notes:
        watcher.conclude(f"\n{in_line(text)}")
    watcher.conclude(f"\n{WHERE_DEFINED}\ntable: {out / 'table.csv'}\nreport: {out / 'report.html'}")
    for line in write_winners(ending.winners(), out):
        watcher.conclude(line)
    for text in ending.warnings:
        watcher.warn(text)
