"""Turn what a node of an experiment has learned into an int8 model, calibrated on that node's own data."""

from __future__ import annotations

from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen._inspection import host
from gossamer.codegen._inspection.accuracy import quantized_inputs
from gossamer.codegen._quantization.quantize import in_batches, of_bytes, quantize_network
from gossamer.codegen.ir import Graph
from gossamer.codegen.program import Program
from gossamer.job import Job
from gossamer.spec.constants import FeatureType
from gossamer.spec.nn import F32, Network, forward
from gossamer.spec.settings import Settings

Array = NDArray[Any]
_CERTAIN: Final = 64.0  # a logit


def calibration_samples(job: Job, node: int | None) -> tuple[Array, Array]:
    """Return the shard of a node. Without a node, or if it has learned only from the others, return all shards.

    A private run gives its test samples instead, because the ranges of an exported model would reveal the others.
    """
    if job.privacy is not None:
        return job.test_x, job.test_y
    if node is not None and len(job.shards[node][0]) >= 2:
        return job.shards[node]
    return np.concatenate([x for x, _ in job.shards]), np.concatenate([y for _, y in job.shards])


def graph_of(job: Job, flat: F32, node: int | None, name: str) -> Graph:
    """Quantize the model with the weights `flat` [P], on the `calibration_samples` of a node. Raises ModelError."""
    samples = _real(job, calibration_samples(job, node)[0])
    given = None
    if job.config["feature_type"] == FeatureType.U8:
        given = of_bytes(float(job.config["feature_scale"]), float(job.config["feature_offset"]))
    return quantize_network(_network(job), flat, samples, name, given)


def accuracies(job: Job, flat: F32, program: Program) -> tuple[float, float]:
    """Return the task's metric on the test samples: of the float model, and of the int8 model's C on this machine."""
    real, task = _real(job, job.test_x), job.task
    network = _network(job)
    exact = np.concatenate([forward(network, flat[:, None], some) for some in in_batches(network, real)], axis=1)
    (model,) = host.build([program])
    (output,) = program.graph.outputs
    stored = np.stack([model.invoke(given)[0].ravel() for given in quantized_inputs(program.graph, real, program.file)])
    rounded = (stored.T[:, :, None].astype(np.float32) - output.zero_point) * np.float32(output.scale)
    if task.has_grid:  # probabilities: make logits that predict the cells which gs_fomo_boxes takes at 0.5
        rounded = np.where(rounded > 0.5, np.float32(_CERTAIN), np.float32(0))
    targets = (task.columns(job.test_y) if task.has_targets else real.T)[..., None]

    def score(outputs: F32) -> float:
        sums: Array = np.array(task.evaluate(outputs, targets)[1:], np.float64).sum(axis=1)
        samples: Array = np.array([len(real)], np.float64)
        return float(task.score(sums, samples)[0])

    return score(exact), score(rounded)


def _network(job: Job) -> Network:
    settings = Settings.from_words(job.config)
    _, frozen = settings.model.start(settings.seed, settings.init, job.given)
    return Network(settings.model, frozen)


def _real(job: Job, stored: Array) -> F32:
    """Return features [n, d] as the model sees them (SPEC.md 3.3)."""
    values = stored.astype(np.float32)
    if stored.dtype == np.uint8:
        values = values * np.float32(job.config["feature_scale"]) + np.float32(job.config["feature_offset"])
    return values
