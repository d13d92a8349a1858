"""Time the forms of a program that trains all nodes at once. `jax_run.py` and `torch_run.py` share this module.

Such a program gets Gossamer's graph, first weights, batches, random draws and lost frames, so only rounding separates
their results. It trains, compresses, merges and tests. It does not draw random numbers, build or authenticate messages,
compute checksums, or record anything.
"""

from __future__ import annotations

import json
import statistics
import sys
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import cache, lru_cache
from typing import Any, Protocol

import numpy as np
from numpy.typing import NDArray

F32 = NDArray[np.float32]
I32 = NDArray[np.int32]

GROUPS = (1, 8, 25, 100)


@dataclass(frozen=True)
class Layer:
    """A layer. Windows are square, and a convolution has the stride 1 and is followed by max pooling."""

    kind: str  # dense, conv, pool_max or norm
    relu: bool
    kernel: int
    stride: int
    padding: int  # The zeros on each side.
    groups: int
    epsilon: float


@dataclass(frozen=True)
class Work:
    """A workload, as `export.py` stores it. Pictures are in the order row, column, channel."""

    layers: list[Layer]
    input: list[int]  # [height, width, channels]
    weights: list[F32]  # Each node's first matrix [outputs, inputs] and bias [outputs, 1] of each layer that has them.
    optimizer: str  # sgd, momentum or adam
    lr: float
    momentum: float
    betas: list[float]
    epsilon: float
    mu: float  # The strength of FedProx's proximal term.
    x: F32
    one_hot: F32
    batches: I32  # These are rows of `x`, with the shape [rounds, nodes, steps, batch].
    tests_each_round: bool
    test_x: F32
    test_one_hot: F32
    peers: I32  # [degree, nodes]
    merge: str
    exchange: Mapping[str, Any]  # What only this kind of merge needs.
    expected: F32  # Gossamer's weights after each of the first rounds, [rounds, nodes, parameters].

    @classmethod
    def load(cls, path: str) -> Work:
        """Read the file."""
        with np.load(path) as file:
            arrays = dict(file)
        fields = json.loads(arrays.pop("fields").item())
        fields["layers"] = [Layer(**layer) for layer in fields["layers"]]
        weights = [arrays.pop(name) for name in list(arrays) if name.startswith("arr_")]
        exchange = {name.removeprefix("exchange_"): arrays.pop(name) for name in list(arrays) if "exchange_" in name}
        return cls(weights=weights, exchange=exchange, **fields, **arrays)

    @property
    def nodes(self) -> int:
        """The number of nodes."""
        return int(self.peers.shape[1])

    @property
    def groups(self) -> list[int]:
        """The numbers of nodes that a form may train at once."""
        return sorted({min(size, self.nodes) for size in GROUPS})

    @property
    def is_perceptron(self) -> bool:
        """Whether all layers are dense."""
        return all(layer.kind == "dense" for layer in self.layers)

    @property
    def stages(self) -> list[tuple[Layer, Layer | None]]:
        """The layers that have weights, each with the max pooling that follows it, if any."""
        pools = [layer if layer.kind == "pool_max" else None for layer in self.layers[1:]]
        return [pair for pair in zip(self.layers, [*pools, None], strict=True) if pair[0].kind != "pool_max"]

    def deviation(self, number: int, weights: F32) -> float:
        """Return the median node's distance from Gossamer's weights, relative to how far Gossamer has moved them."""
        first = np.concatenate([array.ravel() for array in self.weights])
        shares = [
            np.linalg.norm(found[: len(first)] - expected) / np.linalg.norm(expected - first)
            for found, expected in zip(weights, self.expected[number], strict=True)
        ]
        return float(np.median(shares))


class Form(Protocol):
    """One way to write the program, with its own copy of the weights."""

    def restart(self) -> None:
        """Go back to before the first round, but keep what has been compiled."""

    def round(self, number: int) -> None:
        """Train and merge, and wait for the result."""

    def test(self) -> tuple[float, float]:
        """Return the mean loss and accuracy of all nodes on the test samples."""

    def weights(self) -> F32:
        """Return the weights [nodes, parameters] in Gossamer's order. Padding may follow them."""


FormsOf = Callable[[Work], Mapping[str, Callable[[], Form]]]


def measure(work: Work, form: Form) -> dict[str, Any]:
    """Run all rounds. The same rounds count as in `gossamer_run.py`, which leaves out compiling."""
    form.restart()
    cpu_s, deviations = [], []
    for number in range(len(work.batches)):
        begun_s = time.process_time()
        form.round(number)
        if work.tests_each_round:
            _, accuracy = form.test()
        cpu_s.append(time.process_time() - begun_s)
        if number < len(work.expected):
            deviations.append(work.deviation(number, form.weights()))
    if not work.tests_each_round:
        _, accuracy = form.test()
    return {"cpu_rate": work.nodes / statistics.median(cpu_s[1:-1]), "accuracy": accuracy, "deviations": deviations}


def serve(version: str, forms_of: FormsOf) -> None:
    """Answer each line of standard input with a line of JSON, which has the result of each form.

    A request names the file `work` and the `forms` to run. Without any of those, all forms run that suit the work.
    """

    @lru_cache(maxsize=1)
    def load(path: str) -> tuple[Work, list[str], Callable[[str], Form]]:
        work = Work.load(path)
        makers = forms_of(work)
        return work, list(makers), cache(lambda name: makers[name]())

    for line in sys.stdin:
        request = json.loads(line)
        work, offered, form_of = load(request["work"])
        names = [name for name in offered if name in request["forms"]] or offered
        results = [{"form": name, "version": version, **measure(work, form_of(name))} for name in names]
        print(json.dumps(results), flush=True)
