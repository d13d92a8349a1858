"""What reading one expression cannot see: values on every path, the order of calls, and who may do what when."""

from __future__ import annotations

import ast
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final

from gossamer.rules import tree
from gossamer.rules.arrays.calls import RESULT
from gossamer.rules.checking.writes import Writes
from gossamer.rules.errors import RulesError, RulesProblem
from gossamer.rules.reading.classes import ReadClass
from gossamer.rules.table import ENTRIES, PACKS, QUIET, WRITABLE
from gossamer.rules.tree import Expr, Piece

# Not names of the author's: whether `start` and `order` can be read. They share one place in memory.
_START: Final = "self.start"
_ORDER: Final = "self.order"
_WITH_START: Final = ("see_gradient", "see_loss", "share", "merge")
_DRAWING: Final = ("next", "normal")  # they change only the number of the next draw
_CANNOT: Final = {
    "a field": "change fields",
    "set rate": "set the rate",
    "set local_steps": "set local_steps",
    "set samples": "set samples",
    "set w": "change the weights",
}

State = frozenset[str] | None  # what has a value; None: the path ends before


@dataclass
class _Summary:
    """What calling a method means."""

    uses: dict[str, tuple[str, ast.AST]] = field(default_factory=dict)  # the method and place where it does
    needs: set[str] = field(default_factory=set)  # of _START, _ORDER
    ranks: bool = False  # on some path
    ranked: bool = False  # on every path
    draws: bool = False
    changes: bool = False  # more than the number of the next draw


def check(read: ReadClass, one_coding: bool = True) -> None:
    """Raise RulesError with everything that is wrong. `one_coding`: the verbs that it uses say how messages look."""
    checks = _Checks(read)
    for method in read.methods:
        checks.method(method)
    checks.entries(one_coding)
    if checks.problems:
        raise RulesError(sorted(dict.fromkeys(checks.problems)))


class _Checks:
    def __init__(self, read: ReadClass) -> None:
        self.problems: list[RulesProblem] = []
        self._read = read
        self._summaries: dict[str, _Summary] = {}
        self._writes = Writes(read.methods)
        self._logit_write: tuple[tree.Method, ast.AST] | None = None  # the first one to `logit_gradient`
        self.called = read.entries  # by the node
        self._reads_validated = any(_is_validated(piece) for method in read.methods for piece in tree.inside(method))

    def method(self, method: tree.Method) -> None:
        summary = self._summaries[method.name] = _Summary()
        for piece in tree.inside(method):
            self._note_uses(method, summary, piece)
        for piece in tree.inside(method):
            self._order(method, piece)
        _Paths(self, method, summary).run()

    def wrong(self, method: tree.Method, at: ast.AST, what: str, mend: str) -> None:
        self.problems.append(self._read.sources[method.name].problem(at, what, mend))

    def summary(self, name: str) -> _Summary:
        return self._summaries[name]

    # --- who may do what ----------------------------------------------------------------------------------------------

    def _note_uses(self, method: tree.Method, summary: _Summary, piece: Piece) -> None:
        def use(name: str) -> None:
            summary.uses.setdefault(name, (method.name, piece.at))

        is_fill = isinstance(piece, tree.Verb) and piece.name == "common_draw"
        for array in self._writes.by(piece):
            if array.home in ("option", "table") or (array.home == "node" and array.name not in WRITABLE):
                is_written = isinstance(piece, tree.Assign) and not isinstance(piece.target, tree.Item)
                at = piece.target.at if isinstance(piece, tree.Assign) and is_written else array.at
                name = array.name if array.home == "table" else f"self.{array.name}"
                self.wrong(method, at, f"{name} is read-only", "write to a .copy() of it, or to a scratch array")
            elif (array.home, array.name) == ("node", "w"):
                use("set w")
            elif (array.home, array.name) == ("node", "logit_gradient"):
                self._logit_write = self._logit_write or (method, array.at)
            elif array.home in ("kept", "scratch") and (is_fill or not isinstance(piece, tree.Verb)):
                use("a field")
        match piece:
            case tree.Verb(name="array_length"):  # The `message` that follows it counts.
                pass
            case tree.Verb(name=name):
                use(name)
                summary.draws |= name in (*_DRAWING, "choose")
                summary.changes |= not _is_quiet(piece) and name not in (*_DRAWING, "message")
            case tree.Fact(name="messages" | "validated_success" as name):
                use(name)
            case tree.Helper(name=name, arguments=arguments):
                called = self._summaries[name]
                for given in (root for one in arguments if isinstance(one, tree.Array) for root in tree.roots(one)):
                    if called.ranks and given.home == "node" and given.name in ("start", "order"):
                        what = f"is overwritten by the rank() in `{name}`"
                        self.wrong(method, given.at, what, "call rank() outside that method")
                summary.uses = {**called.uses, **summary.uses}
                summary.draws |= called.draws
                summary.changes |= called.changes
            case tree.Array(home="node", name=name):
                use(name)
            case tree.Assign(target=tree.Fact(name=name)):
                use(f"set {name}")
                summary.changes = True
            case tree.Assign(target=tree.Field()):
                use("a field")
                summary.changes = True
            case tree.Assign(target=tree.Element(array=array)):
                summary.changes |= not all(map(_is_temporary, tree.roots(array)))

    def entries(self, one_coding: bool) -> None:
        for name in self._read.entries:
            for use, (where, at) in self._summaries[name].uses.items():
                if use not in ENTRIES[name].may:
                    others = [other for other, entry in ENTRIES.items() if use in entry.may]
                    able = " and ".join(filter(None, (", ".join(others[:-1]), others[-1])))
                    what = _CANNOT.get(use, f"use `{use}`")
                    self.wrong(self._method(where), at, f"{name} cannot {what}", f"{able} can")
                elif use == "set w" and self._read.role == "schedule":
                    what = "a schedule cannot change the weights"
                    self.wrong(self._method(where), at, what, "name the class in [policy]")
            self._validates_first(name)
        uses = {use: place for summary in self._summaries.values() for use, place in summary.uses.items()}
        if "rank" in uses and "merge" in self.called and "start" in self._summaries["merge"].uses:
            where, at = self._summaries["merge"].uses["start"]
            what = "`start` is not available in merge, because rank() has overwritten it with its order"
            self.wrong(self._method(where), at, what, "copy it to a scratch array first")
        if self._logit_write and "backward" not in uses:
            what = "has no effect on `gradient`, because the class never calls backward()"
            self.wrong(*self._logit_write, what, "call self.backward() after changing it")
        self._not_both(
            uses, _DRAWING, ("draw",), "two draws with the same number give the same value; number all draws, or none"
        )
        if one_coding:
            mend = "pack_units(0, 0, self.parameters, weight) packs all after rank()"
            self._not_both(uses, ("pack_units",), ("pack", "pack_part"), mend)
        reached = {use: place for name in self._read.entries for use, place in self._summaries[name].uses.items()}
        if "send" in reached and not self.problems and reached.keys().isdisjoint(PACKS):
            where, at = reached["send"]
            self.wrong(self._method(where), at, "sends, but nothing is ever packed", "call self.pack(weight) first")

    def _validates_first(self, entry: str) -> None:
        uses = self._summaries[entry].uses
        if "validated_success" in uses and "validate" in ENTRIES[entry].may and "validate" not in uses:
            where, at = uses["validated_success"]
            what = f"is always 0, because {entry} does not call validate()"
            self.wrong(self._method(where), at, what, "call it first, or keep the value in a field")

    def _method(self, name: str) -> tree.Method:
        return next(method for method in self._read.methods if method.name == name)

    def _not_both(
        self, uses: dict[str, tuple[str, ast.AST]], one: Sequence[str], others: Sequence[str], mend: str
    ) -> None:
        first = next((name for name in one if name in uses), None)
        second = next((name for name in others if name in uses), None)
        if first and second:
            where, at = uses[second]
            self.wrong(self._method(where), at, f"the class uses both `{first}` and `{second}`", mend)

    # --- the order of calls -------------------------------------------------------------------------------------------

    def _order(self, method: tree.Method, piece: Piece) -> None:
        """C leaves open which operand comes first: so what changes something stands alone in its statement."""
        alone: list[Expr] = []
        target: list[Expr] = []
        match piece:
            case tree.Assign(target=place, value=value):
                alone, target = [value], [place]
            case tree.Do(call=value) | tree.Return(value=Expr() as value):
                alone = [value]
            case tree.If(test=value) | tree.While(test=value):
                alone = [value]
            case tree.For(first=first, end=end):
                alone = [first, end]
        for call in (call for place in target for call in self._loud(place)):
            self.wrong(method, call.at, "has a side effect inside an index", "assign it to a name first")
        for value in alone:
            inner = [call for call in self._loud(value) if call is not value]
            changing = [call for call in inner if self._changes(call, value)]
            for call in changing:
                self.wrong(
                    method, call.at, "has a side effect in the middle of an expression", "assign it to a name first"
                )
            if not changing and len(inner) > 1:
                self.wrong(
                    method,
                    inner[1].at,
                    "draws or packs twice in one expression",
                    "assign the first one to a name on an earlier line",
                )

    def _loud(self, value: Expr) -> Iterator[Expr]:
        for piece in tree.inside(value):
            match piece:
                case tree.Verb() if not _is_quiet(piece):
                    yield piece
                case tree.Helper(name=name) if self._summaries[name].draws or self._summaries[name].changes:
                    yield piece

    def _changes(self, call: Expr, whole: Expr) -> bool:
        """Tell whether the rest of an expression could notice that a call within it came first."""
        match call:
            case tree.Helper(name=name):
                return self._summaries[name].changes
            case tree.Verb(name="read" | "pack" | "pack_part" | "pack_units", arguments=(*_, tree.Array() as out)) if (
                _is_seen(out, call, whole)
            ):
                return True
            case tree.Verb(name="pack_units"):  # sorts a stretch of `order`
                reads = [
                    piece for piece in tree.inside(whole) if isinstance(piece, tree.Array) and piece.name == "order"
                ]
                return any(piece not in tree.inside(call) for piece in reads)
            case tree.Verb(name="validate") if self._reads_validated:
                return any(_is_validated(piece) or isinstance(piece, tree.Helper) for piece in tree.inside(whole))
            case tree.Verb(name=name):
                return name not in (*_DRAWING, "pack", "pack_part", "read", "validate")
        return False


def _is_quiet(verb: tree.Verb) -> bool:
    if verb.name == "common_draw":
        return not any(isinstance(one, tree.Array) for one in verb.arguments)
    return verb.name in QUIET


def _is_temporary(array: tree.Array) -> bool:
    """Tell whether an array is a temporary, also one that a caller passes for a result."""
    return array.home == "temporary" or (array.home == "argument" and array.name.startswith(RESULT))


def _is_validated(piece: Piece) -> bool:
    return isinstance(piece, tree.Fact) and piece.name == "validated_success"


def _is_seen(array: tree.Array, call: Expr, whole: Expr) -> bool:
    """Tell whether an expression may read an array outside a call within it; an argument can be any array."""
    within = {id(piece) for piece in tree.inside(call)}
    for piece in tree.inside(whole):
        if id(piece) in within:
            continue
        if isinstance(piece, tree.Helper):
            return True
        if isinstance(piece, tree.Array) and (piece.name == array.name or "argument" in (piece.home, array.home)):
            return True
    return False


class _Paths:
    """Follow every path through a method."""

    def __init__(self, checks: _Checks, method: tree.Method, summary: _Summary) -> None:
        self._checks, self._method, self._summary = checks, method, summary
        self._breaks: list[list[State]] = []
        self._continues: list[list[State]] = []
        self._ends: list[State] = []
        self._quiet = 0
        self._is_entry = method.name in checks.called

    def run(self) -> None:
        entry = self._is_entry
        known = {name for name, _ in self._method.arguments}
        if not entry or self._method.name in _WITH_START:
            known.add(_START)  # a helper's callers see to it
        if not entry:
            known.add(f"{_ORDER}?")
        end = self._block(self._method.body, frozenset(known))
        if end is not None and self._method.result != "none":
            mend = f"end it with a return of type {self._method.result}"
            name = getattr(self._method.at, "name", self._method.name)  # as the author wrote it
            self._wrong(self._method.at, f"`{name}` can end without a value", mend)
        self._summary.ranked = _ORDER in (_join([end, *self._ends]) or ())

    def _wrong(self, at: ast.AST, what: str, mend: str) -> None:
        if not self._quiet:
            self._checks.wrong(self._method, at, what, mend)

    def _block(self, pieces: Sequence[Piece], state: State) -> State:
        for piece in pieces:
            if state is None:
                return None  # nothing comes here
            state = self._statement(piece, state)
        return state

    def _statement(self, piece: Piece, state: frozenset[str]) -> State:
        match piece:
            case tree.Assign(target=target, value=value):
                state = self._see(value, state)
                if isinstance(target, tree.Local):
                    return state | {target.name}
                return self._see(target, state)
            case tree.Do(call=call):
                return self._see(call, state)
            case tree.If(test=test, then=then, other=other):
                state = self._see(test, state)
                return _join([self._block(then, state), self._block(other, state)])
            case tree.While(test=test, body=body):
                endless = isinstance(test, tree.Literal) and test.value is True
                return self._loop(test, body, state, None, endless)
            case tree.For(name=name, first=first, end=end, body=body):
                state = self._see(end, self._see(first, state))
                return self._loop(None, body, state, name, False)
            case tree.Return(value=value):
                self._ends.append(self._see(value, state) if value else state)
            case tree.Break():
                self._breaks[-1].append(state)
            case tree.Continue():
                self._continues[-1].append(state)
            case tree.Require() | tree.Take() | tree.Point() | tree.Sort():
                return self._see(piece, state)
        return None

    def _loop(
        self, test: Expr | None, body: Sequence[Piece], state: frozenset[str], name: str | None, endless: bool
    ) -> State:
        # The first time only to learn what the body takes away: that is missing when it comes around.
        self._quiet += 1
        around, breaks = self._around(test, body, state, name)
        self._quiet -= 1
        head = _join([state, around]) or frozenset()
        # Only `start` can be taken away, and only once: so quiet passes do not double with each level of loops.
        if head != state or not self._quiet:
            _, breaks = self._around(test, body, head, name)
        return _join([None if endless else head, *breaks])

    def _around(
        self, test: Expr | None, body: Sequence[Piece], head: frozenset[str], name: str | None
    ) -> tuple[State, list[State]]:
        self._breaks.append([])
        self._continues.append([])
        start = self._see(test, head) if test else head
        end = self._block(body, start | {name} if name else start)
        return _join([end, *self._continues.pop()]), self._breaks.pop()

    def _see(self, value: Piece, state: frozenset[str]) -> frozenset[str]:
        """Check what an expression reads; return what has a value after it."""
        for piece in tree.inside(value):
            match piece:
                case tree.Local(name=name) if name not in state:
                    what = f"`{tree.stem(name)}` is not assigned on every path to this line"
                    self._wrong(piece.at, what, "assign it before the `if` or the loop")
                case tree.Array(home="node", name="start"):
                    self._need(_START, piece.at, state, "start")
                case tree.Array(home="node", name="order") | tree.Verb(name="pack_units"):
                    self._need(_ORDER, piece.at, state, "pack_units" if isinstance(piece, tree.Verb) else "order")
                case tree.Helper(name=name):
                    called = self._checks.summary(name)
                    for need in sorted(called.needs):
                        self._need(need, piece.at, state, name)
                    if called.ranks:
                        self._summary.ranks = True
                        state -= {_START}
                    if called.ranked:
                        state |= {_ORDER}
                case tree.Verb(name="rank"):
                    self._summary.ranks = True
                    state = state - {_START} | {_ORDER}
        return state

    def _need(self, what: str, at: ast.AST, state: frozenset[str], name: str) -> None:
        if what == _ORDER and what not in state:
            if f"{_ORDER}?" in state:
                self._summary.needs.add(_ORDER)
            elif self._method.name == "share" or not self._is_entry:
                self._wrong(
                    at, f"`{name}` needs the order that rank() computes", "call self.rank() first, on every path"
                )
        elif what == _START and what not in state:
            if self._method.name in _WITH_START or not self._is_entry:
                what = "" if name == "start" else f"`{name}` needs `start`, and "
                mend = "read it earlier, or copy what you need"
                self._wrong(
                    at, f"{what}`start` is no longer available, because rank() has overwritten it with its order", mend
                )
        elif what == _START:
            self._summary.needs.add(_START)


def _join(states: Sequence[State]) -> State:
    """Return what has a value whichever way was taken."""
    known = [state for state in states if state is not None]
    return frozenset.intersection(*known) if known else None
