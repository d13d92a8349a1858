"""Read a study whose `experiment` is a fleet file, and keep what its trials measure."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, Self

from pydantic import BaseModel

from gossamer import __version__
from gossamer.errors import ExperimentError, Problem, RunError
from gossamer.experiment import Tables, line_of
from gossamer.fleet.config.fleet import FleetLoader, load_fleet
from gossamer.fleet.config.inputs import inputs_digest
from gossamer.trials.combinations import Options
from gossamer.trials.file import load_trials
from gossamer.trials.tables import FLEET_FIGURES, StudyFile, read_study_file
from gossamer.util.files import whole_file
from gossamer.util.formats import check_format

_FORMAT: Final = 1  # This is the version of a trial's file.


@dataclass(frozen=True)
class FleetTrial:
    """One run of `fleet try`. The fields mean what those of `Trial` do."""

    case: str
    situation: Options
    where: str
    label: str
    seed: int
    source: Path
    overrides: tuple[str, ...]
    digest: str
    changed: Tables  # The tables of the fleet file that the study changes, apart from the seed.
    inputs: str  # The digest of the fleet's tables and files when the study began.

    def check_unchanged(self) -> None:
        """Raise GossamerError if the fleet's files differ from those that `digest` stands for."""
        tables = FleetLoader(self.source).written(self.overrides[:-1])
        if inputs_digest(load_fleet(self.source, self.overrides), tables) != self.inputs:
            fix = "restore the files, or repeat the command to run all trials with the new ones"
            raise RunError("has changed since the study began, or a file that it names has", str(self.source), fix)


@dataclass(frozen=True)
class FleetStudy:
    """The trials of a fleet, and which of `FLEET_FIGURES` ranks them."""

    name: str
    rank_by: str
    trials: tuple[FleetTrial, ...]


class FleetOutcome(BaseModel, frozen=True):
    """What a trial measured over all boards. A figure that was not measured is None."""

    accuracy: float | None
    found: float | None
    false_alarms_per_hour: float | None
    bytes_node: float
    scored: str  # How the boards were scored. Cases that differ in this cannot be compared fairly.
    warnings: tuple[str, ...]
    rounds: int | None = None  # Of the longest burst, with those that only share.
    adapted: bool | None = None  # Whether the boards chose their rate, steps and decay; None without bursts.
    rmse: float | None = None
    origins: dict[str, Any] | None = None  # With `fleet.trial.measured`: `Origins.values`, and its sentence as `text`.

    @classmethod
    def read(cls, path: Path) -> Self | None:
        """Return a stored outcome, or None if it is missing or damaged. Raises RunError for a newer format."""
        try:
            stored = json.loads(path.read_bytes())
            check_format(stored["format"], _FORMAT, path)
            return cls.model_validate(stored)
        except OSError, ValueError, TypeError, KeyError:
            return None

    def write(self, path: Path) -> None:
        """Store the outcome, whole or not at all. Raises OSError."""
        with whole_file(path) as partial:
            partial.write_text(
                json.dumps({"format": _FORMAT, **self.model_dump(exclude=None if self.origins else {"origins"})}),
                "utf-8",
                newline="\n",
            )


def load_fleet_study(path: Path) -> FleetStudy:
    """Read a study of a fleet. Raises ExperimentError, which names every problem of every case once."""
    file, lines = read_study_file(path)
    if problems := [
        Problem(f"{path}:{line_of(lines, key)}", ".".join(map(str, key)), "does not apply to a fleet", fix)
        for key, fix in _misplaced(file)
    ]:
        raise ExperimentError(problems)
    loaded = load_trials(path, file, "fleet.seed", load_fleet)
    trials = []
    for first in range(0, len(loaded), len(file.study.seeds)):  # The traces are hashed once for all seeds.
        drawn, fleet = loaded[first]
        before = FleetLoader(drawn.source).written(())
        tables = FleetLoader(drawn.source).written(drawn.overrides[:-1])  # The last override is the seed.
        changed = {name: table for name, table in tables.items() if table != before.get(name)}
        inputs = inputs_digest(fleet, tables)
        for drawn, _ in loaded[first : first + len(file.study.seeds)]:
            digest = hashlib.sha256(f"{__version__} {inputs} {drawn.seed}".encode()).hexdigest()[:24]
            names = drawn.case, drawn.situation, drawn.where, drawn.label
            trials.append(FleetTrial(*names, drawn.seed, drawn.source, drawn.overrides, digest, changed, inputs))
    usual = "rmse" if loaded[0][1].own.target else "found" if loaded[0][1].learner.learns_normal else "accuracy"
    return FleetStudy(file.study.name, file.study.rank_by or usual, tuple(trials))


def _misplaced(file: StudyFile) -> Iterator[tuple[tuple[str | int, ...], str]]:
    """Yield the keys that only a study of experiments can have, each with its fix."""
    if file.study.target is not None:
        yield ("study", "target"), "remove it; --min-accuracy checks the final scores"
    if file.study.rank_by not in (None, *FLEET_FIGURES):
        yield ("study", "rank_by"), f"choose one of {', '.join(FLEET_FIGURES)}"
    if file.study.higher_is_better is not None:
        yield ("study", "higher_is_better"), "remove it; the direction of a fleet's figures is known"
    if file.study.engine != "auto":
        yield ("study", "engine"), "remove it"
    for number, case in enumerate(file.case):
        if case.engine is not None:
            yield ("case", number, "engine"), "remove it"
        if case.grid:
            yield ("case", number, "grid"), "make a case of each setting"
        if case.place != "sim":
            yield ("case", number, "place"), "remove it, and confirm the best case with `fleet try --on emu`"
