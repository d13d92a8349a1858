"""Build an ESP-IDF project, and read the result as parts for the flash."""

from __future__ import annotations

import json
import re
import shutil
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from gossamer.crashes.symbols import keep_symbols, symbols_of_project
from gossamer.hil.idf.contents import Table, parse_table
from gossamer.hil.idf.idf import Idf, StaleBuildError

_STATIC: Final = re.compile(r"^\.(?:iram0\.(?:vectors|text)|dram0\.(?:data|bss)|noinit)\s+0x\w+\s+(0x\w+)", re.M)
_SIGNS_OF_SOURCES: Final = ("CMakeLists.txt", ".git", ".svn")  # idf.py does not clean a folder with these either

Parts = list[tuple[int, bytes]]  # offsets and contents, in the order of writing


@dataclass(frozen=True)
class Program:
    """A build: its files by offset, the partitions, and the application's bytes in flash and in static RAM."""

    parts: Mapping[int, bytes]
    table: Table
    flash_bytes: int
    room_bytes: int  # of the application's partition
    static_bytes: int
    uses_psram: bool

    def describe(self) -> str:
        """Return a line with its sizes."""
        flash = f"{self.flash_bytes:,} of {self.room_bytes:,} bytes of flash"
        return f"the program takes {flash}, and {self.static_bytes:,} bytes of static RAM"


def run_build(
    idf: Idf, project: Path, out: Path, folder: str, options: Sequence[str], on_step: Callable[[int, int], None]
) -> None:
    """Run `idf.py build` with options that select `folder`, which is emptied if it is stale. Raises RunError."""
    try:
        idf.run(project, out, [*options, "build"], on_step)
    except StaleBuildError:
        if any((project / folder / name).exists() for name in _SIGNS_OF_SOURCES):
            raise
        clean_build(project / folder)
        idf.run(project, out, [*options, "build"], on_step)


def clean_build(folder: Path) -> None:
    """Empty a build folder as `idf.py fullclean` does, but keep a module's configuration, which lies in it."""
    for path in folder.iterdir():
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path)
        elif path.name != "sdkconfig":
            path.unlink()


def read_program(folder: Path, *, uses_psram: bool) -> Program:
    """Read what ESP-IDF has built in a folder, and keep its symbols for a later crash. Raises OSError."""
    listed = json.loads((folder / "flasher_args.json").read_bytes())
    parts = {int(offset, 0): (folder / name).read_bytes() for offset, name in listed["flash_files"].items()}
    table = parse_table(parts[int(listed["partition-table"]["offset"], 0)])
    at = int(listed["app"]["offset"], 0)
    linked = (folder / listed["app"]["file"]).with_suffix(".map").read_text("utf-8", "replace")
    keep_symbols(symbols_of_project((folder / listed["app"]["file"]).with_suffix(".elf")))
    static_bytes = sum(int(size, 16) for size in _STATIC.findall(linked))
    return Program(parts, table, len(parts[at]), dict(table.values())[at], static_bytes, uses_psram)


def erased(at: int, size_bytes: int) -> tuple[int, bytes]:
    """Return the part that erases a region."""
    return at, b"\xff" * size_bytes
