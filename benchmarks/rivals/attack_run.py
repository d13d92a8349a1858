"""Train under the attack ALIE as a researcher would without Gossamer, in plain numpy or PyTorch, on one thread.

Run by ../attacks.py: python attack_run.py numpy|torch DEFENCE WORK.npz RESULT.npz

All nodes train in one batch. The attack and the defence are a loop over the honest nodes, as in the papers' code.
"""

from __future__ import annotations

import importlib
import statistics
import sys
import time
from itertools import pairwise
from typing import Any

import numpy as np


def train(xp: Any, w: Any, x: Any, targets: Any, layers: list[int], rate: float) -> None:
    """Take one step of every node's perceptron, in place; w is [N, P], and x is [N, B, inputs]."""
    matrices, biases, inputs, at = [], [], [], 0
    for before, after in pairwise(layers):
        matrices.append(w[:, at : at + before * after].reshape(len(w), after, before))
        biases.append(w[:, at + before * after : at + (before + 1) * after])
        at += (before + 1) * after
        inputs.append(x.clip(0) if inputs else x)
        x = inputs[-1] @ matrices[-1].mT + biases[-1][:, None]
    error = xp.exp(x - xp.amax(x, 2)[..., None])
    error = (error / error.sum(2)[..., None] - targets) * (rate / x.shape[1])
    for layer in reversed(range(len(inputs))):
        below = error @ matrices[layer] * (inputs[layer] > 0) if layer else None
        matrices[layer] -= error.mT @ inputs[layer]
        biases[layer] -= error.sum(1)
        error = below


def defend(xp: Any, defence: str, own: Any, received: Any, suspects: int) -> Any:
    """Return a node's new model."""
    if defence == "mean":
        return (own + received.sum(0)) / (1 + len(received))
    models = xp.vstack([own[None], received])
    if defence == "trimmed":
        ordered = np.sort(models, 0) if xp is np else models.sort(0).values
        return ordered[suspects:-suspects].mean(0)
    for _ in range(suspects):  # IOS
        distances = xp.linalg.vector_norm(models[1:] - models.mean(0), axis=1)
        models = models[np.arange(len(models)) != 1 + int(distances.argmax())]
    return models.mean(0)


def main() -> None:
    """Write the median CPU time of a round, and the weights after the first."""
    framework, defence, work_file, result_file = sys.argv[1:]
    xp, work = importlib.import_module(framework), dict(np.load(work_file))
    w, x, targets = (xp.asarray(work[name]) for name in ("w", "x", "targets"))
    lies, z, suspects = work["lies"], float(work["z"]), int(work["suspects"])
    times_s, first = [], None
    for _ in range(work["rounds"]):
        begun_s = time.process_time()
        train(xp, w, x, targets, work["layers"].tolist(), float(work["rate"]))
        merged = xp.asarray(w, copy=True)
        for victim in np.flatnonzero(~lies):
            peers = work["peers"][victim]
            received = w[peers]
            if lies[peers].any():
                honest = received[~lies[peers]]
                received[lies[peers]] = honest.mean(0) + z * xp.std(honest, axis=0, correction=1)
            merged[victim] = defend(xp, defence, w[victim], received, suspects)
        w = merged
        times_s.append(time.process_time() - begun_s)
        first = np.asarray(w).copy() if first is None else first
    np.savez(result_file, round_s=statistics.median(times_s[1:]), first=first)


if __name__ == "__main__":
    main()
