"""Name a file that is on disk or in a zip file."""

from __future__ import annotations

import zipfile
import zlib
from dataclasses import dataclass
from pathlib import Path

from gossamer.errors import RunError
from gossamer.models.files import BYTES_MAX, open_unpacked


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
        try:
            with self.archive.open(self.member) if self.archive and self.member else open_unpacked(self.path) as stream:
                pieces, size = [], 0
                while size <= BYTES_MAX and (piece := stream.read(1 << 22)):
                    pieces.append(piece)
                    size += len(piece)
        except OSError as error:
            raise RunError(f"cannot be read: {error.strerror or error}", str(self)) from error
        except (EOFError, zlib.error, zipfile.BadZipFile) as error:
            raise RunError(f"is damaged: {error}", str(self), "copy or download it again") from error
        except (RuntimeError, NotImplementedError) as error:  # a password, or a rare compression
            raise RunError("is encrypted or compressed in an unknown way", str(self), "unpack the zip file") from error
        if size > BYTES_MAX:
            raise RunError(f"has over {BYTES_MAX >> 30} GiB", str(self), "split it")
        return b"".join(pieces)

    def read_text(self) -> str:
        """Return a small text file, in UTF-8, UTF-16 or Windows' encoding. Raises RunError."""
        content = self.read()
        try:
            return content.decode("utf-16" if content[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig")
        except UnicodeDecodeError:
            return content.decode("cp1252", "replace")
