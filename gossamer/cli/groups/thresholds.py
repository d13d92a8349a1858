"""Declare the flags that judge a result, so that they mean the same in every command."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Any

import typer

from gossamer.cli.groups.trial_arguments import opened


def _limit(help_: str) -> Any:
    return typer.Option(min=0, help=help_, show_default=False)


def _share(help_: str) -> Any:
    return typer.Option(callback=_check_share, help=f"{help_} From 0 to 1.", show_default=False)


def _check_share(value: float | None) -> float | None:
    if value is None or 0 <= value <= 1:
        return value
    advice = f"; for {value:g} %, write {value / 100:g}" if 1 < value <= 100 else ""
    raise typer.BadParameter(f"{value:g} is not a share from 0 to 1{advice}")


MinAccuracy = Annotated[float | None, _share("Exit with code 4 if the final mean accuracy is below this value.")]
TargetScore = Annotated[
    float | None,
    _limit(
        "Exit with code 4 if the final mean of the task's metric, or of the nodes' column that ranks a study, is worse"
        " than this value."
    ),
]
MaxBytes = Annotated[int | None, _limit("Exit with code 4 if the nodes sent more bytes than this in total.")]
MaxSeconds = Annotated[
    float | None,
    _limit(
        "Exit with code 4 if boards would need more modelled seconds than this to reach --target or --min-accuracy,"
        " or without these, for the whole run."
    ),
]
MaxJoules = Annotated[float | None, _limit("Like --max-seconds, for the modelled energy of all nodes together.")]
MaxLost = Annotated[
    int | None,
    _limit('Exit with code 3 if more nodes than this are lost [default: 0, or all if you set on_loss = "continue"].'),
]
MaxRestarts = Annotated[
    int | None, _limit("Exit with code 3 if nodes restart more often than this without a scheduled fault.")
]
EqualTo = Annotated[
    Path | None,
    typer.Option(
        metavar="RUN",
        help="Exit with code 4 unless the result is identical to this run. If only one of them had an algorithm in"
        " plain Python or the engine torch, a tolerance applies.",
        callback=opened,
        show_default=False,
    ),
]
StopAtTarget = Annotated[
    bool,
    typer.Option("--stop-at-target", help="Finish the run as soon as it reaches --target or --min-accuracy."),
]
FleetAccuracy = Annotated[
    float | None,
    _share("Exit with code 4 if the accuracy over all boards' events (or windows, if there are none) is lower."),
]
FleetError = Annotated[float | None, _limit("For regression: exit with code 4 if a board's RMSE is above this.")]
MinFound = Annotated[
    float | None,
    _share("Exit with code 4 if the boards detect a smaller share of the events, faults or appliance runs."),
]
MaxFalseAlarms = Annotated[
    float | None, _limit("Exit with code 4 if a board raises more false alarms per hour than this, on average.")
]
MaxChannelLoad = Annotated[
    float | None, _share("Exit with code 4 if the boards need a larger share of the ESP-NOW channel in any minute.")
]
MaxGaps = Annotated[
    int | None, _limit("Exit with code 4 if writes to flash leave more gaps than this in all boards' readings.")
]
CheckBoards = Annotated[
    bool,
    typer.Option("--check-boards", help="Exit with code 4 if real boards could not run this, as for lack of RAM."),
]
Accept = Annotated[
    list[str] | None,
    typer.Option(
        metavar="NAME", help="Let --check-boards pass with this finding. Can be repeated.", show_default=False
    ),
]
Junit = Annotated[
    Path | None, typer.Option(metavar="FILE.xml", help="Also write a JUnit report to this file.", show_default=False)
]
