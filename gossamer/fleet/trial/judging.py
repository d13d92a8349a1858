"""Judge the boards of `gossamer fleet try`. Their counts are added up, so a long trace weighs more than a short one."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.scoring.error_table import all_estimates
from gossamer.fleet.scoring.errors import error_text
from gossamer.fleet.scoring.events import rate_bound
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.scoring.score_table import unit_of
from gossamer.fleet.scoring.scoring import has_events
from gossamer.fleet.traces.rows import NOBODY
from gossamer.fleet.twin.driver_audit import describe_driver
from gossamer.fleet.twin.radio.load import Strain
from gossamer.runs.judging.boards import board_checks
from gossamer.runs.judging.thresholds import Thresholds, flag
from gossamer.runs.judging.verdict import Check, Verdict
from gossamer.util.obstacle import OF_FLEETS, Obstacle
from gossamer.util.text import counted

_HOUR_MS: Final = 3_600_000
_NOTHING: Final = (0, 0.0)
SYNTHETIC_VOICES: Final = "the voices are synthetic; import recordings with `gossamer fleet traces RECORDINGS`"

Count = tuple[int, float]  # A board's count, and the total or the hours that it is divided by.


@dataclass(frozen=True)
class _Ratio:
    """A figure of a fleet, with each board's share of it."""

    label: str
    counts: Sequence[Count]
    unit: str  # What is counted; "h" makes the figure a rate per hour.
    instead: str = ""  # The advice for a kind of fleet that never has this figure.

    @property
    def sums(self) -> Count:
        scored = [(part, whole) for part, whole in self.counts if whole]
        return sum(part for part, _ in scored), sum(whole for _, whole in scored)

    @property
    def value(self) -> float | None:
        part, whole = self.sums
        return part / whole if whole else None

    @property
    def is_rate(self) -> bool:
        return self.unit == "h"

    def __str__(self) -> str:
        part, whole = self.sums
        if self.is_rate:
            return f"{self.label} are {part / whole:.4g} ({part} in {whole:.3g} h)"
        return f"{self.label} is {part / whole:.4f} ({part} of {whole:.0f} {self.unit})"


def fleet_figures(fleet: Fleet, scores: Sequence[Score]) -> dict[str, float | None]:
    """Return the figures of all boards together, by their names in `--json`; None if one was not measured."""
    estimates = all_estimates(scores)
    return {
        "accuracy": _accuracy(fleet, scores).value,
        "found": _found(fleet, scores).value,
        "false_alarms_per_hour": _false_alarms(fleet, scores).value,
        "rmse": None if estimates is None else estimates.rmse,
    }


def check_fleet(fleet: Fleet, thresholds: Thresholds, *, has_strain: bool = True, has_obstacles: bool = True) -> None:
    """Refuse thresholds that do not suit a fleet, or what was measured of it. Raises GossamerError."""
    names = ["target"] if fleet.own.target else ["min_accuracy", "min_found", "max_false_alarms"]
    names += ["max_channel_load", "max_gaps"] if has_strain else []
    names += ["check_boards", "accept"] if has_obstacles else []
    thresholds.check_among(names, "a fleet that answers with a number" if fleet.own.target else "a fleet")
    thresholds.check_accepted(OF_FLEETS)


def judge_fleet(
    fleet: Fleet,
    scores: Sequence[Score],
    thresholds: Thresholds,
    strain: Strain | None = None,
    obstacles: Sequence[Obstacle] | None = None,
    checked: Sequence[str] = (),
) -> Verdict:
    """Check a fleet's scores against the thresholds. Raises GossamerError for one that fleets do not have.

    `checked` names what the search for `obstacles` has covered of the application.
    """
    ratios = {"min_accuracy": _accuracy, "min_found": _found, "max_false_alarms": _false_alarms}
    check_fleet(fleet, thresholds, has_strain=strain is not None, has_obstacles=obstacles is not None)
    checks = [Check("finished", True, f"{counted(len(scores), 'board')} ran to the end")]
    for name in filter(ratios.__contains__, thresholds.given()):
        checks.append(_check(ratios[name](fleet, scores), flag(name), getattr(thresholds, name), fleet, scores))
    if thresholds.target is not None:
        checks.append(_check_error(scores, thresholds.target))
    if strain is not None:
        checks += _check_strain(strain, thresholds)
    if thresholds.check_boards and obstacles is not None:
        radio = ["the radio's speed"] if fleet.own.trial.measured is not None else []
        checks += board_checks(obstacles, thresholds.accept, ["the fleet's RAM and flash", *radio, *checked])
    if not fleet.own.features:
        checks.append(Check("driver", True, describe_driver(fleet), is_evidence=fleet.own.device.is_simulated))
    return Verdict(fleet.name, tuple(checks))


def _check_error(scores: Sequence[Score], limit: float) -> Check:
    """Judge the worst board, because those that are taught could hide one that is not."""
    option = flag("target")
    errors = {number: score.rmse for number, score in enumerate(scores) if score.rmse is not None}
    if not errors:
        reason = "; ".join(dict.fromkeys(note for score in scores for note in score.notes)) or "no row was tested"
        return Check(option, False, f"{option} {limit:g} had nothing to measure: {reason}", None, limit)
    worst = max(errors, key=errors.__getitem__)
    finding = f"the RMSE of the worst board, {worst}, is {error_text(errors[worst])}"
    return _check_at_most(finding, errors[worst], option, limit)


def _check_strain(strain: Strain, thresholds: Thresholds) -> Iterator[Check]:
    if (limit := thresholds.max_channel_load) is not None:
        option = flag("max_channel_load")
        if strain.channel_load is None:
            yield Check(option, True, f"{option} {limit:g} does not apply, since the boards do not use ESP-NOW")
        else:
            yield _check_at_most(strain.describe_load(), strain.channel_load, option, limit)
    if thresholds.max_gaps is not None:
        yield _check_at_most(strain.describe_gaps(), sum(strain.gaps), flag("max_gaps"), thresholds.max_gaps)


def _check_at_most(finding: str, value: float, option: str, limit: float) -> Check:
    outcome = "which meets" if value <= limit else "above"
    return Check(option, value <= limit, f"{finding}, {outcome} {option} {limit:g}", value, limit)


def _check(ratio: _Ratio, option: str, limit: float, fleet: Fleet, scores: Sequence[Score]) -> Check:
    if (value := ratio.value) is None:
        notes = dict.fromkeys(note for score in scores for note in score.notes)
        reason = ratio.instead or "; ".join(notes) or f"the scored part of the traces has no {ratio.unit}"
        return Check(option, False, f"{option} {limit:g} had nothing to measure: {reason}", None, limit)
    # Such a board adds nothing to the sums, so the others would pass for it.
    if silent := [str(number) for number, score in enumerate(scores) if is_silent(score)]:
        message = f"{ratio}, but {option} {limit:g} is not met: board {', '.join(silent)} neither learned nor answered"
        return Check(option, False, message, value, limit)
    if value <= limit if ratio.is_rate else value >= limit:
        if (ratio.is_rate or limit > 0) and (blanks := ", and ".join(_blanks(ratio, fleet, scores))):
            return Check(option, False, f"{ratio}, but {option} {limit:g} is not met: {blanks}", value, limit)
        message = f"{ratio}, which meets {option} {limit:g}"
        if doubts := "; also, ".join(_doubts(ratio, limit, scores)):
            message += f", but {doubts}"
        return Check(option, True, message, value, limit, is_evidence=not doubts)
    message = f"{ratio}, {'above' if ratio.is_rate else 'below'} {option} {limit:g}"
    by_board = {number: part / whole for number, (part, whole) in enumerate(ratio.counts) if whole}
    if len(set(by_board.values())) > 1:
        worst = (max if ratio.is_rate else min)(by_board, key=by_board.__getitem__)
        message += f"; the worst is board {worst}, with {by_board[worst]:.4g}"
    return Check(option, False, message, value, limit)


def _blanks(ratio: _Ratio, fleet: Fleet, scores: Sequence[Score]) -> Iterator[str]:
    """Name each board and class that is never right. A sum would hide it, and a deaf board has no false alarms."""
    hits = _found(fleet, scores) if ratio.is_rate else ratio
    for number, (part, whole) in enumerate(hits.counts):
        if whole and not part:
            yield f"board {number} recognized 0 of {whole:.0f} {hits.unit}"
    pairs = Counter[tuple[int, int]]()
    for score in scores:
        if hits.unit in ("events", unit_of(fleet)):  # Faults and runs have no classes.
            pairs += score.confusion.events if has_events(fleet) else score.confusion.windows
    for label in sorted({truth for truth, _ in pairs} - {NOBODY}):
        if not pairs[label, label]:
            total = sum(count for (truth, _), count in pairs.items() if truth == label)
            yield f"{fleet.own.classes[label]!r} was recognized in 0 of {total} {hits.unit}"


def _doubts(ratio: _Ratio, limit: float, scores: Sequence[Score]) -> Iterator[str]:
    """Yield the reasons why a figure that meets its limit is not evidence."""
    part, whole = ratio.sums
    if any(score.is_synthetic for score in scores):
        yield SYNTHETIC_VOICES
    if ratio.is_rate:
        longest_h = max(hours for _, hours in ratio.counts)  # Boards may have sensed the same, so hours do not add up.
        if (bound := rate_bound(part * longest_h / whole, longest_h)) > limit:
            yield f"the true rate may be up to {bound:,.1f} (95 % confidence); {_time_needed(limit)}"


def _time_needed(limit: float) -> str:
    if limit == 0:
        return "no recording can show a rate of 0, so give a higher limit"
    return f"record for longer, which takes {rate_bound(0, 1) / limit:.2g} h on one board if there is no false alarm"


def is_silent(score: Score) -> bool:
    """Tell whether a board neither learned nor answered."""
    return not (score.rounds or score.windows or score.by_limit)


def _accuracy(fleet: Fleet, scores: Sequence[Score]) -> _Ratio:
    """Count events where there are some: most windows are then background, and a deaf board gets those right."""
    if fleet.learner.learns_normal:
        return _Ratio("accuracy", (), "windows", "a fleet that learns what is normal has no accuracy; use --min-found")
    if fleet.own.target:
        return _Ratio("accuracy", (), "rows")
    if not has_events(fleet):
        return _Ratio("accuracy", [(score.right, score.windows) for score in scores], unit_of(fleet))
    return _Ratio("accuracy", [(score.found, score.events) for score in scores], "events")


def _found(fleet: Fleet, scores: Sequence[Score]) -> _Ratio:
    label = "the share found"
    if fleet.learner.learns_normal:
        return _Ratio(
            label, [(s.faults.faults_found, s.faults.faults) if s.faults else _NOTHING for s in scores], "faults"
        )
    if any(score.notices for score in scores):
        return _Ratio(label, [(s.notices.right, s.notices.later) if s.notices else _NOTHING for s in scores], "runs")
    if not has_events(fleet):
        return _Ratio(label, (), "events", "this fleet reports no events; use --min-accuracy")
    return _Ratio(label, [(score.found, score.events) for score in scores], "events")


def _false_alarms(fleet: Fleet, scores: Sequence[Score]) -> _Ratio:
    label = "false alarms per hour"
    if fleet.learner.learns_normal:
        faults = (score.faults for score in scores)
        return _Ratio(label, [(len(f.false_alarms_ms), f.normal_ms / _HOUR_MS) if f else _NOTHING for f in faults], "h")
    if any(score.notices for score in scores):
        return _Ratio(label, [_false_notices(fleet, score) for score in scores], "h")
    if not has_events(fleet):
        return _Ratio(label, (), "h", "this fleet reports no events; use --min-accuracy")
    return _Ratio(label, [(score.alarms, score.quiet_h) for score in scores], "h")


def _false_notices(fleet: Fleet, score: Score) -> Count:
    """Count the stray, early and repeated notices in the time whose windows are scored."""
    if score.notices is None:
        return _NOTHING
    wrong_ms = list(score.notices.strays_ms)
    for run in score.notices.runs:
        if run.outcome in ("early", "repeated"):
            due_ms = next((ms for ms in run.notices_ms if ms >= run.ended_ms), None)
            wrong_ms += [ms for ms in run.notices_ms if ms != due_ms]
    front = fleet.own.front
    hours = score.windows * front.step / front.rate_hz / 3600
    return sum(ms >= score.confusion.from_ms for ms in wrong_ms), hours
