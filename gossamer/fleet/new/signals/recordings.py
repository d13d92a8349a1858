"""The recordings of a signal, in the units of their files."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from gossamer.errors import Problem, RunError
from gossamer.models.files import Recording

CHANNELS_MAX: Final = 16
DEFAULT_HZ: Final = 100
REST: Final = "rest"


class NotRecordingsError(RunError):
    """Files can be read, but have the form of tables of samples."""


@dataclass(frozen=True)
class Request:
    """What the user has said about the files. `kind` is rows, events or states."""

    kind: str | None = None
    label: str | None = None
    columns: Sequence[str] = ()
    rate_hz: float | None = None
    spares: Sequence[str] = ()  # Further classes, without recordings.


@dataclass(frozen=True, eq=False)
class Piece(Recording):
    """A recording from a table. Pieces of one file with consecutive places were recorded without a break."""

    file: str = ""
    place: int = 0


@dataclass
class Signals:
    """The recordings of one file or of all. `layout` says what separates them."""

    recordings: list[Recording]
    channels: tuple[str, ...]
    layout: str = "a file per recording"
    is_rate_stated: bool = False  # Otherwise there is no clock, or its unit is a guess.
    notes: list[str] = field(default_factory=list)
    warnings: Sequence[str] = ()
    scraps: Sequence[Recording] = ()  # They are too short to learn, but belong to their logs.
    files: Sequence[Path] = ()
    unit_problem: Problem | None = None
    lacks_label: bool = False  # A column may hold the classes, but is not named as the label.
