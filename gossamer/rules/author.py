"""The class that authors build on: one node as its rules see it, in Python.

The numbers are numpy's scalars, which wrap and round as C's do.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, ClassVar, Final, Protocol

import numpy as np
from numpy.typing import NDArray

from gossamer.rules.bindings import ASSIGNED_BY, at_home
from gossamer.rules.common_draws import hash_key, normals
from gossamer.rules.errors import RulesFaultError
from gossamer.rules.functions import log, sqrt, unit
from gossamer.spec import rng
from gossamer.spec.array_message import Array, Encoded
from gossamer.spec.constants import CANONICAL_NAN, LOCAL_STEPS_MAX, RULES_STEPS, RULES_STEPS_EACH
from gossamer.spec.topology import source_at

if TYPE_CHECKING:
    from gossamer.rules.draft_messages import Encoder

F32 = NDArray[np.float32]
U32 = NDArray[np.uint32]

_DRAWS: Final = 256  # computed at once: numpy takes hardly longer for these than for one


@dataclass
class Packed:
    """A part that was packed: its number, its units (None: its share of all coordinates) and the message's weight."""

    part: int
    units: U32 | None
    weight: np.float32
    values: F32 | None = None  # [P], as they were at that moment; None: the weights, which the class never changes
    own: bool = False  # whether they are an array that the class gave
    has_zero_gaps: bool = False  # whether that array is not `w`
    encoded: Encoded | None = None  # of a message of arrays, which has no units

    def coordinates(self, parameters: int, parts: int) -> slice | U32:
        """Return the coordinates that it holds."""
        if self.units is not None:
            return self.units
        return slice(self.part * parameters // parts, (self.part + 1) * parameters // parts)


@dataclass(frozen=True)
class Message:
    """A message that waits: its sender's place, its weight field, and `values` [P] where `covers` [P] is true.

    `lost` [P] marks the coordinates of a range that were in lost frames. `arrived` is what the verb returns.
    """

    sender: int
    field: np.float32
    values: F32
    covers: NDArray[np.bool_]
    lost: NDArray[np.bool_] | None = None
    arrived: float = 1.0
    has_zero_gaps: bool = False  # as it was packed
    arrays: tuple[Array, ...] = ()  # what it holds instead, unless it is of the model


class Engine(Protocol):
    """What rules leave to the engine that runs them."""

    def received(self, values: F32, coordinates: slice | U32) -> F32:
        """Return what a receiver reads of some coordinates of an array [P] that the node packs."""

    def encode(self, field: np.float32, arrays: Sequence[Array]) -> Encoded:
        """Return the message of some arrays that the node packs. Raises RulesFaultError if it is too large."""

    def compute(self) -> None:
        """Write the gradient of this step's batch anew, and the outputs."""

    def backward(self) -> None:
        """Write the gradient of this step's batch anew, from that by the logits."""

    def validate(self) -> np.float32:
        """Return the validation loss of the weights."""

    def validated_success(self) -> np.float32:
        """Return the success of the weights that were validated last."""


@dataclass
class State:
    """What a node does in a round, for the engine to carry out."""

    seed: int
    stream: int
    id: int
    parts: int
    largest_part: int
    next: int = 0
    steps: int = 0
    packed: list[Packed] = field(default_factory=list)  # no empty parts
    holds: bool = False  # whether something stands in the message buffer, if only an empty part
    last: int = 0  # its number, counted from 1; 0: an empty part
    sent: list[tuple[int, int]] = field(default_factory=list)  # place, index into `packed`
    asked_for: list[tuple[int, int]] = field(default_factory=list)  # place, part
    requests: frozenset[tuple[int, int]] = frozenset()
    drawn: U32 = field(default_factory=lambda: np.zeros(0, np.uint32), compare=False, repr=False)
    drawn_for: tuple[int, int] | None = None  # the round and the block of draws that `drawn` holds
    layers: Sequence[tuple[int, ...]] = ()  # of each: layer_start, bias_start, layer_end, is_batch_norm, layer_outputs
    moves: bool = False  # whether the class changes the weights
    peer_ids: Sequence[int] = range(2**16)
    waiting: Sequence[Message] = ()
    costly_calls: dict[str, int] = field(default_factory=dict)  # in this call, by verb
    sets_steps_at: str | None = None  # the file and line where the class sets `local_steps`
    local_steps_max: int = LOCAL_STEPS_MAX
    prints: bool = False  # whether `print` has an effect
    batch_outputs: np.uint32 = field(default=np.uint32(0), kw_only=True)  # the length of `outputs`
    places: np.uint32 = field(default=np.uint32(0), kw_only=True)  # the size "peers" of arrays
    homes: dict[str, F32] = field(default_factory=dict, kw_only=True, compare=False, repr=False)  # the engine's arrays
    # What the C form of the class puts into the gaps of every message; None if it has no such limit.
    has_zero_gaps: bool | None = field(default=None, kw_only=True)
    sends_arrays: bool = field(default=False, kw_only=True)  # whether a message can hold more than the model
    encoder: Encoder | None = field(default=None, kw_only=True, compare=False, repr=False)  # of a draft's messages
    engine: Engine = field(init=False, compare=False, repr=False)


class Rules:
    """The base class of policies and schedules.

    docs/experiments/rules.md describes the language and the methods that a subclass can define.
    The parameter `place` is a peer's index in the node's list of peers, which is sorted by id.
    """

    everybody: ClassVar[bool] = False
    """Whether all other nodes are peers, regardless of the topology."""
    parts: ClassVar[int | str] = 1
    """The number of parts that the model is divided into for sending, or the name of an option that holds it."""
    scored: ClassVar[str | None] = None
    """The name of a kept array of the model's size that is tested, reported and exported instead of `w`."""

    peers: np.uint32
    """The number of the node's peers in this round. They have the indices 0, 1, ... in the order of their ids."""
    peers_max: np.uint32
    """The largest number of peers that any node has."""
    nodes: np.uint32
    """The number of nodes."""
    round: np.uint32
    """The current round, counted from 0."""
    rounds: np.uint32
    """The number of rounds."""
    parameters: np.uint32
    """The number of trainable parameters."""
    samples: np.uint32
    """The number of samples that the node trains on in this round. `begin_round` may lower it, also to 0."""
    success: np.float32
    """The fraction of its validation samples that the node predicts correctly; 1 without validation."""
    validation_loss: np.float32
    """The loss on the node's validation samples."""
    rate: np.float32
    """The learning rate, which `begin_round` and `see_loss` may set."""
    first_rate: np.float32
    """The initial learning rate, `train.lr`."""
    floor: np.float32
    """The lower bound of the learning rate, `schedule.floor`."""
    weight_decay: np.float32
    """`train.weight_decay`. After `see_gradient`, the optimizer adds `weight_decay * w` to the gradient."""
    charge: np.float32
    """The share of `energy.battery_mah` that was left when the round began, from 0 to 1; 1 without a battery."""
    node: np.uint32
    """The node's id."""
    lies: bool
    """Whether `faults.liars` chose this node."""
    layers: np.uint32
    """The number of layers with trainable parameters."""
    batch: np.uint32
    """The number of samples in one local step."""
    local_steps: np.uint32
    """The number of local steps in this round, which `begin_round` may set, also to 0."""
    messages: np.uint32
    """The number of waiting messages, in `merge`."""

    w: F32
    """The weights."""
    gradient: F32
    """The gradient of this step's batch, in `see_gradient`."""
    outputs: F32
    """The model's outputs for this step's batch, one sample after the other: probabilities, or standardized values."""
    targets: F32
    """The target outputs that `compute` uses. Each step begins with those of the labels, in the units of `outputs`."""
    logits: F32
    """The outputs before the softmax or sigmoid."""
    logit_gradient: F32
    """The gradient of each sample's loss with respect to its `logits`. Change it, and call `backward`."""
    start: F32
    """The weights before this round's training."""
    importance: F32
    """One score per parameter, which `rank` sorts by. The scores start as zeros."""
    order: U32
    """The indices of the parameters by descending importance, after a call of `rank`."""

    _state: State

    @property
    def validated_success(self) -> np.float32:
        """What `success` would be with the weights of the last `validate()` in this call; 0 before the first."""
        state = self._state
        return state.engine.validated_success() if "validate" in state.costly_calls else np.float32(0)

    def largest_part(self) -> int:
        """Return the maximum number of values in a message. Override it to size the node's buffers.

        It runs as ordinary Python on the PC, and can read the options, `parameters` and `peers_max`. A class that packs
        its own arrays with `pack` needs none.
        """
        return -(-int(self.parameters) // self._state.parts)

    def most_messages(self) -> int | None:
        """Return the maximum number of messages that a node receives per round (docs/experiments/rules.md).

        The default, None, means as many per peer as the text shows, and at least `parts`. Like `largest_part`, it runs
        on the PC.
        """
        return None

    def draw(self, index: Any) -> Any:
        """Return the random u32 with this index for the node and round. The same index gives the same number."""
        state = self._state
        block, place = divmod(int(index), _DRAWS)
        if state.drawn_for != (key := (int(self.round), block)):
            numbers = np.arange(block * _DRAWS, (block + 1) * _DRAWS)
            state.drawn_for, state.drawn = key, rng.draws(state.seed, state.stream, key[0], state.id, numbers)
        return state.drawn[place]

    def next(self) -> Any:
        """Return the next random u32. Successive calls in a round return `draw(0)`, `draw(1)` and so on."""
        index = self._state.next
        self._state.next = (index + 1) % 2**32
        return self.draw(index)

    def normal(self) -> Any:
        """Return a standard normal random number, computed from `next` by Marsaglia's polar method."""
        while True:
            x, y = (np.float32(2) * unit(self.next()) - np.float32(1) for _ in range(2))
            radius = x * x + y * y
            if 0 < radius < 1:
                return x * sqrt(np.float32(-2) * log(radius) / radius)

    def common_draw(self, *key: Any) -> Any:
        """Return a random u32 that depends only on the seed and a key of one to six whole numbers.

        Every node gets the same number in every round, so it is no secret; put `round` into the key for new ones.
        Different keys give independent numbers. If an array of floats follows the key, it is filled with the key's
        standard normal numbers.
        """
        out = key[-1] if np.ndim(key[-1]) else None
        block = hash_key(self._state.seed, map(int, key if out is None else key[:-1]))
        if out is not None:
            take_steps(self, len(out))
            out[:] = normals(self._state.seed, block, len(out))
        return np.uint32(block[2])

    def peer(self, place: Any) -> Any:
        """Return the id of the peer with the index `place`.

        On a directed graph, the nodes that only send to this node have the indices after those of the peers.
        """
        if (source := source_at(self._state.peer_ids, int(place))) is not None:
            return np.uint32(source)
        if not place < self.peers:
            raise RulesFaultError("PLACE")
        return np.uint32(self._state.peer_ids[int(place)])

    def layer_start(self, layer: Any) -> Any:
        """Return the index in `w` of a layer's first weight. `layer` counts the trainable `layers` from 0."""
        return _edge(self, layer, 0)

    def bias_start(self, layer: Any) -> Any:
        """Return the index in `w` of a layer's first bias, which directly follows its weights."""
        return _edge(self, layer, 1)

    def layer_end(self, layer: Any) -> Any:
        """Return the index in `w` just after a layer's last bias."""
        return _edge(self, layer, 2)

    def layer_outputs(self, layer: Any) -> Any:
        """Return a layer's number of outputs or output channels. Its weights have one row for each."""
        return _edge(self, layer, 4)

    def is_batch_norm(self, layer: Any) -> Any:
        """Return 1 if a layer is a batch normalization, whose weights include its running statistics, and else 0."""
        return _edge(self, layer, 3)

    def compute(self) -> None:
        """Recompute `gradient`, `outputs`, `logits` and `logit_gradient` from `w`, this step's batch and `targets`.

        If a policy calls it, the schedule's `see_gradient` then sees the new gradient.
        """
        _charge(self, "compute")
        with at_home(self, self._state.homes, ASSIGNED_BY["compute"]):
            self._state.engine.compute()

    def backward(self) -> None:
        """Backpropagate `logit_gradient`, and set `gradient` to the mean over this step's batch."""
        _charge(self, "compute")
        with at_home(self, self._state.homes, ASSIGNED_BY["backward"]):
            self._state.engine.backward()

    def validate(self) -> Any:
        """Return the validation loss of `w`, and set `validated_success`.

        The packed part is discarded, so pack again before the next `send`.
        """
        _charge(self, "validate")
        self._state.holds = False
        with at_home(self, self._state.homes):
            return self._state.engine.validate()

    def read(self, message: Any, out: F32) -> Any:
        """Copy the values of a waiting message into `out`, and return the message's weight field.

        Coordinates that the message does not contain are left unchanged. With independent frames, those of `pack` or
        `pack_part` that were in a lost frame are set to the node's own weights.
        """
        found, count = _waiting(self, message), int(self.parameters)
        if found.arrays or len(out) < count:
            raise RulesFaultError("ARRAYS" if found.arrays else "SHORT")
        _charge(self, "read")
        if found.lost is not None:
            np.copyto(out[:count], self.w, where=found.lost)
        np.copyto(out[:count], found.values, where=found.covers)
        return found.field

    def message(self, message: Any) -> Any:
        """Return the arrays of a waiting message as they were packed: a new array, or a tuple of several.

        The gaps in a part of `w` hold the node's own weights, and those in a part of another array are zeros.
        """
        if count := len(_waiting(self, message).arrays):
            arrays = tuple(read_array(self, message, position) for position in range(count))
            return arrays if count > 1 else arrays[0]
        values = np.zeros_like(self.w) if _waiting(self, message).has_zero_gaps else self.w.copy()
        Rules.read(self, message, values)
        return values

    def field(self, message: Any) -> Any:
        """Return the weight field of a waiting message."""
        return _waiting(self, message).field

    def sender(self, message: Any) -> Any:
        """Return the index of the peer that a waiting message came from."""
        return np.uint32(_waiting(self, message).sender)

    def arrived(self, message: Any) -> Any:
        """Return the share of a waiting message's values that arrived, which only independent frames can lower.

        A receiver does not know how many values `pack_units` packed, so a class that uses it gets their share of all
        parameters instead.
        """
        return np.float32(_waiting(self, message).arrived)

    def choose(self, count: Any, *where: Any) -> Any:
        """Choose distinct peers at random, and write their indices to `out` in ascending order.

        It returns the number chosen, which is `count`, or the number of peers if that is smaller. Call it as
        `choose(count, out)`, or as `choose(count, first, out)` to give the index of the first random draw.
        """
        out = where[-1]
        first = int(where[0]) if len(where) == 2 else self._state.next
        if len(where) == 1:
            self._state.next = (first + int(count)) % 2**32
        wanted = min(int(count), int(self.peers))
        if wanted > len(out):
            raise RulesFaultError("INDEX")
        state = self._state
        out[:wanted] = rng.choose(state.seed, state.stream, int(self.round), state.id, int(self.peers), wanted, first)
        return np.uint32(wanted)

    def rank(self) -> None:
        """Fill `order` with the indices of the parameters by descending importance. Ties go to the lower index.

        An importance that is not above 0 is set to 0. The packed part is discarded, so pack again before the next
        `send`.
        """
        self.importance[~(self.importance > 0)] = 0
        # It is filled in place, since a variable may be a view of it.
        vars(self).setdefault("order", np.empty(len(self.importance), np.uint32))
        self.order[:] = np.argsort(-self.importance, kind="stable")
        self._state.holds = False

    def pack(self, weight: Any, *arrays: Any) -> Any:
        """Pack `w`, or these arrays and numbers, with a weight field. Return the message's number for `send`.

        Arrays of floats are quantized to `policy.bits`, and are overwritten with what a receiver will read, unless they
        are read-only. Whole numbers, booleans and single numbers arrive exactly. Anything but one vector of the model's
        size needs a `merge` that calls `message`. A class with several `parts` must use `pack_part` instead.
        """
        state = self._state
        if state.parts > 1:
            raise RulesFaultError("WHOLE")
        if not (arrays and state.sends_arrays) or (state.largest_part and _is_model(arrays, state.largest_part)):
            return self.pack_part(0, weight, *arrays)
        return self._pack_arrays(settled(weight), [np.asarray(one) for one in arrays])

    def _pack_arrays(self, weight: np.float32, arrays: Sequence[Array]) -> Any:
        if not all(np.isfinite(one).all() for one in arrays):
            raise RulesFaultError("VALUE")
        encoded = self._state.engine.encode(weight, arrays)
        for array, received in zip(arrays, encoded.arrays, strict=True):
            if array.dtype.kind == "f" and array.ndim:
                array[...] = received
        return self._pack_encoded(weight, encoded)

    def _pack_encoded(self, weight: np.float32, encoded: Encoded) -> Any:
        return _hold(self._state, Packed(0, np.zeros(0, np.uint32), weight, encoded=encoded), is_empty=False)

    def pack_part(self, part: Any, weight: Any, values: F32 | None = None) -> Any:
        """Divide the parameters into `parts` equal ranges, and pack the range with the index `part`, counted from 0.

        An array `values` of the model's size is packed instead of `w`. Its packed elements are overwritten with what a
        receiver will read.
        """
        state, number, total = self._state, int(part), int(self.parameters)
        if number >= state.parts:
            raise RulesFaultError("PARTS")
        count = (number + 1) * total // state.parts - number * total // state.parts
        return self._pack(Packed(number, None, settled(weight)), count, values)

    def pack_units(self, part: Any, first: Any, end: Any, weight: Any, values: F32 | None = None) -> Any:
        """Pack the parameters `order[first]` to `order[end - 1]`, together with their indices.

        This range of `order` is sorted in place.
        """
        if int(part) >= self._state.parts:
            raise RulesFaultError("PARTS")
        if end > first and int(end) > len(self.order):
            raise RulesFaultError("UNITS")
        stretch = self.order[int(first) : int(end)]
        stretch.sort()
        return self._pack(Packed(int(part), stretch.copy(), settled(weight)), len(stretch), values)

    def _pack(self, packed: Packed, count: int, values: F32 | None) -> Any:
        state, total = self._state, int(self.parameters)
        if count > state.largest_part:
            raise RulesFaultError("LARGE")
        packed.has_zero_gaps = values is not None and values.ctypes.data != self.w.ctypes.data
        is_sparse = packed.units is not None or state.parts > 1
        if is_sparse and state.has_zero_gaps not in (None, packed.has_zero_gaps):
            raise RulesFaultError("GAPS")
        if values is not None:
            if len(values) < total:
                raise RulesFaultError("SHORT")
            held = packed.coordinates(total, state.parts)
            if not np.isfinite(values[held]).all():
                raise RulesFaultError("VALUE")
            packed.values, packed.own = values[:total].copy(), True
            values[held] = state.engine.received(packed.values, held)
        elif state.moves:
            packed.values = self.w.copy()
        return _hold(self._state, packed, is_empty=not count)

    def send(self, place: Any, part: Any = None) -> None:
        """Send the message that was packed last to the peer at `place`. An empty message is not sent.

        `part`, if given, must be the number that the pack method returned, not the part's index. If it is 0, nothing is
        sent.
        """
        state = self._state
        if not place < self.peers:
            raise RulesFaultError("PLACE")
        if part is not None and part == 0:
            return
        if not state.holds or (part is not None and part != state.last):
            raise RulesFaultError("PART")
        if state.last:
            state.sent.append((int(place), state.last - 1))

    def send_all(self) -> None:
        """Send the message that was packed last to all peers."""
        for place in steps_of_range(self, self.peers):
            self.send(place)

    def ask(self, place: Any, part: Any) -> None:
        """Request a part from the peer at `place`.

        The request is sent after `share` returns, and the peer's `answer` method sends the part.
        """
        if not place < self.peers:
            raise RulesFaultError("PLACE")
        if int(part) >= self._state.parts:
            raise RulesFaultError("PARTS")
        if (int(place), int(part)) not in self._state.asked_for:
            self._state.asked_for.append((int(place), int(part)))

    def asked(self, place: Any, part: Any) -> bool:
        """Return whether the peer at `place` requested this part. Use it in `answer`."""
        if not place < self.peers:
            raise RulesFaultError("PLACE")
        if int(part) >= self._state.parts:
            raise RulesFaultError("PARTS")
        return (int(place), int(part)) in self._state.requests


def _hold(state: State, packed: Packed, *, is_empty: bool) -> Any:
    """Put a part into the message buffer, and return its number."""
    if not is_empty:
        state.packed.append(packed)
    state.holds, state.last = True, 0 if is_empty else len(state.packed)
    return np.uint32(state.last)


def _is_model(arrays: Sequence[Any], parameters: int) -> bool:
    return len(arrays) == 1 and np.shape(arrays[0]) == (parameters,) and arrays[0].dtype.kind == "f"


def read_array(rules: Rules, message: Any, position: int) -> Any:
    """Return a copy of one array of a waiting message, or a number."""
    array = _waiting(rules, message).arrays[position]
    take_steps(rules, array.size)
    return array.copy()[()]


def settled(x: Any) -> np.float32:
    """Return a float as others may see it: every NaN is the same one."""
    return np.float32(x) if x == x else _NAN


def _edge(rules: Rules, layer: Any, which: int) -> np.uint32:
    if not 0 <= layer < len(rules._state.layers):
        raise RulesFaultError("LAYER")
    return np.uint32(rules._state.layers[int(layer)][which])


def _charge(rules: Rules, verb: str) -> None:
    take_steps(rules, int(rules.parameters))
    calls = rules._state.costly_calls
    calls[verb] = calls.get(verb, 0) + 1


def _waiting(rules: Rules, message: Any) -> Message:
    if not message < len(rules._state.waiting):
        raise RulesFaultError("MESSAGE")
    return rules._state.waiting[int(message)]


def begin_steps(rules: Rules) -> None:
    """Give a call its budget of steps; that of `merge` grows with the square of the messages (SPEC.md 14.6)."""
    messages = len(rules._state.waiting)
    each = RULES_STEPS_EACH + 4 * messages * (messages + 10)
    rules._state.steps = min(RULES_STEPS + each * int(rules.parameters), 2**32 - 1)
    rules._state.costly_calls = {}


def take_steps(rules: Rules, count: int = 1) -> None:
    """Take steps off the budget: a `while` one each time around."""
    if count > rules._state.steps:
        raise RulesFaultError("STEPS")
    rules._state.steps -= count


def steps_of_range(rules: Rules, *ends: Any) -> Iterator[Any]:
    """Return what `range` is in rules: whole numbers of 32 bits, all their steps taken at the start."""
    numbers = range(*map(int, ends))
    take_steps(rules, len(numbers))
    return map(np.uint32, numbers)


_NAN = np.uint32(CANONICAL_NAN).view(np.float32)
