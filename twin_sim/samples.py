"""Hold the samples of all nodes as the numpy engine takes them, many nodes at once."""

from __future__ import annotations

from dataclasses import dataclass, replace

import numpy as np

from gossamer.job import Job
from gossamer.spec import local
from gossamer.spec.constants import FeatureType
from gossamer.spec.nn import F32, I64
from gossamer.spec.settings import Settings
from gossamer.spec.tasks import Array


@dataclass(frozen=True)
class Samples:
    """Hold all shards as one table: features [d, S], targets and, by node, the columns to train and validate on."""

    features: F32
    labels: Array  # classes [S], or targets [T, S]
    training: I64  # [longest, N], padded with 0
    validation: I64
    n_train: I64
    n_val: I64

    @classmethod
    def of(cls, job: Job, settings: Settings) -> Samples:
        """Choose what each node trains on, and what it validates on (SPEC.md 4.1)."""
        first, training, validation = 0, [], []
        for node, (x, _) in enumerate(job.shards):
            held_out, kept = local.split(settings.seed, node, len(x), settings.val_permille)
            validation.append(first + held_out)
            training.append(first + kept)
            first += len(x)
        features = to_float(job, np.concatenate([x for x, _ in job.shards]))
        labels = settings.model.objective.columns(np.concatenate([y for _, y in job.shards]))
        return cls(features, labels, _pad(training), _pad(validation), _lengths(training), _lengths(validation))

    def first(self, counts: I64) -> Samples:
        """Keep the first counts [N] training samples of each shard; with 0, the shard is empty (SPEC.md 4.2)."""
        training = self.training.copy()
        for node in np.flatnonzero(counts < self.n_train):
            own = self.training[: self.n_train[node], node]
            count = counts[node]
            first_dropped = np.sort(own)[count]
            training[:count, node] = own[own < first_dropped]
        return replace(self, training=training, n_train=counts, n_val=np.where(counts > 0, self.n_val, 0))

    def take(self, columns: I64) -> tuple[F32, Array]:
        """Return features [d, ...] and targets of samples [...]."""
        return np.take(self.features, columns, axis=1), np.take(self.labels, columns, axis=-1)

    def training_of(self, node: int) -> tuple[F32, Array]:
        """Return the features and targets of all of a node's training samples, in order."""
        return self.take(self.training[: self.n_train[node], node])


def to_float(job: Job, x: np.ndarray) -> F32:
    """Turn stored features [n, d] into what the model reads, [d, n] (SPEC.md 3.3)."""
    if job.config["feature_type"] == FeatureType.F32:
        return np.ascontiguousarray(x.T, np.float32)
    scale, offset = np.float32(job.config["feature_scale"]), np.float32(job.config["feature_offset"])
    scaled: F32 = np.ascontiguousarray(x.T).astype(np.float32) * scale + offset
    return scaled


def _lengths(rows: list[I64]) -> I64:
    return np.array([len(row) for row in rows], np.int64)


def _pad(rows: list[I64]) -> I64:
    result = np.zeros((max(1, int(_lengths(rows).max())), len(rows)), np.int64)
    for column, row in enumerate(rows):
        result[: len(row), column] = row
    return result
