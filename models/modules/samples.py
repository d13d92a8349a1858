"""Keep a job's samples on the device that PyTorch computes on."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from typing import Any

import numpy as np
import torch
from torch import Tensor

from gossamer.job import Job
from gossamer.spec import local
from gossamer.spec.settings import Settings


def as_seen(job: Job, stored: Any) -> Any:
    """Scale an array or a tensor of features as nodes do (SPEC.md 3.3)."""
    floats = stored.float() if isinstance(stored, Tensor) else stored.astype(np.float32)
    scale, offset = job.config["feature_scale"], job.config["feature_offset"]
    return floats if (scale, offset) == (1, 0) else floats * scale + offset


class Samples:
    """The shards of all nodes, one after the other, and the common test samples."""

    def __init__(self, job: Job, settings: Settings, device: torch.device) -> None:
        self._job, self._settings, self._device = job, settings, device
        self._task = settings.model.objective
        self._firsts = np.cumsum([0, *(len(labels) for _, labels in job.shards)])

    @cached_property
    def _stored(self) -> tuple[Tensor, Tensor]:
        x, y = (torch.from_numpy(np.concatenate(parts)) for parts in zip(*self._job.shards, strict=True))
        return x.to(self._device), (y.long() if self._task.has_classes else y).to(self._device)

    @cached_property
    def test(self) -> Tensor:
        """The features of the common test samples."""
        return as_seen(self._job, torch.tensor(self._job.test_x, device=self._device))

    def take(self, rows: Tensor) -> tuple[Tensor, Tensor]:
        """Return the features, as the model sees them, and the targets of rows among those of all shards."""
        x, y = (one.index_select(0, rows.flatten()).view(*rows.shape, *one.shape[1:]) for one in self._stored)
        return as_seen(self._job, x), y

    def rows(self, nodes: Sequence[Any], batches: Sequence[Any]) -> Tensor:
        """Turn each node's rows [steps, B] into rows of all shards, [steps, n, B], padded with each shard's first."""
        shapes = [own.shape for own in batches]
        rows = np.zeros((max(steps for steps, _ in shapes), len(nodes), max(count for _, count in shapes)), np.int64)
        for column, (own, (steps, count)) in enumerate(zip(batches, shapes, strict=True)):
            rows[:steps, column, :count] = own
        return torch.from_numpy(rows + self._firsts[list(nodes), None]).to(self._device)

    def training_rows(self, node: int) -> Tensor:
        """Return the rows that a node trains on, without those for validation."""
        settings = self._settings
        rows = np.sort(local.split(settings.seed, node, len(self._job.shards[node][1]), settings.val_permille)[1])
        return torch.from_numpy(self._firsts[node] + rows).to(self._device)

    def targets_of_rules(self, x: Tensor, y: Tensor) -> Tensor:
        """Return the targets [B, ...] in the units of the model's outputs."""
        if self._task.has_classes or not self._task.has_targets:
            return y if self._task.has_classes else x
        soft = self._task.soft_targets(y.cpu().numpy().T[..., None])
        return torch.tensor(soft[..., 0].T, device=self._device)
