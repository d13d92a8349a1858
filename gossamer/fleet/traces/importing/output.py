"""Replace a folder of imported traces, but never a file that somebody else wrote or changed."""

from __future__ import annotations

import json
import shutil
import tempfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.system import system
from gossamer.util.files import sorted_paths
from gossamer.util.git import LINE_ENDS
from gossamer.util.outputs import files_below

MANIFEST: Final = ".imported.json"
_LITTER: Final = (MANIFEST, ".DS_Store", "Thumbs.db", "desktop.ini")


def _checksums(folder: Path) -> dict[str, int]:
    files = sorted_paths(path for path in folder.rglob("*") if not path.is_dir() and path.name not in _LITTER)
    return {path.relative_to(folder).as_posix(): zlib.crc32(path.read_bytes()) for path in files}


def check_output(folder: Path) -> None:
    """Raise RunError unless a folder is absent, empty, or as an import left it. Raises OSError."""
    if not folder.exists():
        return
    fix = "choose another folder with -o, or remove this one"
    if not folder.is_dir():
        raise RunError("is a file", str(folder), fix)
    try:
        written = dict(json.loads((folder / MANIFEST).read_bytes()))
    except FileNotFoundError, ValueError, TypeError:
        written = {}
    for path in files_below(folder.resolve()):
        name = path.relative_to(folder.resolve()).as_posix()
        if path.name in _LITTER:
            continue
        is_known = name in written and not path.is_symlink()
        if not is_known or all(written[name] != zlib.crc32(form(path.read_bytes())) for form in LINE_ENDS):
            how = "was changed after the import" if name in written else "was not imported"
            raise RunError(f"has {name}, which {how} and would be lost", str(folder), fix)


@contextmanager
def replacing(folder: Path) -> Iterator[Path]:
    """Yield an empty folder, whose content replaces that of `folder` if all goes well. Raises RunError, OSError."""
    folder = folder.resolve()
    folder.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=f".{folder.name}-", dir=folder.parent) as name:
        new = Path(name)
        yield new
        (new / MANIFEST).write_text(json.dumps(_checksums(new), indent=0) + "\n", encoding="utf-8", newline="\n")
        check_output(folder)
        folder.mkdir(exist_ok=True)
        for path in folder.rglob("*"):
            system.wait_until_closed(path)
        for path in list(folder.iterdir()):
            shutil.rmtree(path) if path.is_dir() and not path.is_symlink() else path.unlink()
        for path in sorted(new.iterdir()):
            shutil.move(path, folder)
