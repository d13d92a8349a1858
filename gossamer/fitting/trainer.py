"""Train and run float models with the firmware's arithmetic (firmware/port/trainer)."""

from __future__ import annotations

from functools import cache
from typing import Any, Final

import numpy as np

from gossamer.fitting.samples import Samples, shuffled
from gossamer.native import FIRMWARE, core_sources, declarations, shared_library
from gossamer.spec import nn, rng
from gossamer.spec.constants import CONFIG_WORDS, FeatureType, LayerKind, Stream
from gossamer.spec.nn import F32, Model

BATCH: Final = 32
_RATE, _WEIGHT_DECAY = 0.01, 1e-4
_WARM_UP_STEPS: Final = 10  # Adam's first steps move every weight by the whole rate, which would undo inherited ones
_ABSENT: Final = 0.25  # the share of the steps that a shard misses
_CENTRED: Final = 512  # samples that give the mean input


@cache
def library() -> tuple[Any, Any]:
    """Build and load the trainer. Raises BuildError."""
    port = FIRMWARE / "port" / "trainer"
    return shared_library("trainer", [*core_sources(), port / "gs_trainer.c"], declarations(port / "gs_trainer.h"))


def train(model: Model, weights: F32, samples: Samples, steps: int, seed: int) -> F32:
    """Return the weights after steps of Adam, whose rate falls linearly to zero.

    Weights [P] are a model. Weights [N, P] are shards whose logits add up; each misses a quarter of the steps.
    """
    trained = np.array(weights, np.float32, order="C")
    shards = trained.size // model.parameters
    rows = shuffled(seed, len(samples), -(-steps * BATCH // len(samples))).astype(np.uint32)
    at = np.arange(steps)
    rates = (_RATE * np.minimum(1, (at + 1) / _WARM_UP_STEPS) * (1 - at / steps)).astype(np.float32)
    present = ~rng.chance(rng.draws(seed, Stream.CHURN, 0, 0, np.arange(steps * shards)), rng.probability24(_ABSENT))
    ffi, lib = library()
    arrays = ffi.from_buffer("uint32_t[]", rows), ffi.from_buffer("float[]", rates)
    centre = _centre(model, samples)
    rest = ffi.from_buffer("float[]", centre), shards, ffi.from_buffer("uint8_t[]", present)
    plan = ffi.new("gs_trainer_plan_t *", (steps, BATCH, *arrays, _WEIGHT_DECAY, *rest))
    _shift_biases(model, trained, centre)
    _call(lib.gs_trainer_train, model, samples, plan, trained)
    _shift_biases(model, trained, -centre)
    return trained


def _centre(model: Model, samples: Samples) -> F32:
    """Return the mean input of a perceptron, whose few units would die on inputs that all have one sign.

    A convolution's inputs are not centred, because its biases could not make up for that where it reads padding.
    """
    if model.layers[0].kind is not LayerKind.DENSE:
        return np.zeros(model.input.numbers, np.float32)
    some = samples[:_CENTRED]
    return nn.ordered_sum(some.real()) / np.float32(len(some))


def _shift_biases(model: Model, weights: F32, centre: F32) -> None:
    """Change the first layer in place, so that it computes the same from inputs less `centre`."""
    first = model.blocks[0]
    for own in weights.reshape(-1, model.parameters) if centre.any() else ():
        own[first.weights : first.size] += nn.ordered_sum((own[: first.weights].reshape(first.outputs, -1) * centre).T)


def run(model: Model, weights: F32, samples: Samples) -> tuple[F32, F32]:
    """Return the logits [n, classes], and the least and greatest output of each layer [layers, 2], widened to 0."""
    logits, ranges = np.empty((len(samples), model.classes), np.float32), np.zeros((len(model.layers), 2), np.float32)
    _call(library()[1].gs_trainer_run, model, samples, np.ascontiguousarray(weights), logits, ranges)
    return logits, ranges


def score(logits: F32, samples: Samples) -> tuple[float, float]:
    """Return the accuracy and the mean cross-entropy, which is infinite for a model that has diverged."""
    if not np.isfinite(logits).all():
        return 0.0, float("inf")
    losses, *_ = nn.softmax_loss(logits.T[:, :, None], samples.y.astype(np.int64)[:, None])
    return float(np.mean(logits.argmax(axis=1) == samples.y)), float(nn.ordered_sum(losses)[0]) / len(samples)


def _call(function: Any, model: Model, samples: Samples, *arguments: Any) -> None:
    ffi, _ = library()
    known = model.words()
    words = np.array([known.get(name, 0) for name in CONFIG_WORDS], "<u4")
    buffers = [ffi.from_buffer("uint8_t[]", np.ascontiguousarray(array)) for array in (words, samples.x, samples.y)]
    kind = FeatureType.U8 if samples.x.dtype == np.uint8 else FeatureType.F32
    data = ffi.new("gs_trainer_data_t *", (*buffers, kind, samples.scale, samples.offset, len(samples)))
    if not function(data, *(ffi.from_buffer("float[]", a) if isinstance(a, np.ndarray) else a for a in arguments)):
        raise MemoryError(f"no memory to train a model of {model.parameters:,} parameters")
