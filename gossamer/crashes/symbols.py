"""Keep the ELF files of boards' programs by their ids, and look up addresses in them with addr2line."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

from gossamer.util.cache import cache_folder
from gossamer.util.files import sha256_of, write_changed

_KEPT_BYTES: Final = 256 << 20  # A board may run for months, so the files are limited by their size and not their age.
_ID: Final = re.compile("[0-9a-f]{8,64}")
_PROJECT_FILES: Final = ("build*/*.elf", "build*/*/*.elf", ".pio/build/*/*.elf")  # ESP-IDF, Arduino, PlatformIO
_SYSTEM_TOOL: Final = "addr2line"  # It reads the line tables of any processor.
_DECODE_S: Final = 60


class Call(NamedTuple):
    """A function, and `file:line` in it. The place is empty if the function has no line table."""

    function: str
    place: str

    def __str__(self) -> str:
        return f"{self.function} at {self.place}" if self.place else self.function


@dataclass(frozen=True)
class Symbols:
    """An ELF file, and its compiler's addr2line. Without that, as after a build in Docker, the system's is used."""

    elf: Path
    addr2line: str = _SYSTEM_TOOL

    def decode(self, addresses: Sequence[str]) -> list[list[Call]] | None:
        """Return the calls at each address, the inlined ones first; None if addr2line cannot be run."""
        if not addresses:
            return []
        tool = shutil.which(self.addr2line) or _SYSTEM_TOOL
        command = [tool, "--addresses", "--pretty-print", "--functions", "--inlines", "--demangle", "-e", str(self.elf)]
        try:
            done = subprocess.run([*command, *addresses], capture_output=True, check=True, timeout=_DECODE_S)
        except OSError, subprocess.SubprocessError:
            return None
        groups = re.split(r"^0x[0-9a-fA-F]+: ", done.stdout.decode("utf-8", "replace"), flags=re.MULTILINE)[1:]
        return [[_parse_call(line) for line in group.splitlines() if not line.startswith("??")] for group in groups]


def _parse_call(line: str) -> Call:
    function, _, place = line.removeprefix(" (inlined by) ").partition(" (discriminator ")[0].partition(" at ")
    file, _, number = place.rpartition(":")
    if not number.isdigit() or number == "0":
        return Call(function, "")
    # Rules name only their file, in front of which addr2line puts the compiler's working folder.
    file = os.path.basename(file) if file.endswith(".py") else os.path.normpath(file)
    return Call(function, f"{file}:{number}")


def symbols_of_project(elf: Path) -> Symbols:
    """Return the symbols of an ELF file in a build folder, with the addr2line of ESP-IDF if that has built it."""
    with suppress(OSError, ValueError, KeyError):
        compiler = json.loads(elf.with_name("project_description.json").read_bytes())["c_compiler"]
        if gcc := re.fullmatch(r"(.*)gcc(\.exe|)", compiler):
            return Symbols(elf, f"{gcc[1]}addr2line{gcc[2]}")
    return Symbols(elf)


def keep_symbols(symbols: Symbols, build: str | None = None) -> None:
    """Copy an ELF file to the cache, if that can be written. Its id is `build`, or else its SHA-256 as in ESP-IDF."""
    with suppress(OSError):
        kept = _folder() / f"{build or sha256_of(symbols.elf)}.elf"
        files = {kept.with_suffix(".tool").name: os.fsencode(symbols.addr2line), kept.name: symbols.elf.read_bytes()}
        kept.parent.mkdir(mode=0o700, parents=True, exist_ok=True)  # An application may contain a password.
        write_changed(kept.parent, files)
        kept.touch()
        _forget_oldest()


def find_symbols(build: str, projects: Sequence[Path] = ()) -> Symbols | None:
    """Return the program whose id begins with `build`, from the cache or the build folders of projects."""
    if not _ID.fullmatch(build):
        return None
    for kept in _folder().glob(f"{build}*.elf"):
        with suppress(OSError):
            return Symbols(kept, os.fsdecode(kept.with_suffix(".tool").read_bytes()))
    for elf in (elf for project in projects for pattern in _PROJECT_FILES for elf in project.glob(pattern)):
        with suppress(OSError):
            if sha256_of(elf).startswith(build):
                return symbols_of_project(elf)
    return None


def _folder() -> Path:
    return cache_folder() / "symbols"


def _forget_oldest() -> None:
    """Delete the files beyond the limit that were least recently built or flashed. Raises OSError."""
    files = {path: path.stat() for path in _folder().glob("[0-9a-f]*.elf")}
    newer_bytes = 0
    for path in sorted(files, key=lambda path: -files[path].st_mtime_ns):
        if newer_bytes >= _KEPT_BYTES:
            path.unlink()
            path.with_suffix(".tool").unlink()
        newer_bytes += files[path].st_size
