"""Name a file that is on disk or in a zip file."""

from __future__ import annotations

import io
import tempfile
import zipfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Final

from gossamer.errors import RunError
from gossamer.models.files import BYTES_MAX, check_size, open_unpacked
from gossamer.util.decoding import SAVE_AS_UTF8, decode_text
from gossamer.util.packed import beyond_limit, check_unpacked

_PIECE_BYTES: Final = 4 << 20
_HELD_BYTES: Final = 32 << 20


@dataclass(frozen=True)
class Entry:
    """Hold a file's path. For a member of `archive` it is the archive's path followed by the member's name."""

    path: Path
    archive: zipfile.ZipFile | None = None
    member: zipfile.ZipInfo | None = None

    def __str__(self) -> str:
        return str(self.path)

    def read(self) -> bytes:
        """Return the file's content; a gzipped file on disk is unpacked. Raises RunError."""
        with self._explained():
            check_unpacked(self.member.file_size if self.member else check_size(self.path), self)
        with self._open() as stream:
            return b"".join(self._pieces(stream))

    @contextmanager
    def seekable(self) -> Iterator[IO[bytes]]:
        """Open the content without holding much of it in memory: a packed file is unpacked to a temporary one.

        Raises RunError, and OSError if the temporary folder is full.
        """
        with self._open() as stream:
            if isinstance(stream, io.BufferedReader) and stream.seekable():
                yield stream
                return
            with tempfile.SpooledTemporaryFile(_HELD_BYTES, prefix="gossamer-") as copy:
                for piece in self._pieces(stream):
                    copy.write(piece)
                copy.seek(0)
                yield copy

    def _open(self) -> IO[bytes]:
        with self._explained():
            return self.archive.open(self.member) if self.archive and self.member else open_unpacked(self.path)

    def _pieces(self, stream: IO[bytes]) -> Iterator[bytes]:
        if self.member and self.member.file_size > BYTES_MAX:
            raise RunError(beyond_limit(self.member.file_size), str(self), "split it")
        size = 0
        with self._explained():
            while piece := stream.read(_PIECE_BYTES):
                size += len(piece)
                if size > BYTES_MAX:
                    raise RunError(f"has over {BYTES_MAX >> 30} GiB", str(self), "split it")
                yield piece

    @contextmanager
    def _explained(self) -> Iterator[None]:
        """Turn the errors of opening and unpacking into a RunError."""
        try:
            yield
        except OSError as error:
            raise RunError(f"cannot be read: {error.strerror or error}", str(self)) from error
        except (EOFError, zlib.error, zipfile.BadZipFile) as error:
            raise RunError(f"is damaged: {error}", str(self), "copy or download it again") from error
        except (RuntimeError, NotImplementedError) as error:  # These mean a password, or a rare compression.
            raise RunError("is encrypted or compressed in an unknown way", str(self), "unpack the zip file") from error

    def read_text(self) -> str:
        """Return the text of a small file. Raises RunError."""
        try:
            return decode_text(self.read())
        except UnicodeError as error:
            raise RunError(str(error), str(self), SAVE_AS_UTF8) from None
