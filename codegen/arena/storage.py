"""Decide where every tensor of a program lives: the caller's buffers, flash, or a place in an arena, and for how long.

Tensors that hold the same elements share one storage: what an alias renames, and what a kernel may compute in place.
`codegen.arena.memory` then packs the storages that need room in an arena.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from itertools import accumulate

from gossamer.codegen.arena.buffers import round_up
from gossamer.codegen.arena.memory import Buffer
from gossamer.codegen.ir import Graph, ModelError, Operator, Tensor, Variable
from gossamer.codegen.lower import Alias, Call, Lowered
from gossamer.codegen.lower.scans import Step

_ALIGN = 16


class Region(Enum):
    """Kinds of memory."""

    FLASH = "flash"  # a constant
    INPUT = "input"  # the caller's, read only
    OUTPUT = "output"  # the caller's
    ARENA = "arena"
    PSRAM = "psram"  # the second, slower arena


_ARENAS = (Region.ARENA, Region.PSRAM)


@dataclass(eq=False)
class Storage:
    """Hold one group of tensors, one after the other."""

    region: Region
    number: int = 0  # of the input or output
    offset: int = 0  # in the arena
    size_bytes: int = 0
    first: int = 0  # call that writes it
    last: int = 0  # last call that needs it
    tensors: list[Tensor] = field(default_factory=list)
    persistent: bool = False  # keeps its value between invocations

    @property
    def name(self) -> str:
        """Return the name of the first tensor."""
        return self.tensors[0].name if self.tensors else "scratch"


@dataclass(frozen=True, eq=False)
class Copy:
    """Copy a tensor to an output of the model that has no storage of its own."""

    source: Tensor
    output: int


@dataclass(frozen=True, eq=False)
class Loop:
    """Repeat some calls. What they read and write is alive throughout, but for what is `passing` within one turn."""

    calls: range
    turns: int
    own: frozenset[Tensor]  # the buffers that only these calls use
    passing: frozenset[Tensor]


@dataclass(frozen=True, eq=False)
class Layout:
    """Say where everything is: the storage of each tensor (by identity), and each call's scratch."""

    calls: tuple[Call, ...]
    copies: tuple[Copy, ...]
    storages: tuple[Storage, ...]
    scratch: tuple[Storage | None, ...]  # one a call
    _of: dict[int, Storage]
    kept: tuple[Variable, ...] = ()  # whose new values are to be copied at the end, in this order
    loops: tuple[Loop, ...] = ()
    _begins: Mapping[int, int] = field(default_factory=dict)
    _sources: Mapping[int, Tensor] = field(default_factory=dict)
    _last_uses: Mapping[int, int] = field(default_factory=dict)
    scans: tuple[Loop, ...] = ()  # the loops of recurrent layers; `loops` are those over the rows of images

    def of(self, tensor: Tensor) -> Storage:
        """Return where a tensor lives."""
        return self._of[id(tensor)]

    def has(self, tensor: Tensor) -> bool:
        """Tell whether a tensor lives anywhere: one that a call leaves out does not."""
        return id(tensor) in self._of

    def root(self, tensor: Tensor) -> Tensor:
        """Return the tensor that this one is an alias of, or else itself."""
        return _root(self._sources, tensor)

    def begin(self, tensor: Tensor) -> int:
        """Return where a tensor begins in its storage: at 0, unless a later one overlaps it."""
        return self._begins.get(id(self.root(tensor)), 0)

    def last_use(self, tensor: Tensor) -> int:
        """Return the last call that reads a tensor or an alias of it; one beyond for a result, and -1 for none."""
        return self._last_uses.get(id(self.root(tensor)), -1)

    def span(self, number: int) -> range:
        """Return the calls that run in turns with one, itself included."""
        spans = (loop.calls for loop in (*self.loops, *self.scans))
        return next((calls for calls in spans if number in calls), range(number, number + 1))

    def loads(self, *, with_scratch: bool = True, regions: Collection[Region] = _ARENAS) -> list[int]:
        """Count the bytes that are alive in the arenas at each call."""
        changes = [0] * (len(self.calls) + 2)
        for place in (*self.storages, *(self.scratch if with_scratch else ())):
            if place and place.region in regions:
                changes[place.first] += round_up(place.size_bytes, _ALIGN)
                changes[place.last + 1] -= round_up(place.size_bytes, _ALIGN)
        return list(accumulate(changes))[: len(self.calls)]

    @property
    def in_arena(self) -> list[Storage]:
        """List what needs room in an arena, scratch included, in the order of calls."""
        mine = [*self.storages, *(place for place in self.scratch if place)]
        mine = [place for place in mine if place.region in _ARENAS]
        return sorted(mine, key=lambda place: (place.first, place.last, place.name))

    @property
    def state_bytes(self) -> int:
        """Count the bytes at the start of the arena that must survive between invocations."""
        ends = [place.offset + place.size_bytes for place in self.in_arena if place.persistent]
        return max(ends, default=0)


def lay_out(
    graph: Graph,
    lowered: Sequence[Lowered],
    *,
    keep_all: bool = False,
    overlapped: Collection[Operator] = (),
    loops: Sequence[Loop] = (),
) -> Layout:
    """Group tensors into storages and find when each is needed; offsets are left 0 for the packer.

    With `keep_all` nothing is shared or reused, so that every tensor can be read after the last call. The
    `overlapped` operators write their output over their input, if their call has a lead and the input ends there.
    """
    return _Layouter(graph, lowered, keep_all, overlapped).layout(loops)


def buffers(storages: Sequence[Storage]) -> list[Buffer]:
    """Describe storages to the packer."""
    return [
        Buffer(place.name, place.size_bytes, place.first, place.last, pinned=place.persistent) for place in storages
    ]


def _root(sources: Mapping[int, Tensor], tensor: Tensor) -> Tensor:
    while id(tensor) in sources:
        tensor = sources[id(tensor)]
    return tensor


class _Layouter:
    def __init__(
        self, graph: Graph, lowered: Sequence[Lowered], keep_all: bool, overlapped: Collection[Operator]
    ) -> None:
        self.graph = graph
        self.keep_all = keep_all
        self.overlapped = overlapped
        self.begins: dict[int, int] = {}
        self.calls = [step for step in lowered if isinstance(step, Call)]
        self.of: dict[int, Storage] = {}
        self.storages: list[Storage] = []
        self.copies: list[Copy] = []
        self.source = {id(step.output): step.source for step in lowered if isinstance(step, Alias)}
        self.aliases = [step.output for step in lowered if isinstance(step, Alias)]
        self.last_use = self._last_uses()

    def layout(self, loops: Sequence[Loop]) -> Layout:
        self._fix_ends()
        for number, call in enumerate(self.calls):
            for tensor in call.state:
                self._add(Storage(Region.ARENA, persistent=True, first=0, last=len(self.calls) - 1), tensor)
            for tensor in map(self._root, call.inputs):
                if tensor.data is not None:
                    self._add(Storage(Region.FLASH), tensor)
            for position, tensor in enumerate(call.outputs):
                self._place_output(number, call, tensor, may_take_over=position == 0)
        if self.keep_all:
            for place in self.storages:
                place.first, place.last = 0, len(self.calls)
        scratch = [
            Storage(Region.ARENA, size_bytes=call.scratch_bytes, first=number, last=number)
            if call.scratch_bytes
            else None
            for number, call in enumerate(self.calls)
        ]
        for tensor in dict.fromkeys([*self.graph.tensors(), *self.aliases]):
            root = self._root(tensor)
            if id(root) in self.of and root is not tensor:
                self.of[id(tensor)] = self.of[id(root)]
                self.of[id(root)].tensors.append(tensor)
        scans = tuple(self._scans())
        for loop in (*loops, *scans):
            self._keep_throughout(loop)
        places = tuple(self.calls), tuple(self.copies), tuple(self.storages), tuple(scratch), self.of
        return Layout(*places, tuple(self._kept()), tuple(loops), self.begins, self.source, self.last_use, scans)

    def _scans(self) -> Iterator[Loop]:
        """Find the loops of recurrent layers. Only the sequence, the states and the output outlast a step."""
        first = turns = 0
        for number, call in enumerate(self.calls):
            if isinstance(call, Step) and call.opens:
                first, turns = number, call.opens
            elif isinstance(call, Step) and call.closes:
                inner = [one for one in self.calls[first:number] if not isinstance(one, Step)]
                made = {tensor for one in (self.calls[first], *inner) for tensor in one.outputs}
                own = frozenset({*made, *(tensor for tensor in self.aliases if self._root(tensor) in made)})
                yield Loop(range(first, number + 1), turns, own, passing=own)

    def _keep_throughout(self, loop: Loop) -> None:
        for call in self.calls[loop.calls.start : loop.calls.stop]:
            for tensor in {*call.inputs, *call.outputs} - loop.passing:
                place = self.of[id(self._root(tensor))]
                place.first, place.last = min(place.first, loop.calls[0]), max(place.last, loop.calls[-1])

    def _root(self, tensor: Tensor) -> Tensor:
        return _root(self.source, tensor)

    def _last_uses(self) -> dict[int, int]:
        """Find the last call that reads each root."""
        found: dict[int, int] = {}
        for number, call in enumerate(self.calls):
            for tensor in call.inputs:
                found[id(self._root(tensor))] = number
        for tensor in self.graph.results:  # what is copied at the end
            found[id(self._root(tensor))] = len(self.calls)
        return found

    def _fix_ends(self) -> None:
        """Give the model's inputs and outputs the caller's buffers, or note a copy."""
        for number, tensor in enumerate(self.graph.inputs):
            self._add(Storage(Region.INPUT, number), tensor)
        for variable in self.graph.variables:
            self._add(Storage(Region.ARENA, persistent=True, last=max(0, len(self.calls) - 1)), variable.before)
        for root in map(self._root, self.graph.results):
            if root.data is not None:
                self._add(Storage(Region.FLASH), root)
        for number, tensor in enumerate(self.graph.outputs):
            root = self._root(tensor)
            if id(root) in self.of:
                self.copies.append(Copy(tensor, number))
            else:
                self._add(Storage(Region.OUTPUT, number), root)

    def _place_output(self, number: int, call: Call, tensor: Tensor, may_take_over: bool) -> None:
        if id(tensor) in self.of:  # an output of the model
            self.of[id(tensor)].first = number
            return
        for variable in self.graph.variables:
            if self._root(variable.after) is tensor and self._is_free(
                variable, number, call.in_place if may_take_over else ()
            ):
                self._add(self.of[id(variable.before)], tensor)
                return
        last = max(number, self.last_use.get(id(tensor), number))
        taken = next(self._takeable(number, call, tensor), None) if may_take_over and not self.keep_all else None
        if taken is None and call.operator in self.overlapped:
            taken = self._moved_back(number, call)
        if taken is None:
            self._add(Storage(Region.ARENA, first=number, last=last), tensor)
        else:
            taken.last = last
            self._add(taken, tensor)

    def _is_free(self, variable: Variable, number: int, in_place: Sequence[int]) -> bool:
        """Tell whether only these inputs of a call still need a variable's old value, and nothing new is there."""
        if self.keep_all or len(self.of[id(variable.before)].tensors) > 1:
            return False
        readers = {at for at, tensor in enumerate(self.calls[number].inputs) if self._root(tensor) is variable.before}
        return self.last_use.get(id(variable.before), -1) <= number and readers <= set(in_place)

    def _kept(self) -> Iterator[Variable]:
        """List the variables whose new value is elsewhere, none before another one that takes its old value."""
        place = {id(one): self.of[id(one.before)] for one in self.graph.variables}
        waiting = [one for one in self.graph.variables if self.of[id(self._root(one.after))] is not place[id(one)]]
        while waiting:
            taken = {
                id(one): {self.of[id(self._root(other.after))] for other in waiting if other is not one}
                for one in waiting
            }
            ready = next((one for one in waiting if place[id(one)] not in taken[id(one)]), None)
            if ready is None:
                names = " and ".join(one.name for one in waiting)
                raise ModelError(f"the variables {names} exchange their values", self.graph.name, "compute new ones")
            waiting.remove(ready)
            yield ready

    def _takeable(self, number: int, call: Call, output: Tensor) -> Iterator[Storage]:
        """Find the storages of inputs that end here and are large enough."""
        for position in call.in_place:
            tensor = call.inputs[position]
            place = self.of.get(id(self._root(tensor)))
            if place is None or place.region is not Region.ARENA or place.persistent:
                continue
            if place.last == number and place.size_bytes >= output.bytes:
                yield place

    def _moved_back(self, number: int, call: Call) -> Storage | None:
        """Make room in front of an input that ends here, for the output's lead; return its storage."""
        place = self.of[id(self._root(call.inputs[0]))]
        if call.lead_bytes is None or place.region is not Region.ARENA or place.persistent or place.last != number:
            return None
        place.size_bytes += call.lead_bytes
        for tensor in place.tensors:
            self.begins[id(tensor)] = self.begins.get(id(tensor), 0) + call.lead_bytes
        return place

    def _add(self, place: Storage, tensor: Tensor) -> None:
        if id(tensor) in self.of:
            return
        if not place.tensors:
            self.storages.append(place)
        self.of[id(tensor)] = place
        place.tensors.append(tensor)
        place.size_bytes = max(place.size_bytes, tensor.bytes)
