"""Read the kept fields of a translated class from a node's memory (SPEC.md 14.4)."""

from __future__ import annotations

import math
from collections.abc import Buffer, Mapping

import numpy as np

from gossamer.rules.declare import Fields
from gossamer.rules.layout import arrays, count, singles
from gossamer.rules.reading.classes import ReadClass


def fields_in(read: ReadClass, memory: Buffer, known: Mapping[str, int]) -> Fields:
    """Return the fields in the kept memory of C. Arrays are flat views, with room for `peers_max`."""
    found: Fields = {}
    at = 0
    for name, item in singles(read, "kept").items():
        word = np.frombuffer(memory, np.uint32 if item.type is bool else item.type, 1, at)
        found[name] = word.astype(item.type).reshape(())
        at += 4
    for name, item in arrays(read, "kept").items():
        found[name] = np.frombuffer(memory, item.type, count(read.sizes[name], known), at)
        at += (found[name].nbytes + 3) // 4 * 4
    return found


def as_seen(read: ReadClass, fields: Fields, known: Mapping[str, int], places: int) -> Fields:
    """Give arrays that have room for `peers_max` the shapes in which a node with so many places sees them."""
    own = {**known, "peers_max": places}
    seen = dict(fields)
    for name in arrays(read, "kept"):
        shape = [count(side, own) for side in read.shapes.get(name, [read.sizes[name]])]
        seen[name] = fields[name].reshape(-1)[: math.prod(shape)].reshape(shape)
    return seen
