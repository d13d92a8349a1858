"""Decode the text files that users write."""

from __future__ import annotations

from collections.abc import Callable
from typing import IO, Final

UTF8: Final = "utf-8-sig"  # This codec drops a byte order mark if there is one.
UTF16: Final = "utf-16"
WINDOWS: Final = "cp1252"
SAVE_AS_UTF8: Final = "save it as UTF-8"
READ_AS_WINDOWS: Final = "is not UTF-8 text: read as Windows-1252"  # It may be another code page, such as Polish.
_CODECS: Final = {"utf_8": UTF8, "utf_16": UTF16, "cp1252": WINDOWS}  # The keys are charset_normalizer's names.
_EXTRA_BYTES_MAX: Final = 1 << 14


def find_encoding(content: bytes) -> str | None:
    """Return UTF8, UTF16 or WINDOWS, or None if the content is valid in none of them."""
    from charset_normalizer import from_bytes  # The import takes 20 ms, which most commands need not spend.

    # Without chunks to rate, the first valid encoding wins. The rating is made for prose: it rejects short tables
    # with units such as µg/m³, and prefers Windows-1252 for some valid UTF-8.
    match = from_bytes(content, steps=1, chunk_size=0, cp_isolation=list(_CODECS), preemptive_behaviour=False).best()
    return None if match is None else _CODECS[match.encoding]


def decode_text(content: bytes, note: Callable[[str], None] | None = None) -> str:
    """Return a file's text without a byte order mark. Raises UnicodeError if it has no known encoding."""
    if (encoding := find_encoding(content)) is None:
        raise UnicodeError("is not UTF-8 text")
    if note and encoding == WINDOWS:
        note(READ_AS_WINDOWS)
    return content.decode(encoding)


def read_piece(stream: IO[bytes], size: int) -> bytes:
    """Read about `size` bytes that end with a whole character, so that `find_encoding` can judge them alone."""
    piece = stream.read(size + size % 2)
    extra = b""
    # A character of UTF-16 ends after an even number of bytes, and one of UTF-8 after any ASCII byte.
    while not (extra or piece)[-1:].isascii() and len(extra) < _EXTRA_BYTES_MAX and (pair := stream.read(2)):
        extra += pair
    return piece + extra
