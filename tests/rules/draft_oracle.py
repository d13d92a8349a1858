"""What a rule file means as plain Python, on five nodes in lockstep. None of Gossamer's engines or classes take part.

Each node trains a perceptron with two steps per round. A batch holds all its training samples equally often, so the
order of the samples does not matter.
"""

import runpy
import sys
from dataclasses import dataclass
from pathlib import Path
from types import ModuleType

import numpy as np
import pytest

from gossamer.spec import rng
from gossamer.spec.constants import Stream
from gossamer.spec.local import split

SEED, NODES, ROUNDS, STEPS, RATE = 7, 5, 6, 2, 0.1
INPUTS, HIDDEN, CLASSES = 5, 4, 3
EDGES = [(0, 1), (1, 2), (2, 3), (3, 4), (4, 0), (1, 3)]
_FIRST_BIAS = HIDDEN * INPUTS
_SECOND = _FIRST_BIAS + HIDDEN
_SECOND_BIAS = _SECOND + CLASSES * HIDDEN
PARAMETERS = _SECOND_BIAS + CLASSES

_rng = np.random.default_rng(SEED)
_centres = _rng.normal(size=(CLASSES, INPUTS))


def _samples(count):
    y = _rng.permutation(np.arange(count) % CLASSES)
    return (_centres[y] + _rng.normal(size=(count, INPUTS))).astype(np.float32), y


SHARDS = [_samples(count) for count in (8, 16, 16, 8, 16)]  # A quarter is held out, which leaves 6 or 12.
TEST = _samples(9)
FIRST_WEIGHTS = _rng.normal(0, 0.5, (PARAMETERS, NODES)).astype(np.float32)
GRAPH = np.array([[(a, b) in EDGES or (b, a) in EDGES for b in range(NODES)] for a in range(NODES)])


def tables(file: Path, name: str, folder: Path) -> dict:
    """Return the experiment that `final_weights` computes."""
    np.save(folder / "first.npy", FIRST_WEIGHTS)
    return {
        "experiment": {"seed": SEED, "nodes": NODES, "rounds": ROUNDS, "eval_every": ROUNDS},
        "data": {"shards": SHARDS, "test": TEST, "validation": 0.25, "scaling": "none"},
        "model": {"layers": [INPUTS, HIDDEN, CLASSES], "node_weights": str(folder / "first.npy")},
        "train": {"batch": 12, "local_steps": STEPS, "lr": RATE},
        "policy": {"name": f"{file}:{name}"},
        "topology": GRAPH,
    }


def _loss_and_gradient(w, x, y):
    first, second = w[:_FIRST_BIAS].reshape(HIDDEN, INPUTS), w[_SECOND:_SECOND_BIAS].reshape(CLASSES, HIDDEN)
    hidden = np.maximum(x @ first.T + w[_FIRST_BIAS:_SECOND], 0)
    odds = np.exp(hidden @ second.T + w[_SECOND_BIAS:])
    outputs = odds / odds.sum(axis=1, keepdims=True)
    late = (outputs - np.eye(CLASSES)[y]) / len(y)
    early = (late @ second) * (hidden > 0)
    parts = [early.T @ x, early.sum(axis=0), late.T @ hidden, late.sum(axis=0)]
    return -np.log(outputs[np.arange(len(y)), y]).mean(), np.concatenate([part.ravel() for part in parts])


@dataclass
class _Message:
    source: int
    field: float
    values: np.ndarray


@dataclass
class _Kept:
    kind: type
    first: float
    size: str | None = None
    metric: bool = False


class _Rules:
    everybody = False
    nodes, rounds, parameters, layers, local_steps, first_rate = NODES, ROUNDS, PARAMETERS, 2, STEPS, RATE

    def _join(self, node, everyone):
        self.node, self.rate, self.w = node, RATE, FIRST_WEIGHTS[:, node].astype(float)
        self._everyone, self._inbox = everyone, []
        self._ids = [other for other in range(NODES) if other != node and (self.everybody or GRAPH[node, other])]
        x, y = SHARDS[node]
        self._validation, self._training = ((x[rows], y[rows]) for rows in split(SEED, node, len(y), 250))
        self.peers, self.samples = len(self._ids), len(self._training[1])
        for name, value in vars(type(self)).items():
            if isinstance(value, _Kept):
                setattr(self, name, np.full(getattr(self, value.size), value.first) if value.size else value.first)

    def _train(self):
        self._draws, self._asked = 0, set()
        self.begin_round()
        self.start, losses = self.w.copy(), []
        for _ in range(STEPS):
            loss, self.gradient = _loss_and_gradient(self.w, *self._training)
            losses.append(loss)
            self.see_gradient()
            self.w = self.w - self.rate * self.gradient
        self.see_loss(np.mean(losses))

    def compute(self):
        self.gradient = _loss_and_gradient(self.w, *self._training)[1]

    def validate(self):
        return _loss_and_gradient(self.w, *self._validation)[0]

    def layer_start(self, layer):
        return (0, _SECOND)[layer]

    def bias_start(self, layer):
        return (_FIRST_BIAS, _SECOND_BIAS)[layer]

    def layer_end(self, layer):
        return (_SECOND, PARAMETERS)[layer]

    def peer(self, place):
        return self._ids[place]

    def pack(self, field, values=None):
        self._packed = _Message(self.node, float(field), np.array(self.w if values is None else values))

    def send(self, place):
        self._everyone[self.peer(place)]._inbox.append(self._packed)

    def send_all(self):
        for place in range(self.peers):
            self.send(place)

    def ask(self, place, part):
        self._asked.add(self.peer(place))

    def asked(self, place, part):
        return self.node in self._everyone[self.peer(place)]._asked

    def next(self):
        self._draws += 1
        return int(rng.draws(SEED, Stream.SHARE, self.round, self.node, self._draws - 1))

    @property
    def messages(self):
        return len(self._inbox)

    def sender(self, m):
        return self._ids.index(self._inbox[m].source)

    def field(self, m):
        return self._inbox[m].field

    def message(self, m):
        return self._inbox[m].values.copy()

    def read(self, m, out):
        out[:] = self.message(m)
        return self.field(m)

    def begin_round(self):
        pass

    def see_gradient(self):
        pass

    def see_loss(self, loss):
        pass

    def answer(self):
        pass

    def message_weight(self, field):
        return 1

    def own_weight(self, others):
        return 1

    def merge(self):
        weights = [self.message_weight(self.field(m)) for m in range(self.messages)]
        models = [self.w, *map(self.message, range(self.messages))]
        self.w = np.average(models, axis=0, weights=[self.own_weight(sum(weights)), *weights])


def final_weights(file: Path, name: str) -> np.ndarray:
    """Return the weights [P, N] after the last round."""
    interface = ModuleType("gossamer.rules")
    interface.Rules, interface.f32, interface.u32 = _Rules, float, int
    interface.option = lambda kind, default, **limits: default
    interface.kept, interface.unit = _Kept, lambda draw: (draw >> 8) / 2**24
    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(sys.modules, "gossamer.rules", interface)
        kind = runpy.run_path(str(file))[name]
    nodes = [kind() for _ in range(NODES)]
    for number, node in enumerate(nodes):
        node._join(number, nodes)
    for number in range(ROUNDS):
        for node in nodes:
            node.round = number
            node._train()
            node.share()
        for node in nodes:
            node.answer()
        for node in nodes:
            node.merge()
            node._inbox.clear()
    return np.stack([node.w for node in nodes], axis=1)
