"""Find out what an author's rules do in a round, by calling them a few times ahead of the run.

Predicted time decides who hears what first where nodes are free, and so it decides bits: this depends on nothing but
the experiment and the rules.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache
from itertools import cycle
from typing import TYPE_CHECKING, Any, Final, Self

import numpy as np

from gossamer.job import Job
from gossamer.rules import RulesFaultError
from gossamer.rules.author import F32, U32, Message, Packed
from gossamer.spec import array_message
from gossamer.spec.constants import SEGMENT_HEADER_BYTES
from gossamer.spec.settings import Settings

if TYPE_CHECKING:
    from gossamer.rules import Node, Program

_ROUNDS: Final = 4  # of which the mean is taken
_LARGE: Final = 30_000  # parameters, from which on one round is enough


@dataclass(frozen=True)
class Effort:
    """Say what some of a class's methods do in a round, in the mean: steps of their loops, and costly calls."""

    steps: float = 0
    compute: float = 0
    validate: float = 0
    read: float = 0


@dataclass(frozen=True)
class Habits:
    """Say what a node does in a round, in the mean; `values` are a message's, and so are `message_bytes` if the
    class sends arrays.

    `training` is the effort of `see_gradient`, `merging` that of `merge`, and `sharing` that of the other methods.
    """

    packed: float = 0
    sent: float = 0
    asked: float = 0
    values: float = 0
    message_bytes: float = 0
    training: Effort = field(default_factory=Effort)
    sharing: Effort = field(default_factory=Effort)
    merging: Effort = field(default_factory=Effort)

    @property
    def steps(self) -> float:
        """The steps of `sharing`."""
        return self.sharing.steps


@dataclass(frozen=True)
class _IdleEngine:
    """Be a `gossamer.rules.author.Engine` without samples."""

    bits: int

    def encode(self, field: np.float32, arrays: Sequence[array_message.Array]) -> array_message.Encoded:
        return array_message.encode(field, arrays, self.bits)

    def received(self, values: F32, coordinates: slice | U32) -> F32:
        return values[coordinates]

    def compute(self) -> None:
        pass

    def backward(self) -> None:
        pass

    def validate(self) -> np.float32:
        return np.float32(1)

    def validated_success(self) -> np.float32:
        return np.float32(0.5)


class Rehearsal:
    """Call the rules of [policy] and [schedule] as a node with some peers would."""

    _rounds = _ROUNDS
    _merges_once = False  # whether messages wait only in the last round, whose `merge` then stands for all

    def __init__(self, job: Job) -> None:
        self._job = job
        self._settings = Settings.from_words(job.config)
        sections = {name: getattr(job.experiment, name).program for name in ("schedule", "policy")}
        self._programs: dict[str, Program] = {name: program for name, program in sections.items() if program}
        policy = self._programs.get("policy")
        self.ranks = policy is not None and policy.ranks
        self.merges = policy is not None and "merge" in policy.entries
        self.learns = any(program.learns for program in self._programs.values())
        self.trains_scored = any(program.trains_scored for program in self._programs.values())
        self.habits = lru_cache(None)(self._rehearse)

    @classmethod
    def of(cls, job: Job) -> Self | None:
        """Return one where the experiment has an author's rules."""
        return cls(job) if "rules_hash" in job.config else None

    def _rehearse(self, degree: int, messages: int = 0) -> Habits:
        """Return what a node with so many peers does, if so many messages wait for its own `merge`."""
        settings, count = self._settings, self._settings.model.parameters
        start, _ = settings.model.start(settings.seed, settings.init, self._job.given)
        wave = np.float32(0.01) * np.cos(np.arange(count, dtype=np.float32)).astype(np.float32)
        facts = {"samples": 100, "floor": settings.lr_floor, "first_rate": settings.lr, "rate": settings.lr}
        facts |= {"weight_decay": settings.weight_decay, "local_steps": settings.local_steps}
        facts |= {"peers": degree, "success": 0.5, "validation_loss": 1.0}  # ty: ignore[unsupported-operator]
        waiting = [Message(m % degree, np.float32(1), start, np.ones(count, np.bool_)) for m in range(messages)]
        rounds = 1 if count >= _LARGE else self._rounds
        packed, sent, asked, values, message_bytes = 0, 0, 0, 0, 0.0
        efforts: dict[str, Counter[str]] = {"training": Counter(), "sharing": Counter(), "merging": Counter()}
        # The policy comes first, because each of its calls of `compute` calls the schedule's `see_gradient` again.
        for name, program in reversed(self._programs.items()):
            if program.obstacles:  # A draft can have any side effect, so it is not tried on made-up values.
                if "share" in program.entries:
                    packed, sent, values = rounds, rounds * degree, rounds * int(self._job.config["rules_values"])
                continue
            gradients = settings.local_steps + efforts["training"]["compute"] // rounds
            node = self._node(name, program)
            for number in range(rounds):
                node.new_round()
                node.begin(**facts, round=number, w=start + wave, start=start, gradient=wave.copy())
                merges = rounds * (number + 1 == rounds) if self._merges_once else 1
                for entry, given, phase in _calls(program, degree, waiting if merges else []):
                    if entry == "merge" and program.sends_arrays:
                        given = (_like_packed(given[0], node.packed),)
                    times = {"see_gradient": gradients, "merge": merges}.get(entry, 1)
                    efforts[phase].update({what: times * n for what, n in self._effort(node, entry, given).items()})
                packed, sent, asked = packed + len(node.packed), sent + len(node.sent), asked + len(node.asked_for)
                values += sum(self._values(message) for message in node.packed)
                message_bytes += sum(map(self._bytes, node.packed)) if program.sends_arrays else 0
        mean = values / packed if packed else self._job.config.get("rules_values", 0)
        means = {phase: Effort(**{what: n / rounds for what, n in own.items()}) for phase, own in efforts.items()}
        limits = settings.rules and settings.rules.arrays
        if limits and limits.bounds and not packed:  # It packs only in answers, or in later rounds.  # ty: ignore[missing-union-attribute]
            mean, message_bytes = sum(bound.size for bound in limits.bounds), limits.most_bytes  # ty: ignore[missing-union-attribute]
        return Habits(packed / rounds, sent / rounds, asked / rounds, mean, message_bytes / max(packed, 1), **means)

    def _node(self, name: str, program: Program) -> Node:
        settings, peers = self._settings, int(self._job.config["peers_max"])
        node = program.node(
            self._job.experiment.own_values(name),
            nodes=settings.nodes,
            peers=peers,
            parameters=settings.model.parameters,
            rounds=settings.rounds,
            seed=0,
            id=0,
            model=settings.model,
            batch=settings.batch,
        )
        node.connect(_IdleEngine(settings.bits), range(1, peers + 1))
        return node

    def _effort(self, node: Node, entry: str, given: tuple[Any, ...]) -> dict[str, int]:
        """Call an entry; return the fields of its `Effort`."""
        try:
            node.call(entry, *given)
        except RulesFaultError:
            if not self.learns:  # otherwise the made-up gradients and messages may be to blame, and the run will tell
                raise
        calls = node.costly_calls
        return {**calls, "steps": node.steps_taken - sum(calls.values()) * self._settings.model.parameters}

    def _values(self, message: Any) -> int:
        assert self._settings.rules is not None
        if message.encoded is not None:
            return sum(array.size for array in message.encoded.arrays)
        whole = -(-self._settings.model.parameters // self._settings.rules.parts)
        return whole if message.units is None else len(message.units)

    def _bytes(self, message: Packed) -> float:
        if message.encoded is not None:
            return len(message.encoded.payload)
        return SEGMENT_HEADER_BYTES + self._values(message) * self._settings.bits / 8


class BriefRehearsal(Rehearsal):
    """Rehearse once, as the node with the most peers."""

    _rounds = 2  # the first is often unlike the others
    _merges_once = True

    def __init__(self, job: Job) -> None:
        super().__init__(job)
        peers = int(job.config["peers_max"])
        habits = self._rehearse(peers, min(peers, self._settings.fifo) if self.merges else 0)
        self.habits = lru_cache(None)(lambda degree, messages=0: habits)


def _like_packed(waiting: list[Message], packed: Sequence[Packed]) -> list[Message]:
    """Let waiting messages hold the arrays that the node itself has packed, in turn. Without any, none waits."""
    pairs = zip(waiting, cycle(packed), strict=False)
    return [replace(one, field=own.weight, arrays=own.encoded.arrays) if own.encoded else one for one, own in pairs]


def _calls(program: Program, degree: int, waiting: list[Message]) -> list[tuple[str, tuple[Any, ...], str]]:
    """List the entries of a round, each with its arguments and the member of `Habits` that it counts to."""
    calls: list[tuple[str, tuple[Any, ...], str]] = [("begin_round", (), "sharing"), ("see_gradient", (), "training")]
    calls += [("see_loss", (1.0,), "sharing"), *[("share", (), "sharing")] * bool(degree)]
    return [call for call in [*calls, ("merge", (waiting,), "merging")] if call[0] in program.entries]
