"""Unpack the tests' own tar archives."""

import tarfile
from pathlib import Path


def unpack(archive: tarfile.TarFile | Path, folder: Path | str = ".") -> None:
    """Extract an open archive, or the one at a path, into a folder."""
    if not isinstance(archive, tarfile.TarFile):
        with tarfile.open(archive) as opened:
            return unpack(opened, folder)
    archive.extractall(folder)
