"""Say which units a message holds: a bitmap, delta or Rice code, whichever is shortest (SPEC.md 10.1)."""

from __future__ import annotations

import numpy as np
from numpy.typing import ArrayLike, NDArray

from gossamer.spec.constants import RICE_BITS_MAX, Coding
from gossamer.spec.errors import MalformedError

I64 = NDArray[np.int64]
Bits = NDArray[np.uint8]


def encode(units: ArrayLike, n_units: int) -> tuple[Coding, bytes]:
    """Encode ascending unit numbers below `n_units`."""
    numbers = np.asarray(units, np.int64)
    gaps = np.diff(numbers, prepend=-1) - 1
    delta = _leb128(gaps)
    low, rice_bytes = rice_parameter(gaps)
    if rice_bytes < min(len(delta), (n_units + 7) // 8):
        return Coding.RICE, _rice(gaps, low)
    if len(delta) < (n_units + 7) // 8:
        return Coding.DELTA, delta
    members = np.zeros(n_units, np.uint8)
    members[numbers] = 1
    return Coding.BITMAP, np.packbits(members, bitorder="little").tobytes()


def decode(coding: int, data: bytes, n_units: int) -> I64:
    """Return the unit numbers; raises MalformedError for what `encode` would not have written with this coding."""
    if coding == Coding.BITMAP:
        return _of_bitmap(data, n_units)
    if coding == Coding.DELTA:
        gaps = _of_leb128(data)
    elif coding == Coding.RICE:
        gaps = _of_rice(data)
    else:
        raise MalformedError(f"coding {coding} has no index")
    numbers, last = [], -1
    for gap in gaps:
        last += 1 + gap
        if last >= n_units:
            raise MalformedError(f"unit {last} of {n_units}")
        numbers.append(last)
    return np.array(numbers, np.int64)


def index_bytes(members: NDArray[np.bool_]) -> I64:
    """Return the bytes of the index of each column of `members` [U, ...], [...]."""
    n_units = len(members)
    numbers = np.where(members, np.arange(n_units).reshape(-1, *[1] * (members.ndim - 1)), -1)
    previous = np.full_like(numbers, -1)
    previous[1:] = np.maximum.accumulate(numbers, axis=0)[:-1]
    gap = np.where(members, numbers - previous - 1, 0)
    length = 1 + sum((gap >= 1 << 7 * k).astype(np.int64) for k in range(1, 5))
    delta: I64 = np.where(members, length, 0).sum(axis=0)
    _, rice = _rice_parameters(gap, members.sum(axis=0))
    return np.minimum(np.minimum(delta, (n_units + 7) // 8), rice)


def rice_parameter(gaps: I64) -> tuple[int, int]:
    """Return how many low bits of every gap a Rice code takes as they are, and the bytes of the index."""
    low, length = _rice_parameters(gaps, np.array(len(gaps)))
    return int(low), int(length)


def _rice_parameters(gaps: I64, counts: I64) -> tuple[I64, I64]:
    """Do so for the gaps [U, ...] of each column, of which `counts` [...] are units; the gaps of the others are 0."""
    low = np.zeros(counts.shape, np.int64)
    best: I64 = np.asarray(gaps.sum(axis=0) + counts)
    going = np.ones(counts.shape, np.bool_)
    for k in range(1, RICE_BITS_MAX + 1):
        bits = np.asarray((gaps >> k).sum(axis=0) + counts * (1 + k))
        going &= bits < best
        if not going.any():
            break
        low, best = np.where(going, k, low), np.where(going, bits, best)
    return low, 1 + (best + 7) // 8


def rice_code(gaps: list[int], low: int) -> Bits:
    """Return the Rice code of some gaps, with one element per bit."""
    bits: list[int] = []
    for gap in gaps:
        bits += [1] * (gap >> low) + [0] + [gap >> i & 1 for i in range(low)]
    return np.array(bits, np.uint8)


def _rice(gaps: I64, low: int) -> bytes:
    bits = rice_code(gaps.tolist(), low)
    padded = np.pad(bits, (0, -len(bits) % 8), constant_values=1)
    return bytes([low]) + np.packbits(padded, bitorder="little").tobytes()


def _of_rice(data: bytes) -> list[int]:
    if not data or data[0] > RICE_BITS_MAX:
        raise MalformedError(f"a Rice code begins with a number of bits up to {RICE_BITS_MAX}")
    low = data[0]
    bits: Bits = np.unpackbits(np.frombuffer(data[1:], np.uint8), bitorder="little")
    zeros = np.flatnonzero(bits == 0)
    gaps, at = [], 0
    while True:
        later = np.searchsorted(zeros, at)
        if later == len(zeros):  # ones to the end: the padding
            break
        end = int(zeros[later])
        if len(bits) - end - 1 < low:
            raise MalformedError("a number of the index is cut off")
        gaps.append((end - at << low) + sum(int(bits[end + 1 + i]) << i for i in range(low)))
        at = end + 1 + low
    if len(bits) - at >= 8:
        raise MalformedError("a Rice code ends in a superfluous byte")
    return gaps


def _of_bitmap(data: bytes, n_units: int) -> I64:
    if len(data) != (n_units + 7) // 8:
        raise MalformedError(f"a bitmap of {n_units} units takes {(n_units + 7) // 8} bytes, not {len(data)}")
    members = np.unpackbits(np.frombuffer(data, np.uint8), bitorder="little")
    if members[n_units:].any():
        raise MalformedError("a spare bit of the bitmap is set")
    return np.nonzero(members)[0]


def _leb128(numbers: I64) -> bytes:
    out = bytearray()
    for number in numbers.tolist():
        while number >= 0x80:
            out.append(number & 0x7F | 0x80)
            number >>= 7
        out.append(number)
    return bytes(out)


def _of_leb128(data: bytes) -> list[int]:
    numbers, at = [], 0
    while at < len(data):
        number, shift = 0, 0
        while True:
            if at == len(data) or shift > 28:
                raise MalformedError("a number of the index is cut off or too long")
            byte = data[at]
            at += 1
            number |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                break
        if byte == 0 and shift > 7:
            raise MalformedError("a number of the index is not in its shortest form")
        numbers.append(number)
    return numbers
