"""The names that a package passes on from its modules are used, and can be imported (gossamer/_lazy.py)."""

from __future__ import annotations

import ast
import importlib
import subprocess
import sys

import pytest

from gossamer._lazy import shared_names
from gossamer.older_names import _MOVED
from tests.project.sources import SOURCES, full_names, module_name, parsed

MODULES = {"gossamer" + f".{module_name(path)}".removeprefix(".gossamer"): path for path in SOURCES}
PACKAGES = {name: path for name, path in MODULES.items() if path.name == "__init__.py"}
LAZY = {name: shared_names(path) for name, path in PACKAGES.items() if "share_lazily(" in path.read_text("utf-8")}
# Releases imported these into gossamer.experiment, so programs may take them from there.
FLEET_NAMES = """
    Fleet FleetConfig FleetLoader FleetSection FrontSection POLICY_DEFAULTS SOURCES STORED_BACKBONE TracesSection
    WEIGHTS_FILE class_crc front_options load_fleet load_stored_fleet read_backbone with_speech_entry
""".split()


def unread(tree: ast.Module) -> set[str]:
    """Return what a module imports, but neither uses nor lists in `__all__`."""
    nodes = list(ast.walk(tree))
    names = {node.asname or node.name.partition(".")[0] for node in nodes if isinstance(node, ast.alias)}
    used = {node.id for node in nodes if isinstance(node, ast.Name)}
    return names - used - {node.value for node in nodes if isinstance(node, ast.Constant)} - {"annotations"}


@pytest.mark.long
def test_every_shared_name_is_used() -> None:
    offered = {f"{package}.{name}" for package, path in PACKAGES.items() for name in unread(parsed(path))}
    wanted = {name for path in SOURCES for _, name in full_names(parsed(path), path)}
    offered = {name for name in offered if name.rpartition(".")[0] != "gossamer.cli"}  # test_released.py needs those
    offered -= {f"gossamer.experiment.{name}" for name in FLEET_NAMES} | {"gossamer._api.SURE"}
    # test_imported_constants.py needs these.
    offered -= {"gossamer.experiment.FREE_FLASH_BYTES_WITH_WIFI", "gossamer.report.MODELLED"}
    assert len(offered) > 100 and offered - wanted == set()


@pytest.mark.long
def test_only_released_names_are_both_lazy_and_promised() -> None:
    listed = {package: getattr(importlib.import_module(package), "__all__", ()) for package in LAZY}
    promised = {package: names.keys() & set(listed[package]) for package, names in LAZY.items()}
    assert {package: names for package, names in promised.items() if names} == {
        "gossamer._api": set(listed["gossamer._api"]),
        "gossamer.experiment": {"Fleet", "FleetSection", "FrontSection", "load_fleet"},
    }


def test_the_experiments_package_still_offers_the_names_of_fleets() -> None:
    assert [name for name in FLEET_NAMES if not hasattr(importlib.import_module("gossamer.experiment"), name)] == []


def test_no_lazy_name_hides_a_module() -> None:
    homes = {f"{package}.{name}": ".".join(home) for package in LAZY for name, home in LAZY[package].items()}
    assert [name for name, home in homes.items() if name in MODULES or _MOVED.get(name, home) != home] == []


@pytest.mark.long
def test_every_lazy_name_resolves() -> None:
    for package, names in LAZY.items():
        offering = importlib.import_module(package)
        for name, (module, original) in names.items():
            try:
                found = getattr(offering, name)
            except ModuleNotFoundError as error:
                assert not error.name.startswith("gossamer")  # only an extra may be missing
            else:
                assert found is getattr(sys.modules[module], original), f"{package}.{name}"


def test_a_lazy_name_loads_only_its_own_module() -> None:
    program = (
        "import sys, gossamer.runs; print(*sys.modules);"
        "from gossamer.runs import check_engine; print(*sys.modules); print(hasattr(gossamer.runs, 'nothing'))"
    )
    before, after, found = subprocess.check_output([sys.executable, "-c", program], text=True).splitlines()
    assert [name for name in before.split() if name.startswith("gossamer.runs.")] == []
    assert [name for name in after.split() if name.startswith("gossamer.runs.")] == ["gossamer.runs._engines"]
    assert found == "False"
