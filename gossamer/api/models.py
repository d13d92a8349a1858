"""Take over a Keras or PyTorch model that stands in an experiment for its layers and weights."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from gossamer.errors import GossamerError
from gossamer.models.frameworks import keras, keras_layers, pytorch
from gossamer.models.frameworks.steps import NormMode, Taken
from gossamer.util.code_copy import USER_CODE_LOCK

__all__ = ["Taken", "is_model", "take"]


def is_model(value: Any) -> bool:
    """Tell whether a value is a model of a library whose layers are known here."""
    return keras.is_model(value) or pytorch.is_model(value)


def take(
    model: Any, sample: Sequence[int] | None, declared: Sequence[int] | None, task: str, batch_norm: NormMode = None
) -> Taken:
    """Take a model over for a task.

    PyTorch's models do not tell their input's shape. It is `declared` as [height, width, channels], or else that of a
    `sample`. Raises: ExperimentError, which names every layer that a node does not have.
    """
    if batch_norm not in (None, "train", "fold"):
        raise GossamerError(f"is {batch_norm!r}", "model.batch_norm", "allowed 'train', 'fold'")
    if keras.is_model(model):
        with USER_CODE_LOCK:
            taken = keras_layers.take(model, task, batch_norm)
    elif declared is not None:
        height, width, channels = declared
        is_signal = sample is not None and (1, *sample) == (height, channels, width)
        shape = (channels, width) if is_signal else (channels, height, width)
        taken = pytorch.take(model, shape, task, may_rearrange=is_signal, batch_norm=batch_norm)
    elif sample is not None:
        taken = pytorch.take(model, sample, task, may_rearrange=True, batch_norm=batch_norm)
    else:
        mend = 'write {"layers": model, "input": [height, width, channels]}'
        raise GossamerError("a PyTorch model does not declare the shape of its input", "model.input", mend)
    return taken
