"""Try a fleet on its traces, and return its scores."""

from __future__ import annotations

import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Literal, get_args

from gossamer.api.given import overrides
from gossamer.api.spelling import python_spelling
from gossamer.errors import GossamerError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.scoring.score_table import score_notes, score_rows
from gossamer.fleet.trial.judging import fleet_figures
from gossamer.fleet.trial.narration import Narrator
from gossamer.fleet.trial.request import SURE, TryRequest
from gossamer.fleet.trial.trial import try_boards, write_trial_report
from gossamer.fleet.twin.boards import Event
from gossamer.util.obstacle import Obstacle
from gossamer.util.text import aligned

FleetPlace = Literal["here", "emu", "chip"]


@dataclass(frozen=True)
class FleetResult:
    """The scores of all boards together. A figure that was not measured is None. Printing it gives the table."""

    folder: Path
    """The run folder, which has `report.html`, and which `gossamer fleet replay` reads."""
    accuracy: float | None
    """The figure that `--min-accuracy` checks, from 0 to 1."""
    found: float | None
    """The share of events, faults or finished runs that were found, from 0 to 1."""
    false_alarms_per_hour: float | None
    """The false alarms per board and hour."""
    scores: list[Score] = field(repr=False)
    """Each board's counts, such as `events`, `found` and `alarms`, under the same names as in `--json`."""
    fleet: Fleet = field(repr=False)
    """The fleet file as it was read."""
    traces: list[str] = field(repr=False)
    """The name of each board's trace."""
    obstacles: Sequence[Obstacle] | None = field(default=None, repr=False)
    """The findings behind `gossamer.judge(check_boards=True)`; not a supported interface."""
    rmse: float | None = None
    """The root mean square error of a fleet that answers with a number, in the units of its target."""
    checked: Sequence[str] = field(default=(), repr=False)
    """What the search for `obstacles` has covered; not a supported interface."""

    def __str__(self) -> str:
        table = aligned(score_rows(self.fleet, self.traces, self.scores))
        return "\n".join([*table, *score_notes(self.fleet, self.scores)])


@python_spelling
def try_fleet(
    fleet: str | Path,
    on: Literal["here", "emu", "chip"] = "here",
    *,
    set: Mapping[str, Any] | None = None,
    app: str | Path | None = None,
    traces: str | Path | None = None,
    seconds: int | None = None,
    sure: float = 0.8,
    teacher: str | Path | None = None,
    out: str | Path | None = None,
    show: bool = True,
) -> FleetResult:
    """Run a fleet on recorded sensor data, as `gossamer fleet try` does, and return its scores.

    The arguments are the command's options; `traces` is `--trace`. `set` overrides options of the fleet file, as in
    `{"fleet.hold_s": 60}`. `show=False` hides what the boards do.

    Raises: GossamerError, with the same message as the command line.
    """
    if seconds is not None and not (isinstance(seconds, int) and seconds >= 1):
        raise GossamerError(f"is {seconds!r}", "seconds", "give a whole number from 1")
    if not 0 <= sure <= 1:
        raise GossamerError(f"is {sure!r}", "sure", "give a probability from 0 to 1")
    narrator = Narrator()

    def say(line: str) -> None:
        if show:
            print(line, file=sys.stderr)

    def tell(event: Event, loaded: Fleet) -> None:
        if show and (line := narrator.line(event, loaded)) is not None:
            say(line)

    request = try_request(fleet, on, set, app, traces, out, seconds=seconds, sure=sure, teacher=_path(teacher))
    tried = try_boards(replace(request, weighs_lessons=True), say, tell)
    assert tried.folder is not None and tried.strain is not None
    if tried.lessons:
        say(str(tried.lessons))
    for warning in *narrator.warnings(tried.fleet), *tried.strain.warnings():
        say(f"warning: {warning}")
    say(f"report: {write_trial_report(tried)}")
    figures = fleet_figures(tried.fleet, tried.scores)
    return FleetResult(
        tried.folder,
        **figures,
        scores=tried.scores,
        fleet=tried.fleet,
        traces=tried.traces,
        obstacles=tried.obstacles,
        checked=tried.checked,
    )


def try_request(
    fleet: str | Path,
    on: str,
    options: Mapping[str, Any] | None,
    app: str | Path | None,
    traces: str | Path | None,
    out: str | Path | None,
    *,
    seconds: int | None = None,
    sure: float = SURE,
    teacher: Path | None = None,
    idle_boards: int | None = None,
) -> TryRequest:
    """Turn a program's arguments into a request. Raises GossamerError for an unknown place."""
    if on not in get_args(FleetPlace):
        raise GossamerError(f"a fleet cannot run on {on!r}", "on", f"choose one of: {', '.join(get_args(FleetPlace))}")
    return TryRequest(
        file=Path(fleet),
        overrides=overrides(options),
        app=_path(app),
        traces=_path(traces),
        speed=None,
        seconds=seconds,
        out=_path(out),
        sure=sure,
        emulate=on == "emu",
        chip=on == "chip",
        teacher=teacher,
        idle_boards=idle_boards,
    )


def _path(name: str | Path | None) -> Path | None:
    return None if name is None else Path(name)
