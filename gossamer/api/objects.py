"""Put values that no option of a file can hold into an experiment's tables, and call its functions of the seed."""

from __future__ import annotations

import copy
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import numpy as np

from gossamer.api.given import ARRAY_KEYS, Given, Options, as_files, with_absolute_paths
from gossamer.errors import ExperimentError, Problem
from gossamer.experiment import Experiment, names_rules
from gossamer.experiment.data import FILE_OPTIONS, PARTITION_OPTIONS
from gossamer.experiment.experiment_file import with_overrides
from gossamer.experiment.own_rules import CODE_KEYS
from gossamer.record import GIVEN, is_run
from gossamer.util.seeding import call_with_seed, is_seeded_function

# A function at any other key is more likely a schedule over rounds, which must not pass for a constant.
_SEEDED_TABLES: Final = ("model", "data", "topology")
_SEEDED_OPTIONS: Final = (("model", "layers"), ("model", "module"), ("data", "shards"))
_OF_MODULES: Final = ("layers", "module")  # Either option can have a module.
_PER_SAMPLE: Final = frozenset({"split", "group", "specimen"})
_OF_FILES: Final = (FILE_OPTIONS | {"set", "file"}) - {"scaling", "classes"}
_OF_PARTITIONS: Final = _PER_SAMPLE.union({"partition", "fill"}, *PARTITION_OPTIONS.values())


def is_object(key: Any, value: Any) -> bool:
    """Tell whether an override is a whole table, or a value that has to be written as a file."""
    section, dot, name = str(key).partition(".")
    if not dot:
        return section in Experiment.model_fields
    if section == "data":
        return name in ARRAY_KEYS or (name in _PER_SAMPLE and not isinstance(value, str))
    is_weights = name in ("weights", "node_weights") and isinstance(value, np.ndarray)
    return section == "model" and (is_weights or (name in _OF_MODULES and any(map(callable, _items(value)))))


def is_seeded(experiment: Given) -> bool:
    """Tell whether an experiment has a function of the seed."""
    if not isinstance(experiment, Mapping):
        return False
    inner = (table.get(key) for name, key in _SEEDED_OPTIONS if isinstance(table := experiment.get(name), Mapping))
    values = (*map(experiment.get, _SEEDED_TABLES), *inner)
    return any(is_seeded_function(item) for value in values for item in _items(value))


def _items(value: Any) -> list[Any]:
    """Return the items of a list, such as a model for each node, or else the value itself."""
    return list(value) if isinstance(value, list | tuple) else [value]


def without_objects(experiment: Given, options: Options) -> tuple[Given, Options]:
    """Return a run's experiment with all objects in their places, and the other options. Raises GossamerError."""
    options = options or {}
    objects = {key: value for key, value in options.items() if is_object(key, value)}
    if not objects and not isinstance(experiment, Mapping):
        return experiment, options
    tables = with_objects(experiment, objects)
    head = tables.get("experiment")
    seed = options.get("experiment.seed", head.get("seed", 1) if isinstance(head, Mapping) else 1)
    others = {key: value for key, value in options.items() if key not in objects}
    return for_seed(tables, seed), beside_file(experiment, others)


def with_objects(experiment: Given, objects: Mapping[str, Any]) -> dict[str, Any]:
    """Return an experiment's tables with the objects in their places. Raises GossamerError."""
    tables = tables_of(experiment) | {key: value for key, value in objects.items() if "." not in key}
    for section in "model", "data":
        if own := {key.partition(".")[2]: value for key, value in objects.items() if key.startswith(f"{section}.")}:
            tables[section] = _changed(section, tables.get(section, {}), own)
    return tables


def _changed(section: str, table: Any, own: Mapping[str, Any]) -> Any:
    """Return a table with some options replaced, and without those that only described what they replace."""
    if is_seeded_function(table):
        return lambda seed: _changed(section, call_with_seed(table, seed), own)
    if not isinstance(table, Mapping):
        return {"layers": table, **own} if section == "model" else table
    shards: Any = own.get("shards")
    if is_seeded_function(shards):
        return lambda seed: _changed(section, table, {**own, "shards": call_with_seed(shards, seed)})
    left: set[str] = set()
    if own.keys() & _OF_MODULES:
        left = {*_OF_MODULES, "state", "hash", "layout"}
    if own.keys() & {"x", "shards"}:
        left = {"shards", *(_OF_FILES if table.keys() & {"set", "file"} else ())}
    if "shards" in own:
        left |= {"y", *_OF_PARTITIONS, *(() if _lacks_dataset(shards) else ("x",))}
    return {key: value for key, value in table.items() if key not in left} | dict(own)


def tables_of(experiment: Given) -> dict[str, Any]:
    """Return an experiment as a mapping, whose paths hold in any folder. Raises GossamerError."""
    if isinstance(experiment, Mapping):
        return dict(experiment)
    if isinstance(experiment, Experiment):
        return as_files(experiment).sections
    path = Path(experiment).absolute()
    tables: dict[str, Any] = with_overrides(Path(experiment), ())
    is_stored = is_run(path.parent.parent if path.parent.name == GIVEN else path.parent)
    for name, table in tables.items():
        if isinstance(table, dict):
            if is_stored and names_rules(source := table.get(CODE_KEYS.get(name, ""))):
                what = f"is {source}, and a run's folder runs no Python by itself"
                raise ExperimentError([Problem(str(experiment), name, what, "give the original experiment")])
            own = beside_file(path, {f"{name}.{key}": value for key, value in table.items()})
            tables[name] = dict(zip(table, own.values(), strict=True))
    return tables


def beside_file(experiment: Given, options: Mapping[str, Any]) -> dict[str, Any]:
    """Make the paths among options absolute, which are relative to the experiment if that is a file."""
    if not isinstance(experiment, str | Path):
        return dict(options)
    return with_absolute_paths(options, Path(experiment).parent)


def for_seed(tables: Mapping[str, Any], seed: Any) -> dict[str, Any]:
    """Replace the functions of the seed by what they return. Their exceptions reach the caller."""
    if is_seeded(tables) and (not isinstance(seed, int | np.integer) or not 0 <= int(seed) < 2**63):
        raise ExperimentError([Problem("", "experiment.seed", f"is {seed!r}", "give a whole number from 0 on")])
    found = dict(tables)
    for name in _SEEDED_TABLES:
        while is_seeded_function(found.get(name)):
            found[name] = call_with_seed(found[name], int(seed))
    for name, key in _SEEDED_OPTIONS:
        if isinstance(table := found.get(name), Mapping) and is_seeded_function(table.get(key)):
            found[name] = {**table, key: call_with_seed(table[key], int(seed))}
    model = found.get("model")
    key = "module" if isinstance(model, Mapping) and "module" in model else "layers"
    if any(map(is_seeded_function, listed := _items(model.get(key) if isinstance(model, Mapping) else model))):
        listed = [call_with_seed(item, int(seed)) if is_seeded_function(item) else item for item in listed]
        found["model"] = {**model, key: listed} if isinstance(model, Mapping) else listed
    if isinstance(data := found.get("data"), Mapping) and "x" in data and _lacks_dataset(data.get("shards")):
        found["data"] = _partitioned(dict(data))
    return found


def _lacks_dataset(shards: Any) -> bool:
    """Tell whether shards are a partitioner of flwr-datasets that has no data set yet."""
    return hasattr(shards, "is_dataset_assigned") and not shards.is_dataset_assigned()


def _partitioned(data: dict[str, Any]) -> dict[str, Any]:
    """Give the data set in `x` to the partitioner in `shards`."""
    if not hasattr(data["x"], "column_names"):
        fix = "give a datasets.Dataset, or choose data.partition instead"
        raise ExperimentError([Problem("", "data.x", "is no data set that the partitioner can divide", fix)])
    data["shards"] = copy.deepcopy(data["shards"])  # A partitioner takes a data set only once.
    data["shards"].dataset = data.pop("x")
    return data
