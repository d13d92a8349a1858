"""Judge what a chip makes of the arithmetic that nodes stand on, from what firmware/selftest prints.

What ought to come is computed here by `gossamer.spec`, numpy and the standard library, from the same drawn vectors.
"""

from __future__ import annotations

import hashlib
import hmac
import re
import zlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.spec import fmath, quant, rng
from gossamer.spec.wire import cobs_encode

VERSION: Final = 2
BLOCKS: Final = 2
RESULTS: Final = 64  # in a block
_SEED: Final = 20 | 26 << 32
_STREAM: Final = 1000
_VALUES: Final = 16
_WIDTHS: Final = (16, 8, 4, 2, 1)
_LINE: Final = re.compile(rf"(\w+)((?: [0-9a-f]{{8}}){{{BLOCKS}}})")

Words = NDArray[Any]
Compute = Callable[[Words, Words, Words], Words]


def _any(u: Words) -> Words:
    return u.view(np.float32)


def _near(u: Words) -> Words:
    return _any((u & np.uint32(0x807FFFFF)) | (np.uint32(120) + (u >> np.uint32(23) & np.uint32(15))) << np.uint32(23))


def _tiny(u: Words) -> Words:
    return _any(u & np.uint32(0x80FFFFFF))


def _compare(a: Words, b: Words, c: Words) -> Words:
    x = _any(a)
    y = np.where(c & 1, _any(b), -x)
    truths = [x < y, x <= y, x == y, x != y, x > y, x >= y]
    return sum((truth.astype(np.uint32) << np.uint32(place) for place, truth in enumerate(truths)), np.uint32(0) * a)


def _integers(a: Words, b: Words, c: Words) -> Words:
    results = []
    for x, y, z in zip(a.tolist(), b.tolist(), c.tolist(), strict=True):
        sx, sy, divisor = x - (x >> 31 << 32), y - (y >> 31 << 32), z >> 1 | 1
        quotient = abs(sx) // divisor * (-1 if sx < 0 else 1)  # towards zero, as in C
        rest = abs(sy) % divisor * (-1 if sy < 0 else 1)
        word = (x * y >> 32) ^ (sx * sy >> 32) ^ x // (y | 1) ^ x % (y | 1) ^ quotient ^ rest
        results.append(word & 0xFFFFFFFF)
    return np.array(results, np.uint32)


def _of_messages(digest: Callable[[bytes], int]) -> Compute:
    def compute(a: Words, b: Words, c: Words) -> Words:
        results = []
        for x, y, z in zip(a.tolist(), b.tolist(), c.tolist(), strict=True):
            u = rng.draws(_SEED, _STREAM, y, z, np.arange(x % 64))
            results.append(digest(np.where(u & 0x700, u & 0xFF, 0).astype(np.uint8).tobytes()))
        return np.array(results, np.uint32)

    return compute


def _first(digest: bytes) -> int:
    return int.from_bytes(digest[:4], "little")


def _frame(message: bytes) -> int:
    return zlib.crc32(cobs_encode(message) + b"\0")


def _quantize(a: Words, b: Words, c: Words) -> Words:
    results = []
    for x, y, z in zip(a.tolist(), b.tolist(), c.tolist(), strict=True):
        bits = _WIDTHS[x % len(_WIDTHS)]
        values = _near(rng.draws(_SEED, _STREAM, y, z, np.arange(_VALUES)))
        scale = quant.scale_of(values, bits)
        fields = quant.quantize(values, scale, bits)
        read = quant.dequantize(fields, scale, bits)
        results.append(zlib.crc32(quant.pack(fields, bits) + read.astype("<f4").tobytes()))
    return np.array(results, np.uint32)


def _matrices(a: Words, b: Words, c: Words) -> Words:
    results = []
    for x, y, z in zip(a.tolist(), b.tolist(), c.tolist(), strict=True):
        values = _near(rng.draws(_SEED, _STREAM, y, z, np.arange(61)))
        sums, left, right = values[:28].reshape(7, 4), values[28:49].reshape(7, 3), values[49:].reshape(3, 4)
        columns = 1 + x % 4
        for term in range(3):
            sums[:, :columns] += np.outer(left[:, term], right[term, :columns])
        results.append(zlib.crc32(sums.astype("<f4").tobytes()))
    return np.array(results, np.uint32)


def _leaky_relu(a: Words, b: Words, c: Words) -> Words:
    results = []
    for x, y, z in zip(a.tolist(), b.tolist(), c.tolist(), strict=True):
        values = _near(rng.draws(_SEED, _STREAM, y, z, np.arange(_VALUES)))
        first = values[: 1 + x % _VALUES]
        first[first < 0] *= np.float32(0.1)
        results.append(zlib.crc32(values.astype("<f4").tobytes()))
    return np.array(results, np.uint32)


# Group -> what the firmware assumes of the chip, and how the results come. The order is that of firmware/selftest.
GROUPS: Final[dict[str, tuple[str, Compute]]] = {
    "philox": ("32-bit products and XOR of the random generator", lambda a, b, c: a ^ b ^ c),
    "add": ("float32 sums are rounded to nearest, ties to even", lambda a, b, c: _near(a) + _near(b)),
    "subtract": ("float32 differences are rounded to nearest", lambda a, b, c: _near(a) - _near(b)),
    "multiply": ("float32 products are rounded to nearest", lambda a, b, c: _near(a) * _near(b)),
    "not_fused": ("a product is rounded before it is added", lambda a, b, c: _near(a) * _near(b) + _near(c)),
    "subnormal_sum": ("subnormal numbers are added, not flushed to zero", lambda a, b, c: _tiny(a) + _tiny(b)),
    "subnormal_product": ("products handle subnormal operands and results", lambda a, b, c: _tiny(a) * _near(b)),
    "any_sum": ("sums of infinities and NaN, and those that overflow", lambda a, b, c: _any(a) + _any(b)),
    "any_product": ("products of infinities and NaN, and those that overflow", lambda a, b, c: _any(a) * _any(b)),
    "divide": ("quotients are correctly rounded", lambda a, b, c: _near(a) / _near(b)),
    "any_quotient": ("quotients of zeros, infinities, NaN, subnormals", lambda a, b, c: _any(a) / _any(b)),
    "square_root": (
        "square roots are correctly rounded",
        lambda a, b, c: fmath.sqrt(np.abs(np.where(b & 1, _near(a), _any(a)))),
    ),
    "from_integer": (
        "whole numbers become the nearest float32",
        lambda a, b, c: np.where(b & 1, a.view(np.int32).astype(np.float32), a.astype(np.float32)),
    ),
    "to_integer": (
        "float32 becomes a whole number towards zero",
        lambda a, b, c: (_near(a) * np.float32(1000)).astype(np.int32).view(np.uint32),
    ),
    "round_to_even": ("halves are rounded to even", lambda a, b, c: fmath.rint(_near(a) * np.float32(0.5))),
    "compare": ("comparisons, also with NaN and signed zeros", _compare),
    "exp": ("the fixed-order polynomial of exp", lambda a, b, c: fmath.exp(_near(a))),
    "log": ("the fixed-order polynomial of log", lambda a, b, c: fmath.log(np.abs(_near(a)))),
    "integers": ("64-bit products, quotients and remainders of integers", _integers),
    "crc32": ("CRC-32", _of_messages(zlib.crc32)),
    "sha256": ("SHA-256", _of_messages(lambda message: _first(hashlib.sha256(message).digest()))),
    "hmac": ("HMAC-SHA-256", _of_messages(lambda message: _first(hmac.digest(message[:32], message, "sha256")))),
    "frames": ("frames: encoding and decoding of COBS", _of_messages(_frame)),
    "quantize": ("packed values of 16 to 1 bits", _quantize),
    "matrices": ("products of matrices: hardware loops, ee.ldf.128 and lsxp", _matrices),
    "leaky_relu": ("stores and conditional moves: ee.stf.128, ssxp and movt.s", _leaky_relu),
}
_SINCE_VERSION: Final = {"leaky_relu": 2}  # The output of an older self-test lacks these groups.


@dataclass(frozen=True)
class Verdict:
    """Say how a chip did: groups that differ, each with its first wrong results; groups that it never told."""

    broken: dict[str, range]
    missing: list[str]
    ended: bool

    @property
    def passed(self) -> bool:
        """Return whether all is as it ought to be."""
        return self.ended and not self.broken and not self.missing

    def lines(self) -> list[str]:
        """Say it, a line a group that is wrong."""
        said = [
            f"{name}: results {place.start} to {place.stop - 1} differ; broken: {GROUPS[name][0]}"
            for name, place in self.broken.items()
        ]
        said += [f"{name}: no result was received" for name in self.missing]
        return said + ([] if self.ended else ["the self-test did not finish"])


def expected(group: str) -> list[int]:
    """Return what a group's blocks ought to sum up to, [BLOCKS]."""
    number = list(GROUPS).index(group)
    words = rng.draws(_SEED, _STREAM + 1 + number, 0, 0, np.arange(3 * BLOCKS * RESULTS)).reshape(-1, 3)
    with np.errstate(all="ignore"):
        results = GROUPS[group][1](*(np.ascontiguousarray(column) for column in words.T))
    if results.dtype == np.float32:
        results = np.where(np.isnan(results), np.uint32(0x7FC00000), results.view(np.uint32))
    return [zlib.crc32(block.astype("<u4").tobytes()) for block in results.reshape(BLOCKS, RESULTS)]


def judge(text: str) -> Verdict:
    """Judge what a board printed; of several runs the first that is whole, else the last begun."""
    runs = re.split(r"selftest (\d+) begins", text.replace("\0", ""))
    if len(runs) < 3:
        return Verdict({}, list(GROUPS), ended=False)
    whole = [(version, run) for version, run in zip(runs[1::2], runs[2::2], strict=True) if "selftest ends" in run]
    version, run = whole[0] if whole else runs[-2:]
    told = dict(_LINE.findall(run))
    found = {name: [int(crc, 16) for crc in crcs.split()] for name, crcs in told.items()}
    broken = {name: _first_wrong(found[name], expected(name)) for name in GROUPS if name in found}
    return Verdict(
        {name: place for name, place in broken.items() if place},
        [name for name in GROUPS if name not in found and int(version) >= _SINCE_VERSION.get(name, 0)],
        bool(whole),
    )


def _first_wrong(found: Sequence[int], wanted: Sequence[int]) -> range:
    for block, (ours, theirs) in enumerate(zip(wanted, found, strict=True)):
        if ours != theirs:
            return range(block * RESULTS, (block + 1) * RESULTS)
    return range(0)
