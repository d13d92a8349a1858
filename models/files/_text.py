"""Decode a text file without holding it in memory."""

from __future__ import annotations

import codecs
import io
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import IO, Final

from gossamer.experiment import WORKBOOK_FIX
from gossamer.models.files._findings import Findings, UnreadableError

UTF16_MARKS: Final = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)
_WORKBOOK_MARKS: Final = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
_CHUNK: Final = 1 << 20


@dataclass(frozen=True)
class Text:
    """Hold a text that can be read any number of times. `is_ended` tells that its last line has a line end."""

    source: Callable[[], IO[bytes]]
    encoding: str
    is_ended: bool

    def open(self) -> IO[str]:
        """Return the text from its beginning, with line ends as they are."""
        return io.TextIOWrapper(self.source(), self.encoding, "replace", newline="")

    def chunks(self) -> Iterator[str]:
        """Yield the text in pieces of whole lines."""
        with self.open() as stream:
            while chunk := stream.read(_CHUNK):
                yield chunk + stream.readline()


def find_text(source: Callable[[], IO[bytes]], findings: Findings, is_noisy: bool = False) -> Text:
    """Find the encoding: UTF-8, UTF-16 where the file says so, else what Windows writes in Western Europe.

    A noisy text, such as the log of a serial port, may contain bytes of no encoding. Raises: UnreadableError.
    """
    with source() as stream:
        start = stream.read(4)
    if start in _WORKBOOK_MARKS:
        findings.say("is a workbook or an archive", f"{WORKBOOK_FIX}, or unpack it")
        raise UnreadableError
    encoding = "utf-16" if start[:2] in UTF16_MARKS else "utf-8-sig"
    line, is_ended = _scan(source, encoding, "replace" if is_noisy else "strict")
    if line is not None:
        encoding = "cp1252"
        again, is_ended = _scan(source, encoding, "strict")
        if again is not None:
            findings.say(f"is not UTF-8 text, in line {line}", "save it as UTF-8")
            raise UnreadableError
        findings.note(f"is not UTF-8 text, in line {line}: read as Windows-1252")
    return Text(source, encoding, is_ended)


def _scan(source: Callable[[], IO[bytes]], encoding: str, errors: str) -> tuple[int | None, bool]:
    """Return the first line that cannot be decoded, if any, and whether the text ends with a line end."""
    decoder, line, last = codecs.getincrementaldecoder(encoding)(errors), 1, "\n"
    with source() as stream:
        try:
            while chunk := stream.read(_CHUNK):
                last = decoder.decode(chunk)[-1:] or last
                line += chunk.count(b"\n")
            decoder.decode(b"", final=True)
        except UnicodeDecodeError as error:
            return line + error.object.count(b"\n", 0, error.start), False
    return None, last in "\r\n"
