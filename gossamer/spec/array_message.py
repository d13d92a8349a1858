"""Write and read the SEGMENT that carries a rule class's own arrays, and hold its bounds (SPEC.md 10.8)."""

from __future__ import annotations

import struct
from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.spec import fmath, quant
from gossamer.spec.constants import ARRAYS_HEADER_BYTES, WHOLE_HEADER_BYTES, Coding, Element
from gossamer.spec.errors import MalformedError
from gossamer.spec.nn import ordered_sum

Array = NDArray[Any]

DTYPES: Final[dict[int, Any]] = {Element.FLOAT: np.float32, Element.WHOLE: np.int64, Element.BOOL: np.bool_}
_HEADER: Final = struct.Struct("<BBHf")
WHOLE_HEADER: Final = struct.Struct("<qB")
_LIMITS: Final = struct.Struct("<II")
_BOUND: Final = struct.Struct("<7Iqq")
BY_GAPS: Final = 0x80
SCALE_BYTES: Final = 4


def element_of(array: Array) -> Element:
    """Return the kind of element that an array of numbers travels as."""
    return {"f": Element.FLOAT, "b": Element.BOOL}.get(array.dtype.kind, Element.WHOLE)


def is_falsifiable(array: Array) -> bool:
    """Tell whether lies and the shipped attacks change an array: it holds floats, and is not a single number."""
    return array.dtype.kind == "f" and array.ndim > 0


def array_bytes(rank: int, body_bytes: int) -> int:
    """Return the bytes of an array in a message, with its element, rank, shape and length."""
    return 2 + 4 * rank + 4 + body_bytes


class Bound(NamedTuple):
    """What one array of a class's messages can be. `low` and `high` limit whole numbers."""

    element: int
    rank: int
    size: int
    least_rows: int
    most_rows: int
    least_columns: int
    most_columns: int
    low: int
    high: int

    def allows(self, array: Array) -> bool:
        """Tell whether an array keeps to the bound."""
        axes = (self.least_rows, self.most_rows), (self.least_columns, self.most_columns)
        if (element_of(array), array.ndim) != (self.element, self.rank) or array.size > self.size:
            return False
        if self.element == Element.WHOLE and array.size and not self.low <= array.min() <= array.max() <= self.high:
            return False
        return all(least <= length <= most for length, (least, most) in zip(array.shape, axes, strict=False))

    def most_bytes(self, bits: int) -> int:
        """Return the bytes of the longest such array."""
        if self.element == Element.FLOAT:
            body_bytes = SCALE_BYTES + quant.packed_bytes(self.size, bits if self.rank else 32)
        else:
            body_bytes = WHOLE_HEADER_BYTES + quant.packed_bytes(self.size, (self.high - self.low).bit_length())
        return array_bytes(self.rank, body_bytes)


class Limits(NamedTuple):
    """The block ARRAYS: the bytes of the longest message, and a bound for each array. A draft has no bounds."""

    most_bytes: int
    bounds: tuple[Bound, ...] = ()

    @classmethod
    def of(cls, bounds: Sequence[Bound], bits: int) -> Self:
        """Return the limits of messages with these arrays."""
        return cls(ARRAYS_HEADER_BYTES + sum(bound.most_bytes(bits) for bound in bounds), tuple(bounds))

    def allows(self, arrays: Sequence[Array], payload_bytes: int) -> bool:
        """Tell whether a receiver has room for a message of these arrays."""
        is_short = payload_bytes <= self.most_bytes
        return is_short and len(arrays) == len(self.bounds) and all(map(Bound.allows, self.bounds, arrays, strict=True))

    def words(self) -> dict[str, int]:
        """Return the entries that stand for the block in an image's config."""
        return {"arrays_bytes": self.most_bytes} | {
            f"arrays_{position}_{name}": int(value)
            for position, bound in enumerate(self.bounds)
            for name, value in bound._asdict().items()
        }

    @classmethod
    def from_words(cls, words: Mapping[str, int | float]) -> Self | None:
        """Read those entries, if they are there."""
        if "arrays_bytes" not in words:
            return None
        bounds: list[Bound] = []
        while f"arrays_{len(bounds)}_element" in words:
            bounds.append(Bound(*(int(words[f"arrays_{len(bounds)}_{name}"]) for name in Bound._fields)))
        return cls(int(words["arrays_bytes"]), tuple(bounds))

    def block(self) -> bytes:
        """Return the contents of the block."""
        return _LIMITS.pack(self.most_bytes, len(self.bounds)) + b"".join(_BOUND.pack(*one) for one in self.bounds)

    @classmethod
    def from_block(cls, contents: bytes) -> Self:
        """Read the block. Raises MalformedError."""
        most_bytes, count = _LIMITS.unpack_from(contents.ljust(_LIMITS.size))
        if len(contents) != _LIMITS.size + count * _BOUND.size:
            raise MalformedError("the image's block ARRAYS does not hold a length and a bound for each array")
        return cls(most_bytes, tuple(map(Bound._make, _BOUND.iter_unpack(contents[_LIMITS.size :]))))


class Encoded(NamedTuple):
    """A message's payload, and the arrays that a receiver reads from it."""

    payload: bytes
    arrays: tuple[Array, ...]
    is_rejected: bool = False  # by the test of SPEC.md 6.8, if the encoder has made it


def encode(field: np.float32, arrays: Sequence[Array], bits: int) -> Encoded:
    """Return the message of some arrays of float32, whole numbers or booleans."""
    pieces, received = [_HEADER.pack(Coding.ARRAYS, bits, len(arrays), field)], []
    for array in arrays:
        element = element_of(array)
        values = array.astype(DTYPES[element]).reshape(-1)
        if element == Element.FLOAT:
            width = bits if array.ndim else 32
            scale = np.float32(quant.scale_of(values, width))
            fields = quant.quantize(values, scale, width)
            body, values = scale.tobytes() + quant.pack(fields, width), quant.dequantize(fields, scale, width)
        else:
            body = _whole_body(values.astype(np.int64))
        pieces += [struct.pack(f"<BB{array.ndim + 1}I", element, array.ndim, *array.shape, len(body)), body]
        received.append(values.reshape(array.shape))
    return Encoded(b"".join(pieces), tuple(received))


def blank_arrays(payload: bytes) -> tuple[float, list[Array]]:
    """Return the weight field of a well-formed message, and zeros of the shape and type of each of its arrays."""
    _, _, count, field = _HEADER.unpack_from(payload)
    arrays, at = [], _HEADER.size
    for _ in range(count):
        element, rank = payload[at : at + 2]
        *shape, body_bytes = struct.unpack_from(f"<{rank + 1}I", payload, at + 2)
        arrays.append(np.zeros(shape, DTYPES[element]))
        at += 2 + 4 * (rank + 1) + body_bytes
    return field, arrays


class WholeCoding(NamedTuple):
    """Whole numbers as distances from the least, or as the gaps between ascending numbers."""

    least: int
    bits: int  # how many low bits of each are written as they are
    numbers: NDArray[np.uint64]
    high: NDArray[np.int64] | None  # the other bits of each gap, which are written in unary; None for distances

    def header(self) -> bytes:
        """Return what precedes the stream of bits."""
        return WHOLE_HEADER.pack(self.least, self.bits if self.high is None else self.bits | BY_GAPS)

    def low_bits(self) -> NDArray[np.uint8]:
        """Return the low bits, [n, bits]."""
        if self.bits == 1:  # numpy is slow with rows this short.
            return self.numbers.astype(np.uint8)[:, None] & 1
        octets = self.numbers.astype("<u8").view(np.uint8).reshape(-1, 8)
        return np.unpackbits(octets, axis=1, count=self.bits, bitorder="little")


def code_whole(numbers: NDArray[np.int64]) -> WholeCoding:
    """Choose the shorter coding of a vector."""
    count = len(numbers)
    least, greatest = (int(numbers.min()), int(numbers.max())) if count else (0, 0)
    distances, bits = numbers.view(np.uint64) - np.uint64(least % 2**64), (greatest - least).bit_length()
    if count and (numbers[1:] >= numbers[:-1]).all():
        gaps, low_bits = np.diff(distances, prepend=np.uint64(0)), max(0, bits - count.bit_length())
        high = (gaps >> np.uint64(low_bits)).astype(np.int64)
        if high.sum() + count * (1 + low_bits) < count * bits:
            return WholeCoding(least, low_bits, gaps, high)
    return WholeCoding(least, bits, distances, None)


def _whole_body(numbers: NDArray[np.int64]) -> bytes:
    coding = code_whole(numbers)
    stream, bits = coding.low_bits(), coding.bits
    if coding.high is not None:
        ends = np.cumsum(coding.high + 1 + bits)
        low, stream = stream, np.ones(ends[-1], np.uint8)
        stream[ends - bits - 1] = 0
        stream[ends[:, None] - bits + np.arange(bits)] = low
    return coding.header() + np.packbits(stream, bitorder="little").tobytes()


def is_rejected(field: np.float32, arrays: Sequence[Array], max_norm: np.float32) -> bool:
    """Tell whether a receiver rejects the arrays that it has read (SPEC.md 6.8)."""
    floats = [one for one in arrays if one.dtype.kind == "f" and one.size]
    with np.errstate(all="ignore"):
        norms = [fmath.sqrt(ordered_sum((one * one).reshape(-1))) for one in floats if one.ndim]
    is_finite = np.isfinite(field) and all(np.isfinite(one).all() for one in floats)
    return not (is_finite and all(norm <= max_norm for norm in norms))
