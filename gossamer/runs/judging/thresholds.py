"""The thresholds that a result can be held to."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, fields
from pathlib import Path
from typing import Any, Literal

from gossamer.errors import GossamerError
from gossamer.record import Run
from gossamer.spec.metric import ACCURACY, Metric


@dataclass(frozen=True, kw_only=True)
class Thresholds:
    """The limits of a result. Each field has the name of its flag, and None sets no limit."""

    min_accuracy: float | None = None
    target: float | None = None  # In the units of the task's metric.
    max_bytes: int | None = None
    max_seconds: float | None = None  # Modelled, until `score` is reached if there is one.
    max_joules: float | None = None
    equal_to: Run | None = None
    max_lost: int | None = None
    max_restarts: int | None = None
    min_found: float | None = None
    max_false_alarms: float | None = None  # Per board and hour.
    max_channel_load: float | None = None
    max_gaps: int | None = None
    check_boards: Literal[True] | None = None
    accept: tuple[str, ...] | None = None  # The names of the findings that `check_boards` lets pass.

    @property
    def score(self) -> float | None:
        """The score until which time and energy count."""
        return self.min_accuracy if self.target is None else self.target

    def given(self) -> Iterator[str]:
        """Yield the names of the fields that set a limit."""
        return (field.name for field in fields(self) if getattr(self, field.name) is not None)

    def flags(self) -> list[str]:
        """Return the numeric thresholds as arguments of a command."""
        return [f"{flag(name)}={getattr(self, name)}" for name in self.given() if name != "equal_to"]

    def check_among(self, names: Collection[str], kind: str) -> None:
        """Refuse thresholds that a kind of result does not have. Raises GossamerError."""
        for name in self.given():
            if name not in names:
                raise GossamerError(f"does not apply to {kind}", flag(name), f"use {', '.join(map(flag, names))}")

    def check_accepted(self, names: Collection[str]) -> None:
        """Refuse to accept a finding that is not among `names`, or that is not looked for. Raises GossamerError."""
        if self.accept and not self.check_boards:
            raise GossamerError("has no effect without --check-boards", "--accept", "add that, or leave it out")
        for name in self.accept or ():
            if name not in names:
                raise GossamerError(f"there is no finding {name!r}", "--accept", f"choose among: {', '.join(names)}")

    def check_metric(self, metric: Metric) -> None:
        """Refuse thresholds that do not suit a task's metric. Raises GossamerError."""
        if self.min_accuracy is not None and metric != ACCURACY:
            raise GossamerError(f"the task is scored by {metric.label}", "--min-accuracy", "use --target")
        if metric.is_fraction and (self.target or 0) > 1:
            raise GossamerError(f"is {self.target:g}", "--target", f"give the {metric.label} from 0 to 1")

    def check_reference(self, folder: Path) -> None:
        """Refuse to compare the run in a folder with itself. Raises GossamerError."""
        if self.equal_to is not None and folder.resolve() == self.equal_to.folder.resolve():
            what = f"{self.equal_to.folder} is this run itself, so the check cannot fail"
            raise GossamerError(what, "--equal-to", "name the folder of another run")


def of_boards(check_boards: bool, accept: Sequence[str] | None) -> dict[str, Any]:
    """Return the fields of `Thresholds` for the arguments of the same names."""
    names = (accept,) if isinstance(accept, str) else tuple(accept or ())
    return {"check_boards": check_boards or None, "accept": names or None}


def flag(name: str) -> str:
    """Return the flag of a field of `Thresholds`."""
    return f"--{name.replace('_', '-')}"
