"""Translate between a fleet file and an experiment that names it as `data.file` (docs/fleets/fleet-tuning.md)."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from contextlib import suppress
from copy import deepcopy
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment._load import Tables
from gossamer.experiment._model import Experiment
from gossamer.experiment.data import DataSection
from gossamer.experiment.own_rules import TAGS, WORKED_OUT, names_rules, selects_rules, split
from gossamer.experiment.quantity_layers import narrowed
from gossamer.experiment.section import Section
from gossamer.fleet.config.config import FleetModel, FleetSection
from gossamer.fleet.config.converting import network_of
from gossamer.fleet.config.fleet import Fleet, FleetLoader
from gossamer.fleet.config.inputs import inputs_digest
from gossamer.fleet.config.weights import layer_options
from gossamer.rules.methods import METHODS, source_of

_LEARNING: Final = ("model", "train", "schedule", "policy")
_STARTS: Final = ("weights", "node_weights", "node_init")
# These options of [fleet] decide which samples a board stores.
_SAMPLING: Final = (
    *("classes", "front", "features", "ranges", "scaling", "traces", "labels", "background"),
    *("keep", "round_every_s", "board", "device", "target", "target_range"),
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
            tables["model"]["layers"] = [options.row_values, 1 if options.target else len(options.classes)]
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


def written_weights(path: Path) -> str | None:
    """Return the option `model.weights` of a fleet file, if it has that. Raises ExperimentError."""
    match _Loader(path).written(()):
        case {"model": {"weights": str(name)}}:
            return name
    return None


def with_weights_named(sampled: Fleet) -> Fleet:
    """Return a sampled fleet that names the weights of its file. It can read traces, but not be built."""
    model = sampled.rules.model.model_copy(update={"weights": written_weights(sampled.path)})
    return replace(sampled, rules=sampled.rules.model_copy(update={"model": model}))


def sampled_digest(path: Path, with_weights: bool) -> str:
    """Return `data.sha256` for a fleet file, and for this value of `data.fleet_weights`. Raises ExperimentError."""
    fleet, options = load_sampled_fleet(path), _SamplingLoader(path).written(())["fleet"]
    if not with_weights:
        return inputs_digest(fleet, options)
    order = _Loader(path).written(()).get("model", {}).get("order")  # It rearranges the weights' scaling.
    return inputs_digest(with_weights_named(fleet), {"fleet": options, "order": order})


def add_fleet_defaults(tables: Tables, path: Path, *, may_run: bool) -> bool:
    """Give an experiment the fleet's settings where it has none of its own. Raises ExperimentError.

    Return False for a run's record, which is complete, and must open without the fleet.
    """
    data, head = tables.setdefault("data", {}), tables.get("experiment")
    data.setdefault("partition", "nodes")
    tables.setdefault("topology", {"kind": "full"})
    lacks_validation = data.keys().isdisjoint({"validation", "common_validation"})
    lacks_rounds = isinstance(head, dict) and "rounds" not in head
    if tables.keys() >= set(_LEARNING) and not lacks_validation and not lacks_rounds:
        return "sha256" not in data
    fleet = _Loader(path, may_run=may_run).load(())
    if lacks_validation:
        data["validation"] = fleet.own.held_out
    if lacks_rounds:
        tables["experiment"]["rounds"] = fleet.bursts.rounds if fleet.bursts else FleetModel().burst_rounds
    inherited = _tables_of(fleet)
    inherited["model"].pop("weights", None)
    if fleet.has_default_momentum:  # Boards get it only where it fits, which the plan of the burst tells.
        del inherited["policy"]["merge_momentum"]
    if not fleet.bursts:  # `plateau` counts the rounds of a board's whole life.
        del inherited["schedule"]
    for name, table in inherited.items():
        tables.setdefault(name, table)
    if fleet.own.target and isinstance(tables["train"], dict):
        tables["train"].setdefault("task", "regression")
    return True


def fleet_like(
    path: Path,
    sections: Mapping[str, Section],
    changed: Mapping[str, Collection[str] | None],
    rounds: int | None,
    *,
    may_run: bool,
) -> Fleet:
    """Return the fleet of a file as it would be with an experiment's settings, which include `data.fleet_weights`.

    `changed` has the keys that the experiment sets in each table, or None if it replaces the table.
    Raises ExperimentError if boards cannot run that.
    """
    written, own = _Loader(path).written(()), _learning_tables(sections)
    tables = {name: own[name] for name in _LEARNING if changed.get(name, ()) is None or changed.get(name)}
    keys = changed.get("policy")
    if keys and "name" not in keys and "name" not in written.get("policy", {}):  # Naming it would end adaptation.
        tables["policy"] = written.get("policy", {}) | {key: own["policy"][key] for key in keys if key in own["policy"]}
    if not changed:
        own["model"] = _tables_of(read_fleet(path))["model"]
    of_bursts = {key: value for key, value in written.get("model", {}).items() if key in ("burst_rounds", "outlines")}
    tables["model"] = {key: value for key, value in own["model"].items() if key not in _STARTS}
    data = sections["data"]
    assert isinstance(data, DataSection)
    if data.fleet_weights:
        tables["model"] = _given_model(written)
    tables["model"] |= of_bursts | {"bursts": True} | ({} if rounds is None else {"burst_rounds": rounds})
    if changed:
        tables["fleet"] = written["fleet"] | {"held_out": data.validation}
    elif "weights" not in tables["model"] and read_fleet(path).rules.network.frozen:  # Frozen layers need weights.
        tables["train"] = {key: value for key, value in written["train"].items() if key != "trainable"}
    return _Loader(path, tables, may_run=may_run).load(())


def fleet_tables(experiment: Experiment) -> Tables:
    """Return the tables with which its fleet learns as an experiment does. Raises ExperimentError if it cannot.

    A fleet keeps its means if the tables allow it, because it also rejects unknown input by them.
    """
    path = Path(experiment.data.files[0])
    tables, written = _learning_tables(dict(experiment)), _Loader(path).written(())
    if experiment.data.fleet_weights:
        tables["model"] = _given_model(written)
    tables["model"]["bursts"] = True
    if not experiment.burst.sharing_rounds:  # Otherwise, the boards choose the rounds.
        tables["model"]["burst_rounds"] = experiment.experiment.rounds
    if experiment.burst.gain is not None:  # Boards adapt only what the file leaves open.
        tables |= {"train": {}, "schedule": {}}
        del tables["policy"]["name"]
    for name, tag in TAGS.items():
        if names_rules(tables[name].get(tag)):
            tables[name][tag] = _short_source(tables[name][tag], path.parent)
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


def _given_model(written: Tables) -> dict[str, Any]:
    """Return the options of a fleet file's table [model] that describe its starting weights."""
    return {key: value for key, value in written["model"].items() if key != "burst_rounds"}


def _short_source(source: str, folder: Path) -> str:
    """Name a published method by its name, and a rule file in the fleet's folder by its relative path."""
    file, member = split(source)
    if method := next((name for name in METHODS if source_of(name) == source), None):
        return method
    return f"{file.relative_to(folder).as_posix()}:{member}" if file.is_relative_to(folder) else source


def _tables_of(fleet: Fleet) -> Tables:
    """Return a fleet's `_learning_tables`, with the layers as its user knows them."""
    tables = _learning_tables(dict(fleet.rules))
    if fleet.own.target:
        tables["model"] = narrowed(tables["model"])
        if "segments" in (policy := tables["policy"]):  # A linear model may have fewer parameters.
            policy["segments"] = min(policy["segments"], network_of(layer_options(tables["model"])).parameters)
    return tables


def _learning_tables(sections: Mapping[str, Section]) -> Tables:
    """Return the options that were chosen, and those whose defaults differ between experiments and fleets."""
    tables = {}
    for name in _LEARNING:
        section = sections[name]
        chosen = {*section.model_fields_set, TAGS.get(name), "bits"} - {*WORKED_OUT, *section.unused()}
        values = section.model_dump(mode="json", by_alias=True, exclude_none=True)
        tag = {TAGS[name]: values[TAGS[name]]} if name in TAGS else {}
        tables[name] = tag | {key: value for key, value in values.items() if key in chosen}
    if tables["train"].get("task") == "regression":  # In a fleet file, `fleet.target` says so.
        del tables["train"]["task"]
    return tables
