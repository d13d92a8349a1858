"""Find the values that the whole numbers of a class can take, and so the type in which each is stored.

A variable has one span for its whole method, and an array one for all its elements. Arrays that a pointer or an
argument can refer to form a *group*, which has one span and one type.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.rules import tree
from gossamer.rules.declare import Declared
from gossamer.rules.tree import Expr, Piece
from gossamer.rules.whole.spans import I64, OF_TYPE, U32, ZERO, Span, clipped, combined, hull

Place = tuple[str, ...]  # a home and a name, after the method if they belong to one

_PEER: Final = Span(0, 2**16)
_OFFSET: Final = Span(0, 2**30)  # A node addresses its floats with 32 bits.
_OF_NODE: Final = {
    **dict.fromkeys(("peers", "peers_max", "layers", "choose", "sender", "is_batch_norm"), _PEER),
    **dict.fromkeys(("parameters", "layer_start", "bias_start", "layer_end", "layer_outputs"), _OFFSET),
}
_PATIENCE: Final = 4  # A span that has grown so often jumps to the limits of a type, so that the search ends.


class Ranges:
    """Hold the spans of a class whose arrays are lowered. `entries` are the methods that the node calls."""

    def __init__(
        self,
        methods: Sequence[tree.Method],
        entries: Sequence[str],
        fields: Mapping[str, Declared],
        tables: Mapping[str, NDArray[Any]],
    ) -> None:
        self.entries, self._fields = entries, fields
        self._methods = {method.name: method for method in methods}
        self._spans: dict[Place, Span] = {}
        self._growth: Counter[Place] = Counter()
        self._leaders: dict[Place, Place] = {}
        self._known: dict[tuple[str, int], tuple[Expr, Span]] = {}  # It holds the expression, so its `id` stays taken.
        self._flows: list[tuple[Place, str, Expr | Span]] = []  # a place, and a method with what it stores there
        self._counters: set[Place] = set()  # the variables that a line adds 1 to, which is not among the flows
        self._words: dict[Place, int] = {}  # the places that have 32 bits in any case, with their first values
        for name, item in fields.items():
            if item.type in (np.uint32, np.int32):
                self._words[item.home, name] = 0 if item.home == "option" else item.value
                self._flows.append(((item.home, name), "", Span(-(item.type is np.int32), 0)))
        self._words["node", "order"] = 0
        for name, values in tables.items():
            if values.dtype.kind in "iu":
                self._flows.append((("table", name), "", Span(int(values.min()), int(values.max()))))
        for method in methods:
            for piece in tree.inside(method):
                self._note(method.name, piece)
        self._firsts: dict[Place, int] = {}  # the greatest of those in each group
        for place, first in self._words.items():
            self._firsts[self._group(place)] = max(first, self._firsts.get(self._group(place), 0))
        self._settle()

    # --- where values go ----------------------------------------------------------------------------------------------

    def _note(self, method: str, piece: Piece) -> None:
        match piece:
            case tree.Method(arguments=arguments) if method in self.entries:
                self._flows += [((method, "local", name), method, U32) for name, kind in arguments if kind == "u32"]
            case tree.Assign(target=tree.Local(type="u32") as target, value=value) if _adds_one(target, value):
                self._counters.add(place_of(method, target))
            case tree.Assign(target=tree.Local() | tree.Field() | tree.Element() as target) if target.type == "u32":
                self._flows.append((place_of(method, target), method, piece.value))
            case tree.For(name=name, first=first, end=end):
                last = tree.Call("u32", "passes", (end,), at=end.at) if is_from_zero(piece) else end
                self._flows += [((method, "local", name), method, side) for side in (first, last)]
            case tree.Return(value=Expr(type="u32") as value):
                self._flows.append(((method, "result", ""), method, value))
            case tree.Helper(name=name, arguments=arguments):
                for (own, kind), given in zip(self._methods[name].arguments, arguments, strict=True):
                    if kind == "u32":
                        self._flows.append(((name, "local", own), method, given))
                    elif kind == "u32[]":
                        self._join((name, "argument", own), place_of(method, given))
            case tree.Verb(name=verb, arguments=arguments):
                for one in arguments:
                    if isinstance(one, tree.Carried) and one.array.type == "u32[]":
                        self._note_carried(method, one, is_packed=verb == "pack")
            case tree.Sort(array=array, keys=tree.Window()):
                self._flows.append((place_of(method, array), method, Span(0, 2**31 - 1)))
            case tree.Point(name=name, array=array):
                self._join((method, "variable", name), place_of(method, array))
            case tree.Pointer(roots=roots):
                for root in roots:
                    self._join(place_of(method, piece), place_of(method, root))
            case tree.Compare(left=tree.Array() as left, right=right):
                self._join(place_of(method, left), place_of(method, right))

    def _note_carried(self, method: str, carried: tree.Carried, *, is_packed: bool) -> None:
        """Let the whole numbers that are packed at a position flow to the arrays that are read from it."""
        sent = tree.Field("u32", *carried_place(carried.position), at=carried.at)
        element = tree.Item("u32", carried.array, sent, at=carried.at)
        target, source = (sent, element) if is_packed else (element, sent)
        self._flows.append((place_of(method, target), method, source))

    def _group(self, place: Place) -> Place:
        while place in self._leaders:
            place = self._leaders[place]
        return place

    def _join(self, a: Place, b: Place) -> None:
        if (a := self._group(a)) != (b := self._group(b)):
            self._leaders[a] = b

    def _settle(self) -> None:
        has_grown = True
        while has_grown:
            has_grown = False
            self._flows.reverse()  # Arguments flow to the helpers, and results back.
            for place, method, value in self._flows:
                has_grown |= self._grow(
                    self._group(place), value if isinstance(value, Span) else self.of(method, value)
                )

    def _grow(self, group: Place, more: Span) -> bool:
        old = self._spans.get(group, ZERO)
        if more.within(old):
            return False
        low, high = hull((*old, *more))
        self._growth[group] += 1
        if self._growth[group] > _PATIENCE:
            low = I64.low if low < old.low else low
            high = min(end for end in (_OFFSET.high, U32.high, I64.high) if end >= high) if high > old.high else high
        self._spans[group] = Span(low, high)
        self._known.clear()
        return True

    # --- what is known ------------------------------------------------------------------------------------------------

    def arguments(self, method: str) -> tuple[tuple[str, str], ...]:
        """Return the names and types of a method's arguments."""
        return self._methods[method].arguments

    def storage(self, place: Place) -> str:
        """Return the type in which a place is stored: "u32", "i64", or for a field or an array also "i32"."""
        span = self._given(group := self._group(place))
        if group in self._firsts:
            return "i32" if span.low < 0 and self._firsts[group] <= OF_TYPE["i32"].high else "u32"
        if span.within(U32):
            return "u32"
        return "i32" if span.within(OF_TYPE["i32"]) and place[-2] not in ("local", "result") else "i64"

    def _given(self, group: Place) -> Span:
        """Return what is assigned to a group. No call has the time to count from a small number to 2^32."""
        span = self._spans.get(group, ZERO)
        if group in self._counters:
            return Span(span.low, U32.high if span.high <= _OFFSET.high else I64.high)
        return span

    def stored(self, place: Place) -> Span:
        """Return the values that a place can hold."""
        group = self._group(place)
        return OF_TYPE[self.storage(place)] if group in self._firsts else self._given(group)

    def fields(self) -> dict[str, Declared]:
        """Return the class's declarations, in which a `u32` that a line may make negative has become signed."""
        return {
            name: replace(item, type=np.int32)
            if item.type is np.uint32 and item.home != "option" and self.storage((item.home, name)) == "i32"
            else item
            for name, item in self._fields.items()
        }

    def of(self, method: str, value: Expr) -> Span:
        """Return the values that a whole number of a method can take."""
        if (key := (method, id(value))) not in self._known:
            span = self.unchecked(method, value)
            self._known[key] = (
                value,
                I64 if isinstance(value, tree.Wrapping) and not span.within(I64) else clipped(span),
            )
        return self._known[key][1]

    def unchecked(self, method: str, value: Expr) -> Span:
        """Do the same, as if its last operation could not overflow."""
        match value:
            case tree.Literal(value=number):
                return Span(number, number)
            case tree.Element(array=tree.Array(type="u16[]")):
                return OF_TYPE["u16"]
            case tree.Local() | tree.Field() | tree.Element():
                return self.stored(place_of(method, value))
            case tree.SignedOption():
                return OF_TYPE["i32"]
            case tree.Fact(name=name) | tree.Verb(name=name):
                return _OF_NODE.get(name, U32)
            case tree.Helper(name=name):
                return self.stored((name, "result", ""))
            case tree.Convert(value=Expr(type="bool")):
                return Span(0, 1)
            case tree.Unary(op=op, value=inner):
                return combined("-", Span(-1, -1) if op == "~" else ZERO, self.of(method, inner))
            case tree.Binary(op=op, left=left, right=right):
                sides = self.of(method, left), self.of(method, right)
                span = combined(op, *sides)
                return U32 if is_address(value) and not all(one.within(U32) for one in (span, *sides)) else span
            case tree.Choice(then=then, other=other):
                return hull((*self.of(method, then), *self.of(method, other)))
            case tree.Call(name=name, arguments=arguments):
                return _of_call(name, [self.of(method, one) if one.type == "u32" else I64 for one in arguments])
        return U32


def _adds_one(variable: Expr, value: Expr) -> bool:
    match value:
        case tree.Binary(op="+", left=left, right=tree.Literal(value=1) | tree.Convert(value=Expr(type="bool"))):
            return left == variable
    return False


def _of_call(name: str, spans: Sequence[Span]) -> Span:
    first, last = spans[0], spans[-1]
    match name:
        case "min" | "max":
            return Span(*map(min if name == "min" else max, zip(*spans, strict=True)))
        case "magnitude":
            return Span(0, first.size)
        case "divisor":
            return hull((1, *first))
        case "int" | "whole_power":
            return Span(0 if first.low >= 0 else I64.low, I64.high)
        case "below" | "slice_end" | "passes":
            return Span(0, min(max(last.high, 0), U32.high))
    return U32


def place_of(method: str, value: Expr) -> Place:
    """Return what identifies a variable, a field, or the array of an element."""
    match value:
        case tree.Element(array=array) | tree.Window(base=array):
            return place_of(method, array)
        case tree.Array(home="argument" | "variable" as home, name=name):
            return method, home, name
        case tree.Array(home=home, name=name) | tree.Field(home=home, name=name):
            return home, name
    assert isinstance(value, tree.Local)
    return method, "local", value.name


def carried_place(position: int) -> tuple[str, str]:
    """Return the place that stands for one array of all messages."""
    return "message", str(position)


def is_address(value: tree.Binary) -> bool:
    """Tell whether no author wrote an operation. It then computes a length or an offset, modulo 2^32."""
    return not getattr(value.at, "lineno", 0)


def is_from_zero(loop: tree.For) -> bool:
    """Tell whether a loop counts from 0. The budget of steps then keeps its counter within 32 bits."""
    return isinstance(loop.first, tree.Literal) and loop.first.value == 0
