"""Give the temporary arrays of a class their places. Those that are never needed together share memory.

Each type of element has a pool of its own, because C does not allow the same memory to be used as two types.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from functools import reduce

from gossamer.rules import tree
from gossamer.rules.arrays.numbers import call
from gossamer.rules.arrays.sizes import Size
from gossamer.rules.tree import Expr
from gossamer.rules.whole.ranges import Ranges


@dataclass
class Request:
    """A temporary array that a method needs."""

    method: str
    element: str
    text: str
    file: str
    line: int
    size: Size = field(default_factory=Size)


class Memory:
    """Collect the temporaries, by name, and which of them are needed at the same time."""

    def __init__(self) -> None:
        self.requests: dict[str, Request] = {}
        self._conflicts: defaultdict[str, set[str]] = defaultdict(set)
        self._calls: list[tuple[str, str, frozenset[str]]] = []

    def add(self, name: str, request: Request, in_use: Iterable[str]) -> None:
        """Add a temporary that is needed while some others are."""
        self.requests[name] = request
        self._separate({name}, in_use)

    def note_call(self, caller: str, callee: str, in_use: Iterable[str]) -> None:
        """Note that some temporaries are needed while a helper runs."""
        self._calls.append((caller, callee, frozenset(in_use)))

    def _separate(self, names: set[str], others: Iterable[str]) -> None:
        for other in others:
            self._conflicts[other] |= names
            for name in names:
                self._conflicts[name].add(other)

    def place(self, methods: Sequence[str], ranges: Ranges | None) -> tuple[dict[str, tree.Temporary], dict[str, Expr]]:
        """Return the temporaries, and the size of each pool. `methods` has callees before their callers."""
        for name, request in self.requests.items():
            if ranges and request.element == "u32" and ranges.storage(("temporary", name)) == "i64":
                request.element = "i64"
        reached: dict[str, set[str]] = {method: set() for method in methods}
        for name, request in self.requests.items():
            reached[request.method].add(name)
        position = {method: number for number, method in enumerate(methods)}
        for caller, callee, in_use in sorted(self._calls, key=lambda call: position[call[0]]):
            reached[caller] |= reached[callee]
            self._separate(reached[callee], in_use)
        spans: dict[str, tuple[Size, Size]] = {}
        for name, request in sorted(self.requests.items(), key=lambda item: -item[1].size.typical):
            conflicts = [other for other in spans if other in self._conflicts[name]]
            taken = [spans[other] for other in conflicts if self.requests[other].element == request.element]
            start = _first_fit(request.size, taken)
            spans[name] = start, start + request.size
        temporaries = {
            name: tree.Temporary(
                one.element, one.size.expression(), spans[name][0].expression(), one.text, one.file, one.line
            )
            for name, one in self.requests.items()
        }
        ends: defaultdict[str, list[Size]] = defaultdict(list)
        for name, (_, end) in spans.items():
            ends[self.requests[name].element].append(end)
        elements = [element for element in ("f32", "u32", "i64", "bool") if element in ends]
        return temporaries, {element: _greatest(ends[element]) for element in elements}


def _first_fit(size: Size, taken: Sequence[tuple[Size, Size]]) -> Size:
    """Return the lowest offset that is free whatever the sizes turn out to be."""
    ends = [end for _, end in taken]
    starts = sorted([Size(), *ends], key=lambda start: start.typical)
    free = (start for start in starts if all(start + size <= first or end <= start for first, end in taken))
    return next(free, reduce(Size.__or__, ends, Size()))


def _greatest(sizes: Sequence[Size]) -> Expr:
    distinct = list(dict.fromkeys(sizes))
    first, *others = [a.expression() for a in distinct if not any(a <= b and a != b for b in distinct)]
    return call("u32", "max", first, *others) if others else first
