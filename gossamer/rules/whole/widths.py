"""Give each whole number of a method the type "u32" or "i64", and add the checks that its range leaves necessary."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import Any, Final

from gossamer.rules import tree
from gossamer.rules.table import KEYED, OF_DRAWS
from gossamer.rules.tree import Expr, Piece
from gossamer.rules.whole.ranges import Place, Ranges, is_address, is_from_zero, place_of
from gossamer.rules.whole.spans import I64, OF_TYPE, U32

# The functions of gs_rules_math.h, without the prefix gs_rules_whole_.
_NAMES: Final = {"+": "add", "-": "sub", "*": "mul", "//": "div", "%": "mod", "<<": "left", ">>": "right"}


def with_widths(methods: Sequence[tree.Method], ranges: Ranges) -> Iterator[tree.Method]:
    """Yield the methods as C computes them. A helper stands before the methods that call it."""
    failing: set[str] = set()
    for method in methods:
        yield (found := _Method(method.name, ranges, failing).method(method))
        if any(_may_fail(piece, failing) for piece in tree.inside(found)):
            failing.add(method.name)


def _may_fail(piece: Piece, failing: set[str]) -> bool:
    if isinstance(piece, tree.Helper):
        return piece.name in failing
    return type(piece) is tree.Element or isinstance(piece, tree.Checked | tree.Verb | tree.Require)


class _Method:
    def __init__(self, name: str, ranges: Ranges, failing: set[str]) -> None:
        self._name, self._ranges, self._failing = name, ranges, failing
        self._count = 0

    def method(self, method: tree.Method) -> tree.Method:
        arguments, copies = [], []
        for name, kind in method.arguments:
            own = self._type((self._name, "argument" if kind.endswith("[]") else "local", name), kind)
            if own != kind and self._name in self._ranges.entries:  # The node passes 32 bits.
                given = tree.Local(kind, f"{name}#given", at=method.at)
                copies.append(tree.Assign(tree.Local(own, name, at=method.at), _as(own, given), at=method.at))
                name, own = given.name, kind
            arguments.append((name, own))
        result = self._type((self._name, "result", ""), method.result)
        return replace(method, result=result, arguments=tuple(arguments), body=(*copies, *self._block(method.body)))

    def _type(self, place: Place, kind: str) -> str:
        return kind.replace("u32", "i64") if self._ranges.storage(place) == "i64" else kind

    # --- statements ---------------------------------------------------------------------------------------------------

    def _block(self, pieces: Sequence[Piece]) -> tuple[Piece, ...]:
        return tuple(found for piece in pieces for found in self._statement(piece))

    def _statement(self, piece: Piece) -> Sequence[Piece]:
        match piece:
            case tree.Assign():
                return self._assign(piece)
            case tree.For(name=name, first=first, end=end, body=body):
                kind = self._type((self._name, "local", name), "u32")
                last = self._count_of(end) if is_from_zero(piece) else self._value(end)
                return [
                    replace(piece, first=_as(kind, self._value(first)), end=_as(kind, last), body=self._block(body))
                ]
            case tree.Return(value=Expr(type="u32") as value):
                return [replace(piece, value=_as(self._type((self._name, "result", ""), "u32"), self._value(value)))]
            case tree.Take(count=count):
                return [replace(piece, count=self._count_of(count))]
            case tree.Do(call=call) if not isinstance(call, tree.Verb | tree.Helper):  # It is there for its faults.
                found = self._value(call)
                is_needed = any(isinstance(part, tree.Checked) for part in tree.inside(found))
                return [replace(piece, call=found)] * is_needed
            case tree.Sort(array=array, keys=keys):
                kinds = tuple(self._ranges.storage(place_of(self._name, one)) for one in (array, keys or array))
                return [replace(self._narrow_parts(piece), storage=kinds)]
        return [self._narrow_parts(piece)]

    def _assign(self, piece: tree.Assign) -> Sequence[Piece]:
        value, target = self._value(piece.value), self._place(piece.target)
        if piece.target.type == "u32":
            if isinstance(target, tree.Element) and target.array.type == "u16[]":
                kind = "u16"
            else:
                kind = "u32" if isinstance(target, tree.Fact) else self._ranges.storage(place_of(self._name, target))
            value = self._fitted(kind, piece.value, value, piece)
        before, (value, _) = self._in_order([value, target])
        return [*before, replace(piece, target=target, value=value)]

    def _fitted(self, kind: str, written: Expr, value: Expr, at: Piece) -> Expr:
        """Return a value as a type of storage holds it."""
        if self._ranges.of(self._name, written).within(OF_TYPE[kind]):
            return _as("i64" if kind == "i64" else "u32", value)
        match value:
            case tree.Binary(type="i64", op="+" | "-" as op, left=left, right=right) if kind == "u32":
                if (sides := (_unwidened(left), _unwidened(right)))[0].type == sides[1].type == "u32":
                    return tree.Checked("u32", f"checked_{_NAMES[op]}", sides, at=at.at)
        return tree.Checked("u32", f"to_{kind}", (_as("i64", value),), at=at.at)

    def _count_of(self, count: Expr) -> Expr:
        """Return a number of steps or passes, limited to 32 bits."""
        found = self._value(count)
        return found if found.type == "u32" else tree.Call("u32", "whole_count", (found,), at=count.at)

    # --- expressions --------------------------------------------------------------------------------------------------

    def _value(self, value: Expr) -> Expr:
        """Return an expression. A whole number is "u32" if it is certain to fit that, and otherwise "i64"."""
        found = self._computed(value)
        if value.type != "u32":
            return found
        span = self._ranges.of(self._name, value)
        kind = "u32" if span.within(U32) else "i64"
        if span.low == span.high and found.type == "i64" and not self._faults(found):
            return tree.Literal(kind, span.low, at=value.at)
        return _as(kind, found)

    def _computed(self, value: Expr) -> Expr:
        match value:
            case tree.Literal(type="u32", value=number):
                return value if 0 <= number <= U32.high else replace(value, type="i64")
            case tree.SignedOption():
                return tree.Call("i64", "whole_of_i32", (value,), at=value.at)
            case tree.Local(type="u32") | tree.Field(type="u32") | tree.Element(type="u32"):
                found = self._place(value)
                is_signed = self._ranges.storage(place_of(self._name, value)) == "i32"
                return tree.Call("i64", "whole_of_i32", (found,), at=value.at) if is_signed else found
            case tree.Element():
                return self._place(value)
            case tree.Array():
                return replace(self._narrow_parts(value), type=self._type(place_of(self._name, value), value.type))
            case tree.Carried(array=array):
                is_whole = array.type == "u32[]"
                storage = self._ranges.storage(place_of(self._name, array)) if is_whole else array.type[:-2]
                return replace(self._narrow_parts(value), storage=storage)
            case tree.Unary(type="u32", op=op, value=inner):
                first = tree.Literal("u32", -(op == "~"), at=value.at)
                return self._binary(tree.Binary("u32", "-", first, inner, at=value.at))
            case tree.Binary(type="u32") if not is_address(value):
                return self._binary(value)
            case tree.Compare(left=left, right=right):
                return self._ordered(_alike(self._value(left), self._value(right)), _with_sides(value))
            case tree.Choice(test=test, then=then, other=other):
                then, other = _alike(self._value(then), self._value(other))
                return tree.Choice(then.type, self._value(test), then, other, at=value.at)
            case tree.Convert(type="f32", value=inner):
                found = self._value(inner)
                if found.type != "i64" or isinstance(found, tree.Literal):
                    return replace(value, value=found)
                is_small = self._ranges.of(self._name, inner).within(OF_TYPE["i32"])
                return tree.Call("f32", "small_float" if is_small else "whole_float", (found,), at=value.at)
            case tree.Call():
                return self._call(value)
            case tree.Verb(name=name, arguments=arguments):
                given = [self._narrow(one) if name in KEYED else self._unsigned(one, value) for one in arguments]
                return self._ordered(given, lambda *found: replace(value, arguments=found))
            case tree.Helper(name=name, arguments=arguments):
                pairs = zip(self._ranges.arguments(name), map(self._value, arguments), strict=True)
                given = [_as(self._type((name, "local", own), kind), one) for (own, kind), one in pairs]
                result = self._type((name, "result", ""), value.type)
                return self._ordered(given, lambda *found: replace(value, type=result, arguments=found))
            case tree.Binary(left=left, right=right):
                return self._ordered([self._narrow(left), self._narrow(right)], _with_sides(value))
        return self._narrow_parts(value)

    def _place(self, place: Expr) -> Expr:
        """Return a variable, a field or an element, with the type of its C."""
        if isinstance(place, tree.Local):
            return replace(place, type=self._type(place_of(self._name, place), place.type))
        if not isinstance(place, tree.Element):
            return place
        array, index = self._value(place.array), self._value(place.index)
        assert isinstance(array, tree.Array)
        if index.type == "i64" and not isinstance(place, tree.Item):
            index = tree.Call("u32", "from_end", (index, array.length), at=index.at)
        kind = "i64" if array.type == "i64[]" else place.type
        return replace(place, type=kind, array=array, index=_as("u32", index))

    def _binary(self, value: tree.Binary) -> Expr:
        op, at, sides = value.op, value.at, [self._value(value.left), self._value(value.right)]
        span, right = self._ranges.unchecked(self._name, value), self._ranges.of(self._name, value.right)
        if span.within(U32) and sides[0].type == sides[1].type == "u32":
            if op in ("//", "%") and right.low == 0:
                sides[1] = tree.Checked("u32", "divisor", (sides[1],), at=at)
            return self._ordered(sides, lambda a, b: tree.Binary("u32", op, a, b, at=at))
        sides = [_as("i64", side) for side in sides]
        if op in "&|^" or (op in "+-*" and span.within(I64)):
            return self._ordered(sides, lambda a, b: tree.Binary("i64", op, a, b, at=at))
        if isinstance(value, tree.Wrapping) and op != "<<":
            return self._ordered(sides, lambda *found: tree.Call("i64", f"wrapping_{_NAMES[op]}", found, at=at))
        name = "wrapping_left" if isinstance(value, tree.Wrapping) else f"whole_{_NAMES[op]}"
        return self._ordered(sides, lambda *found: tree.Checked("i64", name, found, at=at))

    def _call(self, value: tree.Call) -> Expr:
        name, at = value.name, value.at
        if name in OF_DRAWS:
            given = [self._narrow(value.arguments[0]), *(self._unsigned(one, value) for one in value.arguments[1:])]
            return self._ordered(given, lambda *found: replace(value, arguments=found))
        if name == "mul_div":
            given = [self._unsigned(one, value) for one in value.arguments]
            return self._ordered(given, lambda *found: tree.Checked("u32", "checked_mul_div", found, at=at))
        if name == "unsigned":
            return self._unsigned(value.arguments[0], value)
        first, *others = given = [self._value(one) for one in value.arguments]
        match name:
            case "from_end" | "magnitude" if first.type == "u32":
                return first
            case "divisor":
                name = "divisor" if first.type == "u32" else "whole_divisor"
                return tree.Checked(first.type, name, (first,), at=at)
            case "int":
                return tree.Checked("i64", "whole_of_float", (first,), at=at)
            case "magnitude" | "whole_power":
                name, given = f"whole_{name.removeprefix('whole_')}", [_as("i64", one) for one in given]
                return self._ordered(given, lambda *found: tree.Checked("i64", name, found, at=at))
            case "min" | "max":
                return self._ordered(_alike(*given), lambda *found: tree.Call(found[0].type, name, found, at=at))
            case "from_end" | "slice_end":
                given = [_as("i64", first), *(_as("u32", one) for one in others)]
            case "distance":
                given = [_as("i64", one) for one in given]
            case _:
                given = [_as("u32", one) for one in given]
        return self._ordered(given, lambda *found: replace(value, arguments=found))

    def _unsigned(self, argument: Expr, call: Expr) -> Expr:
        found = self._value(argument)
        return self._fitted("u32", argument, found, call) if argument.type == "u32" else found

    def _narrow(self, value: Expr) -> Expr:
        """Return a length, an offset or a key, modulo 2^32."""
        return _as("u32", self._value(value))

    def _narrow_parts[P: Piece](self, piece: P) -> P:
        """Return a piece whose own whole numbers are all lengths or offsets."""
        changes: dict[str, Any] = {}
        for name, part in vars(piece).items():
            if isinstance(part, Expr):
                changes[name] = self._narrow(part)
            elif isinstance(part, tuple) and part and isinstance(part[0], Piece):
                changes[name] = tuple(map(self._narrow, part)) if isinstance(part[0], Expr) else self._block(part)
        return replace(piece, **changes)

    # --- the order of faults ------------------------------------------------------------------------------------------

    def _faults(self, value: Expr) -> set[type]:
        """Return the kinds of the parts of a value that may be a fault."""
        parts = () if isinstance(value, tree.Array) else tree.inside(value)
        return {type(part) for part in parts if _may_fail(part, self._failing)}

    def _in_order(self, values: Sequence[Expr]) -> tuple[list[tree.Assign], list[Expr]]:
        """Compute values ahead if several may fail, since C leaves their order open and the first fault counts."""
        found, before = [*values], []
        faults = {position: kinds for position, one in enumerate(values) if (kinds := self._faults(one))}
        if not set().union(*faults.values()).isdisjoint((tree.Checked, tree.Helper)):
            for position in [*faults][:-1]:
                self._count += 1
                found[position] = tree.Local(values[position].type, f"first#_{self._count}w", at=values[position].at)
                before.append(tree.Assign(found[position], values[position], at=values[position].at))
        return before, found

    def _ordered(self, values: Sequence[Expr], build: Callable[..., Expr]) -> Expr:
        before, found = self._in_order(values)
        value = build(*found)
        return tree.After(value.type, tuple(before), value, at=value.at) if before else value


def _with_sides(value: tree.Binary | tree.Compare) -> Callable[[Expr, Expr], Expr]:
    """Return what builds the same operation of other sides."""
    return lambda left, right: replace(value, left=left, right=right)


def _as(kind: str, value: Expr) -> Expr:
    """Return a whole number with another width, and anything else as it is."""
    if {kind, value.type} != {"u32", "i64"}:
        return value
    if isinstance(value, tree.Literal):
        return replace(value, type=kind, value=value.value % 2**32 if kind == "u32" else value.value)
    return tree.Convert(kind, value, at=value.at)


def _unwidened(value: Expr) -> Expr:
    if isinstance(value, tree.Literal) and 0 <= value.value <= U32.high:
        return _as("u32", value)
    return value.value if isinstance(value, tree.Convert) else value


def _alike(*values: Expr) -> list[Expr]:
    kind = "i64" if any(value.type == "i64" for value in values) else "u32"
    return [_as(kind, value) for value in values]
