"""Warn of names that are valid, but are likely to clash with something else in the user's build."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from gossamer.codegen.package.folder import namesakes
from gossamer.codegen.package.kinds import LIBRARY_HEADERS


def name_warnings(name: str, out: Path, *, is_package: bool) -> Iterator[str]:
    """Yield the warnings for an export into the folder `out`."""
    if name in LIBRARY_HEADERS:
        yield (
            f"{name}.h hides a header of some C libraries if its folder is given with -I, and then nothing compiles; "
            f"use -iquote, or export with --name {name}_model"
        )
    if is_package and (others := namesakes(out, name)):
        yield (
            f"the package in {others[0]} is also named {name}, so one program cannot use both; "
            "export each into a new folder with its own --name"
        )
