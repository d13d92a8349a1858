"""Cut a part into slices, the frames of a SEGMENT that can each be used without the others (SPEC.md 10.6)."""

from __future__ import annotations

import struct
from dataclasses import dataclass
from itertools import pairwise
from typing import cast

import numpy as np
from numpy.typing import NDArray

from gossamer.spec import indexing, quant
from gossamer.spec.constants import (
    HEADER_BYTES,
    SLICE_HEADER_BYTES,
    SLICE_SKIP_BYTES,
    STATISTIC_BITS,
    TAG_BYTES,
    Coding,
    Unit,
)
from gossamer.spec.errors import MalformedError
from gossamer.spec.nn import F32, I64, Bool
from gossamer.spec.settings import Settings
from gossamer.spec.units import Units

Bits = NDArray[np.uint8]

_COMMON = struct.Struct("<BBHff")  # The fields that a whole SEGMENT has too.
_FIELDS_BITS = 19


@dataclass(frozen=True)
class Slice:
    """The layout of one slice: which parameters it holds, and how it names them."""

    bits: int
    parameters: I64  # [n], in the order of their values
    is_exact: Bool  # [n], true for the statistics that are sent as float32
    position: bytes  # The header from the first position on.
    index: Bits  # One element per bit.

    @property
    def payload_bytes(self) -> int:
        """The length without padding."""
        return _COMMON.size + len(self.position) + (int(self._widths.sum()) + len(self.index) + 7) // 8

    @property
    def _widths(self) -> I64:
        return np.where(self.is_exact, STATISTIC_BITS, self.bits)

    def scale(self, plain: F32) -> np.float32:
        """Return the scale of this slice of `plain` [P]."""
        return cast(np.float32, np.float32(quant.scale_of(plain[self.parameters[~self.is_exact]], self.bits)))

    def received(self, plain: F32) -> F32:
        """Return what a receiver reads of this slice of `plain` [P], [n]."""
        own, scale = plain[self.parameters], self.scale(plain)
        fields = quant.quantize(np.where(self.is_exact, np.float32(0), own), scale, self.bits)
        return np.where(self.is_exact, own, quant.dequantize(fields, scale, self.bits))

    def pack(self, plain: F32, part: int, weight: float) -> bytes:
        """Return the payload for `plain` [P], without padding."""
        own, scale = plain[self.parameters], self.scale(plain)
        fields = quant.quantize(np.where(self.is_exact, np.float32(0), own), scale, self.bits).astype(np.uint32)
        words = np.where(self.is_exact, own.view(np.uint32), fields).astype("<u4")
        stream = np.unpackbits(words.view(np.uint8), bitorder="little").reshape(-1, 32)[self._is_sent]
        body = np.packbits(np.concatenate([stream, self.index]), bitorder="little").tobytes()
        return _COMMON.pack(Coding.SLICE, self.bits, part, weight, scale) + self.position + body

    def read(self, payload: bytes) -> tuple[np.float32, F32]:
        """Return the weight field and the values [n] of a payload with this layout. Raises MalformedError."""
        body_at = _COMMON.size + len(self.position)
        if len(payload) < self.payload_bytes or payload[_COMMON.size : body_at] != self.position:
            raise MalformedError("a slice is cut off, or begins or ends at another position")
        coding, bits, _, weight, scale = _COMMON.unpack_from(payload)
        if (coding, bits) != (Coding.SLICE, self.bits):
            raise MalformedError(f"coding {coding} with {bits} bits is not a slice with {self.bits} bits")
        stream = np.unpackbits(np.frombuffer(payload, np.uint8, offset=body_at), bitorder="little")
        spread = np.zeros((len(self.parameters), 32), np.uint8)
        spread[self._is_sent] = stream[: self._widths.sum()]
        words = np.packbits(spread, bitorder="little").view("<u4")
        fields: NDArray[np.integer] = words
        if 1 < bits < 16:
            fields = (words << np.uint32(32 - bits)).view(np.int32) >> (32 - bits)  # Extend the sign.
        values = quant.dequantize(fields, np.float32(scale), bits)
        return np.float32(weight), np.where(self.is_exact, words.view(np.float32), values)

    @property
    def _is_sent(self) -> Bool:
        """Which of the 32 bits of each value's word are sent, [n, 32]."""
        return np.arange(32) < self._widths[:, None]


def room_bytes(settings: Settings) -> int:
    """Return the payload of a full frame, to which every slice but the last is padded."""
    return settings.mtu - HEADER_BYTES - (TAG_BYTES if settings.auth else 0)


def message_bytes(settings: Settings, slices: list[Slice]) -> int:
    """Return the length of a message of these slices."""
    return (len(slices) - 1) * room_bytes(settings) + slices[-1].payload_bytes if slices else 0


def cut_slices(settings: Settings, units: Units, parameters: I64, is_indexed: bool) -> list[Slice]:
    """Cut a part into slices. `parameters` are its coordinates in the order of the message."""
    if not len(parameters):
        return []
    has_skip = units.kind is not Unit.PARAMETER
    is_exact = np.isin(parameters, settings.model.statistics) & (settings.bits < STATISTIC_BITS)
    widths = np.where(is_exact, STATISTIC_BITS, settings.bits)
    unit = units.of[parameters]
    gaps = np.diff(unit, prepend=-1) - 1  # This is -1 within a unit.
    begins = (gaps >= 0) & is_indexed
    low = indexing.rice_parameter(gaps[begins])[0] if is_indexed else 0
    gap_bits = np.where(begins, (gaps >> low) + 1 + low, 0)
    costs = np.cumsum(widths + gap_bits)

    # A slice's first unit has the gap 0, whatever came before it.
    first_gap_bits = 1 + low if is_indexed else 0
    header_bytes = SLICE_HEADER_BYTES + (SLICE_SKIP_BYTES if has_skip else 0)
    capacity_bits = 8 * (room_bytes(settings) - header_bytes) - first_gap_bits
    edges = [0]
    while (at := edges[-1]) < len(parameters):
        edges.append(int(np.searchsorted(costs, costs[at] - widths[at] + capacity_bits, side="right")))

    def slice_of(at: int, end: int) -> Slice:
        fields = int(widths[at:end].sum()) // settings.bits
        numbers = [int(unit[at]), fields | low << _FIELDS_BITS]
        if has_skip:
            numbers.append(at - int(np.searchsorted(unit, unit[at])))
        position = b"".join(number.to_bytes(3, "little") for number in numbers)
        later = gaps[at + 1 : end][begins[at + 1 : end]]
        index = indexing.rice_code([0, *later.tolist()] if is_indexed else [], low)
        return Slice(settings.bits, parameters[at:end], is_exact[at:end], position, index)

    return [slice_of(at, end) for at, end in pairwise(edges)]


def cut_model(settings: Settings) -> list[Slice]:
    """Cut a message that holds the whole model."""
    return cut_slices(
        settings, Units(settings.model, Unit.PARAMETER), np.arange(settings.model.parameters), is_indexed=False
    )
