"""Compile a fleet's firmware to WebAssembly (firmware/port/browser)."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.front import front_sources
from gossamer.native import FIRMWARE, BuildError, Compiler, core_sources, executable
from gossamer.native._build import fleet_sources
from gossamer.native._compiler import find_zig
from gossamer.util.installing import install_extra

PORT: Final = FIRMWARE / "port" / "browser"
_FOLDERS: Final = ("fleet", "fleet/include", "port/bare", "toolchain/include")
_TARGET: Final = ("-target", "wasm32-freestanding", "-mbulk-memory")
_FLAGS: Final = (
    "-O2",
    "-g0",
    "-fno-math-errno",
    "-nostdlib",
    *(f"-D{name}=__builtin_{name}" for name in ("memcpy", "memmove", "memset")),  # These are instructions here.
    *(f"-I{FIRMWARE / folder}" for folder in _FOLDERS),
    "-Wl,--no-entry,--strip-all,-z,stack-size=65536",
)


def need_zig() -> Compiler:
    """Return the compiler for WebAssembly. Raises BuildError if it is not installed."""
    zig = find_zig()
    if zig is None:
        what = "the page runs the firmware as WebAssembly, and building that needs the compiler Zig"
        raise BuildError(what, None, install_extra("cc"))
    return Compiler((*zig.command, *_TARGET))


def compile_module(name: str, sources: Sequence[Path]) -> Path:
    """Return the path of a module in the cache, and build it if it is missing. Raises BuildError."""
    return executable(f"{name}.wasm", [*sources, PORT / "gs_string.c"], _FLAGS, compiler=need_zig())


def board_module(fleet: Fleet) -> Path:
    """Return the module of a fleet's boards, which contains their backbone. Raises BuildError, ModelError."""
    sources = [
        *core_sources(),
        *fleet_sources(with_api=False),
        FIRMWARE / "port/bare/gs_flash.c",
        PORT / "gs_browser.c",
        PORT / "gs_cipher.zig",
        *front_sources(fleet.own.front),
    ]
    return compile_module("board", sources)
