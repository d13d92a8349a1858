"""Sum up the scores of a trial in a few figures, for the top of its page and the end of the command's output."""

from __future__ import annotations

from collections.abc import Sequence

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.scoring.error_table import all_estimates
from gossamer.fleet.scoring.errors import error_text
from gossamer.fleet.scoring.limits import duration_text
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.scoring.score_table import count_text, mean_text, share_text, shared_tests, unit_of
from gossamer.fleet.scoring.scoring import has_events
from gossamer.report import Headline


def result_lines(fleet: Fleet, scores: Sequence[Score]) -> list[str]:
    """Return a line for each figure that was measured. Synthetic voices give none, since they prove little."""
    if fleet.own.target:
        boards = all_estimates(scores)
        return [] if boards is None else [f"result: RMSE {error_text(boards.rmse)}, in the units of {fleet.own.target}"]
    if any(score.is_synthetic for score in scores):
        return []
    names = {f"{unit_of(fleet)} right": "accuracy"}
    return [
        f"result: {names.get(name, name)} {value}" + (f" ({remark})" if remark else "")
        for name, value, remark in headlines_of(fleet, scores)
        if value != "-"
    ]


def headlines_of(fleet: Fleet, scores: Sequence[Score]) -> list[Headline]:
    """Return the figures of all boards together. The page leaves out those that are "-"."""
    if fleet.learner.learns_normal:
        faults = [score.faults for score in scores if score.faults]
        found, total = sum(own.faults_found for own in faults), sum(own.faults for own in faults)
        alarms = sum(len(own.false_alarms_ms) for own in faults)
        hours = sum(own.normal_ms for own in faults) / 3_600_000
        return [("faults found", count_text(found, total), ""), _alarm_rate(alarms, hours, "of normal running")]
    if notices := [score.notices for score in scores if score.notices and score.notices.later]:
        right, total = sum(own.right for own in notices), sum(own.later for own in notices)
        strays = sum(len(own.strays_ms) for own in notices)
        share = ("runs with one right notice", count_text(right, total), share_text(right, total))
        return [share, ("stray notices", f"{strays:,}", "when no run had just ended")]
    if has_events(fleet):
        found, total = sum(score.found for score in scores), sum(score.events for score in scores)
        alarms, hours = sum(score.alarms for score in scores), sum(score.quiet_h for score in scores)
        share = ("events found", share_text(found, total), f"{found:,} of {total:,}")
        boards = sum(score.quiet_h > 0 for score in scores)
        return [share, _alarm_rate(alarms, hours, "without events" + f", summed over {boards} boards" * (boards > 1))]
    right, total = sum(score.right for score in scores), sum(score.windows for score in scores)
    boards = shared_tests(fleet, scores)
    counts = f"{mean_text(right, boards)} of {mean_text(total, boards)}"
    if boards > 1:
        counts += f", as a mean over {boards} boards"
    headlines = [(f"{unit_of(fleet)} right", share_text(right, total), counts)]
    shares = {number: score.right / score.windows for number, score in enumerate(scores) if score.windows}
    if len(set(shares.values())) > 1:
        worst = min(shares, key=shares.__getitem__)
        headlines.append(("worst board", share_text(scores[worst].right, scores[worst].windows), f"board {worst}"))
    return headlines


def _alarm_rate(alarms: int, hours: float, when: str) -> Headline:
    rate = f"{alarms / hours:,.1f}" if hours else "-"
    return "false alarms per hour", rate, f"{alarms:,} in {duration_text(hours)} {when}"
