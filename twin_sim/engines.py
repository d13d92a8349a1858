"""Choose the class that holds a job's nodes inside this process."""

from __future__ import annotations

from gossamer.job import Job
from gossamer.twin_sim.draft_nodes import DraftNodes
from gossamer.twin_sim.native_nodes import NativeNodes


def nodes_for(job: Job, key: bytes, threads: int | None, engine: str = "native") -> NativeNodes:
    """Return the nodes of an experiment for the engine `native` or `torch`, whether its rules are translated or not."""
    if engine == "torch":
        from gossamer.models.modules.loading import require_torch

        require_torch("the engine torch")
        from gossamer.twin_sim.torch_nodes import TorchNodes

        return TorchNodes(job, key, threads)
    return (DraftNodes if job.draft_rules else NativeNodes)(job, key, threads)
