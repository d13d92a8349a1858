"""Show an attack the messages of a round, the same in both engines."""

from __future__ import annotations

import sys
from collections import defaultdict
from collections.abc import Callable, Sequence, Set
from copy import deepcopy
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Self

import numpy as np

from gossamer.rules.draft_messages import decode
from gossamer.rules.nested import has_numbers, is_tensor, leaves, mapped
from gossamer.spec.array_message import Array, Encoded
from gossamer.spec.constants import SERVER
from gossamer.spec.nn import F32, I64, Bool
from gossamer.spec.plan import Peers, Plan

type Arrays = Any  # A message: one array, a tuple of them, or whatever a draft packs.


@dataclass(frozen=True)
class Content:
    """What a message holds."""

    field: float
    arrays: Arrays
    covered: Bool | None  # The coordinates of the model that it carries; None for a class's own arrays.
    encoded: Encoded | None = None  # Those arrays as a message, if they are forged.
    is_of_draft: bool = False  # Whether it is written with its types and its nesting.

    @classmethod
    def of_arrays(cls, field: float, arrays: Sequence[Array]) -> Self:
        """Return the content of a message of a class's own arrays."""
        each = tuple(array[()] for array in arrays)
        return cls(float(field), each if len(each) > 1 else each[0], None)

    @classmethod
    def of_draft(cls, payload: bytes) -> Self:
        """Return the content of a message that a draft's `Encoder` has written."""
        field, message, is_model = decode(payload)
        return cls(field, message, np.ones(len(message), np.bool_) if is_model else None, is_of_draft=True)


@dataclass(frozen=True)
class Traffic:
    """The messages [M] that nodes are about to send, by source and then in the order of sending."""

    round: int
    src: I64
    dst: I64
    payload: I64  # Messages with the same number have the same content.
    read: Callable[[int], Content]  # Decodes a message, by its row.
    weights: Callable[[int], F32]  # By node.
    gaps: Callable[[int], F32]  # By node: a new array with what stands for the coordinates that it does not send.


class Observed:
    """What the liars know of the traffic. Each message is decoded only if an attack looks at it, and only once."""

    def __init__(self, traffic: Traffic, plan: Plan, liars: Set[int]) -> None:
        self.traffic = traffic
        self.plan = plan
        self.liars = liars
        self.shared: dict[Any, Any] = {}
        self._payloads: list[int] = traffic.payload.tolist()
        self._contents: dict[int, Content] = {}
        self._stacks: dict[bool, tuple[tuple[int, ...], Arrays]] = {}
        self.by_receiver: defaultdict[int, dict[int, list[int]]] = defaultdict(dict)  # The rows from each sender.
        self.to_first_receiver: dict[int, list[int]] = {}  # The rows of each sender.
        for row, (src, dst) in enumerate(zip(traffic.src.tolist(), traffic.dst.tolist(), strict=True)):
            rows = self.by_receiver[dst].setdefault(src, [])
            rows.append(row)
            self.to_first_receiver.setdefault(src, rows)

    @cached_property
    def peers(self) -> Peers:
        """The peers of each node."""
        return self.plan.peers(self.traffic.round)

    def content(self, row: int) -> Content:
        """Return a message."""
        number = self._payloads[row]
        if number not in self._contents:
            self._contents[number] = self.traffic.read(row)
        return self._contents[number]

    def stacked(self, messages: list[Arrays], like: Arrays, *, is_of_all: bool) -> Arrays:
        """Return decoded messages along a first axis. The last stack of all nodes and that of a victim are kept."""
        key = tuple(map(id, messages))
        if not messages or self._stacks.get(is_of_all, (None,))[0] != key:
            each, first = list(map(leaves, messages)), messages[0] if messages else like
            if any(one.keys() != each[0].keys() for one in each):
                stack = deepcopy(messages)
            else:
                stack = mapped(first, lambda path, own: _stacked([one[path] for one in each], own))
            self._stacks[is_of_all] = key, stack
        return self._stacks[is_of_all][1]


def _stacked(arrays: list[Any], like: Any) -> Any:
    if not all(map(has_numbers, [like, *arrays])) or len({(np.shape(one), is_tensor(one)) for one in arrays}) > 1:
        return deepcopy(arrays)
    if is_tensor(like):
        return sys.modules["torch"].stack(arrays) if arrays else like.new_empty((0, *like.shape))
    stack = np.array(arrays) if arrays else np.empty((0, *np.shape(like)), np.asarray(like).dtype)
    stack.flags.writeable = False
    return stack


class AttackView:
    """What an attack knows about one message from a Byzantine node to an honest node.

    A message is a vector [P], or whatever the rules packed. If it carries only some coordinates, the others hold
    the sender's weights, or zeros if the policy sends something else than weights.
    """

    round: int
    """The round's number, from 0."""
    liar: int
    """The node that sends."""
    victim: int
    """The node that receives. FedAvg's server has the id 65534."""
    position: int
    """Which of the sender's messages to this victim it is, from 0. Of other nodes, the view shows the message at the
    same position, or their last one."""
    field: float
    """The message's weight field. Assign to it to forge that, too."""
    shared: dict[Any, Any]
    """A dictionary for results that several calls need. It starts empty in each round, and again for answers."""

    def __init__(self, observed: Observed, liar: int, victim: int, position: int) -> None:
        self._observed = observed
        self._senders = observed.by_receiver[victim]
        self._true = observed.content(self._senders[liar][position])
        self.round = observed.traffic.round
        self.liar = liar
        self.victim = victim
        self.position = position
        self.field = self._true.field
        self.shared = observed.shared

    def __setattr__(self, name: str, value: Any) -> None:
        if name != "field" and "shared" in vars(self):
            raise AttributeError(f"`view.{name}` cannot be assigned, only `view.field`; return the forged message")
        vars(self)[name] = value

    @cached_property
    def message(self) -> Arrays:
        """What the sender would have sent if it were honest."""
        return deepcopy(self._true.arrays)

    @property
    def covered(self) -> Bool | None:
        """Which coordinates the message carries, [P]; None if it consists of other arrays."""
        return None if self._true.covered is None else self._true.covered.copy()

    @cached_property
    def own(self) -> Arrays | None:
        """The victim's own message. It is None for the server, and if a victim sends none of its class's arrays."""
        if (rows := self._observed.to_first_receiver.get(self.victim)) is not None:
            return deepcopy(self._observed.content(self._at_position(rows)).arrays)
        if self.victim == SERVER or self._true.covered is None:
            return None
        return self._observed.traffic.gaps(self.victim)

    @cached_property
    def heard_from(self) -> list[int]:
        """The honest nodes that send to the victim in this round, in ascending order."""
        return [node for node in self._senders if node not in self._observed.liars]

    @cached_property
    def heard_liars(self) -> list[int]:
        """The Byzantine nodes that do, including this one."""
        return [node for node in self._senders if node in self._observed.liars]

    @cached_property
    def heard(self) -> Arrays:
        """The messages of `heard_from` before any loss, [h, P], read-only.

        For messages of several arrays, it has their nesting, with each array stacked, or listed if its shapes differ.
        If a draft's messages differ in their keys or lengths, it is the list of them.
        """
        return self._observed.stacked(self._messages(is_of_all=False), self._true.arrays, is_of_all=False)

    @cached_property
    def honest_nodes(self) -> list[int]:
        """All honest nodes that send in this round, in ascending order."""
        return [node for node in self._observed.to_first_receiver if node not in self._observed.liars]

    @cached_property
    def honest(self) -> Arrays:
        """What each of them sends to its first receiver, in the form of `heard`."""
        return self._observed.stacked(self._messages(is_of_all=True), self._true.arrays, is_of_all=True)

    @property
    def liars(self) -> list[int]:
        """All Byzantine nodes, in ascending order."""
        return sorted(self._observed.liars)

    @property
    def seed(self) -> int:
        """The experiment's seed."""
        return self._observed.plan.seed

    @cached_property
    def rng(self) -> np.random.Generator:
        """A generator whose numbers depend only on the seed, round, sender, victim and position."""
        return np.random.default_rng([*divmod(self.seed, 2**32), self.round, self.liar, self.victim, self.position])

    def weights(self, node: int) -> F32:
        """Return any node's weights [P], after this round's training."""
        return self._observed.traffic.weights(self._checked(node)).copy()

    def peers(self, node: int) -> list[int]:
        """Return the nodes to which a node may send in this round."""
        peers: list[int] = self._observed.peers[self._checked(node)].tolist()
        return peers

    def _messages(self, *, is_of_all: bool) -> list[Arrays]:
        """List the messages of `honest` or of `heard` without copying them."""
        observed = self._observed
        nodes, rows = (self.honest_nodes, observed.to_first_receiver) if is_of_all else (self.heard_from, self._senders)
        return [observed.content(self._at_position(rows[node])).arrays for node in nodes]

    def _checked(self, node: int) -> int:
        if not 0 <= node < self._observed.plan.nodes:
            raise IndexError("the server has no weights or peers" if node == SERVER else f"there is no node {node}")
        return node

    def _at_position(self, rows: list[int]) -> int:
        return rows[min(self.position, len(rows) - 1)]
