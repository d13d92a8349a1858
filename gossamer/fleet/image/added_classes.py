"""Describe the classes that a fleet's file has added to its given weights (SPEC.md 16.12).

Boards must not rehearse these classes, and keep what they have learned under the images that lacked them.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final

import numpy as np

from gossamer.fleet.config.fleet import Fleet
from gossamer.spec.constants import Block
from gossamer.spec.image import Image, pack_block
from gossamer.spec.nn import F32, Model

_ENTRY: Final = struct.Struct("<II")

ModelWord = Callable[[Model, Sequence[str], F32], int]  # An image's `model`, from its network, classes and weights.


def added_block(fleet: Fleet, added: Sequence[str], weights: F32, model_word: ModelWord) -> bytes:
    """Return the block ADDED, if the fleet needs one. `added` is in the order of the fleet's classes."""
    if not added or not fleet.bursts or fleet.bursts.has_means:
        return b""
    classes, network = fleet.own.classes, fleet.rules.network
    last = network.blocks[-1]
    matrix = slice(last.at, last.at + last.weights)
    biases = slice(matrix.stop, None)
    rows = weights[matrix].reshape(len(classes), -1)
    # The previous image may have lacked one of the added classes, or the last few.
    gaps = dict.fromkeys(gap for at in range(len(added)) for gap in (tuple(added[at:]), (added[at],)))
    entries = b""
    for gap in gaps:
        kept = [label for label, name in enumerate(classes) if name not in gap]
        smaller = replace(network, layers=(*network.layers[:-1], replace(network.layers[-1], outputs=len(kept))))
        earlier = np.concatenate([weights[: matrix.start], rows[kept].ravel(), weights[biases][kept]])
        entries += _ENTRY.pack(classes.index(gap[0]), model_word(smaller, [classes[label] for label in kept], earlier))
    return pack_block(Block.ADDED, entries)


def earlier_models(image: Image) -> list[int]:
    """Return the `model` words of the images whose weights a board carries over to this one."""
    return [model for _, model in _ENTRY.iter_unpack(image.blocks.get(Block.ADDED, b""))]
