"""Parse the project's Python sources, and list what they import."""

from __future__ import annotations

import ast
import gc
from collections.abc import Iterable, Iterator
from functools import cache
from pathlib import Path

ROOT = Path(__file__).parents[2]
ROOMS = ("models", "twin_sim", "twin_emu", "hil", "codegen")  # of gossamer, each a folder of its own
OURS = ("gossamer", *ROOMS)
SOURCES = sorted(path for package in OURS for path in (ROOT / package).rglob("*.py"))


def module_name(path: Path) -> str:
    parts = path.relative_to(ROOT).with_suffix("").parts
    return ".".join(parts[:-1] if parts[-1] == "__init__" else parts)


def inside(module: str, parts: Iterable[str]) -> list[str]:
    return [part for part in parts if module == part or module.startswith(f"{part}.")]


@cache
def parsed(path: Path) -> ast.Module:
    tree = ast.parse(path.read_text("utf-8"))
    gc.freeze()  # the trees are kept, and the garbage collector would spend most of the time walking them
    return tree


@cache
def nodes_of(tree: ast.AST) -> list[ast.AST]:
    """List the imports and attributes of a tree."""
    return [node for node in ast.walk(tree) if isinstance(node, ast.Import | ast.ImportFrom | ast.Attribute)]


def imports(tree: ast.AST, path: Path) -> Iterator[tuple[int, str]]:
    """Yield line and name of every import, `models.data` for gossamer.models.data; `from a import b` may mean a.b."""
    for line, name in full_names(tree, path):
        assert name.split(".")[0] not in ROOMS, f"{path}:{line}: write gossamer.{name}"
        within = name.removeprefix("gossamer.")
        yield line, within if within.split(".")[0] in ROOMS else name


def full_names(tree: ast.AST, path: Path) -> Iterator[tuple[int, str]]:
    for node in nodes_of(tree):
        if isinstance(node, ast.Import):
            yield from ((node.lineno, alias.name) for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            module = node.module
            # ESPHome loads this package by its path, under another name.
            if path.parent == ROOT / "gossamer/extras/typed":
                assert not inside(module, OURS), f"{path}:{node.lineno}: write this import as a relative one"
                module = f"gossamer.extras.typed.{module}" if node.level == 1 else module
            else:
                assert node.level == 0, f"{path}:{node.lineno}: write imports in full"
            yield from ((node.lineno, f"{module}.{alias.name}") for alias in node.names)
