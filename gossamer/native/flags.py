"""The firmware's folders, and the sets of compiler flags that a build can choose from."""

from __future__ import annotations

from pathlib import Path

import gossamer
from gossamer.bundling import NODE, header_folders
from gossamer.native._compiler import NATIVE
from gossamer.system import IS_LINUX

FIRMWARE = Path(gossamer.__file__).resolve().parents[1] / "firmware"
# Code outside the node includes its headers by name alone, so these folders are on the include path of every build.
NODE_FOLDERS = tuple(header_folders(FIRMWARE / NODE))
# These use nothing of the operating system. They are on the include path too.
FREESTANDING = (*NODE_FOLDERS, *(FIRMWARE / name for name in ("f32", "fleet", "q8", "signal")))

# -fno-math-errno and -fno-trapping-math change no result: one is about errno, the other about exception flags.
# With these flags, the firmware is compiled in the units of units.py, whose levels replace -O3.
FAST: tuple[str, ...] = ("-O3", NATIVE, "-fno-math-errno", "-fno-trapping-math")
# A build with these runs on any processor of this architecture, and is found in the cache without a compiler.
PORTABLE: tuple[str, ...] = ("-O2", "-fno-math-errno", "-fno-trapping-math", "-DGS_PORTABLE_BUILD")
# The chip has no vectors of floats, which changes how much memory a node needs.
WITHOUT_VECTORS = "-DGS_LANES=1"
# For a library that only adds up the sizes of a chip's memory.
SIZES_ONLY: tuple[str, ...] = (*FAST, WITHOUT_VECTORS, "-DGS_SIZES_ONLY")
# These let addr2line name the lines of a user's sources. The firmware's objects are built without them.
LINE_TABLES: tuple[str, ...] = ("-g1",) if IS_LINUX else ()
# These let port/pc/idf/gs_memory.c count what a user's sources allocate. The firmware is built without them too.
COUNTED_HEAP: tuple[str, ...] = tuple(
    f"-D{name}=gs_app_{name}" for name in ("malloc", "calloc", "realloc", "aligned_alloc", "strdup", "free")
)
# CRC-32 and SHA-256 by this processor's instructions, where it has them; for builds with NATIVE.
DIGESTS: tuple[str, ...] = (
    *(f"-I{FIRMWARE / folder}" for folder in ("node/base", "port/native")),
    *("-include", "gs_native_digest.h"),
)
# -g1 gives a sanitizer's report its functions and lines. Describing the variables too would take a third longer.
# -O1 would take two thirds longer to compile than -Og, and only save an eighth of the time to run.
CHECKED: tuple[str, ...] = (
    *("-Og", "-g1", "-fno-omit-frame-pointer", "-DGS_NO_UNROLLING"),
    *("-fsanitize=address,undefined", "-fno-sanitize-recover=all"),
)
HOSTED = ("-D_DEFAULT_SOURCE", "-pthread")  # These change nothing in freestanding code.
RELOCATABLE = ("-fPIC", "-fno-semantic-interposition")
