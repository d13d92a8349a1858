"""Find out which parts of a class depend on each of its options."""

from __future__ import annotations

import ast

from gossamer.rules import tree
from gossamer.rules.reading.classes import ReadClass
from gossamer.rules.table import PLANS


def option_readers(read: ReadClass) -> dict[str, set[str]]:
    """Return for each option the entries that read it, directly or through helpers, and "plan" if it sets a size."""
    readers: dict[str, set[str]] = {name: set() for name, field in read.fields.items() if field.home == "option"}
    read_by: dict[str, set[str]] = {}
    for method in read.methods:  # A method comes after those that it calls.
        read_by[method.name] = _options_in(method)
        for piece in tree.inside(method):
            if isinstance(piece, tree.Helper):
                read_by[method.name] |= read_by[piece.name]
    for entry in read.entries:
        for option in read_by[entry]:
            readers[option].add(entry)
    for option in readers.keys() & _in_plans(read):
        readers[option].add("plan")
    return readers


def _options_in(whole: tree.Piece) -> set[str]:
    return {
        piece.name.removeprefix("len ")  # That is the count of a `rounds` option.
        for piece in tree.inside(whole)
        if isinstance(piece, tree.Option) or (isinstance(piece, tree.Array) and piece.home == "option")
    }


def _in_plans(read: ReadClass) -> set[str]:
    """Return the names that the sizes of arrays, `parts` and the methods that plan memory refer to."""
    names = {option for size in read.sizes.values() for option in _options_in(size)}
    names.add(str(read.cls.parts))
    methods = [node for text in read.texts for node in text.node.body if isinstance(node, ast.FunctionDef)]
    compiled = {author.function.lineno for author in read.authors.values()}  # A helper's versions have other names.
    for method in methods:
        if method.name in PLANS or method.lineno not in compiled:
            names |= {node.attr for node in ast.walk(method) if isinstance(node, ast.Attribute)}
    return names
