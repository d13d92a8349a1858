"""Turn what nodes share into parts, as a receiver sees them, and messages of known size (SPEC.md 5, 6.1, 9.3, 10.1).

A round's parts are dense arrays over (parameter, node): `part[p, n]` says in which part of node n's offer parameter p
lies (-1: in none), `values[p, n]` what a receiver reads there. Messages are rows of parallel arrays.
"""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gossamer.spec import fmath, indexing, quant
from gossamer.spec import slices as slicing
from gossamer.spec.constants import HEADER_BYTES, SEGMENT_HEADER_BYTES, TAG_BYTES, PolicyKind
from gossamer.spec.nn import F32, I64, Bool, ordered_sum
from gossamer.spec.settings import Settings
from gossamer.spec.units import Units

I16 = NDArray[np.int16]


@dataclass(frozen=True)
class Parts:
    """Offer parts: `part` [P, N], `values` [P, N], `weight` [N] and, by part, `payload_bytes` and `rejected` [K, N].

    With independent frames, `fragment` [P, N] says which frame of its part holds each parameter.
    """

    part: I16
    values: F32
    weight: F32
    payload_bytes: I64
    rejected: Bool
    fragment: I64 | None = None


@dataclass(frozen=True)
class Messages:
    """List messages in the order in which their sources send them: parallel arrays [M]."""

    src: I64
    dst: I64
    part: I64

    @classmethod
    def none(cls) -> Messages:
        """List no message."""
        empty = np.zeros(0, np.int64)
        return cls(empty, empty, empty)

    @classmethod
    def of(cls, rows: list[tuple[int, int, int]]) -> Messages:
        """List rows of source, destination and part."""
        return cls(*np.array(rows, np.int64).reshape(-1, 3).T)

    def only(self, which: Bool) -> Messages:
        """List the marked messages."""
        return Messages(self.src[which], self.dst[which], self.part[which])

    def sent_parts(self, parts: int, nodes: int) -> Bool:
        """Mark the parts sent at least once, [K, N]."""
        result = np.zeros((parts, nodes), np.bool_)
        result[self.part, self.src] = True
        return result


def encode(settings: Settings, units: Units, part: I16, parts: int, plain: F32, weight: F32, indexed: bool) -> Parts:
    """Quantize `plain` [P, N] part by part.

    `indexed` says whether messages name their units (SPEC.md 10.1) or the part number alone suffices.
    """
    if settings.independent_frames:
        return _encode_slices(settings, units, part, parts, plain, weight, indexed)
    order = units.order
    ordered_part, ordered_plain = part[order], plain[order]
    values = np.zeros_like(plain)
    payload = np.zeros((parts, plain.shape[1]), np.int64)
    rejected = np.zeros((parts, plain.shape[1]), np.bool_)
    first_of_unit = np.cumsum(units.sizes) - units.sizes
    for k in range(parts):
        inside = ordered_part == k
        scale = quant.scale_of(ordered_plain, settings.bits, where=inside)
        seen = quant.dequantize(quant.quantize(ordered_plain, scale, settings.bits), scale, settings.bits)
        values[order] = np.where(inside, seen, values[order])  # not added: that would take the sign of -0
        rejected[k] = is_rejected(settings, units, values, part == k, weight)
        payload[k] = SEGMENT_HEADER_BYTES + (inside.sum(axis=0) * settings.bits + 7) // 8
        if indexed:
            payload[k] += indexing.index_bytes(inside[first_of_unit])
    return Parts(part, values, weight, payload, rejected)


def _encode_slices(
    settings: Settings, units: Units, part: I16, parts: int, plain: F32, weight: F32, indexed: bool
) -> Parts:
    values, fragment = np.zeros_like(plain), np.zeros(plain.shape, np.int64)
    payload = np.zeros((parts, plain.shape[1]), np.int64)
    for k, node in np.ndindex(payload.shape):
        slices = slicing.cut_slices(settings, units, units.order[part[units.order, node] == k], indexed)
        payload[k, node] = slicing.message_bytes(settings, slices)
        for number, one in enumerate(slices):
            values[one.parameters, node] = one.received(plain[:, node])
            fragment[one.parameters, node] = number
    rejected = np.stack([is_rejected(settings, units, values, part == k, weight) for k in range(parts)])
    return Parts(part, values, weight, payload, rejected, fragment)


def is_rejected(settings: Settings, units: Units, values: F32, covers: Bool, weight: F32) -> Bool:
    """Tell which of n messages a receiver rejects (SPEC.md 6.8). `values` and `covers` are [P, n], `weight` is [n]."""
    counted = np.where(covers & settings.in_norm[:, None], values, np.float32(0))[units.order]
    norm = fmath.sqrt(ordered_sum(counted * counted))
    is_finite = (np.isfinite(values) | ~covers).all(axis=0) & np.isfinite(weight)
    is_refused = (weight < 0) & (settings.policy is not PolicyKind.RULES)
    rejected: Bool = ~(norm <= settings.max_norm) | ~is_finite | is_refused
    return rejected


def feed_back(residual: F32, plain: F32, parts: Parts, sent: Bool) -> None:
    """Keep in place, where a part was sent, what quantization took from `plain` (SPEC.md 5)."""
    which, rest = told(parts, sent), plain - parts.values
    residual[which] = np.where(np.isfinite(rest), rest, np.float32(0))[which]


def tell(reference: F32, parts: Parts, sent: Bool) -> None:
    """Keep in place what a receiver read of the parts that were sent (SPEC.md 6.3, 6.7)."""
    which = told(parts, sent)
    reference[which] = parts.values[which]


def told(parts: Parts, sent: Bool) -> Bool:
    """Mark the parameters in parts that were sent, [P, N]."""
    which: Bool = (parts.part >= 0) & np.take_along_axis(sent, np.maximum(parts.part, 0).astype(np.int64), axis=0)
    return which


def frame_overhead(settings: Settings) -> int:
    """Return the bytes that a frame adds to its payload."""
    return HEADER_BYTES + (TAG_BYTES if settings.auth else 0)


def fragments(settings: Settings, payload_bytes: I64) -> I64:
    """Return the frames that messages of these sizes take (SPEC.md 9.3)."""
    room = settings.mtu - frame_overhead(settings)
    return np.maximum(1, (payload_bytes + room - 1) // room)
