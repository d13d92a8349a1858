"""Run rules as Python for one node: what the numpy engine holds."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.rules.author import Engine, Packed, Rules, State, begin_steps, settled
from gossamer.rules.bindings import WITH_HOME, return_home
from gossamer.rules.declare import Declared, Fields
from gossamer.rules.draft_messages import Encoder
from gossamer.rules.errors import RulesFaultError
from gossamer.rules.kept_fields import as_seen
from gossamer.rules.layout import arrays, by_peers, count, has_places, metrics, singles
from gossamer.rules.reading.classes import ReadClass, has_own
from gossamer.rules.table import ARRAYS, FACTS, YIELDING
from gossamer.spec.topology import source_at


class Node:
    """One node that runs its rules as Python. The engine supplies its data and carries out its decisions."""

    def __init__(
        self,
        form: type[Rules],
        read: ReadClass,
        options: Mapping[str, Any],
        facts: Mapping[str, int],
        state: State,
        blamed: Mapping[str, str] | None = None,
        needs: Mapping[str, bool] | None = None,
    ) -> None:
        needs = needs or {}
        self._meets_sources = needs.get("needs_senders", False) or "heard" in read.entries
        self._by_places = [name for name, size in read.sizes.items() if has_places(size)]
        state.places = np.uint32(facts["peers_max"])
        state.has_zero_gaps = needs["has_zero_gaps"] if needs.get("fills_gaps") else None
        self._read, self._state, self._blamed = read, state, blamed or {}
        self._hidden = {name for name in YIELDING if has_own(read.cls, name)}
        self._budget = 0
        self._files = frozenset(author.file for author in read.authors.values())
        self._known = {**facts, **{name: value for name, value in options.items() if not isinstance(value, tuple)}}
        self._rules = form()
        self._rules._state = state
        self.begin(**facts)
        for name, value in options.items():
            kind = read.fields[name].type
            setattr(self._rules, name, np.array(value, np.uint32) if isinstance(value, tuple) else kind(value))
        self._renew([*singles(read, "kept"), *arrays(read, "kept")])
        self.new_round()

    def begin(self, **facts: Any) -> None:
        """Update the values that the rules read, and the node's arrays, such as `w` and `start` [P]."""
        for name, value in facts.items():
            if name not in self._hidden:
                setattr(self._rules, name, value if name in ARRAYS else _TYPES[FACTS[name]](value))
                if name in WITH_HOME:
                    self._state.homes[name] = value

    def connect(self, engine: Engine, peer_ids: Sequence[int], encoder: Encoder | None = None) -> None:
        """Set the node's peers, and what processes samples and messages for its rules. A draft needs an `encoder`."""
        self._state.engine, self._state.peer_ids, self._state.encoder = engine, peer_ids, encoder

    def new_round(self) -> None:
        """Reset the state of the current round."""
        self._renew([*singles(self._read, "scratch"), *arrays(self._read, "scratch")])
        state = self._state
        state.next, state.holds = 0, False
        state.packed, state.sent, state.asked_for, state.requests = [], [], [], frozenset()

    def forget_peers(self) -> None:
        """Reset the arrays that are sized by peers, after the list of peers has changed."""
        self._renew(by_peers(self._read))

    def call(self, name: str, *values: Any) -> Any:
        """Call a method that the class defines, such as `share`, and return its float result, if any.

        `merge` takes the list of waiting messages. Raises RulesFaultError, with the file and the line.
        """
        self._state.waiting = ()
        if self._by_places:
            self._fit(self._places(int(self._rules.peers), self._state.peer_ids))
        if name == "merge":
            self._state.waiting, values = values[0], ()
            self.begin(messages=len(self._state.waiting))
        begin_steps(self._rules)
        self._budget = self._state.steps
        blamed = self._blamed.get(name)
        was_finite = blamed is not None and all(np.isfinite(array).all() for array in self._guarded(name))
        if name == "answer":
            self._state.holds = False
        if name == "share":
            self._rules.importance = np.zeros(int(self._rules.parameters), np.float32)
        kinds = _ARGUMENT_TYPES.get(name, ())
        try:
            with np.errstate(all="ignore"):
                result = getattr(self._rules, name)(*(kind(value) for kind, value in zip(kinds, values, strict=True)))
        except RulesFaultError as fault:
            raise RulesFaultError(fault.name, fault.where or self._line_of(fault)) from fault
        except IndexError as error:
            raise RulesFaultError("INDEX", self._line_of(error)) from error
        return_home(self._rules, self._state.homes)
        if was_finite and name == "see_gradient":  # an overflow there is left to the check for divergence
            if any(np.isnan(array).any() for array in self._guarded(name)):
                raise RulesFaultError("GRADIENT", blamed)
        elif was_finite and not np.isfinite(self._rules.w).all():
            raise RulesFaultError("WEIGHT", blamed)
        if name == "begin_round" and (self.chosen_steps or 0) > self._state.local_steps_max:
            raise RulesFaultError("LOCAL_STEPS", self._state.sets_steps_at)
        return None if result is None else settled(result)

    def _places(self, peers: int, peer_ids: Sequence[int]) -> int:
        """Return the size "peers". It includes the nodes that only send to this one if the class gets their places."""
        places = peers
        while self._meets_sources and source_at(peer_ids, places) is not None:
            places += 1
        return places

    def _fit(self, places: int) -> None:
        """Resize the arrays that are sized by peers. As in C, they are the beginning of memory for `peers_max`."""
        if places == self._state.places:
            return
        self._state.places = np.uint32(places)
        old = {name: getattr(self._rules, name).ravel() for name in self._by_places}
        self._renew(old)
        for name, values in old.items():
            new = getattr(self._rules, name).reshape(-1)
            new[: len(values)] = values[: len(new)]

    def _guarded(self, entry: str) -> list[NDArray[np.float32]]:
        """Return the arrays in which an entry must not leave NaN."""
        return [self._rules.w, self._rules.gradient] if entry == "see_gradient" else [self._rules.w]

    @property
    def round(self) -> int:
        """The current round."""
        return int(self._rules.round)

    @property
    def rate(self) -> np.float32:
        """The learning rate, as last set by the rules."""
        return settled(self._rules.rate)

    @property
    def chosen_steps(self) -> int | None:
        """The round's number of local steps, if the class sets it."""
        return int(self._rules.local_steps) if self._state.sets_steps_at else None

    @property
    def samples(self) -> int:
        """The round's number of training samples, as last set by the rules."""
        return int(self._rules.samples)

    @property
    def steps_taken(self) -> int:
        """The number of steps that the loops of the last call took."""
        return self._budget - self._state.steps

    @property
    def costly_calls(self) -> Mapping[str, int]:
        """How often the last call used `compute`, `validate` and `read`, which each take one step per parameter."""
        return self._state.costly_calls

    @property
    def packed(self) -> list[Packed]:
        """The parts that were packed in this round."""
        return self._state.packed

    @property
    def sent(self) -> list[tuple[int, int]]:
        """The messages sent in this round, in order, as pairs of the peer's place and an index into `packed`."""
        return self._state.sent

    @property
    def asked_for(self) -> list[tuple[int, int]]:
        """The parts that this node requested, as pairs of the peer's place and the part."""
        return self._state.asked_for

    @property
    def requests(self) -> Collection[tuple[int, int]]:
        """The parts that peers requested from this node, as pairs of place and part. `answer` reads them."""
        return self._state.requests

    @requests.setter
    def requests(self, value: Collection[tuple[int, int]]) -> None:
        self._state.requests = frozenset(value)

    def kept(self) -> dict[str, NDArray[Any]]:
        """Return copies of the fields that persist across rounds, by name."""
        names = [*singles(self._read, "kept"), *arrays(self._read, "kept")]
        self._fit(self._known["peers_max"])
        return {name: _settled(np.array(getattr(self._rules, name))) for name in names}

    def fields(self, peer_ids: Sequence[int]) -> Fields:
        """Return the kept fields as the rules see them. The node's list of peers may be padded with -1."""
        places = self._places(sum(peer >= 0 for peer in peer_ids), peer_ids)
        return as_seen(self._read, self.kept(), self._known, places)

    def scored(self, name: str) -> NDArray[np.float32] | None:
        """Return the scored array itself, [P], or None if a draft has not assigned it yet."""
        array: NDArray[np.float32] = getattr(self._rules, name)
        return array

    def metrics(self) -> dict[str, float]:
        """Return the kept fields that are metrics."""
        return {name: float(getattr(self._rules, name)) for name in metrics(self._read)}

    def restore(self, kept: Mapping[str, NDArray[Any]]) -> None:
        """Restore the state that `kept` returned."""
        self._fit(self._known["peers_max"])
        for name, value in kept.items():
            item = self._read.fields[name]
            setattr(self._rules, name, item.type(value[()]) if item.size is None else value.astype(item.type))

    def _renew(self, names: Any) -> None:
        known = self._known | {"peers_max": int(self._state.places)}
        for name in names:
            item: Declared = self._read.fields[name]
            if item.size is None:
                setattr(self._rules, name, item.type(item.value))
            else:
                shape = [count(side, known) for side in self._read.shapes.get(name, [self._read.sizes[name]])]
                setattr(self._rules, name, np.full(shape, item.value, item.type))

    def _line_of(self, error: BaseException) -> str:
        """Return the author's line that an error came from."""
        found, trace, source = "", error.__traceback__, self._read.source
        while trace:
            code = trace.tb_frame.f_code
            if code.co_filename in self._files:
                source = self._read.sources.get(code.co_name, source)  # A comprehension has a frame of its own.
                found = f"{source.file}:{trace.tb_lineno}"
            trace = trace.tb_next
        return found


def _settled(values: NDArray[Any]) -> NDArray[Any]:
    if values.dtype == np.float32:
        values[np.isnan(values)] = settled(np.float32(np.nan))
    return values


_TYPES: Final[dict[str, Any]] = {"u32": np.uint32, "f32": np.float32, "bool": bool}
_ARGUMENT_TYPES: Final[dict[str, tuple[Any, ...]]] = {
    "see_loss": (np.float32,),
    "heard": (np.uint32, np.float32),
    "message_weight": (np.float32,),
    "own_weight": (np.float32,),
}
