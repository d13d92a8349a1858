"""What one package needs from another comes through that package's `__init__` (see gossamer/_lazy.py)."""

from __future__ import annotations

import ast
import importlib
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from gossamer._lazy import shared_names
from gossamer.older_names import _MOVED
from tests.project.sources import ROOT, SOURCES, full_names, module_name, parsed

MODULES = {"gossamer" + f".{module_name(path)}".removeprefix(".gossamer"): path for path in SOURCES}
PACKAGES = {name: path for name, path in MODULES.items() if path.name == "__init__.py"}
LAZY = {name: shared_names(path) for name, path in PACKAGES.items() if "share_lazily(" in path.read_text("utf-8")}


def intrusions(path: Path, tree: ast.AST) -> Iterator[str]:
    """Yield the imports of private modules and names of another of gossamer's packages."""
    own = module_name(path).removeprefix("gossamer.").partition(".")[0]
    for line, name in full_names(tree, path):
        top, package, *within = [*name.split("."), ""]
        if top == "gossamer" and package != own and any(part.startswith("_") for part in within):
            yield f"{path.relative_to(ROOT)}:{line}: {name}"


@pytest.mark.long
def test_no_package_imports_from_the_private_modules_of_another() -> None:
    found = [one for path in SOURCES for one in intrusions(path, parsed(path))]
    assert not found, "offer these in their package's __init__.py, and import them from there:\n" + "\n".join(found)


@pytest.mark.parametrize(
    ("file", "source", "count"),
    [
        ("gossamer/cli/_run.py", "from gossamer.fleet._broker.status import Status", 1),
        ("gossamer/job.py", "def f():\n    from gossamer.spec import _tasks", 1),
        ("twin_emu/place.py", "import gossamer.codegen._formats.read", 1),
        ("gossamer/cli/_run.py", "from gossamer.hil.check import Findings, _CUTS", 1),
        ("codegen/emit.py", "from gossamer.codegen.lower._calls import Call", 0),
        ("gossamer/cli/_run.py", "from gossamer._exporting.common import Listener", 0),
    ],
)
def test_an_intrusion_is_found(file: str, source: str, count: int) -> None:
    assert len(list(intrusions(ROOT / file, ast.parse(source)))) == count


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
    assert len(offered) > 100 and offered - wanted == set()


def test_no_lazy_name_hides_a_module() -> None:
    homes = {f"{package}.{name}": ".".join(home) for package in LAZY for name, home in LAZY[package].items()}
    assert [name for name, home in homes.items() if name in MODULES or _MOVED.get(name, home) != home] == []


@pytest.mark.long
def test_every_lazy_name_resolves_and_is_not_promised() -> None:
    for package, names in LAZY.items():
        offering = importlib.import_module(package)
        assert not names.keys() & set(getattr(offering, "__all__", ()))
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
