"""Exchange and merge the models of all nodes in JAX. Each array of weights has the nodes as its first axis."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import batched
import jax
import jax.numpy as jnp
import numpy as np
from jax_model import Weights

INT8_MAX = 127
KRUM_NEAREST = 3  # With five models and one suspect, a score sums the distances to the model itself and two others.


class Mean:
    """Average each node's model with its neighbours'. The other merges are subclasses."""

    is_flat = False  # Whether the merge needs the weights as one array [nodes, parameters].

    def __init__(self, work: batched.Work) -> None:
        self.work = work
        self.parameters = work.expected.shape[-1]
        self.flat_size = self.parameters  # This includes any padding.

    def inputs(self, number: int) -> Any:
        """Return the last argument of `traced` for a round."""

    def traced(self, trained: Weights, start: Weights, inputs: Any) -> Any:
        """Do the part of the merge that is compiled together with the training."""
        peers = self.work.peers
        return [sum((array[nodes] for nodes in peers), array) * (1 / (1 + len(peers))) for array in trained]

    def finish(self, number: int, result: Any, success: jax.Array | None) -> Weights:
        """Return the merged weights, given the result of `traced` and the nodes' validation accuracy."""
        return list(result)


class Full(Mean):
    """On a full graph all nodes get the same mean, so compute it only once."""

    def traced(self, trained: Weights, start: Weights, inputs: Any) -> Weights:
        """Average as a product, which is faster than XLA's sum over the first axis."""
        shares = jnp.full(self.work.nodes, 1 / self.work.nodes)
        return [jnp.broadcast_to(jnp.tensordot(shares, array, 1), array.shape) for array in trained]


class Median(Mean):
    """Take each coordinate's median of five by minima and maxima, which is far faster than `jnp.median`."""

    def traced(self, trained: Weights, start: Weights, inputs: Any) -> Weights:
        """Drop the least and the greatest of the neighbours' values, and clamp the node's own between the others."""
        merged = []
        for array in trained:
            a, b, c, d = (array[nodes] for nodes in self.work.peers)
            first = jnp.maximum(jnp.minimum(a, b), jnp.minimum(c, d))
            second = jnp.minimum(jnp.maximum(a, b), jnp.maximum(c, d))
            merged.append(jnp.clip(array, jnp.minimum(first, second), jnp.maximum(first, second)))
        return merged


class Krum(Mean):
    """Adopt the model of the neighbourhood that is closest to its nearest others."""

    def traced(self, trained: Weights, start: Weights, inputs: Any) -> Weights:
        """Get all distances from one Gram matrix."""
        nodes = self.work.nodes
        gram = sum(rows @ rows.T for rows in (array.reshape(nodes, -1) for array in trained))
        distances = jnp.diag(gram) + jnp.diag(gram)[:, None] - 2 * gram
        members = jnp.vstack([np.arange(nodes), self.work.peers]).T
        scores = jnp.sort(distances[members[:, :, None], members[:, None]])[..., :KRUM_NEAREST].sum(axis=2)
        best = members[np.arange(nodes), scores.argmin(axis=1)]
        return [array[best] for array in trained]


class ByFrames(Mean):
    """Pad the weights to whole frames, for a merge that treats each frame by itself."""

    is_flat = True

    def __init__(self, work: batched.Work) -> None:
        super().__init__(work)
        self.shape = work.nodes, work.exchange["arrived"].shape[-1], int(work.exchange["frame_values"])
        self.flat_size = self.shape[1] * self.shape[2]


class Lossy(ByFrames):
    """Average over the frames that arrived."""

    def inputs(self, number: int) -> Any:
        """Return 1 for each frame that arrives and 0 for the others, [degree, nodes, frames, 1]."""
        return self.work.exchange["arrived"][number, ..., None]

    def traced(self, trained: Weights, start: Weights, inputs: Any) -> Weights:
        """Weight each frame by whether it arrived."""
        frames = trained[0].reshape(self.shape)
        own, shares = jax.lax.optimization_barrier((1 / (1 + inputs.sum(axis=0)), inputs / (1 + inputs.sum(axis=0))))
        total = sum((frames[nodes] * share for nodes, share in zip(self.work.peers, shares, strict=True)), frames * own)
        return [total.reshape(trained[0].shape)]


class Quantized(ByFrames):
    """Send 8 bits per value, with a scale for each frame."""

    def traced(self, trained: Weights, start: Weights, inputs: Any) -> Weights:
        """Quantize each model once. Without the barrier, XLA repeats that for each receiver."""
        frames = trained[0].reshape(self.shape)
        scale = jnp.abs(frames).max(axis=2, keepdims=True) / INT8_MAX
        codes = jax.lax.optimization_barrier(jnp.round(frames / scale).astype(jnp.int8))
        total = sum((codes[nodes] * scale[nodes] for nodes in self.work.peers), frames)
        return [(total * (1 / (1 + len(self.work.peers)))).reshape(trained[0].shape)]


class TopK(Mean):
    """Send the coordinates that have changed most since they were last sent. numpy selects far faster than XLA."""

    is_flat = True

    def __init__(self, work: batched.Work) -> None:
        super().__init__(work)
        self._compiled = jax.jit(self._merge, donate_argnums=(1, 2))

    def inputs(self, number: int) -> Any:
        """Return the values that were last sent."""
        if number == 0:
            first = np.concatenate([array.ravel() for array in self.work.weights])
            self._reference = jnp.tile(first, (self.work.nodes, 1))
        return self._reference

    def traced(self, trained: Weights, start: Weights, inputs: Any) -> Any:
        """Score the coordinates."""
        return trained[0], jnp.abs(trained[0] - inputs)

    def finish(self, number: int, result: Any, success: jax.Array | None) -> Weights:
        """Find each node's least score that is sent, and merge."""
        trained, scores = result
        least = least_sent(scores, int(self.work.exchange["top"]))
        merged, self._reference = self._compiled(trained, scores, self._reference, least)
        return [merged]

    def _merge(self, trained: jax.Array, scores: jax.Array, reference: jax.Array, least: jax.Array) -> Weights:
        is_sent = jax.lax.optimization_barrier(scores >= least)
        total = sum((jnp.where(is_sent[nodes], trained[nodes], 0) for nodes in self.work.peers), trained)
        count = sum((is_sent[nodes] for nodes in self.work.peers), jnp.ones_like(trained))
        return [total / count, jnp.where(is_sent, trained, reference)]


class TwoVectors(Mean):
    """Add half of the neighbourhood's mean step to its mean model."""

    def traced(self, trained: Weights, start: Weights, inputs: Any) -> Any:
        """Average the sum of both vectors, which Gossamer's nodes send apart."""
        return super().traced([new + 0.5 * (new - old) for new, old in zip(trained, start, strict=True)], start, inputs)


class LargestChanges(Mean):
    """Add a share of the neighbours' largest changes. numpy selects far faster than XLA."""

    is_flat = True

    def __init__(self, work: batched.Work) -> None:
        super().__init__(work)
        self._compiled = jax.jit(self._merge, donate_argnums=0)

    def traced(self, trained: Weights, start: Weights, inputs: Any) -> Any:
        """Compute the changes and their sizes."""
        return trained[0], trained[0] - start[0], jnp.abs(trained[0] - start[0])

    def finish(self, number: int, result: Any, success: jax.Array | None) -> Weights:
        """Find each node's least size that is sent, and merge."""
        trained, changes, sizes = result
        return [self._compiled(trained, changes, least_sent(sizes, int(self.work.exchange["top"])))]

    def _merge(self, trained: jax.Array, changes: jax.Array, least: jax.Array) -> jax.Array:
        sent = (jnp.where(jnp.abs(changes[nodes]) >= least[nodes], changes[nodes], 0) for nodes in self.work.peers)
        return trained + sum(sent) / (1 + len(self.work.peers))


def least_sent(scores: jax.Array, top: int) -> batched.F32:
    """Return the least of each node's `top` scores, [nodes, 1]."""
    return np.array([np.partition(row, -top)[-top] for row in np.asarray(scores)])[:, None]


class Gist(Mean):
    """Send segments of the coordinates, sorted by their change, and weight them by the sender's validation accuracy."""

    is_flat = True

    def __init__(self, work: batched.Work) -> None:
        super().__init__(work)
        self._compiled = jax.jit(self._merge)

    def traced(self, trained: Weights, start: Weights, inputs: Any) -> Any:
        """Score the coordinates. Many do not change, and tiny scores rank those by their index, as Gossamer does."""
        ties = 1e-30 * jnp.arange(self.parameters, 0, -1, dtype=jnp.float32)
        return trained[0], jnp.maximum(jnp.abs(trained[0] - start[0]), ties)

    def finish(self, number: int, result: Any, success: jax.Array | None) -> Weights:
        """Cut the segments with numpy, which sorts far faster than XLA, draw one for each message, and merge."""
        trained, scores = result
        exchange, peers = self.work.exchange, self.work.peers
        segments = int(exchange["segments"])
        starts = self.parameters * np.arange(segments) // segments  # In ascending order of the scores.
        least, means = np.empty((2, self.work.nodes, segments), np.float32)
        for node, row in enumerate(np.asarray(scores)):
            ranked = np.sort(row)
            least[node] = ranked[starts][::-1]
            means[node] = (np.add.reduceat(ranked, starts) / np.diff(starts, append=len(row)))[::-1]
        running = np.cumsum(means, axis=1)
        drawn = (running[:, None, :-1] <= (exchange["segment_draws"][number] * running[:, -1:])[..., None]).sum(axis=2)
        copies = np.zeros((self.work.nodes, len(peers), segments), np.float32)
        np.add.at(copies, (np.arange(self.work.nodes)[:, None], exchange["chosen_places"][number], drawn), 1)
        return [self._compiled(trained, scores, least, copies[peers, exchange["places"]], success)]

    def _merge(
        self, trained: jax.Array, scores: jax.Array, least: jax.Array, copies: jax.Array, success: jax.Array
    ) -> jax.Array:
        """Merge. `copies` counts messages [degree, receivers, segments]. `least` has each segment's least score."""
        total, count = trained * success[:, None], success[:, None]
        for nodes, received in zip(self.work.peers, copies, strict=True):
            shares = received * success[nodes, None]
            weight = shares[:, -1:]
            for segment in reversed(range(shares.shape[1] - 1)):
                weight = jnp.where(scores[nodes] >= least[nodes, segment, None], shares[:, segment, None], weight)
            total, count = total + weight * trained[nodes], count + weight
        return jnp.where(count > 0, total / count, trained)


MERGES: Mapping[str, type[Mean]] = {
    "mean": Mean,
    "full": Full,
    "median": Median,
    "krum": Krum,
    "lossy": Lossy,
    "8-bits": Quantized,
    "topk": TopK,
    "gist": Gist,
    "two-vectors": TwoVectors,
    "indices": LargestChanges,
}
