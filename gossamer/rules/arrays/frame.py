"""The state in which one method is lowered, and the steps that all operations share: allocating and copying."""

from __future__ import annotations

import ast
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace

from gossamer.rules import tree
from gossamer.rules.arrays.code import Code, RefusedError
from gossamer.rules.arrays.flow import Effects, needs_statements
from gossamer.rules.arrays.knowledge import NOTHING_PASSED, Knowledge, Passed
from gossamer.rules.arrays.memory import Memory, Request
from gossamer.rules.arrays.numbers import NOWHERE, compare, count_of, logic
from gossamer.rules.arrays.sizes import Size
from gossamer.rules.arrays.values import Elements, Lazy, Root, View, whole_view
from gossamer.rules.arrays.variables import ArrayVariables
from gossamer.rules.tree import Expr, Piece

Value = Expr | Elements


class Frame:
    """Lower the expressions of one method. `lower` and `lower_statement` are set by the modules that do so."""

    lower: Callable[[Expr], Value]
    lower_statement: Callable[[Piece], None]

    def __init__(self, method: tree.Method, file: str, knowledge: Knowledge, memory: Memory, effects: Effects) -> None:
        self.method, self.knowledge, self.effects = method.name, knowledge, effects
        self.code = Code()
        self.variables = ArrayVariables(method.name, self.code, knowledge)
        self.live: Collection[str] = ()  # the variables that this statement or a later one reads
        self.held: list[str] = []  # the temporaries that the statement still needs
        self.called: set[int] = set()  # the calls that the statement has made, by `id`
        self.counts: dict[int, Expr] = {}  # the number of items in each list that has been lowered, by its `id`
        self.postponed: dict[int, list[tree.Sort]] = {}  # by an operation's `id`: sorts that wait for their subscripts
        self._written = method
        self._arguments = [name for name, _ in method.arguments]
        self._file, self._memory = file, memory
        self._requests: Counter[tuple[int, str, str]] = Counter()

    # --- operands -----------------------------------------------------------------------------------------------------

    def operands(self, values: Sequence[Expr], later: Sequence[Expr] = ()) -> list[Value]:
        """Lower expressions from left to right. Each keeps its value while the rest and `later` are computed."""
        found = []
        for position, value in enumerate(values):
            lowered, rest = self.lower(value), (*values[position + 1 :], *later)
            if isinstance(lowered, Expr):
                lowered = self.code.pin(lowered) if needs_statements(*rest) else lowered
            elif lowered.borrows and self.effects.changes(*rest):
                raise changed_while_borrowed(value.at)
            elif isinstance(lowered, Lazy) and self.effects.changes(*rest):
                lowered = self.stored(lowered, value.at)
            found.append(lowered)
        return found

    def number(self, value: Expr) -> Expr:
        """Lower a single value."""
        return as_number(self.lower(value))

    def array(self, value: Expr) -> Elements:
        """Lower an array."""
        return as_array(self.lower(value))

    # --- temporaries --------------------------------------------------------------------------------------------------

    @contextmanager
    def scope(self) -> Iterator[None]:
        """Release the temporaries that are allocated within."""
        count = len(self.held)
        yield
        del self.held[count:]

    def in_use(self) -> set[str]:
        """Return the temporaries whose contents are needed now."""
        return {*self.held, *(name for home, name in self.variables.roots(self.live) if home == "temporary")}

    def note_call(self, callee: str) -> None:
        """Keep a helper's temporaries apart from those in use."""
        self._memory.note_call(self.method, callee, self.in_use())

    def name_for(self, at: ast.AST, element: str, stem: str) -> str:
        """Return a new name for something that a piece of text needs, the same in each pass over the class."""
        self._requests[id(at), element, stem] += 1
        key = self.method, id(at), element, stem, self._requests[id(at), element, stem]
        return self.knowledge.names.setdefault(key, f"{stem}{len(self.knowledge.names) + 1}")

    def allocate(self, at: ast.AST, element: str, holders: Collection[str] | None = None) -> tree.Array:
        """Return a temporary for the value of some text. `resize` gives it a size.

        A line in a loop gets the same temporary in each pass, unless some of the variables `holders` may still refer to
        it. Then the line has one more for each of those, and picks one that is free. The default is all live variables.
        """
        element, first = "u32" if element == "u16" else element, self.name_for(at, element, "temporary")
        holding = [
            holder
            for holder in sorted(self.live if holders is None else holders)
            if any(
                name.partition("_")[0] == first for home, name in self.variables.roots([holder]) if home == "temporary"
            )
        ]
        arrays = [
            self._temporary(first + f"_{number}" * (number > 0), at, element) for number in range(len(holding) + 1)
        ]
        if not holding:
            self.variables.renew(("temporary", first))
            return arrays[0]
        pointer = tree.Pointer(f"{element}[]", "variable", f"free#{first}", arrays[0].length, tuple(arrays), at=at)
        self.code.emit(tree.Point(pointer.name, arrays[0], at=self.code.statement))
        for other in arrays[1:]:
            taken = [compare("==", pointer, self.variables.read(holder, at).base) for holder in holding]
            with self.code.when(logic("or", *taken)):
                self.code.emit(tree.Point(pointer.name, other, at=self.code.statement))
        return pointer

    def _temporary(self, name: str, at: ast.AST, element: str) -> tree.Array:
        request = Request(self.method, element, ast.unparse(at), self._file, getattr(at, "lineno", 0))
        self._memory.add(name, request, self.in_use() - {name})
        self.held.append(name)
        array = tree.Array(f"{element}[]", "temporary", name, tree.Capacity("u32", name, at=NOWHERE), at=at)
        return self.knowledge.arrays.setdefault(("temporary", name), array)

    def resize(self, temporary: tree.Array, size: Size | None) -> None:
        """Give a temporary room for so many elements."""
        if size is None:
            what = "has a length without a bound that is known before the run"
            raise RefusedError(temporary.at, what, _how_to_bound(self._written, temporary.at))
        for array in tree.roots(temporary):
            self._memory.requests[array.name].size = size

    def describe(self, view: View, text: str) -> None:
        """Name the temporaries of this statement after the variable that holds them."""
        for name in {name for home, name in view.roots if home == "temporary"}.intersection(self.held):
            self._memory.requests[name].text = text

    def space_for(self, array: Elements, at: ast.AST, holders: Collection[str] | None = None) -> View:
        """Return a new temporary with the shape of an array."""
        temporary = self.allocate(at, array.element, holders)
        self.resize(temporary, array.size)
        if not all(map(self.code.bounds.is_safe, array.shape)):  # This fails only if a bound is wrong.
            self.code.require(compare("<=", count_of(array.shape), temporary.length), "INDEX")
        return replace(whole_view(temporary, array.shape, array.bounds), capacity=array.size, borrows=array.borrows)

    def stored(self, array: Elements, at: ast.AST) -> View:
        """Return a copy of an array in a new temporary."""
        self.write(target := self.space_for(array, at), array)
        return target

    def view(self, array: Elements, at: ast.AST) -> View:
        """Return an array in memory."""
        return array if isinstance(array, View) else self.stored(array, at)

    def owns(self, root: Root) -> bool:
        """Tell whether an array is a temporary of this method."""
        request = self._memory.requests.get(root[1]) if root[0] == "temporary" else None
        return request is not None and request.method == self.method

    def is_private(self, array: Elements, since: int) -> bool:
        """Tell whether an array lies in a temporary that was allocated after `held` had so many."""
        own = {("temporary", name) for name in self.held[since:]}
        return isinstance(array, View) and array.roots <= own

    # --- copies -------------------------------------------------------------------------------------------------------

    def write(self, target: View, source: Elements) -> None:
        """Copy an array into one of the same shape that it does not overlap."""
        with self.code.each(target.shape) as index:
            self.code.assign(target.get(index), source.get(index))

    def copy(self, target: View, source: Elements, at: ast.AST) -> None:
        """Copy an array into one of the same shape, through a temporary if a write could change a later read."""
        clashes = (
            self.overlap(view, target) and not (aligned and view.is_same(target)) for view, aligned in source.reads
        )
        self.write(target, self.stored(source, at) if any(clashes) else source)

    def overlap(self, a: View, b: View) -> bool:
        """Tell whether two views may lie in the same array."""
        return not self.origins(a.roots).isdisjoint(self.origins(b.roots))

    def origins(self, roots: Collection[Root]) -> frozenset[Root]:
        """Return arrays with each argument replaced by what the callers pass."""
        passed = (self.passed(name).roots if home == "argument" else {(home, name)} for home, name in roots)
        return frozenset().union(*passed)

    def passed(self, argument: str) -> Passed:
        """Return what is known of an argument that is an array."""
        found: Passed = self.knowledge.get(("argument", self.method, self._arguments.index(argument)), NOTHING_PASSED)
        return found


def as_number(value: Value) -> Expr:
    """Return a value that the types show to be a single one."""
    assert isinstance(value, Expr)
    return value


def as_array(value: Value) -> Elements:
    """Return a value that the types show to be an array."""
    assert isinstance(value, Elements)
    return value


def _how_to_bound(method: tree.Method, at: ast.AST) -> str:
    """Say how to bound a length. Only a variable that is assigned once takes the bound of its value."""
    counts = Counter(name for name, kind in method.arguments if kind not in ("f32", "bool") and "[" not in kind)
    arguments = set(counts)
    for piece in tree.inside(method):
        match piece:
            case tree.Assign(target=tree.Local(name=name, type=kind)) if kind not in ("f32", "bool"):
                counts[name] += 1
    mentioned = {n.id for n in ast.walk(at) if isinstance(n, ast.Name)}
    for version, count in counts.items():
        if (name := tree.stem(version)) in mentioned and (count > 1 or version in arguments):
            why = "is assigned more than once" if count > 1 else "is an argument"
            return f"`{name}` {why}, so write min({name}, self.parameters) in this line, or under a new name"
    return "limit it with min(..., self.parameters), or take a slice of a longer array"


def changed_while_borrowed(at: ast.AST) -> RefusedError:
    """Refuse a write that Python would also show through what is a copy here."""
    what = "an array changes here while a list, a helper's result or a reshaped matrix shares its elements"
    return RefusedError(at, what, "make that an array of its own first, with np.array(...)")
