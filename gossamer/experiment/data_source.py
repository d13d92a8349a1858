"""What the core needs from a `data.file` that yields settings as well as samples. A fleet file is such a source."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

from gossamer.errors import Problem
from gossamer.experiment._explain import Key
from gossamer.experiment._load import Tables
from gossamer.experiment._model import Experiment
from gossamer.experiment.section import Section

if TYPE_CHECKING:
    from gossamer.models.dataset import Dataset
    from gossamer.trials.report import Found


@dataclass(frozen=True)
class Stated:
    """What the user chose: the keys of the experiment file by table, and those of the overrides."""

    written: Mapping[str, Collection[str]]
    overridden: Collection[Key]
    may_run: bool  # Whether the rule files that the experiment names may run.

    def keys_of(self, table: str) -> set[str]:
        """Return the keys of a table that were written or overridden."""
        return {*self.written.get(table, ()), *(str(key[1]) for key in self.overridden if key[0] == table)}

    def has_table(self, table: str) -> bool:
        """Tell whether a table was written, even without keys, or overridden."""
        return table in self.written or bool(self.keys_of(table))


def named_fleet(data: Any) -> str | None:
    """Return the fleet file that a table [data] names before it is validated, if any."""
    match data:
        case {"file": str(name) | [str(name), *_]} if name.lower().endswith(".toml") or data.get("format") == "fleet":
            return name
    return None


class DataSource(Protocol):
    """What a data source does for an experiment, in the order of its steps. All methods raise GossamerError."""

    def load(self, path: Path, overrides: Sequence[str]) -> Any:
        """Return the source's own settings, for users' scripts. Their type is unknown to the core."""

    def add_defaults(self, tables: Tables, path: Path, *, may_run: bool) -> bool:
        """Add the source's settings where the experiment has none. Return False for a run's complete record."""

    def add_start(self, tables: Tables, path: Path, stated: Stated) -> None:
        """Add the weights that nodes start from, after the overrides and before validation."""

    def add_plan(self, tables: Tables, sections: Mapping[str, Section], path: Path, stated: Stated) -> tuple[str, ...]:
        """Add the options that follow from the validated `sections`, unless the user has chosen them.

        Return the warnings if that plan cannot be followed.
        """

    def digest(self, path: Path, with_weights: bool) -> str:
        """Return `data.sha256`."""

    def files(self, path: Path) -> list[Path]:
        """Return the further files that the source reads."""

    def read(self, experiment: Experiment) -> tuple[Dataset | None, list[Problem]]:
        """Return the samples, or what is wrong with them."""

    def describe_features(self, path: Path, is_reordered: bool) -> dict[str, Any]:
        """Return what the features mean, for `Interface.front`."""

    def write_best(self, found: Found, folder: Path, warn: Callable[[str], None]) -> list[str]:
        """Write the settings of a study's best cases in the source's own format, and return lines about them."""


def fleet_source() -> DataSource:
    """Return the source for fleet files, whose code is imported on the first call."""
    from gossamer.fleet.as_data.source import FleetSource

    return FleetSource()
