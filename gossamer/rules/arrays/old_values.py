"""Let names keep their values when the array of `self` that they came from is assigned, as they do in Python.

In C, the array stays where it is. So its old values are saved in a temporary just before, and the variables that are
still needed move there. An operand or an argument that outlives an assignment gets a copy of its own. Saving takes no
steps.

Where only a run could tell whether the assignment happens, Python may still have one array where C has two. Such a copy
is *doubtful*, and a change in place that would show the difference is refused.
"""

from __future__ import annotations

import ast
import operator
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from contextlib import nullcontext
from dataclasses import replace

from gossamer.rules import tree
from gossamer.rules.arrays.assigning import NONE, Assigning, Roots, assigned_array, whole_array
from gossamer.rules.arrays.code import RefusedError
from gossamer.rules.arrays.flow import read_by
from gossamer.rules.arrays.frame import Frame, Value
from gossamer.rules.arrays.numbers import compare, is_static, logic
from gossamer.rules.arrays.values import Root, View, whole_view
from gossamer.rules.arrays.variables import Targets, joined
from gossamer.rules.operations import Bind, Comprehension, Operation, Store, form_of, is_array, origin
from gossamer.rules.tree import Expr, Piece


class OldValues:
    """Save old values within one method. Each statement calls `begin` and `end`, and the others in between."""

    def __init__(self, frame: Frame, method: tree.Method, assigning: Assigning) -> None:
        self._frame, self._assigning = frame, assigning
        self._arguments = [name for name, _ in method.arguments]
        self._outlived: dict[int, Roots] = {}  # by an operand's `id`: the arrays that are assigned while it is needed
        self._changed = NONE  # in place, by the statement's helpers
        self._targets: Targets = {}  # before the statement

    def begin(self, piece: Piece, parts: Sequence[Piece], later: Collection[str]) -> bool:
        """Prepare for the calls within the `parts` of a statement. Return whether an operand may need a copy."""
        assigning = self._assigning
        self._outlived, self._changed = {}, assigning.changed(*parts)
        if calls := assigning.calls(*parts):
            assigned = assigning.possibly(calls)
            is_simple = parts[0] is piece and not isinstance(piece.at, ast.AugAssign)
            certain = assigning.certainly(piece) if is_simple else NONE
            self._refuse_lost_update(piece, assigned)
            self._find_operands(parts)
            needed = {*later, *_read_beside(parts, calls).intersection(self._frame.live)}
            self._note_arguments(needed, assigned)
            for array in sorted(assigned):
                if saved := self._save(array, needed, calls[0].at, is_certain=array in certain):
                    self._refuse_changes(calls[0].at, saved | {array})
        self._targets = self._frame.variables.targets
        return bool(self._outlived)

    def operand(self, written: Expr, value: Value) -> Value:
        """Return an operand that was just lowered, or a copy if its array is assigned while it is needed."""
        if not (isinstance(value, View) and (assigned := self._outlived.get(id(written)))):
            return value
        self._note_outliving(value.roots, assigned)
        if not (arrays := value.roots & assigned):
            return value
        _refuse_narrow(written.at, value.element)
        self._refuse_changes(written.at, self._frame.origins(value.roots))
        copy = self._frame.stored(value, written.at)
        self._doubt(copy.roots, arrays)
        return copy

    def store(self, piece: Store, later: Collection[str], source: Value | None) -> None:
        """Prepare for writing an array, after its `source` was lowered. None stands for a new array."""
        self._outlived.pop(id(piece.target), None)  # In `a += x`, the same piece was also an operand.
        if (array := assigned_array(piece)) is None:
            return
        frame, is_certain = self._frame, True
        if isinstance(source, View) and _may_be_whole(source, form_of(piece.target).rank):
            origins = frame.origins(source.roots)
            is_certain = array not in origins | self._originals(origins)
            if not is_certain:
                self._assigning.note_doubt(piece)
            if source.roots == {array} and source.is_contiguous:
                return
        self._note_arguments(later, frozenset({array}))
        saved = self._save(array, later, piece.target.at, is_certain=is_certain)
        frame.variables.renew(array, saved | ({array} if not is_certain else NONE))

    def end(self, piece: Piece, parts: Sequence[Piece], later: Collection[str], written: Roots) -> None:
        """Check and note what a statement has changed in place, of which its target is `written`."""
        frame, targets = self._frame, joined(self._targets, self._frame.variables.targets)
        for verb in (verb for part in parts for verb in tree.inside(part) if isinstance(verb, tree.Verb)):
            written = written.union(*(_roots(one, targets) for one in verb.arguments if is_array(one)))
            written |= {("node", "importance")} if verb.name == "rank" else NONE
        origins = frame.origins(written)
        if self._originals(origins) or self._originals(frame.variables.roots(later)) & (origins | self._changed):
            raise _may_be_shared(parts[0].at)
        passed = frozenset(root for root in written if root[0] == "argument")
        saved = NONE.union(*(frame.knowledge.get(("saved from", root), NONE) for root in origins))
        self._assigning.note_changes(frame.method, piece, written - passed, frame.origins(passed) | saved)

    def _save(self, array: Root, needed: Collection[str], at: ast.AST, *, is_certain: bool) -> Roots:
        """Move the variables that are `needed` from an array to a copy of it, and return where that lies."""
        frame, code, variables = self._frame, self._frame.code, self._frame.variables
        if not (names := sorted(name for name in needed if array in variables.roots([name]))):
            return NONE
        base = replace(frame.knowledge.arrays[array], at=at)
        whole = whole_view(base, (base.length,), (code.bounds.size(base.length),))
        _refuse_narrow(at, whole.element)
        # A single variable lies either in the array or in the copy from an earlier pass of a loop.
        copy = frame.space_for(whole, at, set(frame.live) - set(names) if len(names) == 1 else None)
        frame.describe(copy, f"the old self.{base.name}")
        tests = {name: compare("==", variables.movable(name, at), base) for name in names}
        is_there = any(variables.roots([name]) == {array} for name in names)
        with nullcontext() if is_there else code.when(logic("or", *tests.values())):
            frame.write(copy, whole)
        for name in names:
            with nullcontext() if variables.roots([name]) == {array} else code.when(tests[name]):
                variables.move(name, array, copy)
        for root in copy.roots:  # In Python, the copy is the array that the callers' names have.
            frame.knowledge.learn(("saved from", root), frozenset({array}), operator.or_, at)
        if not is_certain:
            self._doubt(copy.roots, frozenset({array}))
        return copy.roots

    def _find_operands(self, parts: Sequence[Piece]) -> None:
        outlived: defaultdict[int, Roots] = defaultdict(frozenset)
        for piece in (piece for part in parts for piece in tree.inside(part)):
            for operand, assigned in self._operands(piece):
                if isinstance(piece, tree.Element):
                    self._note_outliving(roots := _roots(operand, {}), assigned)
                    if roots & assigned:
                        raise _assigned_meanwhile(piece.at)
                elif assigned:
                    outlived[id(operand)] |= assigned
        self._outlived = dict(outlived)

    def _operands(self, piece: Piece) -> Iterator[tuple[Expr, Roots]]:
        """Yield the arrays that a piece computes, each with what may be assigned before it has used them."""
        assigning, operands = self._assigning, list(tree.parts(piece))
        if isinstance(piece, Comprehension):
            bound = (part.value for part in tree.inside(piece.iteration) if isinstance(part, Bind))
            yield from ((value, assigning.possibly(assigning.calls(piece))) for value in bound)
        elif isinstance(piece, Expr):
            for position, operand in enumerate(operands):
                if isinstance(operand, Expr) and is_array(operand):
                    within = assigning.kept_beyond(piece, position) if isinstance(piece, tree.Helper) else NONE
                    yield operand, within | assigning.possibly(assigning.calls(*operands[position + 1 :]))
        elif isinstance(piece, Store) and is_array(piece.value):
            yield piece.value, assigning.possibly(assigning.calls(piece.target))

    def _note_arguments(self, needed: Collection[str], assigned: Roots) -> None:
        named = {("argument", name) for name in self._arguments if name in needed}
        self._note_outliving(named | self._frame.variables.roots(needed), assigned)

    def _note_outliving(self, roots: Collection[Root], assigned: Roots) -> None:
        frame = self._frame
        for home, name in roots:
            if home == "argument" and (arrays := assigned & frame.passed(name).roots):
                self._assigning.note_outliving(frame.method, self._arguments.index(name), arrays, frame.code.statement)

    def _doubt(self, copies: Roots, arrays: Roots) -> None:
        for copy in copies:
            self._frame.knowledge.learn(("copy of", copy), arrays, operator.or_, self._frame.code.statement)

    def _originals(self, roots: Collection[Root]) -> Roots:
        """Return the arrays of which some of these are doubtful copies."""
        return NONE.union(*(self._frame.knowledge.get(("copy of", root), NONE) for root in roots))

    def _refuse_changes(self, at: ast.AST, arrays: Roots) -> None:
        if arrays & self._changed:
            raise _may_be_shared(at)

    def _refuse_lost_update(self, piece: Piece, assigned: Roots) -> None:
        """Refuse `self.a[k] += f()` if f assigns the array, because Python would then update the old one."""
        is_update = isinstance(piece, Store | tree.Assign) and isinstance(piece.at, ast.AugAssign)
        if is_update and not whole_array(target := next(tree.parts(piece))):
            arrays = (part for part in tree.inside(target) if isinstance(part, tree.Array))
            if any((array.home, array.name) in assigned for array in arrays):
                raise _assigned_meanwhile(piece.at)


def _read_beside(parts: Sequence[Piece], calls: Sequence[Piece]) -> set[str]:
    """Return the variables that a statement may read after one of its calls has begun."""
    pieces = [piece for part in parts for piece in tree.inside(part)]
    is_once = len(calls) == 1 and not any(isinstance(piece, Comprehension) for piece in pieces)
    passed = {id(piece) for piece in tree.inside(calls[0])} if is_once else set()
    named = (piece for piece in pieces if id(piece) not in passed and _is_named(piece))
    return {name for piece in named for name in read_by(piece)}


def _is_named(piece: Piece) -> bool:
    return isinstance(piece, tree.Array) or (isinstance(piece, Operation) and piece.name == "variable")


def _roots(value: Expr, targets: Targets) -> Roots:
    """Return the arrays with a name that an expression may be a view of."""
    match found := origin(value):
        case Operation(name="variable", detail=name) if name in targets:
            return targets[name].roots
        case Operation(name="choice", operands=(_, then, other)):
            return _roots(then, targets) | _roots(other, targets)
    return frozenset(filter(None, [whole_array(found)]))


def _may_be_whole(view: View, rank: int) -> bool:
    return len(view.shape) == rank and (view.is_contiguous or not all(map(is_static, view.strides)))


def _refuse_narrow(at: ast.AST, element: str) -> None:
    if element == "u16":
        what = "an array of u16 is assigned here while its old values are still needed"
        raise RefusedError(at, what, "keep them with .copy(), or declare the array with u32")


def _may_be_shared(at: ast.AST) -> RefusedError:
    what = "changes an array in place while another name may or may not share it, depending on an assignment to it"
    return RefusedError(at, what, "give that name a .copy(), or assign the array in place, as in self.w[:] = ...")


def _assigned_meanwhile(at: ast.AST) -> RefusedError:
    return RefusedError(at, "calls a method that assigns this array", "assign the method's result to a name first")
