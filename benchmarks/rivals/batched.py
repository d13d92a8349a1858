"""Time the forms of a program that trains all nodes at once. `jax_run.py` and `torch_run.py` share this module.

Such a program starts from Gossamer's weights and takes Gossamer's batches, so only rounding separates their results.
It computes the local steps and the mean over each node's neighbourhood. It does not draw batches, build or authenticate
messages, compute checksums, or record anything.
"""

from __future__ import annotations

import json
import statistics
import sys
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Protocol

import numpy as np
from numpy.typing import NDArray

F32 = NDArray[np.float32]


@dataclass(frozen=True)
class Work:
    """A workload, as `write_batched_work` stores it.

    Each layer has a matrix [nodes, outputs, inputs] and a bias [nodes, outputs, 1]. The first `convolutions` layers
    have 3 x 3 kernels, whose inputs are in the order row, column, channel. Each is followed by 2 x 2 max pooling.
    """

    weights: list[F32]
    convolutions: int
    side: int  # The height and width of a picture.
    lr: float
    x: F32
    one_hot: F32
    batches: NDArray[np.int32]  # These are rows of `x`, with the shape [rounds, nodes, steps, batch].
    peers: NDArray[np.int32]  # [degree, nodes]
    test_x: F32
    test_y: NDArray[np.uint8]

    @classmethod
    def load(cls, path: str) -> Work:
        """Read the file."""
        with np.load(path) as file:
            arrays = dict(file)
        weights = [arrays.pop(name) for name in list(arrays) if name.startswith("arr_")]
        return cls(weights, **{name: array if array.ndim else array.item() for name, array in arrays.items()})

    @property
    def nodes(self) -> int:
        """The number of nodes."""
        return self.peers.shape[1]


class Form(Protocol):
    """One way to write the program, with its own copy of the weights."""

    def round(self, number: int) -> None:
        """Train and merge, and wait for the result."""

    def test_logits(self) -> Any:
        """Return the logits [nodes, classes, test samples]."""


def main(version: str, forms_of: Callable[[Work], Mapping[str, Callable[[], Form]]]) -> None:
    """Print the fastest form's result as JSON. The arguments are the workload's file and, optionally, the only form."""
    path, *only = sys.argv[1:]
    work = Work.load(path)
    forms = {name: make() for name, make in forms_of(work).items() if not only or name in only}
    cpu_s: dict[str, list[float]] = {name: [] for name in forms}
    for number in range(len(work.batches)):
        for name, form in forms.items():
            begun_s = time.process_time()
            form.round(number)
            cpu_s[name].append(time.process_time() - begun_s)
    # The median leaves out the first round, which compiles.
    rates = {name: work.nodes / statistics.median(seconds) for name, seconds in cpu_s.items()}
    fastest = max(rates, key=rates.__getitem__)
    accuracy = float(np.mean(np.asarray(forms[fastest].test_logits()).argmax(axis=1) == work.test_y))
    result = {"cpu_rate": rates[fastest], "accuracy": accuracy, "version": version, "form": fastest, "forms": rates}
    print(json.dumps(result))
