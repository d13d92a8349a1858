"""Judge a recorded run. Everything is read from its folder, so the verdict is the same now and later."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Final

from gossamer.errors import RunError
from gossamer.job import Job
from gossamer.record import Run, different_keys, read_events
from gossamer.report import port_text
from gossamer.results.comparison import mean
from gossamer.results.corrections import named
from gossamer.results.recorded import corrections_of
from gossamer.results.restarts import describe_restarts, unscheduled_restarts
from gossamer.runs.judging.boards import board_checks, obstacles_in_rounds
from gossamer.runs.judging.figures import FIGURE_THRESHOLDS, Figures, check_figures
from gossamer.runs.judging.thresholds import Thresholds
from gossamer.runs.judging.verdict import FAILED_EXIT, LOST_EXIT, UNFINISHED_EXIT, Check, Verdict
from gossamer.runs.needs import needs_of_draft, unmet_needs
from gossamer.runs.porting import compare_runs
from gossamer.util.obstacle import OF_EXPERIMENTS
from gossamer.util.text import counted

DIFFERS: Final = "differs_from_simulator"  # A fact of a run's record.


def judge_run(run: Run, thresholds: Thresholds, may_lose: bool | None = None, job: Job | None = None) -> Verdict:
    """Check that a run finished, kept its nodes and meets the thresholds. Raises GossamerError if these do not suit.

    `may_lose` replaces what the recorded experiment says about lost nodes, since a resumed run may say otherwise.
    `job` saves preparing the experiment again for `check_boards`.
    """
    if run.of_fleet:
        mend = "give the thresholds to `gossamer fleet try`"
        raise RunError("is the record of a fleet, whose scores need its traces", str(run.folder), mend)
    thresholds.check_among(
        (*FIGURE_THRESHOLDS, "equal_to", "max_lost", "max_restarts", "check_boards", "accept"), "a run"
    )
    thresholds.check_accepted(OF_EXPERIMENTS)
    thresholds.check_metric(run.metric)
    thresholds.check_reference(run.folder)
    name = run.experiment.experiment.name
    of_boards = _check_boards(run, thresholds.accept, job) if thresholds.check_boards else []
    if not run.is_finished and not all(check.passed for check in of_boards):
        return Verdict(name, tuple(of_boards))
    if not run.is_finished:
        message = f"the run has only {run.progress()} rounds, so its thresholds are not checked"
        return Verdict(name, (Check("finished", False, message, exit_code=UNFINISHED_EXIT),))
    checks = [
        Check("finished", True, f"the run finished after {counted(run.rounds, 'round')}", exit_code=UNFINISHED_EXIT),
        check_nodes(run, thresholds.max_lost, may_lose),
        *_check_restarts(run, thresholds.max_restarts),
        *check_against_simulator(run),
        *check_figures(_figures(run, thresholds.score), thresholds),
        *of_boards,
    ]
    if thresholds.equal_to is not None:
        checks.append(_check_equal(thresholds.equal_to, run))
    return Verdict(name, tuple(checks))


def _check_boards(run: Run, accepted: Sequence[str] | None, job: Job | None) -> list[Check]:
    from gossamer import preparing

    if run.untranslated:  # Preparing its experiment would run the folder's Python.
        needs = needs_of_draft(run.experiment, run.untranslated)
    else:
        needs = unmet_needs(job or preparing.prepare(run.experiment))
    return board_checks([*needs, *obstacles_in_rounds(run)], accepted)


def lost_nodes(run: Run) -> list[int]:
    """List the nodes that missed rounds for another reason than a scheduled fault, even if they came back."""
    lost = set(run.info["facts"].get("lost", ()))
    for event in read_events(run.folder):
        if event.get("event") == "returned":
            # A resumed run may have repeated the rounds that the node missed.
            present = run.columns["present"][: event["round"]]
            lost.update(node for node in event["nodes"] if not present[:, node].all())
    return sorted(lost)


def check_nodes(run: Run, max_lost: int | None = None, may_lose: bool | None = None) -> Check:
    """Check that no more nodes were lost than `max_lost` allows, or else the experiment."""
    lost = lost_nodes(run)
    if may_lose is None:
        may_lose = run.experiment.may_lose_nodes(run.info["place"])
    limit = max_lost if max_lost is not None else run.nodes if may_lose else 0
    passed = len(lost) <= limit
    if not lost:
        message = "no node missed a round" if unscheduled_restarts(read_events(run.folder)) else "no node was lost"
        return Check("nodes", passed, message, 0, limit, LOST_EXIT)
    gone = run.info["facts"].get("lost", ())
    parts = [f"ended without {_nodes(gone)}"] if gone else []
    if returned := [node for node in lost if node not in gone]:
        parts.append(f"went on for some rounds without {_nodes(returned)}")
    message = f"the run {' and '.join(parts)}: {len(lost)} of {run.nodes} lost, {limit} allowed"
    if not passed:
        message += _last_reason(run, lost)
        message += f"; --max-lost {len(lost)} accepts that"
        if run.place == "emu" and run.experiment.emu.can_revive and run.experiment.emu.backend != "remote":
            message += ', and emu.on_loss = "revive" brings such nodes back'
    return Check("nodes", passed, message, len(lost), limit, LOST_EXIT)


def _check_restarts(run: Run, limit: int | None) -> list[Check]:
    """Return a check if there is a limit, or if nodes restarted."""
    restarts = unscheduled_restarts(read_events(run.folder))
    message = describe_restarts(restarts) if restarts else "no unscheduled restart"
    if limit is None:
        return [Check("restarts", True, f"{message}; --max-restarts sets a limit", len(restarts))] if restarts else []
    passed = len(restarts) <= limit
    message += f"; --max-restarts allows {limit}"
    return [Check("--max-restarts", passed, message, len(restarts), limit, LOST_EXIT)]


def check_against_simulator(run: Run) -> list[Check]:
    """Return a failed check if the run should have ended with the simulator's weights, and did not."""
    if not run.info["facts"].get(DIFFERS):
        return []
    message = (
        "no node was lost, but the final weights differ from the simulator's: a node has computed wrongly, or has "
        "continued another run's checkpoint from before 0.18; `gossamer compare` with a run on sim names the first "
        "difference; update the nodes, and run again with another --out"
    )
    return [Check("simulator", False, message, exit_code=FAILED_EXIT)]


def _last_reason(run: Run, lost: list[int]) -> str:
    """Say when and why the last of these nodes was lost, if the events tell it."""
    for event in reversed(list(read_events(run.folder))):
        if event.get("event") == "lost" and (nodes := [node for node in event["nodes"] if node in lost]):
            why = event["why"].partition("\n")[0]
            return f" ({_nodes(nodes)} in round {event['round']}: {why})"
    return ""


def _nodes(numbers: list[int]) -> str:
    return f"node{'s' if len(numbers) > 1 else ''} {', '.join(map(str, numbers))}"


def _figures(run: Run, until: float | None) -> Figures:
    rounds = run.rounds if until is None else run.rounds_to(until)
    seconds, joules = (math.nan, math.nan) if run.cost is None else run.cost.after(rounds)
    score, has_cost = mean(run.final_score), run.cost is not None
    return Figures(
        run.metric,
        score,
        run.bytes_sent,
        has_cost,
        until,
        seconds,
        joules,
        is_reached=rounds is not None,
        needs_torch=run.experiment.model.needs_torch,
    )


def _was_simulated_with_its_secret(run: Run) -> bool:
    """Tell whether no other run can equal this one, but the simulator has confirmed the weights of its nodes."""
    is_secret = not run.info.get("privacy", {}).get("repeatable", True)
    return is_secret and run.info["place"] != "sim" and not lost_nodes(run) and run.weights() is not None


def _check_equal(other: Run, run: Run) -> Check:
    if _was_simulated_with_its_secret(run) and not different_keys(other.experiment, run.experiment):
        message = f"the same bits as the simulator with this run's secret noise, which --equal-to {other.folder} lacks"
        return Check("--equal-to", True, message)
    (found,) = compare_runs([other, run])
    same = "the same bits" if found.free is None else f"the same final {run.metric.label}, within the tolerance,"
    message = f"{same} as --equal-to {other.folder}"
    caveat = f"{found.caveat}: " if found.caveat else ""
    if found.port is not None and (other.rounds == run.rounds or not found.agrees):
        return Check("--equal-to", found.agrees, f"{caveat}--equal-to: {port_text(found, found.port)}")
    if found.agrees and other.rounds == run.rounds:
        return Check("--equal-to", True, f"{caveat}{message}: {counted(run.rounds, 'round')} of {run.nodes} nodes")
    if found.agrees:
        message = f"as many rounds as --equal-to {other.folder}"
    elif found.free is not None:
        ours, theirs = (own.metric.show(mean(own.final_score)) for own in (run, other))
        message += f": {ours} instead of {theirs}"
        if run.in_real_time and run.place == "emu":
            message += '; with emu.clock = "modelled", an emulation has the bits of the simulation'
    elif found.parting:
        message += f": {found.parting}"
    for earlier, later in (other, run), (run, other):
        if gone := [one for one in corrections_of(earlier) if one not in corrections_of(later)]:
            message += f"; in the version that began {earlier.folder}, {named(gone)}"
            message += "; that correction can explain the difference, so repeat that run with this version"
    return Check("--equal-to", False, f"{caveat}not {message}")
