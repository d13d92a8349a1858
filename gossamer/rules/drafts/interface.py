"""Show a node to a draft in Python's own types, and hold the draft to what each of its methods may do.

The *core* is the node as an engine offers it: an instance of `Rules` whose arrays are the engine's memory. A draft
gets arrays of its own for each call, and what it leaves in them is written back. It can therefore keep `self.w` in a
list or a dict, where training does not change it and where it outlives the engine.
"""

from __future__ import annotations

import operator
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, Final, cast

import numpy as np
from numpy.typing import ArrayLike, NDArray

from gossamer.errors import GossamerError
from gossamer.rules.author import F32, Rules, settled
from gossamer.rules.draft_messages import decode
from gossamer.rules.drafts.usage import HOOKS
from gossamer.rules.errors import RulesFaultError
from gossamer.rules.nested import as_array, container_type, is_tensor
from gossamer.rules.reading.messages import FIELD_FIRST, HOW_TO_READ
from gossamer.rules.table import ARRAYS, BY_SAMPLE, ENTRIES, FACTS, SETTABLE, WRITABLE

_TYPES: Final[dict[str, Callable[[Any], Any]]] = {"f32": np.float32, "bool": bool}  # Any other is an `int`.
_RESTRICTED: Final = frozenset().union(*(entry.may for entry in ENTRIES.values()))
# The experiment is planned, or refused, by whether a class uses these.
_PLANNED: Final = frozenset(
    (*BY_SAMPLE, "start", "sender", "rank", "pack_units", "ask", "compute", "backward", "validate", "validation_loss"),
) | {"lies", "charge", "rounds", "own values", "set local_steps", "set samples"}
_ACCESS: Final = "_gossamer_access"  # the attribute of a draft


class InterfaceError(GossamerError):
    """A draft has used its node in a way that no class can."""


class Access:
    """What one draft can reach of its node during the present call."""

    def __init__(self, role: str, uses: Collection[str], gaps: set[bool]) -> None:
        # For the parts that any node has packed so far: whether their gaps are zeros. A message does not say so.
        self.gaps = gaps
        self.entry = "__init__"
        self.calling: Rules | None = None  # the core, during a call
        self.has_ranked = False  # in this round
        self.arrays: dict[str, NDArray[Any]] = {}  # those that the draft has asked for in this call
        self.decoded: dict[int, Any] = {}  # whole messages that the engine has read ahead for this call
        self.module: Any = None  # a `LentModule`, if the class uses the model as a module
        self._role, self._uses = role, uses

    @property
    def core(self) -> Rules:
        """The node. Between its calls, the engine is working on its memory."""
        if self.calling is None:
            mend = "let each node store what the others need, as in MODELS[self.node] = self.w"
            raise InterfaceError("a node's built-in names can be used only in its own calls", None, mend)
        return self.calling

    def may(self, name: str) -> bool:
        """Tell whether the present method may use something."""
        if (name == "set w" and self._role == "schedule") or (self.entry in HOOKS and name in _RESTRICTED):
            return False
        return name not in _RESTRICTED or name in ENTRIES.get(self.entry, ENTRIES["begin_round"]).may

    def require(self, name: str) -> None:
        """Raise InterfaceError unless the present method may use something, and the run was planned for it."""
        what = f"set `{name.removeprefix('set ')}`" if name.startswith("set ") else f"use `{name}`"
        if not self.may(name):
            able = ", ".join(other for other, entry in ENTRIES.items() if name in entry.may)
            if name == "set w" and self._role == "schedule":
                raise InterfaceError("a schedule cannot change the weights", None, "name the class in [policy]")
            raise InterfaceError(f"{self.entry} cannot {what}", None, f"{able} can")
        if name in _PLANNED and name not in self._uses:
            what = "pack an array" if name == "own values" else what
            raise InterfaceError(f"the class's text does not show that it will {what}", None, "write that in a method")

    def array(self, name: str) -> NDArray[Any]:
        """Return the draft's array of this name."""
        self._update_from_module()
        if name not in self.arrays:
            self.require(name)
            if name == "start" and self.has_ranked:
                what = "`start` is no longer available, because rank() has overwritten it with its order"
                raise InterfaceError(what, None, "copy it first")
            if name == "order" and not self.has_ranked:
                raise InterfaceError("`order` needs the order that rank() computes", None, "call self.rank() first")
            self.arrays[name] = np.array(getattr(self.core, name), np.int64 if name == "order" else np.float32)
        return self.arrays[name]

    def _update_from_module(self) -> None:
        if self.module is not None:
            self.module.update(self)

    def assign(self, name: str, value: ArrayLike) -> None:
        """Let a name stand for a copy of some values."""
        self._update_from_module()
        self.require("set w" if name == "w" else name)
        array, shape = np.asarray(value), getattr(self.core, name).shape
        if array.dtype.kind not in "biuf":
            raise InterfaceError(f"`{name}` takes real numbers, and not {type(value).__name__} of {array.dtype}")
        if array.ndim and array.shape != shape:
            raise InterfaceError(f"`{name}` has the shape {shape}, and cannot take an array of shape {array.shape}")
        if array is not self.arrays.get(name):  # After `+=`, it is the same array.
            self.arrays[name] = np.full(shape, array, np.float32)

    def write_back(self, *names: str) -> None:
        """Give the core what the draft has left in these arrays, or in all."""
        self._update_from_module()
        for name in self.arrays.keys() & names if names else self.arrays:
            array, held = self.arrays[name], getattr(self.core, name)
            if name in WRITABLE and (name != "w" or self.may("set w")):
                held[:] = array
            elif not np.array_equal(array, held, equal_nan=True):
                if name == "w":
                    self.require("set w")
                raise InterfaceError(f"self.{name} is read-only", None, "write to a .copy() of it")

    def is_read_only(self, values: object) -> bool:
        """Tell whether an array is a view of one of the node's that the draft may not change."""
        if is_tensor(values) and cast("Any", values).is_cpu:
            values = as_array(values)
        fixed = (array for name, array in self.arrays.items() if name not in WRITABLE)
        return isinstance(values, np.ndarray) and any(np.may_share_memory(values, array) for array in fixed)

    def forget(self, *names: str) -> None:
        """Let the next use of these names give new arrays, since the core has changed them."""
        for name in names:
            self.arrays.pop(name, None)

    def verb(self, name: str) -> Callable[..., Any]:
        """Return a method of the core."""
        self.require("send" if name == "send_all" else name)
        found: Callable[..., Any] = getattr(self.core, name)
        return found


def access_of(draft: Rules) -> Access:
    """Return what a draft can reach."""
    found: Access = vars(draft)[_ACCESS]
    return found


def _whole(number: Any, fault: str) -> int:
    """Return an index for a verb. Raises RulesFaultError."""
    if not 0 <= (index := operator.index(number)) < 2**32 - 1:
        raise RulesFaultError(fault)
    return index


@contextmanager
def _as_floats(values: ArrayLike) -> Iterator[F32]:
    """Yield a vector that the core can read and write, and keep what it writes."""
    floats = np.require(values, np.float32, ["C", "W", "E"])
    yield floats.reshape(-1)
    if floats is not values and isinstance(values, np.ndarray) and values.flags.writeable and values.dtype.kind == "f":
        values[...] = floats


def _pack(access: Access, verb: str, *arguments: Any, values: ArrayLike | None, has_gaps: bool = False) -> int:
    pack = access.verb(verb)
    access.write_back("w")
    if has_gaps:
        access.gaps.add(values is not None and not np.may_share_memory(values, access.arrays.get("w", ())))
    *numbers, field = arguments
    if values is None:
        return int(pack(*numbers, np.float32(field)))
    access.require("own values")
    _check_width(access, values)
    values = as_array(values)
    with _as_floats(np.array(values) if access.is_read_only(values) else values) as floats:
        return int(pack(*numbers, np.float32(field), floats))


def _check_width(access: Access, values: Any) -> None:
    """Refuse coordinates of the model that would cost more bits than their type has."""
    assert access.core._state.encoder is not None
    bits, own_bits = access.core._state.encoder.settings.bits, 8 * getattr(values, "itemsize", 8)
    if own_bits < bits:
        what = f"packs {values.dtype}, but the class reads only models, which are sent with policy.bits = {bits}"
        raise InterfaceError(what, None, f"lower policy.bits to {own_bits}, or {HOW_TO_READ}")


def _pack_anything(access: Access, field: Any, message: Any) -> int:
    """Pack a message of the class's own. The core sends it as a model if it is one, and otherwise as bytes."""
    core = access.core
    if isinstance(message, np.ndarray) and message.dtype == np.float32 and message.shape == (core.parameters,):
        return _pack(access, "pack", field, values=message)
    access.require("pack")
    assert core._state.encoder is not None
    weight = settled(field)
    return int(core._pack_encoded(weight, core._state.encoder.pack(weight, message, access.is_read_only)))


def _as_sent(received: NDArray[Any]) -> Any:
    """Undo `_pack_anything`."""
    return decode(received).message if received.dtype == np.uint8 else received


class Interface(Rules):
    """The verbs of a draft. This class comes between the author's classes and `Rules`, which documents them."""

    def _do_nothing(self, *given: Any) -> None:
        pass

    # `super()` finds these. A node calls only the methods that the author's classes define.
    begin_round = see_gradient = see_loss = share = answer = heard = _do_nothing

    def message_weight(self, field: Any) -> float:
        return 1.0

    def own_weight(self, others: Any) -> float:
        return 1.0

    def merge(self) -> None:
        """Set each weight to the weighted mean of the node's own value and of those that arrived."""
        total, weights, others = np.zeros(len(self.w)), np.zeros(len(self.w)), 0.0
        for message in range(access_of(self).core.messages):
            values = np.full(len(self.w), np.nan, np.float32)
            weight = max(0.0, float(self.message_weight(Interface.read(self, message, values))))
            total += weight * np.nan_to_num(values)
            weights += weight * ~np.isnan(values)
            others += weight
        own = max(0.0, float(self.own_weight(np.float32(others))))
        np.divide(total + own * self.w, weights + own, out=self.w, where=weights > 0, casting="same_kind")

    def largest_part(self) -> int:
        return access_of(self).core.largest_part()

    def most_messages(self) -> int | None:
        return access_of(self).core.most_messages()

    def draw(self, index: Any) -> int:
        return int(access_of(self).verb("draw")(operator.index(index) % 2**32))

    def next(self) -> int:
        return int(access_of(self).verb("next")())

    def normal(self) -> Any:
        return access_of(self).verb("normal")()

    def common_draw(self, *key: Any) -> int:
        fills = isinstance(key[-1], np.ndarray) and key[-1].ndim
        words = [operator.index(word) % 2**32 for word in (key[:-1] if fills else key)]
        if not fills:
            return int(access_of(self).core.common_draw(*words))
        with _as_floats(key[-1]) as out:
            return int(access_of(self).core.common_draw(*words, out))

    def choose(self, count: Any, *where: Any) -> int:
        return int(access_of(self).verb("choose")(_whole(count, "RANGE"), *where))

    def peer(self, place: Any) -> int:
        return int(access_of(self).core.peer(_whole(place, "PLACE")))

    def layer_start(self, layer: Any) -> int:
        return int(access_of(self).core.layer_start(_whole(layer, "LAYER")))

    def bias_start(self, layer: Any) -> int:
        return int(access_of(self).core.bias_start(_whole(layer, "LAYER")))

    def layer_end(self, layer: Any) -> int:
        return int(access_of(self).core.layer_end(_whole(layer, "LAYER")))

    def layer_outputs(self, layer: Any) -> int:
        return int(access_of(self).core.layer_outputs(_whole(layer, "LAYER")))

    def is_batch_norm(self, layer: Any) -> int:
        return int(access_of(self).core.is_batch_norm(_whole(layer, "LAYER")))

    def compute(self) -> None:
        access = access_of(self)
        compute = access.verb("compute")
        access.write_back()
        compute()
        access.forget("gradient", "outputs", "logits", "logit_gradient")

    def backward(self) -> None:
        access = access_of(self)
        backward = access.verb("backward")
        access.write_back()
        backward()
        access.forget("gradient")

    def validate(self) -> Any:
        access = access_of(self)
        validate = access.verb("validate")
        access.write_back("w")
        return np.float32(validate())

    def read(self, message: Any, out: F32) -> Any:
        access = access_of(self)
        read = access.verb("read")
        access.write_back("w")
        with _as_floats(out) as floats:
            return np.float32(read(_whole(message, "MESSAGE"), floats))

    def message(self, message: Any) -> Any:
        access = access_of(self)
        access.require("message")
        if len(access.gaps) > 1:
            raise RulesFaultError("GAPS")
        if (index := _whole(message, "MESSAGE")) in access.decoded:
            return _as_sent(access.decoded.pop(index))
        if access.core._state.sends_arrays:
            return _as_sent(access.core.message(index))
        access.write_back("w")
        values = np.zeros_like(access.core.w) if True in access.gaps else access.core.w.copy()
        access.core.read(index, values)
        return values

    def field(self, message: Any) -> Any:
        return np.float32(access_of(self).verb("field")(_whole(message, "MESSAGE")))

    def sender(self, message: Any) -> int:
        return int(access_of(self).verb("sender")(_whole(message, "MESSAGE")))

    def arrived(self, message: Any) -> Any:
        return np.float32(access_of(self).verb("arrived")(_whole(message, "MESSAGE")))

    def rank(self) -> None:
        access = access_of(self)
        rank = access.verb("rank")
        access.write_back("importance", "start")
        rank()
        access.has_ranked = True
        access.forget("start")
        for name in access.arrays.keys() & {"importance", "order"}:  # As in a translated class, views of them follow.
            access.arrays[name][:] = getattr(access.core, name)

    def pack(self, weight: Any, *arrays: Any) -> int:
        access = access_of(self)
        if container_type(weight) or (field := as_array(weight)).size != 1:
            raise InterfaceError("the first argument of `pack` is not a number", None, FIELD_FIRST)
        if arrays and access.core._state.sends_arrays:
            return _pack_anything(access, field.item(), arrays if len(arrays) > 1 else arrays[0])
        if len(arrays) > 1 or (arrays and isinstance(arrays[0], Mapping)):
            raise InterfaceError("packs several arrays, but the class reads only models", None, HOW_TO_READ)
        return _pack(access, "pack", field.item(), values=arrays[0] if arrays else None)

    def pack_part(self, part: Any, weight: Any, values: F32 | None = None) -> int:
        access = access_of(self)
        has_gaps = access.core._state.parts > 1
        return _pack(access, "pack_part", _whole(part, "PARTS"), weight, values=values, has_gaps=has_gaps)

    def pack_units(self, part: Any, first: Any, end: Any, weight: Any, values: F32 | None = None) -> int:
        access = access_of(self)
        order = access.array("order")
        access.write_back("order")
        numbers = _whole(part, "PARTS"), _whole(first, "UNITS"), _whole(end, "UNITS")
        packed = _pack(access, "pack_units", *numbers, weight, values=values, has_gaps=0 < end - first < len(order))
        order[first:end].sort()
        return packed

    def send(self, place: Any, part: Any = None) -> None:
        access_of(self).verb("send")(_whole(place, "PLACE"), None if part is None else _whole(part, "PART"))

    def send_all(self) -> None:
        for place in range(int(access_of(self).core.peers)):
            self.send(place)

    def ask(self, place: Any, part: Any) -> None:
        access_of(self).verb("ask")(_whole(place, "PLACE"), _whole(part, "PARTS"))

    def asked(self, place: Any, part: Any) -> bool:
        return bool(access_of(self).verb("asked")(_whole(place, "PLACE"), _whole(part, "PARTS")))


def _fact(name: str) -> property:
    kind = _TYPES.get(FACTS[name], int)

    def get(draft: Rules) -> Any:
        access = access_of(draft)
        access.require(name)
        return kind(getattr(access.core, name))

    def assign(draft: Rules, value: Any) -> None:
        if name not in SETTABLE:
            raise _taken(name)
        access = access_of(draft)
        access.require(f"set {name}")
        if kind is int and (value != int(value) or not 0 <= value < 2**32):
            raise InterfaceError(f"`{name}` cannot be {value}", None, "give a whole number of at least 0")
        setattr(access.core, name, kind(value))

    return property(get, assign)


def _array(name: str) -> property:
    def assign(draft: Rules, value: ArrayLike) -> None:
        access = access_of(draft)
        if name in WRITABLE:
            access.assign(name, value)
        elif value is not access.arrays.get(name):  # After `self.start += x`, writing back names the mistake.
            raise _taken(name)

    return property(lambda draft: access_of(draft).array(name), assign)


class _DeclaredArray:
    """Let an assignment copy the values, as in a translated class. Reading finds the instance's attribute."""

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __set__(self, draft: Rules, value: Any) -> None:
        old = vars(draft)[self._name]
        vars(draft)[self._name] = old if value is old else _like(old, value)


def _like(old: Any, value: Any) -> Any:
    """Return a copy of some values in the shape and type of an array. Anything that does not fit stays what it is."""
    if isinstance(old, np.ndarray):
        with suppress(ValueError, TypeError):
            np.copyto(new := np.empty_like(old), value, "same_kind")
            return new
    return value.copy() if isinstance(value, np.ndarray) else value


def _taken(name: str) -> InterfaceError:
    return InterfaceError(f"`{name}` is a built-in name of the node, and cannot be set", None, "choose another name")


def with_interface(
    cls: type[Rules], hidden: Collection[str], arrays: Collection[str], lent: Mapping[str, property]
) -> type[Rules]:
    """Return a subclass of a draft that reaches a node, except by the `hidden` names. It has declared `arrays`."""
    members = {name: _fact(name) for name in FACTS} | {name: _array(name) for name in ARRAYS} | dict(lent)
    shown = {name: member for name, member in members.items() if name not in hidden}
    own = {name: _DeclaredArray() for name in arrays} | {"__module__": cls.__module__}
    return type(cls.__name__, (cls, type("Node", (Interface,), shown)), own)


def instance_of(cls: type[Rules], access: Access) -> Rules:
    """Return an instance of such a subclass, whose `__init__` has yet to run."""
    draft = object.__new__(cls)
    vars(draft)[_ACCESS] = access
    return draft
