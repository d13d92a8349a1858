"""Find the loops that compare models pair by pair, as Krum does, which gs_rules_pairs.h speeds up on a PC.

Within such a loop, the core only notes which model an array should hold, and takes squared distances from a table. That
is correct only if nothing else in the loop looks at those arrays or changes the weights, which this module checks.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from gossamer.rules import tree
from gossamer.rules.tree import Expr, Piece

type _Name = tuple[str, str]  # An array's home and name.
type _Arguments = Mapping[str, Sequence[_Name]]  # The arrays that each argument of a method may lie in.

_WEIGHTS: Final = ("node", "w")
_HARMLESS_VERBS: Final = ("sender", "field", "arrived", "peer")


@dataclass(frozen=True)
class Copy:
    """A loop that copies the weights to `out`."""

    out: tree.Array


@dataclass(frozen=True)
class Distance:
    """A loop that adds up the squared differences of `a` and `b` in `total`, which starts from 0."""

    a: tree.Array
    b: tree.Array
    total: Expr


@dataclass
class Pairs:
    """The loops over pairs in a class, and the inner loops that the core may replace there, by their `id`."""

    loops: set[int] = field(default_factory=set)
    shortcuts: dict[int, Copy | Distance] = field(default_factory=dict)

    def around(self, loop: Piece, write: Callable[[Expr], str]) -> tuple[list[str], list[str]]:
        """Return the lines of C that stand before a loop and behind it."""
        match self.shortcuts.get(id(loop)):
            case Copy(out):
                return [f"if (!GS_RULES_PAIRS_COPY(node, {write(out)})) {{"], ["}"]
            case Distance(a, b, total):
                return [f"if (!GS_RULES_PAIRS_DISTANCE(node, {write(a)}, {write(b)}, {write(total)})) {{"], ["}"]
        return (["GS_RULES_PAIRS_BEGIN(node);"], ["GS_RULES_PAIRS_END(node);"]) if id(loop) in self.loops else ([], [])


def find_pairs(methods: Iterable[tree.Method]) -> Pairs:
    """Return the outermost loops of some lowered methods that do nothing with models but load and compare them."""
    by_name = {method.name: method for method in methods}
    found = Pairs()
    waiting: list[Piece] = list(by_name.values())
    while waiting:
        piece = waiting.pop()
        if _is_loop(piece):
            survey = _Survey(by_name)
            survey.visit(piece, {}, 0)
            leaves_method = any(isinstance(part, tree.Return) for part in tree.inside(piece))
            if survey.only_compares and not leaves_method:
                found.loops.add(id(piece))
                found.shortcuts |= survey.shortcuts
                continue
        waiting += [part for part in tree.parts(piece) if not isinstance(part, Expr)]
    return found


class _Survey:
    """What a loop does with arrays, also in the methods that it calls."""

    def __init__(self, methods: Mapping[str, tree.Method]) -> None:
        self._methods = methods
        self._loaded: set[_Name] = set()
        self._used: set[_Name] = set()  # in any other way than by loading and comparing
        self._reads = False
        self._compares_pairs = False
        self._acts = False
        self.shortcuts: dict[int, Copy | Distance] = {}

    @property
    def only_compares(self) -> bool:
        """Tell whether the loop may leave its arrays unwritten until it ends."""
        may_overlap = any(home == "argument" for home, _ in self._used)
        is_private = all(home == "scratch" for home, _ in self._loaded) and not self._used & {_WEIGHTS, *self._loaded}
        return self._reads and self._compares_pairs and is_private and not may_overlap and not self._acts

    def visit(self, piece: Piece, arguments: _Arguments, depth: int) -> None:
        """Note what a piece does, which lies within `depth` loops of the author's."""
        parts = list(tree.parts(piece))
        match piece:
            case tree.Each() if shortcut := _shortcut(piece):
                self.shortcuts[id(piece)] = shortcut
                self._loaded.update(_names(shortcut.out, arguments) if isinstance(shortcut, Copy) else ())
                self._compares_pairs |= isinstance(shortcut, Distance) and depth > 1
                return
            case tree.Verb(name="read", arguments=(message, tree.Array() as out)) if _is_whole(out):
                self._loaded.update(_names(out, arguments))
                self._reads = True
                parts = [message]
            case tree.Verb(name=name):
                self._acts |= name not in _HARMLESS_VERBS
            case tree.Helper(name=name, arguments=given):
                method = self._methods[name]
                passed = zip(method.arguments, given, strict=True)
                inner = {name: _names(one, arguments) for (name, _), one in passed if isinstance(one, tree.Array)}
                self.visit(method, inner, depth)
                parts = [one for one in given if not (isinstance(one, tree.Array) and _is_whole(one))]
            case tree.Array():
                self._used.update(_names(piece, arguments))
        for part in parts:
            self.visit(part, arguments, depth + _is_loop(piece))


def _is_loop(piece: Piece) -> bool:
    return isinstance(piece, tree.For | tree.While) and not isinstance(piece, tree.Each)


def _is_whole(array: tree.Array) -> bool:
    return not isinstance(array, tree.Window | tree.Pointer)


def _names(array: tree.Array, arguments: _Arguments) -> list[_Name]:
    """Return the arrays that an array may lie in. An argument that is not known stands for itself."""
    names: list[_Name] = []
    for root in tree.roots(array):
        is_known = root.home == "argument" and root.name in arguments
        names += arguments[root.name] if is_known else [(root.home, root.name)]
    return names


def _shortcut(loop: tree.Each) -> Copy | Distance | None:
    if loop.end != tree.Fact("u32", "parameters", at=loop.at):
        return None

    def array_of(value: Expr) -> tree.Array | None:
        match value:
            case tree.Item(type="f32", array=array, index=tree.Local(name=loop.name)) if _is_whole(array):
                return array
        return None

    match loop.body:
        case (tree.Assign(target=target, value=value),):
            out, source = array_of(target), array_of(value)
            return Copy(out) if out and source and (source.home, source.name) == _WEIGHTS else None
        case (
            tree.Assign(target=tree.Local() as x, value=tree.Binary(op="-", left=left, right=right)),
            tree.Assign(target=tree.Local() as total, value=added),
        ) if added == tree.Binary("f32", "+", total, tree.Binary("f32", "*", x, x, at=loop.at), at=loop.at):
            a, b = array_of(left), array_of(right)
            return Distance(a, b, total) if a and b else None
    return None
