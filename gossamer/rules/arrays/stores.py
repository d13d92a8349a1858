"""Lower the two kinds of assignment of arrays: into an array, and to a variable."""

from __future__ import annotations

from collections.abc import Callable, Collection

from gossamer.rules import tree
from gossamer.rules.arrays import messages, stretching, subscripts
from gossamer.rules.arrays.elementwise import broadcast
from gossamer.rules.arrays.frame import Frame, Value, changed_while_borrowed
from gossamer.rules.arrays.numbers import ONE, compare, count_of, fact
from gossamer.rules.arrays.values import WHOLE, Elements, View
from gossamer.rules.operations import Bind, Operation, Store, form_of, is_operation
from gossamer.rules.tree import Expr


def store(frame: Frame, piece: Store, prepare: Callable[[Value | None], None]) -> View:
    """Lower `target[...] = value`, and return the array that it changes.

    `prepare` is called between the two sides, with the value, or with None for a message.
    """
    target, value = piece.target, piece.value
    is_scattered = is_operation(target, "gather")
    is_model = is_operation(value, "message") and not frame.knowledge.received
    if isinstance(value, Operation) and is_model and not (is_scattered or frame.effects.changes(target)):
        return _store_message(frame, piece, value, prepare)
    (source,) = frame.operands([value], later=[target])
    prepare(source)
    if isinstance(target, Operation) and is_scattered:
        return _scatter(frame, piece, target, source)
    return _copy(frame, piece, _place(frame, target), source)


def _place(frame: Frame, target: Expr) -> View:
    outer, frame.code.at = frame.code.at, target.at
    found = (
        subscripts.part(frame, target)
        if isinstance(target, Operation) and target.name == "index" and not target.form.rank
        else frame.array(target)
    )
    frame.code.at = outer
    return _writable(found, target)


def _writable(array: Elements, written: Expr) -> View:
    assert isinstance(array, View)
    if array.borrows:
        raise changed_while_borrowed(written.at)
    return array


def _copy(frame: Frame, piece: Store, view: View, source: Value) -> View:
    source = stretching.for_target(frame, source, piece.value, view)
    array = broadcast(frame, source, piece.value, view, form_of(piece.target).axes)
    if view.shape:
        frame.code.take(count_of(view.shape))
    frame.copy(view, array, piece.value.at)
    return view


def _store_message(frame: Frame, piece: Store, message: Operation, prepare: Callable[[None], None]) -> View:
    """Lower `target = self.message(m)`, without a temporary if the target is certain to fit."""
    code = frame.code
    number = code.pin(frame.number(message.operands[0]))
    code.emit(tree.Require(compare("<", number, fact("messages")), "MESSAGE", at=message.at))
    prepare(None)
    view = _place(frame, piece.target)
    is_apart = view.partition == WHOLE or ("node", "w") not in frame.origins(view.roots)
    if (view.shape, view.strides) != ((fact("parameters"),), (ONE,)) or not is_apart:
        return _copy(frame, piece, view, messages.new_message(frame, message, number))
    messages.read_message(frame, message, number, view)
    code.take(view.shape[0])
    return view


def _scatter(frame: Frame, piece: Store, target: Operation, source: Value) -> View:
    """Lower `array[key] = value`. Of several values for one row, the last stays."""
    code = frame.code
    outer, code.at = code.at, target.at
    array, rows = subscripts.rows_of(frame, target)
    view, code.at = _writable(array, target), outer
    like = Elements(element=view.element, shape=(*rows.shape, *view.shape[1:]), bounds=(*rows.bounds, *view.bounds[1:]))
    source = stretching.for_target(frame, source, piece.value, like)
    values = broadcast(frame, source, piece.value, like, target.form.axes)
    code.take(count_of(like.shape))
    values, rows = (
        frame.stored(one, at) if any(frame.overlap(read, view) for read, _ in one.reads) else one
        for one, at in ((values, piece.value.at), (rows, target.operands[1].at))
    )
    with code.each(like.shape) as index:
        code.assign(view.get((code.let(rows.get(index[:1]), "row"), *index[1:])), values.get(index))
    return view


def bound(frame: Frame, piece: Bind, later: Collection[str] | None) -> View:
    """Lower the array of `name = array`. `later` are the variables live afterwards, or None in a comprehension.

    In a loop, `x = x + y` reads the array that the same line stored before, and can overwrite that in place.
    """
    value = piece.value
    if isinstance(value, Operation) and value.name == "store":
        array = frame.array(value.operands[0])
        frame.code.at = value.at
        frame.code.take(count_of(array.shape))
        view = frame.space_for(array, value.at, None if later is None else set(later) - {piece.name})
        frame.copy(view, array, value.at)
    else:
        view = frame.view(frame.array(value), value.at)
    if "#" not in piece.name:
        frame.describe(view, tree.stem(piece.name))
    return view
