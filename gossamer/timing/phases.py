"""Count the work of a node's phases in one round (SPEC.md 10.4)."""

from __future__ import annotations

import math
from dataclasses import dataclass, field, replace
from functools import cached_property, lru_cache
from typing import Final, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.job import Job
from gossamer.rules.scores import ScoreSource, score_of
from gossamer.spec.constants import (
    HEADER_BYTES,
    SCORED_SAMPLES,
    SEGMENT_HEADER_BYTES,
    SLICE_HEADER_BYTES,
    STATISTIC_BITS,
    TAG_BYTES,
    FeatureType,
    Optimizer,
    PolicyKind,
    Robust,
    Success,
    Unit,
)
from gossamer.spec.local import validation_count
from gossamer.spec.nn import Model
from gossamer.spec.roles import Method
from gossamer.spec.settings import Settings
from gossamer.spec.units import Units
from gossamer.timing import tuned_layers
from gossamer.timing.layers import Work, forward, gradient, loss
from gossamer.timing.rules import Effort, Habits, Rehearsal

_STATE_BYTES: Final = 120  # of a checkpoint besides its arrays, about
_PEER_BYTES: Final = 24
_SAMPLES_LOOKED_AT: Final = 256
# The cost tables have no terms for these, so they are priced as multiples of Adam's update of one parameter.
_GAUSSIAN_IN_ADAM_STEPS: Final = 2.7
_SECRET_DRAW_IN_ADAM_STEPS: Final = 0.6
_RANKED: Final = (PolicyKind.TOPK, PolicyKind.CHOCO)
_INDEXED: Final = (PolicyKind.GIST, *_RANKED)


@dataclass(frozen=True)
class Traffic:
    """Say how many messages a node handles in a round; fractions are means.

    `encoded` and `answers_encoded` are parts made, once each; the others count the copies of every destination.
    `merges` is how often the FIFO is merged in a round, `merged` the messages then in it.
    """

    encoded: float = 0
    sent: float = 0
    pulls_sent: float = 0
    pulls_received: float = 0
    answers_encoded: float = 0
    answered: float = 0
    received: float = 0
    merged: float = 0
    merges: float = 0
    steps: float = 0  # of an author's loops


@dataclass(frozen=True)
class Costs:
    """Count the work of a job's nodes, phase by phase."""

    job: Job
    settings: Settings = field(repr=False)
    rules: Rehearsal | None = field(default=None, repr=False, compare=False)
    method: Method = field(default_factory=Method)  # of the nodes that are counted; `phases` finds each node's own
    is_tuned: bool = False  # The layers are counted for the second table of cycles, and not as emulated nodes run them.

    @classmethod
    def of(cls, job: Job) -> Self:
        """Read the job's settings."""
        return cls(job, Settings.from_words(job.config), Rehearsal.of(job))

    # --- what is alike for all nodes ---

    @property
    def _features(self) -> FeatureType:
        return FeatureType(int(self.job.config["feature_type"]))

    @property
    def _parameters(self) -> int:
        return self.settings.model.parameters

    @cached_property
    def _density(self) -> float | None:
        """The share of the features that are not zero, or None if the count does not depend on it."""
        if not self.is_tuned:
            return None
        config, data, samples = self.job.config, self.job.experiment.data, self.job.test_x
        if data.test_file or data.split:  # These may be sorted by class.
            samples = samples[:: max(1, math.ceil(len(samples) / _SAMPLES_LOOKED_AT))]
        samples = samples[:_SAMPLES_LOOKED_AT]
        if self._features is FeatureType.U8:
            samples = samples * np.float32(config["feature_scale"]) + np.float32(config["feature_offset"])
        return int(np.count_nonzero(samples)) / samples.size if samples.size else 1.0

    def _gradient(self, model: Model, cuts: int = 0, samples: int | None = None) -> Work:
        samples = samples or self.settings.batch
        if self._density is None:
            return gradient(model, samples, self._features, cuts)
        return tuned_layers.gradient(model, samples, self._features, cuts, self._density)

    @cached_property
    def _trained(self) -> Model:
        return self.method.as_trained(self.settings.model)

    @cached_property
    def _by_method(self) -> dict[Method, Costs]:
        methods = {Method(), *(method for _, method in self.job.roles.entries)}
        return {method: replace(self, method=method) for method in methods}

    @cached_property
    def _units(self) -> int:
        settings = self.settings
        return (
            len(Units(settings.model, settings.unit).sizes) if settings.policy is PolicyKind.GIST else self._parameters
        )

    @cached_property
    def values(self) -> float:
        """Count the values of a message; the mean of what segments hold."""
        match self.settings.policy:
            case PolicyKind.GIST if self.settings.head:
                return self._parameters * _shares_with_head(self.settings, int(self.job.config["peers_max"]))
            case PolicyKind.GIST | PolicyKind.SEGMENTED_GOSSIP:
                return self._parameters / min(self.settings.segments, self._parameters)
            case PolicyKind.GOSSIPFL:
                return self._parameters * self.settings.ratio24 / (1 << 24)
            case PolicyKind.TOPK | PolicyKind.CHOCO:
                return self.settings.top
            case PolicyKind.RULES if self.rules is not None:
                return self.rules.habits(int(self.job.config["peers_max"])).values
            case _:
                return self._parameters

    @property
    def _is_indexed(self) -> bool:
        own = self.settings.rules
        return self.settings.policy in _INDEXED or (own is not None and own.indexed)

    @property
    def _array_bytes(self) -> int:
        """The length of the longest message of a translated class's own arrays, or 0."""
        limits = self.settings.rules and self.settings.rules.arrays
        return limits.most_bytes if limits and limits.bounds else 0  # ty: ignore[missing-union-attribute]

    @property
    def _listed(self) -> float:
        """Count the units that a message names."""
        return self.values * self._units / self._parameters if self._is_indexed else 0

    @property
    def message_bytes(self) -> float:
        """Return the bytes of a SEGMENT (SPEC.md 10.1), its units spread evenly."""
        if self._array_bytes and self.rules is not None:
            return self._habits().message_bytes
        rice = self._listed * (1.5 + math.log2(self._units / self._listed)) / 8 if self._listed else 0
        index = min(rice, (self._units + 7) // 8)
        return self._with_headers(index, self.values)

    def _with_headers(self, index_bytes: float, values: float) -> float:
        """Return the length of a SEGMENT with such an index and so many values, whole or in slices (SPEC.md 10.6)."""
        settings = self.settings
        if not settings.independent_frames:
            return SEGMENT_HEADER_BYTES + index_bytes + values * settings.bits / 8
        statistics = values * settings.model.statistics.size / self._parameters
        body = index_bytes + (values * settings.bits + statistics * (STATISTIC_BITS - settings.bits)) / 8
        room = settings.mtu - HEADER_BYTES - (TAG_BYTES if settings.auth else 0)
        return body + SLICE_HEADER_BYTES * math.ceil(body / (room - SLICE_HEADER_BYTES))

    def evaluation(self, samples: int) -> Work:
        """Count forward and loss over samples, in batches."""
        work = Work()
        whole, rest = divmod(samples, self.settings.batch)
        work.add(_evaluated(self._trained, self.settings.batch, self._features, self._density), whole)
        if rest:
            work.add(_evaluated(self._trained, rest, self._features, self._density))
        return work

    @cached_property
    def train(self) -> Work:
        """Count the steps of a round, of the nodes that take the most."""
        settings = self.settings
        step = self._private_gradient() if settings.privacy_noise else self._gradient(self._trained, self.method.cuts)
        step["batch"] += 1
        step["batch.draw"] += settings.batch
        step["adam" if settings.optimizer is Optimizer.ADAM else "sgd"] += self._trained.parameters
        if settings.optimizer is Optimizer.SGD and settings.momentum:
            step["sgd.momentum"] += self._trained.parameters
        if settings.optimizer is Optimizer.SGD and (settings.momentum or settings.weight_decay):
            step["sgd.choices"] += self._trained.parameters
        if settings.weight_decay:
            step["decay"] += self._trained.parameters
        if settings.keeps_average:
            step["score.average"] += self._trained.parameters
        work = Work({"check": self._parameters})
        work.add(step, settings.local_steps)
        work.add(self._scoring())
        if self.rules is not None and self.rules.learns:
            work.add(self._effort(self._habits().training, self._held_out_max))
        return work

    @property
    def _training_max(self) -> int:
        return int(self.job.config["shard_max"]) - self._held_out_max

    def _private_gradient(self) -> Work:
        """Estimate the gradient of a private step on the largest shard, whose batch has its expected size."""
        work = self._private_samples(self._training_max)
        work["adam"] += _GAUSSIAN_IN_ADAM_STEPS * self._trained.parameters
        return work

    def _private_samples(self, training: int) -> Work:
        """Estimate the part of a private step that depends on the number of training samples."""
        model, batch, work = self._trained, self.settings.batch, Work()
        taken = expected_batch(self.settings, training)
        if model.is_perceptron:  # It never skips zeros, and goes over each sample's features again for their norm.
            work.add(gradient(model, batch, self._features), taken / batch)
            work["score.average"] += taken * model.input.numbers + (1 + taken / batch) * model.parameters
        else:
            work.add(self._gradient(model, self.method.cuts, samples=1), taken)
            work["score.average"] += taken * model.parameters
        if taken != batch:
            work["batch.draw"] += taken - batch  # `train` counts a whole batch.
        work["adam"] += _SECRET_DRAW_IN_ADAM_STEPS * training
        return work

    def train_on(self, samples: int) -> Work:
        """Count `train` for a shard of this size. At a common sampling rate, smaller shards have smaller batches."""
        settings = self.settings
        if not (settings.privacy_samples and samples):
            return self.train
        work = Work(self.train)
        work.add(self._private_samples(self._training_max), -settings.local_steps)
        work.add(self._private_samples(samples - held_out(settings, samples)), settings.local_steps)
        return work

    def _scoring(self) -> Work:
        """Estimate the pass of a score that follows training. Its loops are priced as the most similar ones."""
        source, work = score_of(self.settings).source, Work()
        if source is ScoreSource.SAMPLES:
            work.add(self._gradient(self._trained, self.method.cuts, samples=1), self._training_max)
            work["score.average"] += self._training_max * self._parameters
        elif source is ScoreSource.HESSIAN:  # Each parameter is visited on the way forward, and for the sum.
            work["score.average"] += 2 * self.settings.probes * self._training_max * self._parameters
        return work

    def _train_of(self, steps: int, samples: int) -> Work:
        """Count the training of a node with so many steps and samples."""
        if steps == self.settings.local_steps:
            return self.train_on(samples)
        work = Work()
        work.add(self.train_on(samples), steps / self.settings.local_steps)
        work["check"] = self.train["check"]  # once a round
        return work

    def _habits(self, messages: float = 0) -> Habits:
        """Return what the rules of a node with the most peers do."""
        assert self.rules is not None
        peers = int(self.job.config["peers_max"])
        return self.rules.habits(peers, round(messages)) if messages and peers else self.rules.habits(peers)

    @property
    def _held_out_max(self) -> int:
        return held_out(self.settings, int(self.job.config["shard_max"]))

    def _effort(self, effort: Effort, n_val: int) -> Work:
        """Count what an author's rules do; a step of their loops costs what one of the core's does."""
        work = Work({"score": effort.steps, f"decode.{self._coding}": effort.read * self.values})
        work.add(self._walk(), effort.read)
        work.add(self._gradient(self.settings.model), effort.compute)
        work.add(self.evaluation(n_val), effort.validate)
        return work

    def evaluate(self, tested: bool) -> Work:
        """Count the test, the checkpoint and the CRCs of the report."""
        work = self.evaluation(len(self.job.test_y) if tested else 0)
        # This estimate is smaller than `checkpoint_bytes`, and stays so because it decides the results of free runs.
        own = self.job.config["rules_policy_kept"] if self.rules is not None and self.rules.learns else 0
        work["checkpoint.byte"] += self._state_bytes(math.ceil(self.values), self._is_indexed) + own
        work["crc.byte"] += 8 * self._parameters
        work["report"] += 1
        work.add(self._control(1))
        work.add(self.finish_model())
        return work

    def finish_model(self) -> Work:
        """Count the gradients that give a scored array its running statistics (SPEC.md 14.9)."""
        work = Work()
        if self.rules is not None and self.rules.trains_scored and len(self.settings.model.statistics):
            work.add(self._gradient(self.settings.model), -(-SCORED_SAMPLES // self.settings.batch))
        return work

    @property
    def checkpoint_bytes(self) -> float:
        """The size of a checkpoint, apart from its padding (gs_memory.c)."""
        own = sum(self.job.config.get(f"rules_{name}_kept", 0) for name in ("policy", "schedule"))
        sends_all = self.settings.policy in _RANKED and self.settings.top == self._parameters
        return self._state_bytes(self._values_max, self._is_indexed and not sends_all) + own

    @property
    def _values_max(self) -> int:
        """The values of the longest message that there can be (gs_policy.c)."""
        settings, parameters = self.settings, self._parameters
        if settings.policy is PolicyKind.RULES:
            return int(self.job.config["rules_values"])
        if settings.policy is not PolicyKind.GIST:
            return parameters if settings.policy is PolicyKind.GOSSIPFL else math.ceil(self.values)
        largest = int(Units(settings.model, settings.unit).sizes.max())
        segment = math.ceil(parameters / (settings.segments - bool(settings.head))) + largest - 1
        head = (int(settings.head * self._units) + 1) * largest if settings.head else 0
        return min(max(segment, head), parameters)

    def _state_bytes(self, values: int, is_indexed: bool) -> float:
        """Return what a checkpoint holds besides the fields of rules, if a message has room for so many values."""
        settings, parameters = self.settings, self._parameters
        kept = 1 + (2 if settings.optimizer is Optimizer.ADAM else bool(settings.momentum))
        kept += settings.error_feedback + settings.keeps_reference + int(settings.merge_momentum > 0)
        kept += settings.policy is PolicyKind.CHOCO
        index = (self._units + 7) // 8 if is_indexed else 0
        message = self._array_bytes or self._with_headers(index, values)
        fifo = settings.fifo * (4 + (0 if settings.policy is PolicyKind.LOCAL else message))
        fifo = 0 if self.method.frugal else fifo
        peers = int(self.job.config["peers_max"]) * _PEER_BYTES
        return _STATE_BYTES + 4 * parameters * kept + fifo + peers

    # --- messages ---

    def _frames(self, payload_bytes: float) -> tuple[float, float, float]:
        """Return frames, their bytes, and the blocks that SHA-256 takes for their tags, of one message."""
        tag = TAG_BYTES if self.settings.auth else 0
        room = self.settings.mtu - HEADER_BYTES - tag
        frames = math.ceil(payload_bytes / room) if payload_bytes else 1
        length = payload_bytes / frames
        blocks = math.ceil((length + HEADER_BYTES + 9) / 64) + 1 if tag else 0
        return frames, payload_bytes + frames * (HEADER_BYTES + tag), frames * blocks

    def _send(self, payload_bytes: float) -> Work:
        frames, sent_bytes, blocks = self._frames(payload_bytes)
        return Work({"frame.sent": frames, "byte.sent": sent_bytes, "hash.block": blocks})

    def send_message(self) -> Work:
        """Count sending one SEGMENT, whose `byte.sent` includes the frames' headers and tags."""
        return self._send(self.message_bytes)

    def _receive(self, payload_bytes: float) -> Work:
        frames, _, blocks = self._frames(payload_bytes)
        return Work({"frame.received": frames, "byte.received": payload_bytes, "hash.block": blocks})

    def _control(self, messages: float) -> Work:
        """Count what the node says without, or with little, payload."""
        work = Work()
        work.add(self._send(4), messages)
        return work

    def _walk(self) -> Work:
        """Count one way through the coordinates of a message."""
        if self.settings.policy is PolicyKind.GOSSIPFL:
            return Work({"walk.draw": self._parameters, "walk.range": self.values})
        if not self._is_indexed:
            return Work({"walk.range": self.values})
        name = "walk.parameter" if self._listed == self.values else "walk.unit"
        return Work({name: self._listed, "walk.value": self.values})

    @property
    def _coding(self) -> str:
        return str(self.settings.bits) if self.settings.bits in (32, 16, 8, 1) else "quantized"

    def encode(self) -> Work:
        """Count the making of one message."""
        work = Work({"encode": 1, f"encode.{self._coding}": self.values})
        work.add(self._walk(), 2)
        work["encode.unit"] += self._listed
        if self.settings.error_feedback or self.settings.keeps_reference:
            work[f"decode.{self._coding}"] += self.values
            work["encode.feedback"] += self.values
        if self.settings.policy in (PolicyKind.GIST, PolicyKind.RULES):
            work["sort.number"] += self._listed
        return work

    def share(self, traffic: Traffic) -> Work:
        """Count choosing, making and sending a round's messages, and DONE."""
        settings, parameters = self.settings, self._parameters
        work = Work({"share": 1})
        if traffic.sent and settings.policy is PolicyKind.GIST:
            work["score"] += parameters
            work["sort.key"] += _sorting(self._units)
            if settings.unit is not Unit.PARAMETER:
                work["unit.parameter"] += parameters
                work["unit.find"] += self._units
            work["unit"] += self._units
        if traffic.sent and settings.policy in _RANKED:
            work["score"] += parameters
            work["sort.key"] += _sorting(parameters)
            work["sort.number"] += settings.top
        work["score"] += traffic.steps  # a step of an author's loop costs what one of the core's does
        if self.rules is not None and (validations := self._habits().sharing.validate):
            work.add(self.evaluation(self._held_out_max), validations)
        if self.rules is not None and self.rules.ranks:
            work["sort.key"] += _sorting(parameters)
        work.add(self.encode(), traffic.encoded)
        work.add(self._send(self.message_bytes), traffic.sent)
        if traffic.pulls_sent:
            parts = settings.segments if settings.rules is None else settings.rules.parts
            work["segment"] += parts * traffic.pulls_sent
            work.add(self._send(2 + 2 * parts * max(1, settings.pulls) / traffic.pulls_sent), traffic.pulls_sent)
        work.add(self._control(1))
        return work

    def answer(self, traffic: Traffic) -> Work:
        """Count the answers to pulls, and DONE; nothing where nobody asks."""
        if not self.settings.pulls_parts:
            return Work()
        parts = self.settings.segments if self.settings.rules is None else self.settings.rules.parts
        work = Work({"segment": parts * traffic.pulls_received})
        work.add(self.encode(), traffic.answers_encoded)
        work.add(self._send(self.message_bytes), traffic.answered)
        work.add(self._control(1))
        return work

    def receive_message(self) -> Work:
        """Count taking one SEGMENT, all its frames: check of the tags, reassembly, check of the values."""
        work = self._receive(self.message_bytes)
        work.add(self._walk())
        if self.settings.bits >= 16:  # of fewer, the scale tells enough
            work[f"decode.{self._coding}"] += self.values
            work["message.value"] += self.values
        if self.settings.bits in (8, 4, 2):
            work["message.field"] += self.values
        work["message.byte"] += self.message_bytes
        return work

    def receive(self, traffic: Traffic) -> Work:
        """Count taking a round's messages, and those of the coordinator."""
        settings = self.settings
        work = Work({"round.parameter": self._parameters})
        work.add(self._receive(0), 3 if settings.pulls_parts else 2)
        work.add(self.receive_message(), traffic.received)
        if traffic.pulls_received:
            segments = traffic.answered / traffic.pulls_received
            work.add(self._receive(2 + 2 * segments), traffic.pulls_received)
        return work

    def merge(self, traffic: Traffic, n_val: int) -> Work:
        """Count merging what waits."""
        settings, parameters = self.settings, self._parameters
        work = Work({"merge": 1})
        if self.rules is not None and self.rules.merges:
            work.add(self._effort(self._habits(traffic.merged * traffic.merges).merging, n_val))
            return work
        if settings.merge_momentum:  # the same work as an optimizer's
            work["sgd.momentum"] += parameters
        if not traffic.merged:
            return work
        once = Work({"merge.parameter": parameters})
        once.add(self._walk(), traffic.merged)
        once[f"decode.{self._coding}"] += self.values * traffic.merged
        once["merge.value"] += self.values * traffic.merged
        once["merge.covered"] += parameters * self._covered(traffic.merged)
        if settings.robust is Robust.CLIPPED:  # every value is looked at twice
            once.add(self._walk(), traffic.merged)
            once[f"decode.{self._coding}"] += self.values * traffic.merged
            once["merge.value"] += self.values * traffic.merged
        if settings.policy is PolicyKind.GIST and settings.success is Success.VERIFIED:
            verify = self.evaluation(n_val)
            verify["round.parameter"] += 2 * parameters
            verify[f"decode.{self._coding}"] += self.values
            verify["merge.value"] += self.values
            verify.add(self._walk())
            once.add(verify, traffic.merged)
        work.add(once, traffic.merges)
        return work

    def _covered(self, messages: float) -> float:
        """Return the share of the parameters that some of so many messages hold."""
        if self.settings.policy is PolicyKind.SEGMENTED_GOSSIP:
            return min(1.0, messages / self.settings.segments)
        return float(1 - (1 - self.values / self._parameters) ** messages)

    # --- a node's round ---

    def phases(self, node: int, traffic: Traffic, tested: bool) -> tuple[Work, ...]:
        """Return a node's work in a round, in the order of PHASES."""
        if (method := self.job.roles.of(node)) != self.method:
            return self._by_method[method].phases(node, traffic, tested)
        samples = len(self.job.shards[node][1])
        n_val = held_out(self.settings, samples)
        return (
            self.receive(traffic),
            self._train_of(int(self.job.local_steps[node]), samples),
            self.evaluation(n_val),
            self.share(traffic),
            self.answer(traffic),
            self.merge(traffic, n_val),
            self.evaluate(tested),
        )

    def tested(self, round_: int) -> bool:
        """Tell whether a round ends with a test."""
        return (round_ + 1) % self.settings.eval_every == 0 or round_ + 1 == self.settings.rounds


@lru_cache(256)
def _evaluated(model: Model, samples: int, features: FeatureType, density: float | None) -> Work:
    """Count one batch, with a `density` as the tuned code computes it. The result must not be changed."""
    if density is None:
        work = forward(model, samples, features)
        work.add(loss(model, samples))
    else:
        work = tuned_layers.evaluation(model, samples, features, density)
    work["batch"] += 1
    return work


def held_out(settings: Settings, samples: int) -> int:
    """Return how many samples of a shard are for validation (SPEC.md 4.1)."""
    return validation_count(samples, settings.val_permille)


def expected_batch(settings: Settings, training: int) -> float:
    """Return the mean number of samples in a step of a node with so many training samples (SPEC.md 4.6)."""
    return settings.batch * training / settings.privacy_samples if settings.privacy_samples else settings.batch


def traffic_of(job: Job, round_: int) -> list[Traffic]:
    """Return what each node may expect in a round, [N]; where chance decides, the mean over the draws."""
    settings, rules = Settings.from_words(job.config), Rehearsal.of(job)
    peers, senders = job.plan.peers(round_), job.plan.senders(round_)
    if rules is not None and settings.policy is PolicyKind.RULES:
        return _by_rules(job, settings, rules, round_)
    heard = 1 - job.plan.loss24 / (1 << 24)
    rates = np.array([_to_each_peer(settings, len(own)) for own in peers]) * job.plan.present(round_)
    rates[job.local_steps == 0] = 0  # A node without samples sends nothing.
    found = []
    for node, own in enumerate(peers):
        degree = len(own)
        if settings.policy is PolicyKind.FEDAVG:
            found.append(_with_merge(settings, Traffic(encoded=1, sent=1, received=heard)))
            continue
        arriving = rates[senders[node]]
        if settings.policy is PolicyKind.SEGMENTED_GOSSIP:
            found.append(_segmented(settings, degree, arriving, heard))
            continue
        sent = degree * float(rates[node])
        encoded = min(sent, 1.0)
        if settings.policy is PolicyKind.GIST and degree and job.local_steps[node]:
            head = int(settings.head > 0)
            encoded = head + distinct_segments(settings.segments - head, settings.sends)
        received = heard * float(arriving.sum())
        found.append(_with_merge(settings, Traffic(encoded=encoded, sent=sent, received=received)))
    if rules is None:
        return found
    steps = [rules.habits(len(own)).steps for own in peers]  # of the schedule
    return [replace(traffic, steps=own) for traffic, own in zip(found, steps, strict=True)]


def _by_rules(job: Job, settings: Settings, rules: Rehearsal, round_: int) -> list[Traffic]:
    """Return what nodes with an author's rules may expect: what they send goes to each peer alike."""
    peers, senders, present = job.plan.peers(round_), job.plan.senders(round_), job.plan.present(round_)
    heard = 1 - job.plan.loss24 / (1 << 24)
    habits = [rules.habits(len(own)) for own in peers]
    degrees = np.array([max(1, len(own)) for own in peers])
    sent, asked = (np.array([getattr(h, name) for h in habits]) / degrees * present for name in ("sent", "asked"))
    found = []
    for node, own in enumerate(peers):
        mine, questions = habits[node], heard * float(asked[own].sum())
        answers = heard * heard * mine.asked
        traffic = Traffic(
            encoded=mine.packed,
            sent=mine.sent,
            pulls_sent=min(mine.asked, len(own)),
            pulls_received=min(questions, len(own)),
            answers_encoded=min(questions, settings.rules.parts if settings.rules is not None else 1),
            answered=questions,
            received=heard * float(sent[senders[node]].sum()) + answers,
            steps=mine.steps,
        )
        found.append(_with_merge(settings, traffic))
    return found


def _to_each_peer(settings: Settings, degree: int) -> float:
    """Return how many messages a node with so many peers sends to each, or pulls from each."""
    if degree == 0:
        return 0.0
    match settings.policy:
        case PolicyKind.GIST:
            return settings.sends / degree + (settings.head > 0)  # ty: ignore[invalid-explicit-return]
        case PolicyKind.SEGMENTED_GOSSIP:
            return settings.segments * min(settings.pulls, degree) / degree
        case PolicyKind.EPIDEMIC:
            return min(settings.fanout, degree) / degree
        case PolicyKind.LOCAL:
            return 0.0
        case _:
            return 1.0


def distinct_segments(segments: int, sends: int) -> float:
    """Return how many different segments gist draws (SPEC.md 6.4), importances being spread exponentially.

    Then segment k, of those below the share q of all, has the mean importance 1 - [q log q] / [q].
    """
    edges = np.linspace(0, 1, segments + 1)
    terms = np.concatenate([[0.0], edges[1:] * np.log(edges[1:])])
    chances = (1 - np.diff(terms) * segments) / segments
    return float(np.sum(1 - (1 - chances) ** sends))


def _shares_with_head(settings: Settings, degree: int) -> float:
    """Return the mean share of the parameters in the messages of a node with so many peers, of gist with a head.

    Where importances are spread exponentially, the greatest of them, a share q, hold q - q log q of the sum.
    """
    low, high = 0.0, 1.0
    for _ in range(40):
        q = (low + high) / 2
        low, high = (q, high) if q - q * math.log(q) < settings.head else (low, q)
    behind = (1 - high) / (settings.segments - 1)
    return (degree * high + settings.sends * behind) / max(1, degree + settings.sends)


def _segmented(settings: Settings, degree: int, pulled: NDArray[np.float64], heard: float) -> Traffic:
    if not degree:
        return Traffic()
    segments, own = settings.segments, min(settings.pulls, degree) / degree
    theirs = pulled / segments  # the chance that a peer asks for a given segment
    traffic = Traffic(
        pulls_sent=degree * (1 - (1 - own) ** segments),
        pulls_received=heard * float(np.sum(1 - (1 - theirs) ** segments)),
        answers_encoded=segments * float(1 - np.prod(1 - heard * theirs)),
        answered=heard * segments * float(theirs.sum()),
        received=heard * heard * degree * segments * own,
    )
    return _with_merge(settings, traffic)


def _with_merge(settings: Settings, traffic: Traffic) -> Traffic:
    """Add what is merged: with fewer messages a round than the threshold, only some rounds merge."""
    if not traffic.received:
        return traffic
    merges = min(1.0, traffic.received / settings.threshold)
    merged = min(settings.fifo, traffic.received / merges)
    return replace(traffic, merged=merged, merges=merges)


def _sorting(count: float) -> float:
    """Return n log2 n, the steps of a heap sort."""
    return count * math.log2(count) if count > 1 else 0.0
