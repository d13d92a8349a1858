"""Lower lists that `append` adds to. Such a list has room for all that the loops around its `append`s can add."""

from __future__ import annotations

from dataclasses import replace
from typing import NamedTuple

from gossamer.rules import tree
from gossamer.rules.arrays import ragged
from gossamer.rules.arrays.code import RefusedError
from gossamer.rules.arrays.frame import Frame, changed_while_borrowed
from gossamer.rules.arrays.numbers import ONE, ZERO, add, choose, compare, count_of, multiply
from gossamer.rules.arrays.sizes import Size, either, product
from gossamer.rules.arrays.values import UNNAMED, WHOLE, Elements, View, single, strides_of
from gossamer.rules.operations import Bind, Operation, is_operation, is_shared
from gossamer.rules.tree import Expr


class _Room(NamedTuple):
    items: Size
    width: Size

    def joined(self, other: _Room) -> _Room:
        return _Room(self.items | other.items, self.width | other.width)


class GrowingLists:
    """Hold the lists of one method that grow. `loops` has the `id` and the bound of each loop that is open."""

    def __init__(self, frame: Frame, method: tree.Method) -> None:
        self.loops: list[tuple[int, Size | None]] = []
        self._frame = frame
        binds = (part for part in tree.inside(method) if isinstance(part, Bind))
        self.names = {bind.name for bind in binds if is_operation(bind.value, "append")}
        self._around: dict[str, set[int]] = {}  # the loops around all lines that begin a list
        self._added: dict[str, Size] = {}

    def begin(self, piece: Bind, view: View, *, is_private: bool) -> View:
        """Return a new list with room to grow."""
        may_be_argument = is_operation(piece.value, "call") and view.borrows - {UNNAMED}
        if not is_private or view.partition != WHOLE or may_be_argument:
            what = "is not a new list, so nothing can be appended"
            raise RefusedError(piece.value.at, what, "write .copy() after it")
        loops = {loop for loop, _ in self.loops}
        self._around[piece.name] = self._around.get(piece.name, loops) & loops
        room: _Room = self._frame.knowledge.get(("room", self._frame.method, piece.name), _Room(Size(), Size()))
        count, *width = view.bounds
        bounds = (count and count + room.items, *(either(bound, room.width) for bound in width))
        self._frame.resize(view.base, product(bounds))
        return replace(view, bounds=bounds, capacity=None)

    def append(self, piece: Bind, operation: Operation) -> View:
        """Lower `name.append(item)`, and return the longer list."""
        frame, code, written = self._frame, self._frame.code, operation.operands[1]
        value = frame.lower(written)
        item = value if isinstance(value, Elements) else single(code.let(value))
        view = frame.variables.read(piece.name, operation.at)
        others = [other for name, other in frame.variables.targets.items() if name in frame.live and name != piece.name]
        if any(view.roots & (other.roots | other.borrows) for other in others):
            what = "changes a list that another variable refers to"
            raise RefusedError(operation.at, what, "give that one a copy, with np.array(...)")
        if view.borrows and frame.effects.changes(written):
            raise changed_while_borrowed(operation.at)
        if frame.knowledge.irregular.is_ragged(operation):
            self._make_room(piece.name, operation, ragged.width_bound(item))
            longer = self._with_header(view, item)
        else:
            self._make_room(piece.name, operation, product(item.bounds))
            for length in item.shape:
                ragged.note_item(frame, operation, length)
            longer = self._with_row(view, item)
        shared = item.roots if isinstance(item, View) and is_shared(written) else frozenset()
        return replace(longer, borrows=view.borrows | item.borrows | shared)

    def _with_header(self, view: View, item: Elements) -> View:
        code, columns = self._frame.code, ragged.columns(self._frame, item)
        code.take(more := add(columns[0].shape[0], columns[1].shape[0]))
        first, count = view.shape[0], code.let(add(view.shape[0], more), "count")
        self._check_room(view, count)
        for column in columns:
            self._frame.write(replace(view, shape=column.shape, offset=first, strides=(ONE, ONE)), column)
            first = add(first, column.shape[0])
        return replace(view, shape=(count, ONE), strides=(ONE, ONE))

    def _with_row(self, view: View, item: Elements) -> View:
        code, count, shape = self._frame.code, view.shape[0], item.shape
        if shape and shape != view.shape[1:]:  # The first item sets the length of all.
            shape = (code.let(choose(compare("==", count, ZERO), shape[0], view.shape[1]), "width"),)
            code.require_equal(*shape, *item.shape)
        code.take(width := count_of(shape))
        longer = replace(view, shape=(code.let(add(count, ONE), "count"), *shape), strides=strides_of((count, *shape)))
        self._check_room(view, multiply(longer.shape[0], width))
        with code.each(shape) as index:
            code.assign(longer.get((count, *index)), item.get(index))
        return longer

    def _check_room(self, view: View, size: Expr) -> None:
        for root in sorted(view.roots):  # These fail only if a bound is wrong.
            self._frame.code.require(compare("<=", size, self._frame.knowledge.arrays[root].length), "INDEX")

    def _make_room(self, name: str, operation: Operation, width: Size | None) -> None:
        times = product(bound for loop, bound in self.loops if loop not in self._around.get(name, ()))
        if times is None or width is None:
            fix = "append in a `for` whose range has a bound, such as range(self.messages)"
            raise RefusedError(operation.at, "makes a list grow without a bound that is known before the run", fix)
        total = self._added[name] = self._added.get(name, Size()) + times
        self._frame.knowledge.learn(("room", self._frame.method, name), _Room(total, width), _Room.joined, operation.at)
