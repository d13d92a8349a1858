"""Write a job of Gossamer as plain arrays, which the other programs read without importing Gossamer."""

from __future__ import annotations

import json
import tempfile
from pathlib import Path
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer import twin_sim
from gossamer.job import Job
from gossamer.spec import rng
from gossamer.spec import slices as slicing
from gossamer.spec.constants import Optimizer, Padding, Stream
from gossamer.spec.local import batch_positions, split
from gossamer.spec.nn import F32, I64, Layer
from gossamer.spec.settings import Settings

ROUNDS: Final = 5  # This is enough for the other simulators, whose rounds are long and alike.
CHECKED_ROUNDS: Final = 2  # The second round depends on all that a node keeps between rounds.


def write_work(job: Job, path: Path) -> None:
    """Write everybody's data, the graph and the sizes, for another simulator."""
    experiment, plan = job.experiment, job.plan
    nodes = experiment.experiment.nodes
    graph = np.zeros((nodes, nodes), np.int64)
    for node, peers in enumerate(plan.peers(0)):
        graph[node, list(peers)] = 1
    np.savez(
        path,
        nodes=nodes,
        rounds=ROUNDS,
        layers=[job.shards[0][0].shape[1], *(layer.outputs for layer in Settings.from_words(job.config).model.layers)],
        batch=experiment.train.batch,
        steps=experiment.train.local_steps,
        lr=experiment.train.lr,
        graph=graph,
        sizes=[len(x) for x, _ in job.shards],
        x=_features(job, np.concatenate([x for x, _ in job.shards])),
        y=np.concatenate([y for _, y in job.shards]),
    )


def write_batched_work(job: Job, merge: str, mu: float, path: Path) -> None:
    """Write the fields of `batched.Work`. `merge` and `mu` are those of the job's workload."""
    settings = Settings.from_words(job.config)
    model = settings.model
    weights = _weights(job)
    first = weights[0, 0]  # All nodes start alike.
    tensors = [
        part.reshape(block.outputs, -1)
        for block in model.blocks
        for part in np.split(first[block.at : block.at + block.size], [block.weights])
    ]
    validation, training = _rows(job, settings)
    peers = np.array(list(job.plan.peers(0)), np.int32)
    fields = {
        "layers": [_layer(layer) for layer in model.layers],
        "input": model.input,
        "optimizer": "adam" if settings.optimizer is Optimizer.ADAM else "momentum" if settings.momentum else "sgd",
        "lr": float(settings.lr),
        "momentum": float(settings.momentum),
        "betas": [float(settings.beta1), float(settings.beta2)],
        "epsilon": float(settings.epsilon),
        "mu": mu,
        "tests_each_round": settings.eval_every == 1,
        "merge": merge,
    }
    one_hot = np.eye(model.classes, dtype=np.float32)
    np.savez(
        path,
        *tensors,
        fields=json.dumps(fields),
        x=_features(job, np.concatenate([x for x, _ in job.shards])),
        one_hot=one_hot[np.concatenate([y for _, y in job.shards])],
        batches=_batches(settings, training),
        test_x=_features(job, job.test_x),
        test_one_hot=one_hot[job.test_y],
        peers=peers.T.copy(),
        expected=weights[1:],
        **{f"exchange_{name}": value for name, value in _exchange(job, settings, merge, peers, validation).items()},
    )


def _features(job: Job, stored: NDArray[Any]) -> F32:
    """Return the model's inputs for stored samples."""
    scale, offset = (np.float32(job.config[f"feature_{what}"]) for what in ("scale", "offset"))
    return np.asarray(stored.astype(np.float32) * scale + offset, np.float32)


def _weights(job: Job) -> F32:
    """Return the weights at the start and after each checked round, [1 + CHECKED_ROUNDS, nodes, parameters]."""
    found = []
    with tempfile.TemporaryDirectory() as folder, twin_sim.open_place(job, "sim", "native", Path(folder)) as place:
        place.start(0)
        found.append(np.array(place.weights()).T)
        for number in range(CHECKED_ROUNDS):
            place.round(number)
            found.append(np.array(place.weights()).T)
    return np.ascontiguousarray(found)


def _layer(layer: Layer) -> dict[str, Any]:
    return {
        "kind": layer.kind.name.lower(),
        "relu": layer.relu,
        "kernel": layer.kernel[0],
        "stride": layer.stride[0],
        "padding": layer.kernel[0] // 2 if layer.padding is Padding.SAME else 0,
        "groups": layer.groups,
        "epsilon": layer.epsilon,
    }


def _rows(job: Job, settings: Settings) -> tuple[list[I64], list[I64]]:
    """Return each node's validation and training samples, as rows of all shards together."""
    validation, training, first = [], [], 0
    for node, (_, y) in enumerate(job.shards):
        held_out, rest = split(settings.seed, node, len(y), settings.val_permille)
        validation.append(first + held_out)
        training.append(first + rest)
        first += len(y)
    return validation, training


def _batches(settings: Settings, training: list[I64]) -> NDArray[np.int32]:
    sizes, nodes = np.array([len(rows) for rows in training]), np.arange(settings.nodes)
    draws = settings.local_steps * settings.batch
    positions = np.array([batch_positions(settings.seed, r, nodes, sizes, draws) for r in range(settings.rounds)])
    rows = np.concatenate(training)[positions + np.cumsum(sizes) - sizes].swapaxes(1, 2)
    return rows.reshape(settings.rounds, settings.nodes, -1, settings.batch).astype(np.int32, order="C")


def _exchange(
    job: Job, settings: Settings, merge: str, peers: NDArray[np.int32], validation: list[I64]
) -> dict[str, Any]:
    """Return what a kind of merge needs beside the graph. `peers` is [nodes, degree]."""
    nodes, degree = peers.shape
    ids = np.arange(nodes)
    # Node i is neighbour number places[i, k] of its own neighbour number k.
    places = (peers[peers] == ids[:, None, None]).argmax(axis=2)
    if merge in ("8-bits", "lossy"):
        slices = slicing.cut_model(settings)
        # A node numbers its frames from 1, and sends a whole model to each neighbour in turn.
        frames = 1 + np.arange(settings.rounds * degree * len(slices)).reshape(settings.rounds, degree, -1)
        lost = [job.plan.lost(peers[..., None], ids[:, None, None], r, seq[places]) for r, seq in enumerate(frames)]
        arrived = ~np.array(lost).swapaxes(1, 2)  # [rounds, degree, receivers, frames]
        return {"frame_values": len(slices[0].parameters), "arrived": arrived.astype(np.float32)}
    if merge == "topk":
        return {"top": settings.top}
    if merge == "indices":
        return {"top": job.experiment.own_values("policy")["k"]}
    if merge == "gist":
        indices = np.arange(2 * settings.sends)
        draws = np.array(
            [rng.draws(settings.seed, Stream.SHARE, r, ids[:, None], indices) for r in range(settings.rounds)]
        )
        return {
            "segments": settings.segments,
            "validation": np.array(validation, np.int32),
            "segment_draws": rng.unit(draws[..., 0::2]),  # [rounds, senders, sends]
            "chosen_places": rng.below(draws[..., 1::2], degree),
            "places": places.T,
        }
    return {}
