"""Define, train and evaluate models, many nodes at once, in the exact order of SPEC.md 3."""

from gossamer.spec.nn.layer_faults import Fault, faults, faults_of_layer
from gossamer.spec.nn.model import Block, Layer, Model, Shape, task_words
from gossamer.spec.nn.ordered_sums import F32, I64, Bool, blocks, ordered_sum
from gossamer.spec.nn.train import (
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
from gossamer.spec.tasks.classification import softmax_loss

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
    "blocks",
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
