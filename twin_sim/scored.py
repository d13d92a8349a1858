"""Finish the scored array of a node of the numpy engine, as gs_rules_scored.c does (SPEC.md 14.9)."""

from __future__ import annotations

import numpy as np

from gossamer.spec import local
from gossamer.spec.constants import SCORED_SAMPLES
from gossamer.spec.nn import F32, Dropout, Network
from gossamer.spec.nn.train import train_batch
from gossamer.spec.settings import Settings
from gossamer.twin_sim.samples import Samples


def renew_statistics(
    settings: Settings, network: Network, samples: Samples, round_: int, node: int, array: F32
) -> None:
    """Measure the running statistics of a model [P] on a node's first batches of a round, in place."""
    model, who = network.model, np.array([node])
    if not (len(model.statistics) and samples.n_train[node]):
        return
    rates = np.zeros(model.parameters, np.float32)
    for block in model.trainable:
        rates[block.at : block.at + block.size] = model.layers[block.layer].rate24 / 2**24
    moving = model.statistics[rates[model.statistics] > 0]
    rate, share = rates[moving], np.zeros(len(moving), np.float32)
    steps = -(-SCORED_SAMPLES // settings.batch)
    positions = local.batch_positions(settings.seed, round_, who, samples.n_train[who], steps * settings.batch)
    array[moving] = 0
    for step, batch in enumerate(samples.training[positions, who].reshape(steps, settings.batch, 1)):
        dropout = Dropout(settings.seed, round_, step, who)
        array[model.statistics] = train_batch(network, array[:, None], *samples.take(batch), dropout).statistics[:, 0]
        share = (np.float32(1) - rate) * share + rate
    array[moving] /= share
