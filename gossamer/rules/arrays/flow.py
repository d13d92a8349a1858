"""Analyse a class before it is lowered: which variables are still needed, and which calls change arrays."""

from __future__ import annotations

import ast
from collections.abc import Sequence

from gossamer.rules import tree
from gossamer.rules.operations import Bind, Iteration, Operation, Store, Unpack, is_array, is_call, is_shared, origin
from gossamer.rules.table import QUIET
from gossamer.rules.tree import Expr, Piece

_Live = dict[str, ast.AST]  # the variables that may be read before they are assigned, each with such a place

_WITHOUT_WRITES = (*QUIET, "next", "normal", "send", "ask", "validate", "pack", "pack_part", "common_draw")


class Liveness:
    """Know the live variables before and after each statement of a method, by the statement's `id`."""

    def __init__(self, method: tree.Method) -> None:
        self.before: dict[int, _Live] = {}
        self.after: dict[int, _Live] = {}
        self.past_head: dict[int, _Live] = {}  # after the condition of an `if`, or the head of a loop
        self._loops: list[tuple[_Live, _Live]] = []  # what `continue` and `break` lead to
        self._has_grown = True
        while self._has_grown:
            self._has_grown = False
            first = self._block(method.body, {})
        self.unassigned = {name: at for name, at in first.items() if name not in dict(method.arguments)}

    def _block(self, pieces: Sequence[Piece], live: _Live) -> _Live:
        for piece in reversed(pieces):
            self.after[id(piece)] = live
            live = self.before[id(piece)] = self._statement(piece, live)
        return live

    def _statement(self, piece: Piece, live: _Live) -> _Live:
        match piece:
            case Bind(name=name, value=value) | tree.Assign(target=tree.Local(name=name), value=value):
                return _without(live, name) | read_by(value)
            case Unpack(call=call, names=names):
                return {name: at for name, at in live.items() if name not in names} | read_by(call)
            case tree.If(test=test, then=then, other=other):
                self.past_head[id(piece)] = self._block(other, live) | self._block(then, live)
                return self.past_head[id(piece)] | read_by(test)
            case tree.While(test=test, body=body):
                is_endless = isinstance(test, tree.Literal) and test.value is True
                return self._loop(piece, body, live, ({} if is_endless else live) | read_by(test), "")
            case tree.For(name=name, first=first, end=end, body=body):
                return self._loop(piece, body, live, live, name) | read_by(end) | read_by(first)
            case tree.Return():
                return read_by(piece)
            case tree.Continue() | tree.Break():
                return self._loops[-1][isinstance(piece, tree.Break)]
        return live | read_by(piece)

    def _loop(self, loop: Piece, body: Sequence[Piece], after: _Live, leaving: _Live, counter: str) -> _Live:
        head = self.past_head.get(id(loop), {}) | leaving
        self._loops.append((head, after))
        found = self.past_head[id(loop)] = head | _without(self._block(body, head), counter)
        self._loops.pop()
        self._has_grown |= len(found) > len(head)
        return found


def _without(live: _Live, name: str) -> _Live:
    return {other: at for other, at in live.items() if other != name}


def read_by(piece: Piece) -> _Live:
    """Return the variables and arguments that a piece uses."""
    found: _Live = {}
    private = set()  # to comprehensions
    for part in tree.inside(piece):
        match part:
            case (
                tree.Local(name=name) | Operation(name="variable", detail=name) | tree.Array(home="argument", name=name)
            ):
                found.setdefault(name, part.at)
            case Iteration(counter=name) | Bind(name=name) | tree.Assign(target=tree.Local(name=name)):
                private.add(name)
    return {name: at for name, at in found.items() if name not in private}


class Effects:
    """Know which calls may change an array or a field. The methods are given with callees before their callers."""

    def __init__(self, methods: Sequence[tree.Method]) -> None:
        self._changing: set[str] = set()
        self._noticed: set[str] = set()
        for method in methods:
            parts = list(tree.inside(method))
            views = {part.name for part in parts if isinstance(part, Bind) and is_shared(part.value)}
            if any(_is_write(part, views) or self._is_changing(part) for part in parts):
                self._changing.add(method.name)
            if method.name in self._changing or any(map(self.is_noticed, parts)):
                self._noticed.add(method.name)

    def is_noticed(self, piece: Piece) -> bool:
        """Tell whether a piece is a call that changes, draws or sends something, so that it cannot be repeated."""
        return piece.name in self._noticed if isinstance(piece, tree.Helper) else is_call(piece)

    def changes(self, *pieces: Piece) -> bool:
        """Tell whether any call within these pieces may."""
        return any(self._is_changing(part) for piece in pieces for part in tree.inside(piece))

    def _is_changing(self, piece: Piece) -> bool:
        if isinstance(piece, tree.Verb):
            return piece.name not in _WITHOUT_WRITES or any(map(is_array, piece.arguments))
        return isinstance(piece, tree.Helper) and piece.name in self._changing


def _is_write(piece: Piece, views: set[str]) -> bool:
    """Tell whether a statement writes to anything but its method's own arrays. `views` are the other variables."""
    if isinstance(piece, Store):
        target = origin(piece.target)
        return not (isinstance(target, Operation) and target.name == "variable") or target.detail in views
    return isinstance(piece, tree.Assign) and not isinstance(piece.target, tree.Local)


def needs_statements(*values: Expr) -> bool:
    """Tell whether lowering any of these expressions may append statements."""
    return any(isinstance(part, Operation) or is_call(part) for value in values for part in tree.inside(value))
