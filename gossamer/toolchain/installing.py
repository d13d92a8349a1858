"""Unpack the compiler and the emulator from Debian's packages into the cache, without root.

Each program gets a launcher, which starts it with the libraries it came with, so that it runs on any distribution of
the same processor.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossamer.errors import describe_ending, need_linux
from gossamer.system import system
from gossamer.toolchain.debian import download
from gossamer.toolchain.error import ToolchainError
from gossamer.util import cache

SUITE: Final = "trixie"
INSTALL_IDF: Final = "install ESP-IDF, which has a compiler for the ESP32-S3"

# Package -> the series its version must be of: what the recipe was tried with.
PACKAGES: Final = {
    "gcc-xtensa-lx106": "13.",
    "binutils-xtensa-lx106": "2.44",
    "qemu-system-misc": "1:10.",
}
_STAMP: Final = "ready"  # another name when the recipe changes: what an older one left is then made again
_CHECKSUMS: Final = "checksums"  # It has a line of quick ones, and a line of thorough ones.

_PROGRAMS: Final = (
    *(f"usr/bin/xtensa-lx106-elf-{name}" for name in ("gcc", "as", "ld.bfd", "ar", "nm", "objcopy", "objdump", "size")),
    *(f"usr/bin/xtensa-lx106-elf-{name}" for name in ("readelf", "addr2line")),
    "usr/bin/qemu-system-xtensa",
)
_TREES: Final = ("usr/lib/gcc/xtensa-lx106-elf", "usr/lib/xtensa-lx106-elf/bin")
_UNUSED: Final = ("d21", "cc1plus", "lto1", "lto-dump", "g++-mapper-server", "plugin", "install-tools")
_PROGRAM: Final = ".elf"  # a launcher has the program's name, the program this behind it
# Places are relative, so that the folder can be moved; gcc finds its files by the name that it is started with.
_LAUNCHER: Final = """\
#!/bin/sh
[ -L "$0" ] && exec "$(readlink -f "$0")" "$@"
libraries="${{0%/*}}/{libraries}"
exec "$libraries/{linker}" --argv0 "$0" --library-path "$libraries" "$0{program}" "$@"
"""
_NEEDED_MB: Final = 800  # while it installs; then an eighth


def cache_folder() -> Path:
    """Return where installed tools are kept."""
    return cache.cache_folder() / "toolchain" / SUITE


def is_installed(*, is_thorough: bool = False) -> bool:
    """Tell whether the cache has all tools, intact and as this version makes them."""
    folder = cache_folder()
    if not all((folder / name).exists() for name in (_STAMP, *_PROGRAMS)):
        return False
    with suppress(OSError):
        stored = (folder / _CHECKSUMS).read_bytes().splitlines()
        return _checksums(folder, is_thorough) in stored
    return False


def _checksums(folder: Path, is_thorough: bool) -> bytes:
    return " ".join(str(cache.checksum(part, is_thorough=is_thorough)) for part in sorted(folder.glob("*/"))).encode()


def _write_checksums(folder: Path) -> None:
    """Keep them in the folder, because a seal would expire when the tools are not used for two weeks."""
    (folder / _CHECKSUMS).write_bytes(b"\n".join(_checksums(folder, is_thorough) for is_thorough in (False, True)))


def install(*, force: bool = False) -> Path:
    """Install into the cache unless it is complete, and return the folder. Raises ToolchainError."""
    folder = cache_folder()
    if not force and is_installed(is_thorough=True):
        return folder
    _require_programs()
    cache.make_cache_folder(ToolchainError)
    folder.parent.mkdir(exist_ok=True)
    with system.locked(folder.parent / f"{SUITE}.lock", wait=True):
        if not force and is_installed(is_thorough=True):
            return folder
        _require_room(folder.parent)
        state = folder.with_name(f"{SUITE}-apt")
        archives = download(SUITE, list(PACKAGES), state)
        _check_versions(archives)
        partial = folder.with_name(f".{SUITE}")
        shutil.rmtree(partial, ignore_errors=True)  # of an installation that was ended
        try:
            _unpack(archives, partial)
            _add_launchers(partial)
            _try(partial)
            _write_checksums(partial)
            (partial / _STAMP).write_text("".join(f"{path.name}\n" for path in archives), "utf-8", newline="\n")
            shutil.rmtree(folder, ignore_errors=True)
            partial.rename(folder)
        finally:
            shutil.rmtree(partial, ignore_errors=True)
        shutil.rmtree(state, ignore_errors=True)
    return folder


def _require_programs() -> None:
    need_linux("toolchain install", ToolchainError, INSTALL_IDF)
    if (machine := os.uname().machine) not in ("x86_64", "aarch64"):
        raise ToolchainError(
            f"Debian's packages run on Linux x86-64 and arm64, this is {machine}",
            "toolchain",
            "put xtensa-lx106-elf-gcc (13 or later) and qemu-system-xtensa on PATH",
        )
    missing = [name for name in ("apt-get", "dpkg-deb") if shutil.which(name) is None]
    if missing:
        raise ToolchainError(
            f"{' and '.join(missing)} cannot be found",
            "toolchain",
            "use Debian or Ubuntu, or put xtensa-lx106-elf-gcc (13 or later) and qemu-system-xtensa on PATH",
        )


def _require_room(folder: Path) -> None:
    free_mb = shutil.disk_usage(folder).free // 1_000_000
    if free_mb < _NEEDED_MB:
        mend = "make room, or set XDG_CACHE_HOME to a folder on another disk"
        raise ToolchainError(f"{free_mb} MB are free, and installing takes {_NEEDED_MB} MB", str(folder), mend)


def _check_versions(archives: Sequence[Path]) -> None:
    versions = dict(path.name.split("_")[:2] for path in archives)
    for package, series in PACKAGES.items():
        version = versions.get(package, "none").replace("%3a", ":")
        if not version.startswith(series):
            raise ToolchainError(
                f"the mirror has {package} {version}; this gossamer was made for {series}*",
                "toolchain",
                "update gossamer",
            )


def _unpack(archives: Sequence[Path], folder: Path) -> None:
    """Unpack what is used: programs, the compiler's own files, and shared libraries."""
    everything = folder / "all"
    everything.mkdir(parents=True)
    for path in archives:
        done = subprocess.run(["dpkg-deb", "-x", str(path), str(everything)], capture_output=True, text=True)
        if done.returncode:
            raise ToolchainError(f"cannot be unpacked: {done.stderr.strip()}", str(path), "delete it and try again")
    for name in _UNUSED:
        for path in [*everything.glob(f"usr/lib/gcc/*/*/{name}"), everything / "usr/bin" / name]:
            shutil.rmtree(path) if path.is_dir() else path.unlink(missing_ok=True)
    for name in (*_PROGRAMS, *_TREES):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (everything / name).rename(folder / name)
    _copy_libraries(everything, folder)
    shutil.rmtree(everything)


def _copy_libraries(everything: Path, folder: Path) -> None:
    """Copy the shared libraries that the programs load, as the dynamic linker itself finds them."""
    linker = next(path for path in everything.rglob("ld-linux-*") if path.is_file() and not path.is_symlink())
    places = sorted({path.parent for path in everything.glob("usr/lib/*-linux-gnu/**/*.so.*")})
    search = ":".join(map(str, places))
    libraries = folder / "lib"
    libraries.mkdir()
    shutil.copy2(linker, libraries / linker.name)
    for program in _programs(folder):
        done = subprocess.run(
            [str(linker), "--library-path", search, "--list", str(program)], capture_output=True, text=True
        )
        for name, path in re.findall(r"^\s*(\S+) => (.+) \(0x", done.stdout, re.MULTILINE):
            if not (libraries / name).exists():
                shutil.copy2(path, libraries / name)  # follows links


def _add_launchers(folder: Path) -> None:
    """Put a launcher in the place of every program, as the compiler starts others by their paths."""
    for path in list(_programs(folder)):
        path.rename(f"{path}{_PROGRAM}")
        libraries = os.path.relpath(folder / "lib", path.parent)
        path.write_text(
            _LAUNCHER.format(libraries=libraries, linker=_linker(folder).name, program=_PROGRAM), "utf-8", newline="\n"
        )
        path.chmod(0o755)


def _linker(folder: Path) -> Path:
    return next((folder / "lib").glob("ld-linux-*"))


def command_of(program: Path) -> list[str]:
    """Return what starts a program, itself last: of an installed one what its launcher says, else the path alone."""
    if not Path(f"{program}{_PROGRAM}").exists():
        return [str(program)]
    linker = _linker(cache_folder())
    return [str(linker), "--argv0", str(program), "--library-path", str(linker.parent), f"{program}{_PROGRAM}"]


def _try(folder: Path) -> None:
    """See that the compiler, what it starts, and the emulator run on this machine. Raises ToolchainError."""
    compiler, emulator = (str(folder / "usr/bin" / name) for name in ("xtensa-lx106-elf-gcc", "qemu-system-xtensa"))
    output = folder / "tried.o"
    compiling = [compiler, "-c", "-x", "c", os.devnull, "-o", str(output)]
    for command in (compiling, [emulator, "--version"]):
        done = subprocess.run(command, capture_output=True, text=True)
        if done.returncode:
            what = f"Debian's {Path(command[0]).name} does not run here: it {describe_ending(done.returncode)}"
            said = " ".join(done.stderr.split())
            mend = "put xtensa-lx106-elf-gcc (13 or later) and qemu-system-xtensa on PATH"
            raise ToolchainError(f"{what}: {said}" if said else what, "toolchain", mend)
    output.unlink()


def _programs(folder: Path) -> Iterator[Path]:
    """Find the files that are executables of this machine."""
    for path in (folder / "usr").rglob("*"):
        if path.is_file() and not path.is_symlink() and _is_dynamic(path):
            yield path


def _is_dynamic(path: Path) -> bool:
    """Tell whether a file is an executable of this machine, which names a dynamic linker."""
    with path.open("rb") as file:
        start = file.read(4096)
    return start[:4] == b"\x7fELF" and b"ld-linux-" in start
