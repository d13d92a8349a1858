"""Turn what a node of an experiment has learned into an int8 model, calibrated on the data of all nodes."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.inspection import host
from gossamer.codegen.ir import Graph
from gossamer.codegen.quantization.quantize import in_batches, of_bytes, quantize_network
from gossamer.codegen.quantization.quantize_file import real_outputs
from gossamer.codegen.quantization.samples import evenly
from gossamer.codegen.quantization.tasks.task import TaskLoss
from gossamer.job import Job
from gossamer.spec.constants import FeatureType, Task
from gossamer.spec.nn import F32, Network, forward
from gossamer.spec.settings import Settings

Array = NDArray[Any]
_CERTAIN: Final = 64.0  # a logit
_ACTIVATIONS_MOST: Final = 1 << 23  # of all samples that calibrate
_CALIBRATING_LEAST: Final = 200
_JUDGING_MOST: Final = 1000
_FRACTION_LOST: Final = 0.02
_SAMPLES_LOST: Final = 2  # So many samples may change sides by chance.
_ERROR_GROWTH: Final = 0.1
_ROUNDING: Final = 1e-5  # of the targets' magnitude; float32 alone can add so much to an error


def calibration_samples(job: Job, most: int | None = None) -> tuple[Array, Array]:
    """Return the samples of all shards, or about `most`: equally many of each shard, and those with extreme values.

    The default is as many as are cheap to run. A private run gives its test samples instead, because the ranges of
    an exported model would reveal the others.
    """
    shards = [(job.test_x, job.test_y)] if job.experiment.train.is_private else job.shards
    x, y = (np.concatenate(arrays) for arrays in zip(*shards, strict=True))
    most = most or _affordable(job)
    if len(x) <= most:
        return x, y
    held = [rows for rows in np.split(np.arange(len(x)), np.cumsum([len(own) for own, _ in shards])) if len(rows)]
    chosen = evenly(np.concatenate([evenly(rows, -(-most // len(held))) for rows in held]), most)
    tables = [values.reshape(len(x), -1) for values in (x, y) if values.size]
    extremes = [row for table in tables for row in (table.min(1).argmin(), table.max(1).argmax())]
    rows = np.union1d(chosen, extremes)
    return x[rows], y[rows]


def judging_samples(job: Job) -> tuple[Array, Array]:
    """Return fewer of the `calibration_samples`, to compare two models on."""
    return calibration_samples(job, min(_JUDGING_MOST, _affordable(job)))


def _affordable(job: Job) -> int:
    activations = sum(shape.numbers for shape in job.experiment.network.shapes)
    return max(_CALIBRATING_LEAST, _ACTIVATIONS_MOST // activations)


def labelled(job: Job, stored: Array, targets: Array) -> dict[str, Array]:
    """Return stored samples as the quantizer takes them: x as the model reads it, and y in the units of its outputs."""
    task, samples = job.task, {"x": _real(job, stored)}
    if job.experiment.network.task is Task.REGRESSION:
        samples["y"] = task.soft_targets(task.columns(targets)[..., None])[..., 0].T
    elif task.has_targets:
        samples["y"] = targets
    return samples


def graph_of(job: Job, flat: F32, name: str) -> Graph:
    """Quantize the model with the weights `flat` [P], on the `calibration_samples`. Raises ModelError."""
    samples = _real(job, calibration_samples(job)[0])
    given = None
    if job.config["feature_type"] == FeatureType.U8:
        given = of_bytes(float(job.config["feature_scale"]), float(job.config["feature_offset"]))
    return quantize_network(_network(job), flat, samples, name, given)


@dataclass(frozen=True, eq=False)
class RunMetric:
    """Compare quantized models with the weights `flat` [P] in the run's own metric, on its test and its shards."""

    job: Job
    flat: F32

    def loss(self, model: host.HostModel, kind: str = "quantized") -> TaskLoss:
        """Return the scores on the test samples, and a symptom if there or on the shards too much is lost."""
        graph, metric = model.program.graph, self.job.task.metric
        texts, symptoms = [], []
        for name, x, y, before in self._sets:
            found = real_outputs(model, [[row.reshape(graph.inputs[0].shape)] for row in x])
            outputs = found.T[:, :, None].astype(np.float32)
            if self.job.task.has_grid:  # Make logits that predict the cells which gs_fomo_boxes takes at 0.5.
                outputs = np.where(outputs > 0.5, np.float32(_CERTAIN), np.float32(0))
            after = self._score(outputs, x, y)
            old, new = (f"{score:.2%}" if metric.is_fraction else metric.show(score) for score in (before, after))
            texts.append(f"{metric.label} on {len(x):,} {name} samples: float {old}, {kind} {new}")
            if metric.is_fraction:
                is_lost = before - after > max(_FRACTION_LOST, _SAMPLES_LOST / len(x))
            else:
                is_lost = after > before * (1 + _ERROR_GROWTH) + _ROUNDING * self._score(0 * outputs, x, y)
            if is_lost:
                symptoms.append(texts[-1])
        return TaskLoss(texts[0], next(iter(symptoms), None))

    @cached_property
    def _sets(self) -> list[tuple[str, F32, Array, float]]:
        """Name, features, targets and the float model's score of the test samples, and of the training samples."""
        job, network, sets = self.job, _network(self.job), []
        named = {"test": (job.test_x, job.test_y)}
        if not job.experiment.train.is_private:
            named["training"] = judging_samples(job)
        for name, (stored, y) in named.items():
            x = _real(job, stored)
            exact = [forward(network, self.flat[:, None], some) for some in in_batches(network, x)]
            sets.append((name, x, y, self._score(np.concatenate(exact, axis=1), x, y)))
        return sets

    def _score(self, outputs: F32, x: F32, y: Array) -> float:
        task = self.job.task
        targets = (task.columns(y) if task.has_targets else x.T)[..., None]
        sums: Array = np.array(task.evaluate(outputs, targets)[1:], np.float64).sum(axis=1)
        samples: Array = np.array([len(x)], np.float64)
        return float(task.score(sums, samples)[0])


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
