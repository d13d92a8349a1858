"""Split a run's options into the choices, which its `experiment.toml` holds, and the rest, which `run.json` holds.

The derived values hold for exactly those choices. If an override or an edit changes one, all are derived again.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from pydantic import TypeAdapter

from gossamer.experiment._load import Tables
from gossamer.experiment._model import Experiment
from gossamer.experiment.idle.findings import value_of
from gossamer.experiment.named_files import PATHS

DERIVED: Final = "derived"  # The key of run.json.
BUFFERS: Final = ("policy.fifo", "link.reassembly")  # Their defaults depend on the graph.


@dataclass(frozen=True)
class Derived:
    """The options that a run had although nobody chose them: defaults, and what follows from other options or files."""

    options: Tables
    choices: str  # The digest of the choices from which they follow.
    # The tables that came from a fleet's file. A choice in one changes the fleet's table, instead of replacing it.
    from_fleet: tuple[str, ...] = ()

    @staticmethod
    def of(info: Mapping[str, Any] | None) -> Derived | None:
        """Read them from a `run.json`; None if its experiment file states every option. Raises ValueError."""
        return _ADAPTER.validate_python(info[DERIVED]) if info and DERIVED in info else None

    def stored(self) -> dict[str, Any]:
        """Return the entry of `run.json`."""
        return _ADAPTER.dump_python(self, mode="json", exclude_defaults=True)

    def added_to(self, choices: Tables) -> Tables:
        """Return the tables of the complete experiment."""
        tables = {name: dict(options) for name, options in self.options.items()}
        for name, table in choices.items():
            tables[name] = tables.get(name, {}) | table if isinstance(table, dict) else table
        return tables


_ADAPTER: Final = TypeAdapter(Derived)


def derived_keys(experiment: Experiment) -> set[str]:
    """Name the options that neither the file, nor an override, nor a later change of the object has chosen."""
    found = set()
    for key, loaded in experiment._inheritance.unchosen:
        name, _, option = key.partition(".")
        if option not in getattr(experiment, name).model_fields_set or value_of(experiment, key) == loaded:
            found.add(key)
    return found


def default_buffer(experiment: Experiment, key: str) -> int:
    """Return the value that one of `BUFFERS` would have if it were not set."""
    name, _, option = key.partition(".")
    unset = experiment.model_copy(update={name: getattr(experiment, name).model_copy(update={option: None})})
    return int(value_of(unset.resolved(), key))


def split_options(experiment: Experiment, values: Tables) -> tuple[Tables, Derived]:
    """Split an experiment's `written_values`, in which files may have moved, into its choices and the rest."""
    origin = experiment._inheritance
    keys = derived_keys(experiment)
    choices: Tables = {}
    options: Tables = {}
    for name, table in values.items():
        if name in origin.written:  # Even an empty table replaces a fleet's.
            choices[name] = {}
        for key, value in table.items():
            (options if f"{name}.{key}" in keys else choices).setdefault(name, {})[key] = value
    if "link.loss" in keys:  # `written_values` leaves out a measured one.
        options.setdefault("link", {})["loss"] = experiment.link.loss
    return choices, Derived(options, digest_of(choices), origin.from_fleet)


def portable_values(experiment: Experiment) -> Tables:
    """Return the tables of a file without a `run.json`: only the choices, if these alone give the same experiment."""
    values = experiment.written_values()
    return values if experiment._inheritance.needs_derived else split_options(experiment, values)[0]


def digest_of(choices: Tables) -> str:
    """Identify choices without the places of their files, and without [metrics], from which nothing is derived."""
    kept = {
        name: table | dict.fromkeys(table.keys() & PATHS.get(name, ())) if isinstance(table, dict) else table
        for name, table in choices.items()
        if name != "metrics"
    }
    return hashlib.sha256(json.dumps(kept, sort_keys=True, default=str).encode()).hexdigest()[:16]


def option_names(tables: Tables) -> set[str]:
    """Return the full names of the options in tables that may not be valid."""
    return {f"{name}.{key}" for name, table in tables.items() if isinstance(table, dict) for key in table}
