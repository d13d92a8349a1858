"""Write the page of the supported Python API from signatures and docstrings, as they stand in the source."""

from __future__ import annotations

import ast
import copy
import re
from collections.abc import Iterator
from importlib import import_module
from typing import Any, Final

from gossamer.cli.reference.markdown import fenced, prose, table
from gossamer.experiment import Experiment
from gossamer.util.docstrings import attributes, definition, in_one_line, module_tree

_PACKAGES: Final = {
    "gossamer": "Run experiments and studies, read their results, and export models."
    " See the [guide](../experiments/python.md).",
    "gossamer.rules": "Write an algorithm that runs in Python and compiles to C."
    " See the [guide](../experiments/rules.md).",
}
_ALIASES: Final = "gossamer.rules.declare"  # defines the names that stand for types of numpy
_FOR_ENGINES: Final = {f"gossamer.rules.{name}" for name in ("Node", "Option", "Plan", "Program")}
_WIDTH: Final = 88  # of a signature on one line


def python_api_page() -> Iterator[str]:
    """Yield the blocks of the page."""
    yield "# Python API"
    yield "These names are supported. If a release changes one, [the changelog](../../CHANGELOG.md) says what to do."
    for package, about in _PACKAGES.items():
        module = import_module(package)
        yield f"## `{package}`"
        yield about
        things = {name: getattr(module, name) for name in module.__all__}
        nodes = {name: definition(thing) for name, thing in things.items()}
        for name, node in sorted(nodes.items(), key=lambda item: not isinstance(item[1], ast.FunctionDef)):
            yield f"### `{package}.{name}`"
            if node is None:
                yield next(text for found, _, text in attributes(module_tree(_ALIASES).body) if found == name)
                continue
            if isinstance(node, ast.FunctionDef):
                yield fenced("python", _signature(node, _WIDTH))
            yield _text(ast.get_docstring(node))
            if f"{package}.{name}" in _FOR_ENGINES:
                source = things[name].__module__.replace(".", "/")
                yield f"Only an engine that runs rules needs [its members](../../{source}.py)."
            elif isinstance(node, ast.ClassDef):
                yield from _members(things[name])


def _members(cls: Any) -> Iterator[str]:
    """Describe the public attributes and methods of a class, with those that it inherits from Gossamer's classes."""
    values: dict[str, tuple[str, ...]] = {}
    methods: dict[str, tuple[str, ...]] = {}
    for body in (found.body for base in reversed(cls.__mro__) if (found := definition(base))):
        for name, statement, text in attributes(body):
            if isinstance(statement, ast.AnnAssign):
                values[name] = f"`{name}`", f"`{ast.unparse(statement.annotation)}`", _text(text)
        for node in (node for node in body if isinstance(node, ast.FunctionDef)):
            decorators, text = " ".join(map(ast.unparse, node.decorator_list)), in_one_line(ast.get_docstring(node))
            if "property" in decorators and node.returns:
                values[node.name] = f"`{node.name}`", f"`{ast.unparse(node.returns)}`", _text(text)
            elif not decorators.endswith(".setter"):
                methods[node.name] = f"`{_signature(node)}`", _text(text)
    if cls is Experiment:
        for name in cls.model_fields:
            values[name] = *values[name][:2], f"The table [`[{name}]`](experiment-options.md#{name})."
    if issubclass(cls, Exception):
        yield f"A subclass of `{cls.__base__.__name__}`."
    for head, rows in (("Attribute", "Type", "Description"), values), (("Method", "Description"), methods):
        yield table(head, (row for name, row in rows.items() if not name.startswith("_")))


def _signature(node: ast.FunctionDef, width: int | None = None) -> str:
    """Write a signature without `self`; with one parameter per line if it exceeds `width`."""
    arguments = copy.deepcopy(node.args)
    arguments.args = [one for one in arguments.args if one.annotation or one.arg not in ("self", "cls")]
    listed = re.sub(r"(?<=[\w\]])=", " = ", ast.unparse(arguments)).replace("'", '"')
    result = f" -> {ast.unparse(node.returns)}" if node.returns else ""
    if width is not None and len(node.name + listed + result) > width:
        listed = "\n    " + re.sub(r", (?=\*|\w+: )", ",\n    ", listed) + ",\n"
    return f"{node.name}({listed}){result}"


def _text(docstring: str | None) -> str:
    """Turn a docstring into Markdown, with links to the pages that it names."""
    return re.sub(r"\bdocs/(\w+/([\w-]+\.md))", r"[\2](../\1)", prose(docstring or ""))
