"""Let programs go on importing `models`, `codegen`, `hil`, `twin_sim` and `twin_emu` by these names.

They are gossamer.models and so on, since a user's own models.py would be found ahead of a package called `models`. Who
imports one by its older name gets the same modules, not copies. A user's own package of that name stays what it is.
Modules that moved within gossamer are found by their older names, too.
"""

from __future__ import annotations

import importlib
import sys
from collections.abc import Callable, Mapping, Sequence
from importlib.abc import InspectLoader, MetaPathFinder
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from types import CodeType, ModuleType
from typing import Any, Final, cast


def _into(package: str, modules: str) -> dict[str, str]:
    """Return the rows of modules that moved from a package's parent into that package."""
    parent = package.rpartition(".")[0]
    return {f"{parent}.{module}": f"{package}.{module}" for module in modules.split()}


_MOVED: Final = {
    "gossamer.fleet.at_broker": "gossamer.fleet._broker.at_broker",
    "gossamer.fleet.boards": "gossamer.fleet._twin.boards",
    "gossamer.fleet.fetch": "gossamer.fleet._replay.fetch",
    "gossamer.fleet.folder": "gossamer.fleet._folder.folder",
    "gossamer.fleet.home": "gossamer.fleet._broker.home_assistant",
    "gossamer.fleet.image": "gossamer.fleet._image.image",
    "gossamer.fleet.journal": "gossamer.fleet._protocol.journal",
    "gossamer.fleet.otherwise": "gossamer.fleet._trial.what_if",
    "gossamer.fleet.owner": "gossamer.fleet._protocol.owner",
    "gossamer.fleet.partitions": "gossamer.fleet._firmware.build",
    "gossamer.fleet.recall": "gossamer.fleet._replay.recall",
    "gossamer.fleet.replay": "gossamer.fleet._replay.replay",
    "gossamer.fleet.rows": "gossamer.fleet._replay.run_folder",
    "gossamer.fleet.score": "gossamer.fleet._scoring.score",
    "gossamer.fleet.trace": "gossamer.fleet._traces.trace",
    "gossamer.fleet.twin": "gossamer.fleet._replay.twin",
    "gossamer.fleet.watch": "gossamer.fleet._broker.watch",
    "gossamer.runs.trying": "gossamer.fleet._trial.trial",
    "gossamer.twin_emu.fleet": "gossamer.fleet._trial.on_emulator",
    "gossamer.twin_emu.sensor": "gossamer.fleet._trial.emulated_sensor",
    "gossamer.link.agenda": "gossamer._network.agenda",
    "gossamer.link.medium": "gossamer._network.medium",
    "gossamer.link.radio": "gossamer._network.radio",
    "gossamer.link.shaped": "gossamer.link.delayed",
    "gossamer.link.shaping": "gossamer._network.shaping",
    "gossamer.link.ways": "gossamer._network.mobility",
    "gossamer.twin_sim.timetable": "gossamer._network._timetable",
    **_into(
        "gossamer.codegen._formats",
        "read write model_file _keras _read_tensor _read_variables _schema _signal_options _vectors",
    ),
    **_into(
        "gossamer.codegen._passes",
        "shapes fold subbyte _cuts _dilation _evaluate _move_rules _rings _shape_rules _signal_rules",
    ),
    **_into("gossamer.codegen._arena", "storage memory ends limits _buffers _memory_search _memory_split _names"),
    **_into("gossamer.codegen._inspection", "host check oracle accuracy plan_page _oracle_child _plan_chart"),
    **_into("gossamer.codegen._quantization", "quantize quantize_model quantize_file from_job"),
    **_into("gossamer.codegen._tools", "spec_headers built_in_rules vector_unit fit_fmath cards _generated"),
    "gossamer.codegen.fixedpoint": "gossamer.codegen.lower._fixedpoint",
    "gossamer.codegen.packing": "gossamer.codegen.lower._packing",
    "gossamer.codegen.requantize": "gossamer.codegen.lower._requantize",
    **_into(
        "gossamer.twin_emu._machines",
        "boot monitor processes flash flash_place espressif esp_emu virtual _cosim _esp_emu_chip",
    ),
    **_into("gossamer.twin_emu._containers", "containers _container_image _docker"),
    **_into(
        "gossamer.twin_emu._clusters",
        "gateway lone manifest _manifest_docker _manifest_image _manifest_kubernetes _manifest_parts _manifest_yaml",
    ),
    **_into("gossamer.twin_emu._checks", "inference model_check forest_check board_check selftest counting sizes"),
}


def stand_in(name: str) -> None:
    """Put gossamer's package in the place of the one that is being imported by its older name."""
    sys.modules[name] = _import_as(name, f"gossamer.{name}")
    find_moved()


def stand_for_module(function: Callable[..., Any], name: str, newer: ModuleType) -> None:
    """Put a function in the place of the module that had its name, with all that the module had as its attributes.

    `gossamer.compare(a, b)` is a function, but programs also write `from gossamer.compare import Comparison` and
    `gossamer.compare.mean(...)`. The import system binds `gossamer.compare` to whatever stands in sys.modules when a
    module's code has run: so both are one object, whichever is used first.
    """
    for key, value in vars(newer).items():
        if not key.startswith("__"):
            setattr(function, key, value)
    sys.modules[name] = cast(ModuleType, function)


def find_moved() -> None:
    """Let modules be found by their older names from now on."""
    if _OLDER not in sys.meta_path:
        sys.meta_path.insert(0, _OLDER)


def add_moved(names: Mapping[str, str]) -> _Older:
    """Find further modules and packages by their older names from now on, and return the finder."""
    _MOVED.update(names)
    find_moved()
    return _OLDER


def keep_moved(package: str) -> None:
    """Keep the modules that moved out of a package importable, and available as its attributes."""

    def moved(name: str) -> ModuleType:
        if f"{package}.{name}" not in _MOVED:
            raise AttributeError(f"module {package!r} has no attribute {name!r}")
        return importlib.import_module(f"{package}.{name}")

    vars(sys.modules[package])["__getattr__"] = moved
    find_moved()


def _import_as(older: str, newer: str) -> ModuleType:
    """Import a module, and give the loaded modules within it their older names at once.

    A first import of `models.prepare` would bind that module in its package, over the function `prepare`.
    """
    module = importlib.import_module(newer)
    for name, within in sys.modules.copy().items():
        alias = older + name.removeprefix(newer)
        if name.startswith(f"{newer}.") and _MOVED.get(alias, name) == name:  # A namesake may have moved elsewhere.
            sys.modules.setdefault(alias, within)
    return module


def _newer(name: str) -> str | None:
    """Return what a module is called today; None if it has no other name."""
    if name in _MOVED:
        return _MOVED[name]
    parent, _, module = name.rpartition(".")
    if parent in _MOVED:
        return f"{_MOVED[parent]}.{module}"
    package, _, within = name.partition(".")
    ours = within and getattr(sys.modules.get(package), "__name__", None) == f"gossamer.{package}"
    return _MOVED.get(f"gossamer.{name}", f"gossamer.{name}") if ours else None


class _Older(MetaPathFinder, InspectLoader):
    """Find models.data as gossamer.models.data, wherever `models` is gossamer's."""

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        newer = _newer(fullname)
        real = find_spec(newer) if newer else None
        if real is None:
            return None
        return ModuleSpec(fullname, self, origin=real.origin, is_package=real.submodule_search_locations is not None)

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        newer = _newer(spec.name)
        assert newer is not None
        module = _import_as(spec.name, newer)
        spec.loader_state = module.__spec__  # which the import system replaces
        return module

    def exec_module(self, module: ModuleType) -> None:
        assert module.__spec__ is not None
        module.__spec__ = module.__spec__.loader_state

    def get_code(self, fullname: str) -> CodeType | None:
        """Return what `python -m` runs."""
        loader = _loader(fullname)
        return None if loader is None else loader.get_code(_newer(fullname) or fullname)

    def get_source(self, fullname: str) -> str | None:
        loader = _loader(fullname)
        return None if loader is None else loader.get_source(_newer(fullname) or fullname)


def _loader(older: str) -> InspectLoader | None:
    spec = find_spec(_newer(older) or older)
    return spec.loader if spec is not None and isinstance(spec.loader, InspectLoader) else None


_OLDER = _Older()
