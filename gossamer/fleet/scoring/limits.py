"""Weigh the events found against the false alarms of a whole fleet, for each `unknown_below`."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.scoring.events import LIMITS, Outcome, rate_bound, suggest_limit
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.scoring.score_table import share_text
from gossamer.fleet.scoring.scoring import follows_reports
from gossamer.report import Headline
from gossamer.util.details import Detail
from gossamer.util.text import counted

_ENOUGH_H: Final = 0.5  # without events: no alarm in less time still allows over 6 per hour
_AROUND: Final = (-20, -10, -5, 0, 5, 10, 20)  # the rows of the table, in hundredths from the suggested limit
_NOT_SHARED: Final = (
    "no threshold is suggested, because only boards with lessons of their own found events\n"
    "check that the boards share what they learn (fleet.peers) and are within reach of each other"
)


@dataclass(frozen=True)
class Limits:
    """Hold an outcome for each of `LIMITS`. `best` is the position of the suggested limit, and `own` the file's."""

    outcomes: list[Outcome]
    events: int
    quiet_h: float
    best: int | None
    own: float
    basis: str  # what was counted
    advice: str

    def rows(self) -> list[list[str]]:
        """Return the headings, and then the rows around the suggested limit and the file's."""
        marks = {LIMITS.index(self.own): "in the file"} if self.own in LIMITS else {}
        marks |= {} if self.best is None else {self.best: "suggested"}
        around = ((70 if self.best is None else self.best) + apart for apart in _AROUND)
        rows = [["unknown_below", "events found", "wrong class", "false alarms", "per hour", ""]]
        for at in sorted({*marks, *around} & {*range(len(LIMITS))}):
            found, mistaken, alarms = vars(self.outcomes[at]).values()
            rate = f"{alarms / self.quiet_h:.1f}" if self.quiet_h else "-"
            figures = share_text(found, self.events), str(mistaken), str(alarms), rate
            rows.append([f"{LIMITS[at]:.2f}", *figures, marks.get(at, "")])
        return rows


def weigh_limits(scores: Sequence[Score], own: float) -> Limits | None:
    """Count events on the untaught boards if there are any, and false alarms on all; None without events."""
    scored = [score for score in scores if score.by_limit]
    untaught = [score for score in scored if score.events and not score.told]
    finders = untaught or scored
    if not (events := sum(score.events for score in finders)):
        return None
    hours = sum(score.quiet_h for score in scored)
    outcomes = [
        Outcome(
            sum(score.by_limit[at].found for score in finders),
            sum(score.by_limit[at].mistaken for score in finders),
            sum(score.by_limit[at].alarms for score in scored),
        )
        for at in range(len(LIMITS))
    ]
    best = suggest_limit(outcomes, hours)
    whose = " of the boards that were never taught" if untaught else ""
    basis = f"{counted(events, 'event')}{whose}, and {duration_text(hours)} without events on all boards"
    if untaught and not _finds_any(untaught) and _finds_any(scored):
        advice = _NOT_SHARED
    else:
        advice = _advice(best, own, outcomes, hours, max(score.quiet_h for score in scored))
    return Limits(outcomes, events, hours, best, own, basis, advice)


def _finds_any(scores: Sequence[Score]) -> bool:
    return any(outcome.found for score in scores for outcome in score.by_limit)


def limit_in_use(fleet: Fleet, sure: float | None = None) -> Headline:
    """Return what decides whether a board reports a guess; `sure` is that option of `fleet try`."""
    own, name = fleet.own, "threshold in use"
    held = f" for {duration_text(own.hold_s / 3600)}" if own.hold_s else ""
    if fleet.learner.learns_normal:
        return name, f"distance 1{held}", "each board learns its own scale"
    if own.unknown_below:
        return name, f"{own.unknown_below:g}{held}", "less certain predictions count as unknown"
    if sure is not None and own.background and not follows_reports(fleet):
        return name, f"{sure:g}{held}", "less probable predictions count as the background"
    if held:
        return "hold time in use", duration_text(own.hold_s / 3600), "a state is reported once it has lasted so long"
    return name, "none", "the likeliest class always wins"


def duration_text(hours: float) -> str:
    """Write a time in seconds, minutes or hours."""
    if hours >= 1 / 30:
        return f"{60 * hours:.0f} min" if hours < 10 else f"{hours:,.0f} h"
    return f"{3600 * hours:.0f} s" if hours >= 1 / 3600 else f"{3600 * hours:.2g} s"


def _advice(best: int | None, own: float, outcomes: Sequence[Outcome], hours: float, longest_h: float) -> str:
    """Name the limit. Boards may have sensed the same, so only the longest time of one board counts as evidence."""
    more = "record 30 minutes or more per board of what it senses between events, such as talk or walking"
    if not hours:
        return f"no threshold is suggested, as false alarms cannot be counted; {more}"
    if best is None:
        return "no threshold finds events with at most one false alarm per hour; choose classes that differ more"
    most = rate_bound(outcomes[best].alarms * longest_h / hours, longest_h)
    bound = f"{most:.0f} per hour (upper 95% confidence bound, from {duration_text(longest_h)} per board)"
    advice = (
        f"suggested: unknown_below = {LIMITS[best]:.2f} under [fleet], as the threshold for reporting a prediction\n"
        f"with it, false alarms may reach {bound}"
    )
    if longest_h >= _ENOUGH_H:
        return advice
    doubt = "the traces are too short to estimate the rate"
    brief = f"{doubt} of false alarms; record 30 min without events per board"
    if LIMITS[best] >= own:
        return Detail(f"{advice}\n{doubt}; {more}", f"{advice}\n{brief}")
    advice = f"keep unknown_below = {own:g} for now, and do not go below it; "
    advice += f"with a lower threshold, false alarms may reach {bound}"
    return Detail(f"{advice}\n{doubt}; {more}", brief)
