"""Find the arrays whose shapes are not what their types suggest.

A list of vectors is a matrix, unless it is *ragged*: its vectors may differ in length, as a model's layers do, and are
only taken one by one, sliced or concatenated (`arrays/ragged.py`). An axis *stretches* if the text shows that it may
have length 1, which numpy broadcasts (`arrays/stretching.py`). So does a sum of no vectors, a number in Python.

None of this is in the tree. Both the lowering and the Python form ask for it by an expression's `id`.
"""

from __future__ import annotations

import ast
from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from typing import Final

from gossamer.rules import tree
from gossamer.rules.moves import moves
from gossamer.rules.operations import (
    ELEMENTWISE,
    NOT_EMPTY,
    REDUCTIONS,
    Bind,
    Operation,
    Part,
    form_of,
    is_array,
    is_operation,
)
from gossamer.rules.tree import Expr, Piece

HEADER_BITS: Final = 24  # An f32 holds any length of so many bits.
_OF_LISTS: Final = ("join", "copy", "same", "store", "choice", "result", "append", "index")  # They can give a list.


class Irregular:
    """Know the ragged lists and the stretching axes of a class. Lowering adds to them."""

    def __init__(self, methods: Sequence[tree.Method] = ()) -> None:
        self.has_grown = False
        pieces = [piece for method in methods for piece in tree.inside(method)]
        found = list(moves(methods))
        self._families = _families(pieces, found)
        self._ragged: set[Hashable] = set()
        self._targets: dict[Hashable, list[Hashable]] = defaultdict(list)
        self._lists = {id(piece) for piece in pieces if _is_rows(piece)}
        self._sources: dict[Hashable, set[Hashable]] = {}
        for source, target in found:
            self._targets[source].append(target)
            self._sources.setdefault(target, set()).add(source)
        for piece in pieces:
            if isinstance(piece, Operation) and piece.name == "copy":
                self._sources[id(piece)] = {id(piece.operands[0])}
            elif isinstance(piece, Operation) and piece.name == "same" and piece.detail == NOT_EMPTY:
                self._sources.pop(id(piece), None)
        self._operations = [piece for piece in pieces if isinstance(piece, Operation) and is_array(piece)]
        self._stretching: set[tuple[Hashable, int]] = set()  # with the axis, counted from the end
        self._sums: set[int] = set()
        self._spread((id(piece), axis) for piece in pieces if isinstance(piece, Expr) for axis in _single_axes(piece))

    def family(self, value: Piece) -> Hashable | None:
        """Return what stands for all lists that must be stored like this one; None if they must be matrices."""
        return self._families.get(id(value)) if _is_rows(value) else None

    def is_ragged(self, value: Piece) -> bool:
        """Tell whether an expression is a ragged list."""
        return self.family(value) in self._ragged

    def ragged_names(self, method: tree.Method) -> set[str]:
        """Return the variables and arguments of a method that hold ragged lists."""
        found = set()
        for piece in tree.inside(method):
            match piece:
                case Bind(name=name, value=rows) if self.is_ragged(rows):
                    found.add(name)
        for position, (name, _) in enumerate(method.arguments):
            if self._families.get(("argument", method.name, position)) in self._ragged:
                found.add(name)
        return found

    def note_lengths_differ(self, value: Piece) -> None:
        """Make a list ragged, if it can be."""
        if (family := self.family(value)) is not None and family not in self._ragged:
            self._ragged.add(family)
            self.has_grown = True

    def stretches(self, value: Expr) -> tuple[int, ...]:
        """Return the axes that are broadcast if their length is 1, counted from the end."""
        axes = form_of(value).axes
        return tuple(axis for axis in range(-len(axes), 0) if (id(value), axis) in self._stretching and not axes[axis])

    def summed(self, value: Operation) -> Expr | None:
        """Return the vectors that a reduction combines, if they are a list, for which numpy knows no length."""
        if value.name not in ("sum", "mean", "var", "median") or value.detail != 0:
            return None
        rows = value.operands[0]
        while isinstance(rows, Operation) and rows.name == "same" and not rows.detail:
            rows = rows.operands[0]
        waiting: list[Hashable] = [id(rows)]
        seen = set(waiting)
        while waiting:
            if (place := waiting.pop()) not in self._lists:
                if place not in self._sources:
                    return None
                waiting += self._sources[place] - seen
                seen |= self._sources[place]
        return rows

    def is_open_sum(self, value: Expr) -> bool:
        """Tell whether an expression adds up vectors of a length that is not known when there are none."""
        return id(value) in self._sums

    def note_open_sum(self, value: Expr) -> None:
        """Add to those sums."""
        if id(value) not in self._sums:
            self._sums.add(id(value))
            self._spread([(id(value), -1)])
            self.has_grown = True

    def _spread(self, axes: Iterable[tuple[Hashable, int]]) -> None:
        waiting = list(axes)
        while waiting:
            while waiting:
                if (found := waiting.pop()) not in self._stretching:
                    self._stretching.add(found)
                    waiting += [(target, found[1]) for target in self._targets[found[0]]]  # ty: ignore[unsupported-operator]
            derived = ((id(one), axis) for one in self._operations for axis in self._derived(one))
            waiting = [found for found in derived if found not in self._stretching]

    def _derived(self, operation: Operation) -> Iterator[int]:
        """Yield the axes of a result that stretch because those of the operands do."""
        name, operands, rank = operation.name, operation.operands, operation.form.rank
        first = self.stretches(operands[0]) if operands else ()
        if name in ELEMENTWISE:
            for axis in range(-rank, 0):
                if all(axis in self.stretches(one) for one in operands if has_axis(one, axis)):
                    yield axis
        elif name in ("sort", "argsort", "cumsum") or (name == "reshape" and rank == form_of(operands[0]).rank == 1):
            yield from first
        elif name == "transpose":
            yield from (-3 - axis for axis in first)
        elif name in REDUCTIONS and -1 - operation.detail in first:
            yield -1
        elif name == "gather" and self.stretches(operands[1]):
            yield -rank
        for position, length in enumerate(operands[:-1]) if name == "full" else ():
            if isinstance(length, Operation) and length.name == "length" and length.detail is not None:
                if length.detail - form_of(length.operands[0]).rank in self.stretches(length.operands[0]):
                    yield position - rank


def has_axis(value: Expr, axis: int) -> bool:
    """Tell whether an operand has a length of its own along an axis, which is counted from the end."""
    axes = form_of(value).axes
    return -axis <= len(axes) and not axes[axis]


def broadcasts(operation: Operation) -> bool:
    """Tell whether numpy broadcasts in an operation by element. It does not in a dot product or with a mask."""
    match operation.name, operation.at:
        case "*", ast.Call(func=ast.Attribute(attr=name) | ast.Name(id=name)):
            return name == "multiply"
        case "*", ast.BinOp(op=op) | ast.AugAssign(op=op):
            return isinstance(op, ast.Mult)
        case "fill" | "where", ast.stmt():
            return False
    return operation.name != "position"


def concatenated(value: Piece) -> tuple[Operation, Expr] | None:
    """Return the operation within `np.concatenate(rows)` that reads the list, and the list; None for other text."""
    match value:
        case Operation(name="reshape", operands=(Operation(name="same", operands=(Operation() as copy,)) as stack,)):
            if stack.detail == NOT_EMPTY and value.at is stack.at is copy.at and _is_rows(copy.operands[0]):
                return copy, copy.operands[0]
    return None


def header_cells(element: str) -> int:
    """Return how many elements of a ragged list hold the length of a vector."""
    return HEADER_BITS if element == "bool" else 1


def _is_rows(value: Piece) -> bool:
    return isinstance(value, Operation) and value.form.is_list and value.form.rank == 2


def _families(pieces: Sequence[Piece], found: Iterable[tuple[Hashable, Hashable]]) -> Mapping[Hashable, Hashable]:
    """Group the lists of vectors that come from each other. Leave out the groups of which one is used as a matrix."""
    lists = {id(piece): piece for piece in pieces if _is_rows(piece)}
    others = {id(piece) for piece in pieces if isinstance(piece, Operation) and not _is_rows(piece)}
    readers = {id(pair[0]) for piece in pieces if (pair := concatenated(piece))}
    links = [pair for pair in found if others.isdisjoint(pair)]
    matrices: set[Hashable] = {key for key, one in lists.items() if _is_matrix_at_first(one)}
    for piece in pieces:
        for part in filter(_is_rows, tree.parts(piece)):
            if _is_rows(piece) and is_operation(piece, *_OF_LISTS):
                links.append((id(part), id(piece)))
            elif id(piece) not in readers and not _takes_any_list(piece):
                matrices.add(id(part))
    leaders: dict[Hashable, Hashable] = {}

    def leader(place: Hashable) -> Hashable:
        while (above := leaders.get(place, place)) != place:
            leaders[place] = leaders.get(above, above)
            place = above
        return place

    for source, target in links:
        leaders[leader(source)] = leader(target)
    kept = set(map(leader, lists)) - set(map(leader, matrices))
    return {key: leader(key) for key in [*lists, *leaders] if leader(key) in kept}


def _is_matrix_at_first(rows: Piece) -> bool:
    """Tell whether a list is made from a matrix or a table."""
    assert isinstance(rows, Operation)
    if rows.name == "array":
        return not any(isinstance(one, tree.Array) and one.home == "argument" for one in rows.operands)
    if rows.name in _OF_LISTS:
        return any(form_of(one).rank == 2 and not _is_rows(one) for one in rows.operands)
    return rows.name not in ("list", "comprehension", "variable", "call", "returned")


def _takes_any_list(piece: Piece) -> bool:
    return isinstance(piece, Bind | tree.Helper | tree.Return | tree.Do) or is_operation(
        piece, "index", "length", "results"
    )


def _single_axes(value: Expr) -> Iterator[int]:
    """Yield the axes that an expression gives the length 1 in so many words."""
    match value:
        case tree.Array(length=tree.Literal(value=1)):
            yield -1
        case Operation(name="list", operands=(_,)):
            yield -value.form.rank
        case Operation(name="full", operands=(tree.Literal(value=1), _)):
            yield -1
        case Operation(name="arange", operands=(tree.Literal(value=0), tree.Literal(value=1))):
            yield -1
        case Operation(name="reshape", operands=(_, tree.Literal(value=1))) if value.form.rank == 1:
            yield -1
        case Operation(name="index", at=ast.Subscript(slice=key), detail=parts):
            keys = key.elts if isinstance(key, ast.Tuple) else [key]
            kept = [one for one, part in zip(keys, parts, strict=False) if _keeps_axis(part)]
            yield from (axis - value.form.rank for axis, one in enumerate(kept) if _is_single(one))


def _keeps_axis(part: Part) -> bool:
    return part.kind in ("slice", "new")


def _is_single(key: ast.expr) -> bool:
    """Tell whether a subscript is like `:1`, `2:3`, `-1:` or `k : k + 1`."""
    if not isinstance(key, ast.Slice):
        return False
    first, end = ast.unparse(key.lower) if key.lower else "0", ast.unparse(key.upper) if key.upper else "0"
    if first.removeprefix("-").isdigit() and end.removeprefix("-").isdigit():
        return int(end) - int(first) == 1
    return end == f"{first} + 1" or first == f"{end} - 1"
