"""Translate between a fleet file and an experiment that names it as `data.file` (docs/fleets/fleet-tuning.md)."""

from __future__ import annotations

import json
from contextlib import suppress
from copy import deepcopy
from pathlib import Path
from typing import Any, Final

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment._fleets.config import FleetModel, FleetSection
from gossamer.experiment._fleets.fleet import Fleet, FleetLoader
from gossamer.experiment._fleets.inputs import inputs_digest
from gossamer.experiment._load import Tables
from gossamer.experiment._model import Experiment
from gossamer.experiment._own_rules import TAGS, WORKED_OUT, names_rules, selects_rules, split
from gossamer.rules.methods import METHODS, source_of

_LEARNING: Final = ("model", "train", "schedule", "policy")
# These options of [fleet] decide which samples a board stores.
_SAMPLING: Final = (
    *("classes", "front", "features", "ranges", "scaling", "traces", "labels", "background"),
    *("keep", "round_every_s", "board", "device"),
)


class _Loader(FleetLoader):
    """Reads a fleet file with some tables replaced, and runs its rule files only if that is allowed."""

    def __init__(self, path: Path, replaced: Tables | None = None, *, may_run: bool = False) -> None:
        super().__init__(path.resolve())
        self._replaced = replaced or {}
        self._is_trusted = may_run

    def _read(self) -> Tables:
        tables = super()._read()
        if not isinstance(tables.get("fleet"), dict):
            fix = "as data.file, name the file that `gossamer fleet try` takes"
            raise ExperimentError([Problem(str(self._path), "", "has no [fleet]", fix)])
        return tables | deepcopy(self._replaced)

    def _may_run(self, section: str) -> bool:
        return self._is_trusted


class _SamplingLoader(_Loader):
    """Reads a fleet whose boards store their samples as in bursts, but share nothing and hardly train."""

    def _read(self) -> Tables:
        options = super()._read()["fleet"]
        classes = options.get("classes")
        if "learn_normal_s" in options or (isinstance(classes, list) and len(classes) == 1):
            fix = "compare its settings with a study that has this file as its `experiment`"
            raise ExperimentError([Problem(str(self._path), "", "has no two classes for an experiment to learn", fix)])
        tables: dict[str, Any] = {
            "name": "samples",
            "fleet": {key: options[key] for key in _SAMPLING if key in options},
            "model": {"bursts": True, "burst_rounds": 1},
            "train": {"batch": 1, "local_steps": 1},
            "schedule": {"policy": "constant"},
            "policy": {"name": "local"},
        }
        return tables

    def _complete_layers(self, tables: Tables) -> list[str]:
        if isinstance(options := self._validate_own(tables, "fleet"), FleetSection):
            tables["model"]["layers"] = [options.front.features, len(options.classes)]
        return []


def read_fleet(path: Path) -> Fleet:
    """Read a fleet file without running its rule files, which are left out. Raises ExperimentError."""
    tables = _Loader(path).written(())
    stand_ins = {"policy": "dpsgd", "schedule": "adaloss"}
    replaced = {
        name: {tag: stand_ins[name]}
        for name, tag in TAGS.items()
        if isinstance(tables.get(name), dict) and selects_rules(name, tables[name].get(tag))
    }
    return _Loader(path, replaced).load(())


def load_sampled_fleet(path: Path) -> Fleet:
    """Return the fleet that collects the samples. Changing how a fleet learns thus does not change its data."""
    return _SamplingLoader(path).load(())


def sampled_digest(path: Path) -> str:
    """Return `data.sha256` for a fleet file. Raises ExperimentError."""
    return inputs_digest(load_sampled_fleet(path), _SamplingLoader(path).written(())["fleet"])


def named_fleet(data: Any) -> str | None:
    """Return the fleet file that a table [data] names before it is validated, if any."""
    match data:
        case {"file": str(name) | [str(name), *_]} if name.lower().endswith(".toml") or data.get("format") == "fleet":
            return name
    return None


def add_fleet_defaults(tables: Tables, path: Path, *, may_run: bool) -> None:
    """Give an experiment the fleet's settings where it has none of its own. Raises ExperimentError."""
    data, head = tables.setdefault("data", {}), tables.get("experiment")
    data.setdefault("partition", "nodes")
    tables.setdefault("topology", {"kind": "full"})
    lacks_validation = data.keys().isdisjoint({"validation", "common_validation"})
    lacks_rounds = isinstance(head, dict) and "rounds" not in head
    if tables.keys() >= set(_LEARNING) and not lacks_validation and not lacks_rounds:
        return  # A run's record is complete, and must open without the fleet.
    fleet = _Loader(path, may_run=may_run).load(())
    if lacks_validation:
        data["validation"] = fleet.own.held_out
    if lacks_rounds:
        tables["experiment"]["rounds"] = fleet.bursts.rounds if fleet.bursts else FleetModel().burst_rounds
    inherited = _learning_tables(fleet.rules)
    inherited["model"].pop("weights", None)
    if fleet.has_default_momentum:  # Boards get it only where it fits, and experiments keep the bits that they had.
        del inherited["policy"]["merge_momentum"]
    if not fleet.bursts:  # `plateau` counts the rounds of a board's whole life.
        del inherited["schedule"]
    for name, table in inherited.items():
        tables.setdefault(name, table)


def fleet_tables(experiment: Experiment) -> Tables:
    """Return the tables with which its fleet learns as an experiment does. Raises ExperimentError if it cannot.

    A fleet keeps its means if the tables allow it, because it also rejects unknown input by them.
    """
    path = Path(experiment.data.files[0])
    tables = _learning_tables(experiment)
    tables["model"] |= {"bursts": True, "burst_rounds": experiment.experiment.rounds}
    for name, tag in TAGS.items():
        if names_rules(tables[name][tag]):
            tables[name][tag] = _short_source(tables[name][tag], path.parent)
    written = _Loader(path).written(())
    options = written["fleet"]
    if options.get("held_out", 0) != experiment.data.validation:
        tables["fleet"] = options | {"held_out": experiment.data.validation}
    if (model := written.get("model", {})).get("outlines") is False:
        tables["model"]["outlines"] = False
    if model.get("means"):
        kept = {key: model[key] for key in ("means", "teachers") if key in model}
        with_means = tables | {"model": tables["model"] | kept}
        with suppress(ExperimentError):
            _Loader(path, with_means, may_run=True).load(())
            return with_means
    _Loader(path, tables, may_run=True).load(())
    return tables


def _short_source(source: str, folder: Path) -> str:
    """Name a published method by its name, and a rule file in the fleet's folder by its relative path."""
    file, member = split(source)
    if method := next((name for name in METHODS if source_of(name) == source), None):
        return method
    return f"{file.relative_to(folder).as_posix()}:{member}" if file.is_relative_to(folder) else source


def _learning_tables(experiment: Experiment) -> Tables:
    """Return the options that were chosen, and those whose defaults differ between experiments and fleets."""
    values: Tables = json.loads(json.dumps(experiment.values()))  # Tables have lists in the place of tuples.
    tables = {}
    for name in _LEARNING:
        chosen = {*getattr(experiment, name).model_fields_set, TAGS.get(name), "bits"} - set(WORKED_OUT)
        tables[name] = {key: value for key, value in values[name].items() if key in chosen}
    return tables
