"""Draw the samples and the noise of a private step from a node's secret (SPEC.md 4.6).

Source: ChaCha20, RFC 8439; G. Marsaglia and T. A. Bray, "A convenient method for generating normal variables", 1964.
"""

from __future__ import annotations

import hmac
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.spec import fmath
from gossamer.spec.constants import SecretUse

_CONSTANTS: Final = np.frombuffer(b"expand 32-byte k", "<u4")
_COLUMNS: Final = ((0, 1, 2, 3), (4, 5, 6, 7), (8, 9, 10, 11), (12, 13, 14, 15))
_DIAGONALS: Final = ((0, 1, 2, 3), (5, 6, 7, 4), (10, 11, 8, 9), (15, 12, 13, 14))


def node_secret(secret: bytes, node: int) -> bytes:
    """Derive a node's secret from that of its run. It tells nothing about those of the other nodes."""
    return hmac.digest(secret, node.to_bytes(4, "little"), "sha256")


def key_stream(key: bytes, nonce: tuple[int, int, int], words: int) -> NDArray[np.uint32]:
    """Return the first little-endian words of ChaCha20's key stream, from block 0 on."""
    blocks = -(-words // 16)
    first = np.concatenate([_CONSTANTS, np.frombuffer(key, "<u4"), np.array([0, *nonce], np.uint32)])
    given = np.repeat(first[:, None], blocks, axis=1)
    given[12] = np.arange(blocks)
    x = given.copy()
    for places in (np.array(_COLUMNS), np.array(_DIAGONALS)) * 10:
        a, b, c, d = x[places]  # These are four quarter rounds side by side.
        for first_bits, second_bits in (16, 12), (8, 7):
            a = a + b
            d = _rotated(d ^ a, first_bits)
            c = c + d
            b = _rotated(b ^ c, second_bits)
        x[places] = a, b, c, d
    stream: NDArray[np.uint32] = (x + given).T.reshape(-1)[:words]
    return stream


def _rotated(words: NDArray[np.uint32], bits: int) -> NDArray[np.uint32]:
    return words << np.uint32(bits) | words >> np.uint32(32 - bits)


@dataclass(frozen=True, repr=False)
class SecretDraws:
    """The draws of one node in one step."""

    secret: bytes
    round: int
    step: int

    def chosen(self, samples: int, batch: int, among: int = 0) -> NDArray[np.int64]:
        """Return the positions of the samples that are taken, each with the probability batch / (among or samples)."""
        draws = key_stream(self.secret, (self.round, self.step, SecretUse.SAMPLING), samples).astype(np.int64)
        return np.flatnonzero((draws + 1) * (among or samples) <= batch << 32)

    def noise(self, count: int, deviation: np.float32) -> NDArray[np.float32]:
        """Return Gaussian numbers. Each point that falls inside the unit circle gives two."""
        points = count  # That is 1.57 times as many as are needed on average.
        while True:
            words = key_stream(self.secret, (self.round, self.step, SecretUse.NOISE), 2 * points)
            uniform = words.view(np.int32).astype(np.float32).reshape(points, 2) * np.float32(2.0**-31)
            squares = uniform[:, 0] * uniform[:, 0] + uniform[:, 1] * uniform[:, 1]
            inside = (squares > 0) & (squares < 1)
            if 2 * np.count_nonzero(inside) >= count:
                break
            points *= 2
        factors = fmath.sqrt(np.float32(-2) * fmath.log(squares[inside]) / squares[inside]) * deviation
        found: NDArray[np.float32] = (uniform[inside] * factors[:, None]).reshape(-1)[:count]
        return found
