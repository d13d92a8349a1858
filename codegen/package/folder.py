"""Write a package's folder without losing anything that the user put there or changed.

The folder's manifest holds the SHA-256 of each file as it was written.
"""

from __future__ import annotations

import hashlib
import json
import os
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossamer.errors import GossamerError
from gossamer.system import system
from gossamer.util.formats import check_format
from gossamer.util.whole_folder import is_inside, recover, whole_folder

MANIFEST: Final = ".gossamer-package.json"
_FORMAT: Final = 1
_LISTED_MOST: Final = 3


def written_before(folder: Path, title: str) -> dict[str, str]:
    """Return the hashes of this package's earlier export. Raises GossamerError if the folder holds other files."""
    recover(folder)
    return _listed(folder, title)


def _listed(folder: Path, title: str) -> dict[str, str]:
    path = folder / MANIFEST
    if not path.is_file():
        if folder.exists() and not folder.is_dir():
            raise GossamerError("is a file, not a folder", str(folder), "choose another --out")
        if others := sorted(entry.name for entry in folder.glob("*") if not entry.name.startswith(".")):
            listed = ", ".join(others[:_LISTED_MOST]) + (", ..." if len(others) > _LISTED_MOST else "")
            what = f"holds other files ({listed}), so nothing was written"
            raise GossamerError(what, str(folder), "a package needs a folder of its own; choose a new one with --out")
        return {}
    try:
        manifest = json.loads(path.read_bytes())
        check_format(manifest["format"], _FORMAT, path)
        found, hashes = manifest["package"], dict(manifest["files"])
    except ValueError, KeyError, TypeError:
        raise GossamerError("is damaged, so nothing was written", str(path), "choose another --out") from None
    if found != title:
        raise GossamerError(f"holds the {found}, so nothing was written", str(folder), "choose another --out")
    return {name: digest for name, digest in hashes.items() if is_inside(name)}


def namesakes(folder: Path, name: str) -> list[Path]:
    """Return the packages next to a folder whose model has this name, and is another model than the folder's."""
    header = f"src/{name}.h"
    found = []
    for manifest in sorted(folder.resolve().parent.glob(f"*/{MANIFEST}")):
        with suppress(OSError):  # A package of another name has no such header.
            if (manifest.parent / header).read_bytes() != (folder / header).read_bytes():
                found.append(manifest.parent)
    return found


def write_package(
    folder: Path,
    title: str,
    files: Mapping[str, bytes],
    note: Callable[[str], None],
    add: Callable[[Path], None] = lambda draft: None,
) -> list[Path]:
    """Write or renew a package, and return its files. Raises GossamerError, and then writes nothing.

    A changed example or description is kept. Changed sources stop the export, since they would not fit the others.
    `add` writes files that the manifest must not list into the package's draft.
    """
    recover(folder)
    before, changed = _compared(folder, title, files)
    new = {name: data for name, data in files.items() if name not in changed}
    hashes = {name: _hash(data) for name, data in new.items()} | {name: before[name] for name in changed}
    manifest = {"format": _FORMAT, "package": title, "files": dict(sorted(hashes.items()))}

    def check() -> None:
        before_now, changed_now = _compared(folder, title, files)
        if changed_now != changed or before_now.keys() - files.keys() - before.keys():
            raise GossamerError("was changed meanwhile, so nothing was written", str(folder), "repeat the command")

    with whole_folder(folder, check, obsolete=before.keys() - hashes.keys()) as draft:
        for name, data in (new | {MANIFEST: f"{json.dumps(manifest, indent=1)}\n".encode()}).items():
            (draft / name).parent.mkdir(parents=True, exist_ok=True)
            (draft / name).write_bytes(data)
        add(draft)
    for name in changed:
        note(f"{folder / name} was changed, so it is kept; delete it to get a new one")
    return [folder / name for name in new]


def _compared(folder: Path, title: str, files: Mapping[str, bytes]) -> tuple[dict[str, str], list[str]]:
    """Return the hashes of the earlier export, and the files that the user has changed. Raises GossamerError."""
    before = _listed(folder, title)
    for name in files:
        system.refuse_name(folder / name)
    changed = [
        name
        for name in sorted({*files, *before})
        if os.path.lexists(folder / name) and not _is_as_written(folder / name, before.get(name), files.get(name))
    ]
    if blocking := [name for name in changed if name.startswith("src/") or name not in before]:
        what = "this is not what gossamer wrote there, so nothing was written"
        where = ", ".join(str(folder / name) for name in blocking)
        raise GossamerError(what, where, "move it away, or choose another --out")
    return before, changed


def _is_as_written(path: Path, digest: str | None, new: bytes | None) -> bool:
    if not path.is_file() or path.is_symlink():
        return False
    data = path.read_bytes()
    forms = (data, data.replace(b"\r\n", b"\n"))  # git may have converted the line endings.
    return any(form == new or _hash(form) == digest for form in forms)


def _hash(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()
