"""Declare the flags that judge a result, so that they mean the same in every command."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Any

import typer


def _limit(help_: str, most: float | None = None) -> Any:
    return typer.Option(min=0, max=most, help=help_, show_default=False)


MinAccuracy = Annotated[float | None, _limit("Exit with code 4 if the final mean accuracy is below this value.", 1)]
TargetScore = Annotated[
    float | None, _limit("Exit with code 4 if the final mean of the task's metric is worse than this value.")
]
MaxBytes = Annotated[int | None, _limit("Exit with code 4 if the nodes sent more bytes than this in total.")]
MaxSeconds = Annotated[
    float | None,
    _limit(
        "Exit with code 4 if boards would need more modelled seconds than this to reach --target or --min-accuracy,"
        " or without these, for the whole run."
    ),
]
MaxJoules = Annotated[float | None, _limit("The same for the modelled energy of all nodes together.")]
MaxLost = Annotated[
    int | None,
    _limit('Exit with code 3 if more nodes than this are lost [default: 0, or all if you set on_loss = "continue"].'),
]
EqualTo = Annotated[
    Path | None,
    typer.Option(
        metavar="RUN",
        help="Exit with code 4 unless the result is identical to this run, bit for bit.",
        show_default=False,
    ),
]
StopAtTarget = Annotated[
    bool,
    typer.Option("--stop-at-target", help="Finish the run as soon as it reaches --target or --min-accuracy."),
]
FleetAccuracy = Annotated[
    float | None,
    _limit("Exit with code 4 if a smaller share of all boards' events, or else windows, gets the right class.", 1),
]
MinFound = Annotated[
    float | None, _limit("Exit with code 4 if a smaller share of all boards' events, faults or runs is found.", 1)
]
MaxFalseAlarms = Annotated[
    float | None, _limit("Exit with code 4 if a board raises more false alarms per hour than this, on average.")
]
Junit = Annotated[
    Path | None, typer.Option(metavar="FILE.xml", help="Also write a JUnit report to this file.", show_default=False)
]
