"""Run the rules of `gist.py` and `policies.py` for the nodes of the numpy engine, one after the other."""

from __future__ import annotations

import sys
from collections.abc import Collection
from dataclasses import replace
from functools import cache, cached_property
from typing import TYPE_CHECKING, Any

import numpy as np

from gossamer.rules.author import Rules, State
from gossamer.rules.irregular import Irregular
from gossamer.rules.layout import arrays, count
from gossamer.rules.python.form import python_form
from gossamer.rules.reading.classes import ReadClass, read_class
from gossamer.spec.units import rank

if TYPE_CHECKING:
    from gossamer.rules.round import Round


def read_policy(cls: type[Rules]) -> ReadClass:
    """Read a built-in policy. Raises RulesError."""
    read = read_class(cls, {}, "policy")
    return replace(read, irregular=Irregular(read.written))


class Nodes:
    """Show a class of rules the nodes of one round. `sent` and `wanted` collect rows of source, destination, part."""

    def __init__(self, cls: type, state: Round) -> None:
        self.state = state
        self.sent: list[tuple[int, int, int]] = []
        self.wanted: list[tuple[int, int, int]] = []
        self.heard: Collection[tuple[int, int, int]] = ()  # of `wanted`
        self.draw, self.choose = cache(state.draw), cache(state.choose)  # for all nodes at once
        self.unlimited = State(0, 0, 0, 0, 0, steps=sys.maxsize)  # Built-in rules have no budget of steps.
        self._read, self._form = _prepared(cls)
        known = {**vars(state.settings), "weighing": state.settings.success, "units": len(state.units.sizes)}
        self._common = {name: one.type(known[name]) for name, one in self._read.fields.items() if one.home == "option"}
        self._common |= {"parameters": np.uint32(len(state.w)), "peers_max": np.uint32(len(state.peers))}
        self._common["sizes"] = state.units.sizes.astype(np.uint32)

    def weighing(self, number: int) -> Any:
        """Return the rules of a node with its facts and options: enough for weights."""
        state, rules = self.state, self._form(self, number)
        vars(rules).update(self._common, success=state.success[number])
        rules.peers, rules.samples = np.uint32(state.degree[number]), np.uint32(state.n_train[number])
        return rules

    def sharing(self, number: int) -> Any:
        """Return the rules of a node with its memory, too."""
        state, rules = self.state, self.weighing(number)
        held = {"w": state.w, "start": state.start, "average": state.average}
        held["reference"] = state.memory.reference
        vars(rules).update({name: array[:, number] for name, array in held.items() if array is not None})
        rules.importance = np.empty(len(state.w), np.float32)
        vars(rules).update({name: array.copy() for name, array in self._scratch.items()})
        return rules

    @cached_property
    def _scratch(self) -> dict[str, np.ndarray]:
        declared = arrays(self._read, "scratch").items()
        return {name: np.zeros(count(self._read.sizes[name], self._common), item.type) for name, item in declared}

    def cut(self, number: int, parts: int) -> tuple[np.ndarray, dict[str, np.ndarray]]:
        """Let a node cut; return each unit's part, -1 for none, and its memory of the round, for `share`."""
        rules = self.sharing(number)
        rules.cut()
        part = np.full(len(rules.order), -1, np.int16)
        for k in range(parts):
            part[rules.order[rules.edge(k) : rules.edge(k + 1)]] = k
        return part, {name: getattr(rules, name) for name in self._scratch}

    def share(self, number: int, cut: dict[str, np.ndarray] | None) -> None:
        """Let a node share; with what `cut` returned, it does not cut again."""
        rules = self.sharing(number)
        if cut is not None:
            vars(rules).update({name: array.copy() for name, array in cut.items()}, cut=lambda: None)
        rules.share()


class _Verbs(Rules):
    """Note who gets which part; the engine packs them. What was packed has its part's number + 1."""

    def __init__(self, nodes: Nodes, number: int) -> None:
        self._nodes, self._number = nodes, number
        self._memory: Any = nodes.state.memory
        self._state = nodes.unlimited

    @property
    def send_counts(self) -> Any:
        return self._memory.send_counts[:, self._number]

    @property
    def cursor(self) -> Any:
        return self._memory.cursor[self._number].astype(np.uint32)

    @cursor.setter
    def cursor(self, value: Any) -> None:
        self._memory.cursor[self._number] = value

    def draw(self, index: Any) -> Any:
        return self._nodes.draw(int(index))[self._number]

    def choose(self, count: Any, *where: Any) -> Any:
        first, out = where
        places = np.flatnonzero(self._nodes.choose(int(count), int(first))[:, self._number])
        out[: len(places)] = places
        return np.uint32(len(places))

    def rank(self) -> None:
        state = self._nodes.state
        self.importance = state.units.importance(self.importance[:, None], state.settings.reduce)[:, 0]
        self.order = rank(self.importance).astype(np.uint32)

    def pack(self, weight: Any, values: Any = None) -> Any:  # ty: ignore[incompatible-method-override]
        return self.pack_part(0, weight)

    def pack_part(self, part: Any, weight: Any, values: Any = None) -> Any:
        return np.uint32(part + 1)

    def pack_units(self, part: Any, first: Any, end: Any, weight: Any, values: Any = None) -> Any:
        return self.pack_part(part, weight)

    def send(self, place: Any, part: Any = None) -> None:
        self._nodes.sent.append((self._number, self._peer(place), int(part) - 1))

    def ask(self, place: Any, part: Any) -> None:
        self._nodes.wanted.append((self._number, self._peer(place), int(part)))

    def asked(self, place: Any, part: Any) -> bool:
        return (self._peer(place), self._number, int(part)) in self._nodes.heard

    def _peer(self, place: Any) -> int:
        return int(self._nodes.state.peers[place, self._number])


@cache
def _prepared(cls: type[Rules]) -> tuple[ReadClass, type[_Verbs]]:
    read = read_policy(cls)
    return read, type(cls.__name__, (_Verbs, python_form(read, counted=False)), {})
