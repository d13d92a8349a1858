"""Run an author's rules as Python, one node after the other, inside the numpy engine (SPEC.md 14).

The same text runs as C on every other place; this is the form that a debugger can step through.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any

import numpy as np

from gossamer.errors import CoreError
from gossamer.job import Job
from gossamer.place import Row
from gossamer.rules import Node, Program, RulesFaultError
from gossamer.rules.author import Message, Packed
from gossamer.rules.declare import Fields
from gossamer.rules.sharing import Policy, Round
from gossamer.spec.array_message import is_rejected
from gossamer.spec.constants import CORE_ERRORS
from gossamer.spec.local import epoch_steps
from gossamer.spec.merge import Arrivals
from gossamer.spec.nn import F32, I64, Bool, Network
from gossamer.spec.robust import liars, lie
from gossamer.spec.settings import Settings
from gossamer.spec.sharing import Messages, Parts, encode
from gossamer.spec.topology import place_of
from gossamer.twin_sim.broadcasts import broadcast, contents_of
from gossamer.twin_sim.rules_engine import NodeEngine
from gossamer.twin_sim.samples import Samples
from gossamer.twin_sim.scored import renew_statistics


@dataclass(frozen=True)
class Sent:
    """List messages, each with the column of `parts` that it carries, [M]; every column is one packed message."""

    messages: Messages
    column: I64
    parts: Parts


class OwnRules(Policy):
    """Hold the rules of every node: those of [policy], those of [schedule], or both."""

    def __init__(self, job: Job, settings: Settings) -> None:
        self._settings = settings
        self._rounds = job.experiment.training_rounds
        self._plan = job.plan
        self._plans = job.round_plans
        self._longest = int(job.config["peers_max"])
        self._programs: list[Program] = []
        self._options: list[dict[str, Any]] = []
        for name in ("schedule", "policy"):
            program = getattr(job.experiment, name).program
            if program is not None:
                self._programs.append(program)
                self._options.append(job.experiment.own_values(name))
        self._planned_steps = self.local_steps = job.local_steps
        self._epochs = int(job.config.get("epochs", 0))
        self._batteries = job.plan.batteries
        self._lies = liars(settings)
        self._peers: I64 = np.zeros((0, settings.nodes), np.int64)
        self.merges = "merge" in self._programs[-1].entries
        self.start()

    def connect(self, network: Network, samples: Samples) -> None:
        """Give the rules what `compute` and `validate` work with."""
        falsify = self._lies & (not self._programs[-1].needs["tells_lies"])
        self._samples = samples
        self._engines = [
            [NodeEngine(self._settings, network, samples, *one) for one in enumerate(falsify.tolist())]
            for _ in self._programs
        ]

    def start(self) -> None:
        """Begin anew."""
        self._programs = [program.anew() for program in self._programs]
        self._nodes = [
            [self._node(program, options, number) for number in range(self._settings.nodes)]
            for program, options in zip(self._programs, self._options, strict=True)
        ]

    def _node(self, program: Program, options: dict[str, Any], number: int) -> Node:
        settings = self._settings
        node = program.node(
            options,
            nodes=settings.nodes,
            peers=self._longest,
            parameters=settings.model.parameters,
            rounds=self._rounds,
            seed=settings.seed,
            id=number,
            prints=True,
            model=settings.model,
            batch=settings.batch,
        )
        node.begin(floor=settings.lr_floor, first_rate=settings.lr, lies=self._lies[number])
        node.begin(weight_decay=settings.weight_decay)
        return node

    @property
    def _sharing(self) -> list[Node]:
        """The nodes as the rules of [policy] see them."""
        return self._nodes[-1]

    def _call(self, node: Node, number: int, entry: str, *given: Any) -> Any:
        """Call a function of the rules. Raises CoreError as a node with the same rules tells it."""
        try:
            return node.call(entry, *given)
        except RulesFaultError as fault:
            raise self._error(number, fault) from fault

    def _error(self, number: int, fault: RulesFaultError) -> CoreError:
        return CoreError(CORE_ERRORS["RULES_FAULT"][0], f"node {number}, round {self._round}", "correct it", str(fault))

    def _at(self, entry: str) -> Iterator[list[Node]]:
        """Give the nodes of each program that has a function, those of [schedule] first."""
        for program, nodes in zip(self._programs, self._nodes, strict=True):
            if entry in program.entries:
                yield nodes

    # --- the round -------------------------------------------------------------------------------------------------

    def forget_peers(self, changed: Bool, peers: I64 | None = None) -> None:
        """Start anew what is kept by peer, where the list of peers is another one; `peers` [longest, N] has all."""
        self._peers = self._peers if peers is None else peers
        for nodes in self._nodes:
            for number in _numbers(changed):
                nodes[number].forget_peers()

    def begin_round(self, round_: int, present: Bool, w: F32, n_train: I64, degree: I64, rate: F32) -> Samples:
        """Begin a round of the present nodes, set `local_steps` and return the samples; `rate` [N] changes in place."""
        self._round, self.local_steps = round_, self._planned_steps.copy()
        who, n_train = _numbers(present), n_train.copy()
        for nodes, engines in zip(self._nodes, self._engines, strict=True):
            for number in who:
                engines[number].round, engines[number].w, engines[number].samples = round_, w[:, number], self._samples
                nodes[number].new_round()
                nodes[number].connect(engines[number], self._peers[:, number].tolist(), engines[number].encoder)
                nodes[number].begin(
                    round=round_ if self._plans is None else self._plans.counted(round_),
                    peers=degree[number],
                    success=0,
                    validation_loss=0,
                    charge=1 if self._batteries.charge is None else self._batteries.charge[number],
                    w=w[:, number],
                    start=w[:, number],
                )
        are_steps_chosen = False
        for nodes in self._at("begin_round"):
            for number in who:
                nodes[number].begin(local_steps=self.local_steps[number], samples=n_train[number])
                self._move_rate([nodes], "begin_round", [number], rate)
                if (chosen := nodes[number].chosen_steps) is not None:
                    self.local_steps[number], are_steps_chosen = chosen, True
                if nodes[number].samples < n_train[number]:
                    n_train[number] = nodes[number].samples
                    if self._epochs and not are_steps_chosen:
                        steps = epoch_steps(self._epochs, int(n_train[number]), 0, self._settings.batch)
                        self.local_steps[number] = min(self._settings.local_steps, steps)
        self.local_steps[n_train == 0] = 0
        if self._plans is not None:
            self.local_steps[~self._plans.training(round_)] = 0
        samples = self._samples.first(n_train)
        for nodes, engines in zip(self._nodes, self._engines, strict=True):
            for number in who:
                engines[number].samples = samples
                nodes[number].begin(local_steps=self.local_steps[number], samples=n_train[number])
        return samples

    def see_gradient(self, step: int, who: I64, batch: I64, w: F32, start: F32, gradient: F32, rate: F32) -> None:
        """Show the nodes `who` a local step: batch [B, n], the rest [P, n], which they change in place; `rate` [N]."""
        classes = [which for which, program in enumerate(self._programs) if "see_gradient" in program.entries]
        for column, number in enumerate(who.tolist() if classes else ()):
            for which in classes:
                node, engine = self._nodes[which][number], self._engines[which][number]
                engine.step, engine.batch = step, batch[:, column]
                engine.w, engine.gradient = w[:, column], gradient[:, column]
                node.begin(w=engine.w, start=start[:, column], gradient=engine.gradient, rate=rate[number])
            last = classes[-1]
            self._begin_targets(last, number)
            if len(classes) == 2:
                self._engines[last][number].after_compute = partial(self._show_schedule, number)
                self._show_schedule(number)
            self._call(self._nodes[last][number], number, "see_gradient")

    def _begin_targets(self, which: int, number: int, policy: NodeEngine | None = None) -> None:
        if self._programs[which].needs["needs_targets"]:
            self._nodes[which][number].begin(**self._engines[which][number].begin_targets(policy))

    def _show_schedule(self, number: int) -> None:
        """Let the schedule change a gradient before the policy gets it; the targets are the policy's."""
        self._begin_targets(0, number, self._engines[1][number])
        self._call(self._nodes[0][number], number, "see_gradient")

    def see_loss(self, state: Round, loss: F32, val_loss: F32, rate: F32) -> None:
        """Show each present node how it has trained; `rate` [N] changes in place."""
        who = _numbers(state.present)
        for nodes in self._nodes:
            for number in who:
                nodes[number].begin(
                    success=state.success[number],
                    validation_loss=val_loss[number],
                    w=state.w[:, number],
                    start=state.start[:, number],
                )
        self._move_rate(self._at("see_loss"), "see_loss", _numbers(state.present & (self.local_steps > 0)), rate, loss)
        for number in who:
            self._sharing[number].begin(rate=rate[number])
            self._engines[-1][number].w = state.w[:, number]

    def scored(self) -> dict[int, F32]:
        """Return the scored arrays that have been filled, by node (SPEC.md 14.9)."""
        for program, nodes in zip(self._programs, self._nodes, strict=True):
            if program.scored:
                arrays = enumerate(node.scored(program.scored) for node in nodes)
                return {number: array for number, array in arrays if array is not None and array.any()}
        return {}

    def finish_scored(self, present: Bool) -> None:
        """Give the scored arrays of the present nodes their running statistics, and check them. Raises CoreError."""
        for number, array in self.scored().items():
            program = next(program for program in self._programs if program.scored)
            engine = self._engines[0][number]
            if present[number] and program.trains_scored:
                renew_statistics(self._settings, engine.network, engine.samples, self._round, number, array)
            if present[number] and not np.isfinite(array).all():
                raise self._error(number, RulesFaultError("SCORED", program.scored_at))

    def fields_of(self, number: int) -> Fields:
        """Return what a node's rules keep. A field of the policy hides the schedule's of the same name."""
        peer_ids = self._peers[:, number].tolist()
        return {name: one for nodes in self._nodes for name, one in nodes[number].fields(peer_ids).items()}

    def report(self, rows: list[Row]) -> None:
        """Add the kept fields that are metrics, and steps that rules chose, to the rows of present nodes."""
        chooses = any(program.varies_steps for program in self._programs)
        if chooses or any(program.metrics for program in self._programs):
            for row in filter(lambda row: row["present"], rows):
                own = [nodes[row["node"]].metrics() for nodes in reversed(self._nodes)]
                row["extra"] = {name: value for metrics in own for name, value in metrics.items()}
                if chooses:
                    row["extra"]["local_steps"] = float(self.local_steps[row["node"]])

    def _move_rate(self, classes: Iterable[list[Node]], entry: str, who: list[int], rate: F32, *given: F32) -> None:
        for nodes in classes:
            for number in who:
                nodes[number].begin(rate=rate[number])
                self._call(nodes[number], number, entry, *(array[number] for array in given))
                rate[number] = nodes[number].rate

    # --- sharing ---------------------------------------------------------------------------------------------------

    def share(self, state: Round) -> tuple[Sent, Messages]:
        """Let every node share; return what they send, and what they ask others for."""
        self._merging = np.zeros(len(state.degree), np.bool_)
        self._sources: list[I64] = []  # of the columns of what `share` packed, and of what `answer` did
        self._columns: list[Packed] = []  # the same columns
        sent = self._say(state, "share", state.sending)
        asked = [
            (number, int(state.peers[place, number]), part)
            for number in _numbers(state.sending)
            for place, part in sorted(self._sharing[number].asked_for)
        ]
        return sent, Messages.of(asked)

    def answer(self, state: Round, wanted: Messages) -> Sent:
        """Let nodes answer those whose questions arrived."""
        asked = np.zeros(len(state.degree), np.bool_)
        asked[wanted.dst] = True
        for number in _numbers(asked):
            mine = wanted.only(wanted.dst == number)
            places = np.searchsorted(state.peers[: state.degree[number], number], mine.src)
            self._sharing[number].requests = set(zip(places.tolist(), mine.part.tolist(), strict=True))
        return self._say(state, "answer", asked)

    def _say(self, state: Round, entry: str, which: Bool) -> Sent:
        """Call `share` or `answer` of some nodes; quantize what they packed."""
        sent: list[tuple[int, int, int]] = []  # source, destination, number of the packed message
        packed: list[list[Packed]] = [[] for _ in state.degree]
        if entry in self._programs[-1].entries:
            for number in _numbers(which):
                node = self._sharing[number]
                before, said = len(node.packed), len(node.sent)
                self._call(node, number, entry)
                packed[number] = node.packed[before:]
                sent += [(number, int(state.peers[place, number]), at - before) for place, at in node.sent[said:]]
        layers = [self._encode(state, packed, depth) for depth in range(max(map(len, packed)))]
        columns = np.cumsum([0, *(len(who) for who, _ in layers)])
        place = np.full((len(layers), len(packed)), -1, np.int64)
        for depth, (who, _) in enumerate(layers):
            place[depth, who] = columns[depth] + np.arange(len(who))
        src, dst, at = np.array(sent, np.int64).reshape(-1, 3).T
        messages = Messages(src, dst, np.zeros(len(src), np.int64))
        column, parts = place[at, src] if len(src) else src, join_parts([parts for _, parts in layers], len(state.w))
        if self._plans is not None and self._plans.broadcasts:
            own = (packed[number][depth] for number, _, depth in sent)
            numbers = [one.encoded.payload if one.encoded else one.part for one in own]
            messages, rows = broadcast(messages, contents_of(parts, column, numbers), self._plan.peers(state.number))
            column = column[rows]
        return Sent(messages, column, parts)

    def _encode(self, state: Round, packed: list[list[Packed]], depth: int) -> tuple[I64, Parts]:
        """Quantize the message that each of some nodes packed after `depth` others; return who, and a column each."""
        settings, residual = state.settings, state.memory.residual
        who = np.array([number for number, own in enumerate(packed) if len(own) > depth])
        part = np.full((len(state.w), len(who)), -1, np.int16)
        weight = np.empty(len(who), np.float32)
        messages = [packed[number][depth] for number in who]
        plain = state.w.copy()
        for column, (number, message) in enumerate(zip(who, messages, strict=True)):
            weight[column] = message.weight
            part[message.coordinates(len(part), self._rules.parts), column] = 0
            if message.values is not None:
                plain[:, number] = message.values
        plain = plain if residual is None else plain + residual
        plain = (lie(settings, state.number, plain) if settings.liars else plain)[:, who]
        for column, message in enumerate(messages):
            if message.own and self._programs[-1].needs["tells_lies"]:
                plain[:, column] = message.values
        parts = encode(settings, state.units, part, 1, plain, weight, self._rules.indexed)
        self.add_columns(messages, parts)
        if residual is not None:
            rest = plain - parts.values
            residual[:, who] = np.where(part == 0, np.where(np.isfinite(rest), rest, np.float32(0)), residual[:, who])
        return who, parts

    @property
    def _rules(self) -> Any:
        assert self._settings.rules is not None
        return self._settings.rules

    def packed_in(self, sent: Sent) -> list[Packed]:
        """Return the message of each column of what was sent last."""
        return self._columns[len(self._columns) - len(sent.parts.weight) :]

    def add_columns(self, messages: list[Packed], parts: Parts) -> None:
        """Note the message of each further column of what is sent. Complete the columns of messages of arrays."""
        self._columns += messages
        for column, message in enumerate(messages):
            if (encoded := message.encoded) is not None:
                parts.payload_bytes[0, column] = len(encoded.payload)
                max_norm = self._settings.max_norm
                parts.rejected[0, column] = encoded.is_rejected or is_rejected(message.weight, encoded.arrays, max_norm)

    # --- merging ---------------------------------------------------------------------------------------------------

    def hear(self, state: Round, arrivals: Arrivals, sent: Sent) -> None:
        """Tell nodes of the messages that they take, in order of delivery."""
        sources = np.zeros(sent.parts.part.shape[1], np.int64)  # of each column
        sources[sent.column] = sent.messages.src
        self._sources.append(sources)
        if "heard" not in self._programs[-1].entries:
            return
        for number, column, field in zip(arrivals.dst, arrivals.src, arrivals.weight, strict=True):
            if np.isfinite(field):  # ty: ignore[unsupported-bool-conversion]
                self._call(self._sharing[number], number, "heard", _place(state, number, sources[column]), field)  # ty: ignore[invalid-argument-type]

    def merge_waiting(self, state: Round, arrivals: Arrivals, evicted: I64) -> None:
        """Let each present node's own `merge` have what arrived, but for the first `evicted` [N] messages."""
        sources = np.concatenate(self._sources)
        ends = np.searchsorted(arrivals.dst, np.arange(len(evicted) + 1))
        for number in _numbers(state.present):
            waiting = []
            for row in range(ends[number] + evicted[number], ends[number + 1]):
                column, covers = arrivals.src[row], arrivals.covers(np.array([row]))[:, 0]
                sender, packed = _place(state, number, sources[column]), self._columns[column]
                field, values = arrivals.weight[row], arrivals.values[:, column]
                if packed.encoded is not None:
                    waiting.append(Message(sender, field, values, covers, arrays=packed.encoded.arrays))
                    continue
                lost = None if arrivals.lost is None or self._rules.indexed else arrivals.lost[:, row]
                sent = covers if lost is None else covers | lost
                whole = len(covers) if self._rules.indexed else np.count_nonzero(sent)
                share = float(np.float32(np.count_nonzero(covers)) / np.float32(whole))
                waiting.append(Message(sender, field, values, covers, lost, share, packed.has_zero_gaps))
            self._call(self._sharing[number], number, "merge", waiting)

    def _weights(self, entry: str, nodes: I64, given: F32) -> F32:
        if entry not in self._programs[-1].entries:
            return np.ones(len(nodes), np.float32)
        pairs = zip(nodes, given, strict=True)
        found = np.array([self._call(self._sharing[number], number, entry, x) for number, x in pairs], np.float32)  # ty: ignore[invalid-argument-type]
        return np.where((found > 0) & np.isfinite(found), found, np.float32(0))

    def message_weight(self, state: Round, nodes: I64, weight: F32) -> F32:
        """Return the weights of one message for each of `nodes`."""
        self._merging[nodes] = True
        return self._weights("message_weight", nodes, weight)

    def own_weight(self, state: Round, others: F32) -> F32:
        """Return the weight of a node's own value; nodes that only listen or have heard nobody are not asked."""
        result = np.ones(len(others), np.float32)
        here = np.nonzero(self._merging & ~state.listening)[0]
        result[here] = self._weights("own_weight", here, others[here])
        return result

    # --- interrupted and continued ---------------------------------------------------------------------------------

    def arrays(self) -> dict[str, np.ndarray]:
        """Name what rules keep, a row a node."""
        found: dict[str, np.ndarray] = {}
        for which, nodes in enumerate(self._nodes):
            rows = [node.kept() for node in nodes]
            found |= {f"rules{which}_{name}": np.array([row[name] for row in rows]) for name in rows[0]}
        return found

    def restore(self, stored: dict[str, np.ndarray]) -> None:
        """Take back what `arrays` named."""
        for which, nodes in enumerate(self._nodes):
            ahead = f"rules{which}_"
            own = {name.removeprefix(ahead): array for name, array in stored.items() if name.startswith(ahead)}
            for number, node in enumerate(nodes):
                node.restore({name: array[number] for name, array in own.items()})


def _place(state: Round, number: int, peer: int) -> int:
    """Return where a peer stands in the list of a node."""
    return place_of(state.peers[:, number], int(peer))


def _numbers(which: Bool) -> list[int]:
    """Return the numbers of the nodes marked."""
    numbers: list[int] = np.nonzero(which)[0].tolist()
    return numbers


def one_after_the_other(arrivals: list[Arrivals]) -> Arrivals:
    """Let each receiver have what came first, then what came later."""
    dst, src, number, weight = (
        np.concatenate([getattr(a, name) for a in arrivals]) for name in ("dst", "src", "number", "weight")
    )
    ahead = np.cumsum([0, *(a.values.shape[1] for a in arrivals)])
    src = src + np.repeat(ahead[:-1], [len(a.src) for a in arrivals])
    values, part = (np.concatenate([getattr(a, name) for a in arrivals], axis=1) for name in ("values", "part"))
    lost, rejected = (_beside([getattr(a, name) for a in arrivals]) for name in ("lost", "rejected"))
    return Arrivals(dst, src, number, weight, values, part, lost, rejected).only(np.argsort(dst, kind="stable"))


def _beside(arrays: list[Any]) -> Any:
    """Join arrays along their last axis. They are all None unless frames are independent."""
    return None if arrays[0] is None else np.concatenate(arrays, axis=-1)


def join_parts(parts: list[Parts], parameters: int) -> Parts:
    """Put the columns of several offers side by side."""
    if not parts:
        none = np.zeros((1, 0))
        empty = np.zeros((parameters, 0))
        weight = np.zeros(0, np.float32)
        by_part = none.astype(np.int64), none.astype(np.bool_)
        return Parts(empty.astype(np.int16), empty.astype(np.float32), weight, *by_part, empty.astype(np.int64))

    def beside(of: Callable[[Parts], np.ndarray]) -> np.ndarray:
        return np.concatenate([of(p) for p in parts], axis=-1)

    return Parts(
        beside(lambda p: p.part),
        beside(lambda p: p.values),
        beside(lambda p: p.weight),
        beside(lambda p: p.payload_bytes),
        beside(lambda p: p.rejected),
        _beside([p.fragment for p in parts]),
    )
