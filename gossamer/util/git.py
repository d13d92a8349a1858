"""Prepare folders that users commit: keep secrets out of git, and undo its conversion of line ends."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

from gossamer.util.files import write_together


def add_lines(path: Path, comment: str, lines: Sequence[str]) -> bool:
    """Append the lines that a file such as `.gitignore` lacks; return whether there were any. Raises OSError."""
    before = path.read_bytes() if path.exists() else b""
    if missing := [line for line in map(str.encode, lines) if line not in before.splitlines()]:
        gap = b"\n" if before and not before.endswith(b"\n") else b""
        write_together(path.parent, {path.name: before + gap + b"\n".join([f"# {comment}".encode(), *missing, b""])})
    return bool(missing)


def _with_lf(data: bytes) -> bytes:
    return data if b"\0" in data else data.replace(b"\r\n", b"\n")  # git takes a file with a NUL for binary


def _with_crlf(data: bytes) -> bytes:
    return data if b"\0" in data else _with_lf(data).replace(b"\n", b"\r\n")


# With core.autocrlf, a clone may have other line ends than the file of which a checksum was taken. One of these returns
# the original bytes, unless the file mixed both kinds. The first changes nothing.
LINE_ENDS: Final[tuple[Callable[[bytes], bytes], ...]] = (bytes, _with_lf, _with_crlf)
