"""Estimate the memory that a cluster's containers use. benchmarks/clusters.py measures the constants."""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import Final

from gossamer.job import Job
from gossamer.spec.settings import Settings

_MIB: Final = 1 << 20
_PYTHON_MIB: Final = 80  # The interpreter, and the pages of QEMU that a container's nodes share.
_EMULATOR_MIB: Final = 26  # It was 22 under Docker, and this under a kubelet.
_BROKER_MIB: Final = 16
_DATA_COPIES: Final = 4  # Every part reads and partitions the whole data set.
_STATE_COPIES: Final = 12  # Of the weights: a node's state with its queued messages, and about as much for its work.
_MESSAGE_COPIES: Final = 4  # Of the weights: what a node receives in a round.
_ROW_BYTES: Final = 1000  # The coordinator holds a row per node and round, for the report.
_HEADROOM: Final = 2


@dataclass(frozen=True)
class Memory:
    """What is reserved for a container, and what it is killed at."""

    request_mib: int
    limit_mib: int

    @classmethod
    def of(cls, used_mib: float, least_limit_mib: int) -> Memory:
        """Reserve the estimated use, and allow much more, since a kill would repeat at every restart."""
        request_mib = math.ceil(used_mib)
        return cls(request_mib, max(least_limit_mib, _HEADROOM * request_mib))


@dataclass(frozen=True)
class Needs:
    """The memory of each kind of container."""

    nodes: Memory
    gateway: Memory
    broker: Memory
    coordinator: Memory

    @classmethod
    def of(cls, job: Job, group_size: int) -> Needs:
        """Estimate it from the sizes of a job's model and data."""
        weights_mib = 4 * Settings.from_words(job.config).model.parameters / _MIB
        shards_mib = [features.nbytes / _MIB for features, _ in job.shards]
        python_mib = _PYTHON_MIB + _DATA_COPIES * (sum(shards_mib) + len(job.image) / _MIB)
        state_mib = _STATE_COPIES * weights_mib + max(shards_mib)
        # QEMU holds the image twice, and a node has two checkpoints beside its state.
        node_mib = _EMULATOR_MIB + 2 * len(job.image_of(0)) / _MIB + 3 * state_mib
        round_mib = job.plan.nodes * _MESSAGE_COPIES * weights_mib
        simulation_mib = job.plan.nodes * (state_mib + job.plan.rounds * _ROW_BYTES / _MIB)
        return cls(
            nodes=Memory.of(python_mib + group_size * node_mib, 256),
            gateway=Memory.of(python_mib + round_mib, 512),
            broker=Memory.of(_BROKER_MIB + round_mib, 128),
            coordinator=Memory.of(python_mib + round_mib + simulation_mib, 512),
        )
