"""Read a table of whole numbers, such as a sensor's log, faster than `np.loadtxt` does."""

from __future__ import annotations

from typing import Final

import numpy as np
from numpy.typing import NDArray

_DIGITS_MAX: Final = 18  # A longer number may not fit 64 bits.
_WORD_DIGITS: Final = 8
_MARGIN: Final = 3 * _WORD_DIGITS  # The words of the first number may begin so far before the text.
# Entry n turns the last n letters of a little-endian word into the values of their digits, and clears the others.
_MASKS: Final = np.frombuffer(
    b"".join((b"\x0f" * n).rjust(_WORD_DIGITS, b"\0") for n in range(_WORD_DIGITS + 1)), "<u8"
)


def parse_integers(text: str, separator: str, width: int) -> NDArray[np.int64] | None:
    """Return the cells [width, lines], or None unless each line has `width` whole numbers and ends with LF."""
    if not text.endswith("\n") or "." in text:
        return None
    padded = bytes(_MARGIN) + text.encode("ascii", "replace")
    letters = np.frombuffer(padded, np.uint8, offset=_MARGIN)
    is_line_end = letters == ord("\n")
    ends = np.flatnonzero(is_line_end | (letters == ord(separator)))
    if len(ends) != width * np.count_nonzero(is_line_end) or not is_line_end[ends[width - 1 :: width]].all():
        return None
    starts = np.concatenate([[0], ends[:-1] + 1])
    is_negative = letters.take(starts) == ord("-")
    digits = ends - starts - is_negative
    longest = int(digits.max())
    if digits.min() < 1 or longest > _DIGITS_MAX or digits.sum() != np.count_nonzero(letters - ord("0") < 10):
        return None
    values = np.zeros(len(ends), np.int64)
    for done in range(0, longest, _WORD_DIGITS):
        # Element i of this view is the word that ends `done` letters before letter i.
        before: NDArray[np.uint64] = np.ndarray(len(letters), "<u8", padded, _MARGIN - _WORD_DIGITS - done, (1,))
        values += _joined(before[ends] & _MASKS.take(digits - done, mode="clip")) * 10**done
    values *= 1 - 2 * is_negative.view(np.int8)
    return values.reshape(-1, width).T


def _joined(words: NDArray[np.uint64]) -> NDArray[np.int64]:
    """Turn words with a digit in each byte into numbers, in place. Each pass joins neighbouring groups of digits."""
    for digits, mask in (1, 0x00FF00FF00FF00FF), (2, 0x0000FFFF0000FFFF), (4, 0x00000000FFFFFFFF):
        words *= np.uint64((10**digits << 8 * digits) + 1)
        words >>= np.uint64(8 * digits)
        words &= np.uint64(mask)
    return words.view(np.int64)
