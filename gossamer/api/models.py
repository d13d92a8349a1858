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
    """Take a model over for a task. Only PyTorch's needs the shapes, which are those of `pytorch.take_for`.

    Raises: ExperimentError, which names every layer that a node does not have.
    """
    if batch_norm not in (None, "train", "fold"):
        raise GossamerError(f"is {batch_norm!r}", "model.batch_norm", "allowed 'train', 'fold'")
    if not keras.is_model(model):
        from gossamer.models.modules.translating import take_module

        return take_module(model, sample, declared, task, batch_norm)
    with USER_CODE_LOCK:
        return keras_layers.take(model, task, batch_norm)
