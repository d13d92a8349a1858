"""Find the files of recordings."""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from gossamer._system import quoted
from gossamer.errors import RunError
from gossamer.experiment import matching
from gossamer.fleet import AUDIO, in_order, is_edge_impulse, split_name
from gossamer.models.files import layouts

_DEPTH_MAX: Final = 4


def find_files(given: Sequence[Path]) -> list[Path]:
    """Return the files that may hold recordings. Raises RunError if there is only sound, and OSError."""
    files: list[Path] = []
    sounds: list[Path] = []
    for path in given:
        if path.suffix.lower() == ".zip" and path.is_file():
            raise RunError("is an archive", str(path), "unpack it, and name its folder")
        found = _below(path, _DEPTH_MAX) if path.is_dir() else matching(Path(), str(path), by_number=True)
        sounds += [file for file in found if split_name(file)[1] in AUDIO]
        if path.is_dir():
            files += list(filter(_is_data, found)) or list(filter(_is_capture, found))
        else:
            files += [file for file in found if split_name(file)[1] not in (*AUDIO, ".labels")]
    if sounds and (len(sounds) > len(files) or all(map(_is_capture, files))):
        sources = dict.fromkeys(path if path.is_dir() else path.parent for path in given)
        command = quoted("gossamer", "fleet", "traces", *sources, "-o", "NAME/traces")
        fix = f"run `gossamer new NAME --from words`, list your classes in NAME/words.toml, and run `{command}`"
        raise RunError("is sound, which the starter `words` learns", str(sounds[0]), fix)
    return list(dict.fromkeys(Path(os.path.normpath(file.absolute())) for file in files))


def _below(folder: Path, depth: int) -> list[Path]:
    entries = in_order(folder.iterdir()) if depth else []
    return [file for entry in entries for file in (_below(entry, depth - 1) if entry.is_dir() else [entry])]


def _is_data(file: Path) -> bool:
    suffix = split_name(file)[1]
    return suffix in (".csv", ".tsv", ".cbor") or (suffix == ".json" and is_edge_impulse(file))


def _is_capture(file: Path) -> bool:
    return split_name(file)[1] in (".txt", ".log", ".dat") and not layouts.PROSE_NAME.search(file.name)
