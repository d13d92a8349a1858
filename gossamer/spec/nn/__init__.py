"""Define, train and evaluate models, many nodes at once, in the exact order of SPEC.md 3."""

from typing import TYPE_CHECKING

from gossamer._lazy import share_lazily
from gossamer.spec._tasks.classification import softmax_loss
from gossamer.spec.nn._blocks import F32, I64, Bool, blocks, ordered_sum
from gossamer.spec.nn._faults import Fault, faults, faults_of_layer
from gossamer.spec.nn._model import Block, Layer, Model, Shape, task_words
from gossamer.spec.nn._train import (
    Dropout,
    Measured,
    Network,
    Soft,
    activations,
    evaluate,
    forward,
    gradient,
    measure,
    success,
)

if TYPE_CHECKING:  # shared with Gossamer's other packages; not supported API
    from gossamer.spec.nn._recompute import best_cuts, recomputed_layers
    from gossamer.spec.nn._samplewise import hessian_products, probe, sample_gradients, squared_gradient_norms
    from gossamer.spec.nn._train import train_batch, weighted_gradient

share_lazily(globals())

__all__ = [
    "F32",
    "I64",
    "Block",
    "Bool",
    "Dropout",
    "Fault",
    "Layer",
    "Measured",
    "Model",
    "Network",
    "Shape",
    "Soft",
    "activations",
    "evaluate",
    "faults",
    "faults_of_layer",
    "forward",
    "gradient",
    "measure",
    "ordered_sum",
    "softmax_loss",
    "success",
    "task_words",
]
