"""Lower the methods of a class, statement by statement. A statement without arrays stays as it is."""

from __future__ import annotations

import ast
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from gossamer.rules import tree
from gossamer.rules.arrays import calls, expressions, messages, results, stores
from gossamer.rules.arrays.assigning import NONE, Assigning, assigned_array
from gossamer.rules.arrays.code import RefusedError
from gossamer.rules.arrays.flow import Effects, Liveness
from gossamer.rules.arrays.frame import Frame, Value, as_number, changed_while_borrowed
from gossamer.rules.arrays.growing import GrowingLists
from gossamer.rules.arrays.knowledge import Knowledge, Passed
from gossamer.rules.arrays.memory import Memory
from gossamer.rules.arrays.mixed_types import refuse_mixed_types
from gossamer.rules.arrays.numbers import NOWHERE, ONE, negate
from gossamer.rules.arrays.old_values import OldValues
from gossamer.rules.arrays.sizes import Bound, Size
from gossamer.rules.arrays.values import Root, View
from gossamer.rules.arrays.variables import Targets, joined
from gossamer.rules.errors import RulesError, RulesProblem
from gossamer.rules.irregular import Irregular
from gossamer.rules.operations import BUILT, Bind, Operation, Store, Unpack, is_array, is_operation, needs_lowering
from gossamer.rules.reading.classes import ReadClass
from gossamer.rules.reading.messages import VECTOR, packs_of
from gossamer.rules.tree import Expr, Piece
from gossamer.rules.whole.ranges import Ranges

_PASSES_MAX: Final = 40
_TRIES_MAX: Final = 6
_TRUE: Final = tree.Literal("bool", True, at=NOWHERE)


def lower(read: ReadClass, streamed: Collection[int] = ()) -> ReadClass:
    """Return a class whose methods have only loops over elements. Raises RulesError.

    What `merge` reads depends on what `share` packs. The first try takes a single vector for the model, and guesses
    any other arrays. Each further try takes them to be what the ones before have packed. `streamed` has the `id` of
    each `cumsum` that is computed while it is read.
    """
    refuse_mixed_types(read)
    received = () if read.contents is None or read.contents == VECTOR else messages.guessed(read.contents)
    for tries in range(_TRIES_MAX):
        knowledge = Knowledge(Irregular(read.written), received, streamed)
        lowered = _lowered(read, knowledge)
        packed = tuple(knowledge.packed)
        if tries and packed:
            packed = tuple(map(Passed.joined, received, packed, strict=True))
        is_unbounded = any(one.capacity is None or None in one.bounds for one in packed)  # A later try refuses that.
        if read.contents is None or packed in ((), received or messages.MODEL) or (received and is_unbounded):
            if isinstance(lowered, list):
                raise RulesError(sorted(lowered))
            return replace(lowered, sent=tuple(map(messages.bounds_of, received)))
        received = packed
    pack = next(packs_of(read.written))
    what = "packs arrays that grow with those that the class receives"
    raise RulesError([read.sources[pack.method].problem(pack.verb.at, what, "give them a fixed length")])


def _lowered(read: ReadClass, knowledge: Knowledge) -> ReadClass | list[RulesProblem]:
    """Lower a class until nothing new is learned, or return what is wrong with it."""
    irregular, assigning = knowledge.irregular, Assigning(read.written, knowledge)
    packs_arrays = read.contents is not None and any(pack.verb.arguments[1:] for pack in packs_of(read.written))
    if not (packs_arrays or assigning.passes_arrays or any(map(needs_lowering, read.written))):
        return _with_ranges(read)
    liveness = {method.name: Liveness(method) for method in read.written}
    _refuse_unassigned(read, liveness)
    effects = Effects(read.written)
    for _ in range(_PASSES_MAX):
        assigning.update()
        knowledge.packed.clear()
        memory, methods, problems = Memory(), [], []
        growing: RulesProblem | None = None
        for method in reversed(read.written):  # A helper needs to know what its callers pass.
            source, knowledge.news = read.sources[method.name], None
            frame = Frame(method, source.file, knowledge, memory, effects)
            lowering = _Method(frame, liveness[method.name], OldValues(frame, method, assigning))
            try:
                methods.append(lowering.method(method))
            except RefusedError as error:
                problems.append(source.problem(*error.args))
            if knowledge.news:  # ty: ignore[redundant-condition]
                growing = source.problem(
                    knowledge.news, "an array grows here without a bound", "give it a fixed length"
                )
        if knowledge.correct_guesses() or irregular.has_grown:  # What has been learned is about another layout.
            irregular.has_grown = False
            knowledge.forget()
            return _lowered(read, knowledge)
        if problems:
            return problems
        if growing is None:
            read = _with_ranges(replace(read, methods=tuple(reversed(methods))))
            temporaries, pools = memory.place([method.name for method in read.written], read.ranges)
            lowered = replace(read, temporaries=temporaries, pools=pools)
            return replace(lowered, widths=_widths(read, knowledge), irregular=irregular)
    assert growing
    return [growing]


def _with_ranges(read: ReadClass) -> ReadClass:
    ranges = Ranges(read.methods, read.entries, read.fields, read.tables)
    return replace(read, ranges=ranges, fields=ranges.fields())


def _refuse_unassigned(read: ReadClass, liveness: dict[str, Liveness]) -> None:
    fix = "assign it before the `if` or the loop, with the type that it has here"
    problems = [
        read.sources[method].problem(at, f"`{tree.stem(name)}` is not assigned on every path to this line", fix)
        for method, live in liveness.items()
        for name, at in live.unassigned.items()
    ]
    if problems:
        raise RulesError(sorted(problems))


def _widths(read: ReadClass, knowledge: Knowledge) -> dict[int, Expr]:
    lists = [part for method in read.written for part in tree.inside(method) if is_operation(part, *BUILT)]
    return {id(part): width for part in lists if (width := knowledge.get(("width", id(part))))}


class _Method:
    def __init__(self, frame: Frame, liveness: Liveness, old_values: OldValues) -> None:
        self._frame, self._code, self._liveness, self._old_values = frame, frame.code, liveness, old_values
        frame.lower, frame.lower_statement = self._operand, self._within_expression
        self._assignments: Counter[str] = Counter()
        self._jumps: list[Targets] = []  # for each open loop: where its `break` and `continue` came from

    def method(self, method: tree.Method) -> tree.Method:
        self._lists = GrowingLists(self._frame, method)
        self._assignments.update(name for name, _ in method.arguments)
        for name, kind in method.arguments:
            if kind.endswith("[]") and (bound := self._frame.passed(name).capacity):
                self._code.bounds.note(tree.Length("u32", name, at=NOWHERE), Bound(bound))
        for part in tree.inside(method):
            match part:
                case tree.Assign(target=tree.Local(name=name)) | tree.For(name=name):
                    self._assignments[name] += 1
        # In C, an array is a pointer and a length, whatever its shape.
        arguments = [(name, kind.replace("[][]", "[]")) for name, kind in method.arguments]
        matrices = [name for name, kind in method.arguments if kind.endswith("[][]")]
        arguments += [(length.name, "u32") for name in matrices for length in calls.lengths_of(name)]
        if has_array := method.result.endswith("[]"):
            arguments.append((calls.RESULT, method.result.replace("[][]", "[]")))
        arguments += results.arguments_of(method)
        result = "u32" if has_array else method.result
        return replace(method, result=result, arguments=tuple(arguments), body=self._block(method.body))

    def _operand(self, value: Expr) -> Value:
        return self._old_values.operand(value, expressions.lower(self._frame, value))

    def _block(self, pieces: Sequence[Piece]) -> tuple[Piece, ...]:
        frame, code = self._frame, self._code
        with code.block() as body:
            for piece in pieces:
                code.statement = code.at = piece.at
                code.forget()
                frame.live, frame.called = self._liveness.before[id(piece)], set()
                with frame.scope():
                    self._statement(piece)
        return tuple(body)

    def _statement(self, piece: Piece) -> None:
        code, variables = self._code, self._frame.variables
        match piece:
            case tree.If(test=test, then=then, other=other):
                (condition,), before = self._head(piece, test), variables.targets
                first, after = self._block(then), variables.targets
                variables.targets = before
                code.emit(tree.If(condition, first, self._block(other), at=piece.at))
                variables.targets = joined(after, variables.targets)
            case tree.For(name=name, first=first, end=end, body=body):
                start, stop = self._head(piece, first, end)
                if self._assignments[name] == 1:
                    code.bounds.note(tree.Local("u32", name, at=NOWHERE), code.bounds.counter(start, stop))
                self._enter(piece, code.bounds.passes(start, stop))
                code.emit(tree.For(name, start, stop, self._block(body), at=piece.at))
                self._leave(piece)
            case tree.While():
                self._while(piece)
            case tree.Break() | tree.Continue():
                self._jumps[-1] = joined(self._jumps[-1], variables.targets)
                code.emit(piece)
            case Unpack():
                kept = self._liveness.after[id(piece)].keys() - piece.names
                self._old_values.begin(piece, [piece], kept)
                results.unpack(self._frame, piece)
                self._check_writes(piece, [piece], kept, NONE)
                self._old_values.end(piece, [piece], kept, NONE)
            case _:
                self._simple(piece)

    def _head(self, piece: Piece, *values: Expr) -> list[Expr]:
        """Lower the expressions that a branch or a loop begins with."""
        self._check_writes(piece, values, self._frame.live, frozenset())
        later, found = self._liveness.past_head[id(piece)], [*values]
        if self._old_values.begin(piece, values, later) or any(map(self._needs_lowering, values)):
            found = [as_number(value) for value in self._frame.operands(values)]
        else:
            self._note_calls(*values)
        self._old_values.end(piece, values, later, NONE)
        return found

    def _enter(self, loop: Piece, passes: Size | None) -> None:
        frame = self._frame
        frame.variables.targets = joined(frame.variables.targets, frame.knowledge.get(("loop", id(loop)), {}))
        self._lists.loops.append((id(loop), passes))
        self._jumps.append(frame.variables.targets)

    def _leave(self, loop: Piece) -> None:
        frame = self._frame
        self._lists.loops.pop()
        around = joined(self._jumps.pop(), frame.variables.targets)
        frame.variables.targets = frame.knowledge.learn(("loop", id(loop)), around, joined, loop.at)

    def _while(self, loop: tree.While) -> None:
        code = self._code
        self._enter(loop, None)
        with code.block() as head:
            (test,) = self._head(loop, loop.test)
        body = self._block(loop.body)
        self._leave(loop)
        if head:
            leave = tree.If(negate(test), (tree.Break(at=loop.at),), (), at=loop.at)
            code.emit(tree.Loop(_TRUE, (*head, leave, tree.Take(ONE, at=loop.at), *body), at=loop.at))
        else:
            code.emit(tree.While(test, body, at=loop.at))

    def _simple(self, piece: Piece) -> None:
        frame, later = self._frame, self._liveness.after[id(piece)]
        written: frozenset[Root] = frozenset()
        if isinstance(piece, tree.Assign) and isinstance(piece.target, tree.Element):
            written = frozenset({(piece.target.array.home, piece.target.array.name)})
        kept = set(later) - {piece.name} if isinstance(piece, Bind) else later
        if not (self._old_values.begin(piece, [piece], kept) or self._needs_lowering(piece)):
            self._note_calls(piece)
            self._code.emit(piece)
            self._note_bound(piece)
        elif isinstance(piece, Store):
            self._check_update(piece, piece.target, piece.value)
            target = stores.store(frame, piece, partial(self._old_values.store, piece, later))
            written = NONE if assigned_array(piece) else target.roots
        elif isinstance(piece, Bind):
            frame.variables.bind(piece.name, self._bound(piece, later))
        else:
            self._of_numbers(piece)
        self._check_writes(piece, [piece], kept, written)
        self._old_values.end(piece, [piece], kept, written)

    def _bound(self, piece: Bind, later: Collection[str]) -> View:
        if isinstance(piece.value, Operation) and piece.value.name == "append":
            return self._lists.append(piece, piece.value)
        view = stores.bound(self._frame, piece, later)
        if piece.name in self._lists.names:
            return self._lists.begin(piece, view, is_private=self._frame.is_private(view, 0))
        return view

    def _within_expression(self, piece: Piece) -> None:
        """Lower a statement that gives the variable of a comprehension its value."""
        if isinstance(piece, Bind):
            self._frame.variables.bind(piece.name, stores.bound(self._frame, piece, None))
        else:
            self._of_numbers(piece)

    def _of_numbers(self, piece: Piece) -> None:
        frame, code = self._frame, self._code
        match piece:
            case tree.Assign(target=target, value=value):
                self._check_update(piece, target, value)
                (found,) = frame.operands([value], later=[target])
                lowered = tree.Assign(frame.number(target), as_number(found), at=piece.at)
                code.emit(lowered)
                self._note_bound(lowered)
            case tree.Do(call=tree.Verb(name="pack") as call):
                messages.pack(frame, call, keeps_result=False)
            case tree.Do(call=tree.Verb() | tree.Helper() as call):
                calls.call(frame, call, keeps_result=False)
            case tree.Do(call=call):
                frame.lower(call)
            case tree.Return(value=Expr() as value):
                code.emit(tree.Return(frame.number(value), at=piece.at))

    def _needs_lowering(self, piece: Piece) -> bool:
        packs = (isinstance(part, tree.Verb) and part.name == "pack" for part in tree.inside(piece))
        return needs_lowering(piece) or (bool(self._frame.knowledge.received) and any(packs))

    def _note_calls(self, *pieces: Piece) -> None:
        for part in (part for piece in pieces for part in tree.inside(piece)):
            if isinstance(part, tree.Helper):
                calls.note_plain_call(self._frame, part)
            elif isinstance(part, tree.Verb) and part.name == "pack":
                messages.note_plain_pack(self._frame, part)

    def _note_bound(self, piece: Piece) -> None:
        match piece:
            case tree.Assign(target=tree.Local(type="u32") as local, value=value) if self._assignments[local.name] == 1:
                self._code.bounds.note_value(local, value)

    # --- what could differ from numpy ---------------------------------------------------------------------------------

    def _check_update(self, piece: Piece, target: Expr, value: Expr) -> None:
        """Refuse `a[k] += f()` if f could change k, because the target is computed again after the value."""
        if isinstance(piece.at, ast.AugAssign) and self._frame.effects.changes(value):
            inner = [part for part in tree.inside(target) if part is not target]
            reads = [
                one for one in inner if isinstance(one, tree.Field | tree.Element | Operation) and not is_array(one)
            ]
            if reads or is_operation(target, "gather"):
                raise RefusedError(
                    value.at, "has a side effect that may change its target", "assign it to a name first"
                )

    def _check_writes(
        self, piece: Piece, parts: Sequence[Piece], live: Collection[str], written: frozenset[Root]
    ) -> None:
        """Refuse a change to an array that a live variable has only borrowed."""
        frame = self._frame
        for name, target in frame.variables.targets.items():
            is_needed = bool(target.borrows) and name in live
            if is_needed and (frame.origins(target.borrows) & frame.origins(written) or frame.effects.changes(*parts)):
                raise changed_while_borrowed(piece.at)
