"""Read Universal Binary JSON as far as XGBoost writes it, whose own reader can crash on a file that ends too soon.

Source: UBJSON, draft 12. Numbers are big-endian; a list tells its length, and may tell one type for all items.
"""

from __future__ import annotations

from io import BytesIO
from struct import Struct
from typing import Any, Final

_INTEGERS: Final = {
    b"i": Struct(">b"),
    b"U": Struct(">B"),
    b"I": Struct(">h"),
    b"l": Struct(">i"),
    b"L": Struct(">q"),
}
_NUMBERS: Final = _INTEGERS | {b"d": Struct(">f"), b"D": Struct(">d")}
_CONSTANTS: Final = {b"T": True, b"F": False, b"Z": None}


def read_ubjson(data: bytes) -> Any:
    """Return what `json.loads` would of the same content. Raises ValueError, RecursionError."""
    stream = BytesIO(data)

    def take(count: int) -> bytes:
        if not 0 <= count <= len(data) - stream.tell():
            raise ValueError("it ends too soon")
        return stream.read(count)

    def unexpected() -> ValueError:
        return ValueError(f"byte {stream.tell() - 1:,} has no meaning")

    def length(mark: bytes) -> int:
        if mark not in _INTEGERS or (count := int(value(mark))) < 0:
            raise unexpected()
        return count

    def items() -> list[Any]:
        mark = take(1)
        if mark == b"#":
            return [value(take(1)) for _ in range(length(take(1)))]
        if mark != b"$" or (number := _NUMBERS.get(take(1))) is None or take(1) != b"#":
            raise unexpected()
        return [one for (one,) in number.iter_unpack(take(number.size * length(take(1))))]

    def value(mark: bytes) -> Any:
        if mark in _NUMBERS:
            return _NUMBERS[mark].unpack(take(_NUMBERS[mark].size))[0]
        if mark in _CONSTANTS:
            return _CONSTANTS[mark]
        if mark == b"S":
            return take(length(take(1))).decode()
        if mark == b"[":
            return items()
        if mark == b"{":
            return {take(length(key)).decode(): value(take(1)) for key in iter(lambda: take(1), b"}")}
        raise unexpected()

    return value(take(1))
