"""Choose a node's validation samples and its mini-batches (SPEC.md 4.1, 4.2), many nodes at once."""

from __future__ import annotations

import numpy as np
from numpy.typing import NDArray

from gossamer.spec import rng
from gossamer.spec.constants import LOCAL_STEPS_MAX, Stream
from gossamer.spec.nn import Model

I64 = NDArray[np.int64]

LEADING = 1 << 16  # Above this, val_permille counts the validation samples with which every shard begins.


def validation_count(samples: int, val_permille: int) -> int:
    """Return how many of a shard's samples are held out."""
    wanted = val_permille - LEADING if val_permille > LEADING else samples * val_permille // 1000
    return min(max(wanted, 1), samples - 1) if val_permille and samples else 0


def epoch_steps(epochs: int, samples: int, val_permille: int, batch: int) -> int:
    """Return the fewest steps that use each training sample of a shard `epochs` times."""
    return -(-epochs * (samples - validation_count(samples, val_permille)) // batch)


def most_steps(model: Model, batch: int) -> int:
    """Return the most steps that a round may have: the draws of dropout have 32-bit numbers (SPEC.md 3.4)."""
    return min(LOCAL_STEPS_MAX, 2**32 // max(1, batch * sum(model.dropout_sizes.values())))


def split(seed: int, node: int, samples: int, val_permille: int) -> tuple[I64, I64]:
    """Return the indices of (validation, training) samples within a shard."""
    held_out = validation_count(samples, val_permille)
    order = np.arange(samples)
    if val_permille > LEADING:
        return order[:held_out], order[held_out:]
    draws = rng.draws(seed, Stream.SPLIT, 0, node, np.arange(held_out))
    for t, j in enumerate(np.arange(held_out) + rng.below(draws, samples - np.arange(held_out))):
        order[t], order[j] = order[j], order[t]
    return order[:held_out], order[held_out:]


def batch_positions(seed: int, round_: int, nodes: I64, lengths: I64, draws: int) -> I64:
    """Return [draws, N]: which training sample each stream element is, as a position in the node's training list.

    `nodes` [N] are ids, `lengths` [N] the training samples of each.
    """
    columns = np.arange(len(nodes))
    words = rng.draws(seed, Stream.BATCH, round_, nodes, np.arange(draws)[:, None])
    deck = np.broadcast_to(np.arange(int(lengths.max()))[:, None], (int(lengths.max()), len(nodes))).copy()
    fresh = np.arange(len(deck))[:, None]
    result = np.empty((draws, len(nodes)), np.int64)
    for number in range(draws):
        t = number % lengths
        restart = t == 0
        if number and restart.any():
            deck[:, restart] = fresh
        j = t + rng.below(words[number], lengths - t)
        chosen = deck[j, columns]
        deck[j, columns] = deck[t, columns]
        deck[t, columns] = chosen
        result[number] = chosen
    return result
