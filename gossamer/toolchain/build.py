"""Compile and link C for the ESP32-S3's processor.

Where the compiler knows the chip it does everything. Debian's knows a smaller relative: it is told the processor by a
shared object (firmware/toolchain/core_config.c), and the assembler gets the missing instructions as macros
(esp32s3.inc) in front of every file that the compiler made.
"""

from __future__ import annotations

import hashlib
import os
import re
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path
from types import MappingProxyType
from typing import Final

from gossamer.crashes.symbols import Symbols, keep_symbols
from gossamer.native import FIRMWARE, Inputs, shared_object
from gossamer.native._build import without_unused_options
from gossamer.native.flags import NODE_FOLDERS
from gossamer.system import quoted
from gossamer.toolchain.error import ToolchainError
from gossamer.toolchain.finding import Toolchain
from gossamer.toolchain.installing import cache_folder
from gossamer.util.cache import cached, forget_unused, reuse
from gossamer.util.interrupts import in_threads, result_of, run_tool
from gossamer.util.progress import with_progress
from gossamer.util.scratch import sweep

# ESP-IDF compiles every file with these, and Arduino inherits them. So even a memcpy of four bytes is a call.
# Source: ESP-IDF's CMakeLists.txt and components/soc/project_include.cmake, at 6.0.2.
_IDF_FLAGS: Final = (
    *("-fno-builtin-memcpy", "-fno-builtin-memset", "-fno-builtin-bzero"),
    *("-fno-jump-tables", "-fno-tree-switch-conversion", "-fstrict-volatile-bitfields"),
)
# -fbuiltin: -ffreestanding is only for the headers. As under ESP-IDF, GCC may turn a loop into a call of memset.
# -mauto-litpools: constants come by `movi`; loads of float constants from memory make GCC 13 fail in some functions.
FLAGS: Final = (
    *("-std=c11", "-O2", "-mabi=call0", "-mlongcalls", "-mauto-litpools", "-ffp-contract=off", "-ffreestanding"),
    *("-ffunction-sections", "-fdata-sections", "-fno-common", "-fno-math-errno", "-fno-trapping-math"),
    *("-fbuiltin", *_IDF_FLAGS, "-Wall", "-Wextra", "-Werror"),
)
# These let a node's crash be named by its line. They change no instruction (see `_to_assembly`).
_LINE_TABLES: Final = ("-g1", "-gno-column-info")
# Lets training use ee.ldf.128 (gs_panel_xtensa.h). QEMU's processor traps there, and a handler steps in.
WIDE_LOADS: Final = ("-DGS_WIDE_LOADS",)
# A trap's code must have no hardware loop: the processor does not go back while PS.EXCM is set.
_WITHOUT_LOOPS: Final = ("-fno-branch-count-reg",)
# --no-relax: the linker must not take bytes out of code over which a macro counted the distance of a branch.
_LINK_FLAGS: Final = ("--gc-sections", "--no-relax")
_TOOLCHAIN: Final = FIRMWARE / "toolchain"
_KERNELS: Final = (FIRMWARE / "q8", FIRMWARE / "f32", FIRMWARE / "signal")
_FOLDERS: Final = (_TOOLCHAIN / "include", *_KERNELS, *NODE_FOLDERS)
BARE: Final = FIRMWARE / "port" / "bare"  # what boards without an operating system share
_OF_NODES: Final = (FIRMWARE / "node", BARE, FIRMWARE / "port/esp32s3", FIRMWARE / "port/xtensa_qemu")
# Of BARE, all that a program needs but is the node itself.
BARE_RUN_TIME: Final = tuple(BARE / name for name in ("start.S", "vectors.S", "gs_libc.c", "gs_processor.c"))
SELFTEST: Final = FIRMWARE / "selftest" / "main.c"
MEASURE: Final = FIRMWARE / "selftest" / "measure.c"
_ID_DIGITS: Final = 8
_TIMEOUT_S: Final = 300
_LINES_SHOWN: Final = 12


class Target(StrEnum):
    """Processors to compile for; what is compiled for QEMU also runs on the chip, a little slower."""

    ESP32S3 = "esp32s3"
    QEMU = "qemu"


@dataclass(frozen=True)
class Image:
    """Hold a linked program."""

    elf: Path
    text_bytes: int  # code
    constant_bytes: int
    data_bytes: int  # what starts as something; a copy is in flash
    bss_bytes: int  # what starts as zeros
    stack_bytes: int
    symbols: Mapping[str, tuple[int, int]]  # name -> (address, bytes)


def build_image(
    toolchain: Toolchain,
    sources: Sequence[Path],
    script: Path,
    output: Path,
    *,
    target: Target = Target.QEMU,
    include: Sequence[Path] = (),
    flags: Sequence[str] = (),
    symbols: Mapping[str, int] = MappingProxyType({}),
) -> Image:
    """Compile C and assembler sources and link them with a linker script, for which `symbols` are defined.

    Objects are kept in the cache under a hash of everything that decides their bytes. No library of the compiler's is
    linked (firmware/port/bare/gs_libc.c). Raises ToolchainError: what the compiler, the assembler or the linker said;
    of an image too large the largest symbols.
    """
    if toolchain.knows_chip:
        if target is Target.QEMU:
            what = "Espressif's compiler emits instructions that QEMU's processor lacks"
            raise ToolchainError(what, toolchain.tool("gcc"), "gossamer toolchain install")
        flags = [*flags, *_WITHOUT_LOOPS]
    folders = [*_FOLDERS, *include]
    inputs = Inputs(flags, [*folders, _TOOLCHAIN])
    digests = _digests(toolchain, sources, inputs)
    needed = {path: without_unused_options(path, tuple(flags), inputs) for path in sources}

    def compile_one(path: Path) -> Path:
        return _object(toolchain, target, path, folders, digests[path], needed[path])

    with in_threads(compile_one, sources, os.cpu_count()) as builds:
        objects = [result_of(build) for build in with_progress(builds, "compiled", "files for the chip")]
    sweep(cache_folder().parent / "objects")
    output.parent.mkdir(parents=True, exist_ok=True)
    defined = [f"--defsym={name}={value}" for name, value in symbols.items()]
    command = [toolchain.linker, *_LINK_FLAGS, *defined, "-T", str(script), *map(str, objects), "-o", str(output)]
    try:
        _run(command, output.name)
    except ToolchainError as error:
        if "will not fit" in str(error) or "overflowed" in str(error):
            raise _too_large(toolchain, error, objects) from error
        raise
    return _image(toolchain, output)


def build_cached(
    toolchain: Toolchain,
    sources: Sequence[Path],
    script: Path,
    name: str,
    *,
    target: Target = Target.QEMU,
    include: Sequence[Path] = (),
    flags: Sequence[str] = (),
    symbols: Mapping[str, int] = MappingProxyType({}),
) -> Image:
    """Build a program into the cache, under a hash of everything that decides its bytes. Raises ToolchainError.

    A node gets that hash as its id, which it reports at a crash, and by which its symbols are then found.
    """
    digests = _digests(toolchain, sources, Inputs(flags, [*_FOLDERS, *include, _TOOLCHAIN]))
    words = [target, *FLAGS, *flags, *_WITHOUT_LOOPS, *_LINK_FLAGS, repr(sorted(symbols.items()))]
    key = hashlib.sha256("\0".join(words).encode())
    key.update("".join(digests.values()).replace(toolchain.prefix, "").encode() + script.read_bytes())
    build = key.hexdigest()[:_ID_DIGITS] if BARE / "main.c" in sources else None  # It is the same on every machine.
    if build is not None:
        symbols = {**symbols, "gs_build_id": int(build, 16)}
    key.update("\0".join([toolchain.prefix, *_LINE_TABLES]).encode())
    kept = cache_folder().parent / "images" / f"{key.hexdigest()[:24]}-{name}"

    def link(output: Path) -> None:
        build_image(toolchain, sources, script, output, target=target, include=include, flags=flags, symbols=symbols)

    if not reuse(kept):
        cached(kept, link, is_shared=False)
        forget_unused(kept.parent)
        forget_unused(kept.parent.with_name("objects"))
    if build is not None:
        keep_symbols(Symbols(kept, toolchain.tool("addr2line")), build)
    return _image(toolchain, kept)


def _object(
    toolchain: Toolchain, target: Target, source: Path, folders: Sequence[Path], digest: str, flags: Sequence[str]
) -> Path:
    is_of_node = source.name == "rules.c" or any(map(source.is_relative_to, _OF_NODES))
    words = [*FLAGS, *flags, *(_LINE_TABLES if is_of_node else ())]
    key = hashlib.sha256("\0".join([target, *words, digest]).encode())
    kept = cache_folder().parent / "objects" / f"{key.hexdigest()[:24]}-{source.stem}.o"
    words += [*(f"-I{folder}" for folder in folders), *_relative_paths(source)]
    # Different programs share the firmware's objects, and parallel workers may be building two of them.
    is_shared = source.is_relative_to(FIRMWARE)
    return cached(kept, lambda output: _compile(toolchain, target, source, words, output), is_shared=is_shared)


def _relative_paths(source: Path) -> list[str]:
    """Return the flags that keep this machine's folders out of the line tables, since installations share objects."""
    return [f"-fdebug-prefix-map={folder}=." for folder in (Path.cwd(), source.parent, FIRMWARE.parent)]


def _compile(toolchain: Toolchain, target: Target, source: Path, words: Sequence[str], output: Path) -> None:
    """Compile into a scratch folder, which also takes the temporary files."""
    if toolchain.knows_chip:
        command = [toolchain.tool("gcc"), *words, "-c", str(source), "-o", str(output)]
        _run(command, source.name, {"TMPDIR": str(output.parent)})
        return
    assembly = output.with_suffix(".s")
    _to_assembly(toolchain, target, source, words, assembly)
    _run([toolchain.tool("as"), "--auto-litpools", f"-I{_TOOLCHAIN}", str(assembly), "-o", str(output)], source.name)


def _to_assembly(toolchain: Toolchain, target: Target, source: Path, words: Sequence[str], output: Path) -> None:
    """Compile to assembler text and put the macros in front; the compiler alone may see the processor's description."""
    kind = "-E" if source.suffix == ".S" else "-S"
    description = "core_config_qemu.c" if target is Target.QEMU else "core_config.c"
    config = shared_object("xtensa-config", [_TOOLCHAIN / description])
    command = [toolchain.tool("gcc"), *words, kind, str(source), "-o", str(output)]
    _run(command, source.name, {"XTENSA_GNU_CONFIG": str(config)})
    moves = ".set gs_moves_are_branches, 1\n" if target is Target.ESP32S3 else ""
    text = output.read_text("utf-8")
    # The assembler would align a label of the debug information as a branch target, and so change the code.
    text = re.sub(r"^(\.L(?:B[BE]|CFI)\d+):$", r".set \1, .", text, flags=re.MULTILINE)
    # Without a view, a source line begins only at the next instruction that the assembler knows, after our macros.
    text = re.sub(r"^\t\.loc [\w ]+$", r"\g<0> view -0", text, flags=re.MULTILINE)
    output.write_text(f'{moves}.include "esp32s3.inc"\n{text}', "utf-8", newline="\n")


def _image(toolchain: Toolchain, elf: Path) -> Image:
    sections = {}
    for line in _run([toolchain.tool("size"), "-A", str(elf)], elf.name).splitlines():
        words = line.split()
        if len(words) == 3 and words[0].startswith("."):
            sections[words[0]] = int(words[1])
    symbols = {}
    for line in _run([toolchain.tool("nm"), "--print-size", str(elf)], elf.name).splitlines():
        words = line.split()
        if len(words) >= 3:
            symbols[words[-1]] = (int(words[0], 16), int(words[1], 16) if len(words) == 4 else 0)
    text, constants, data, bss = (sections.get(name, 0) for name in (".text", ".rodata", ".data", ".bss"))
    stack = symbols.get("GS_STACK_BYTES", (0, 0))[0]
    return Image(elf, text, constants, data, bss - stack, stack, symbols)


def _too_large(toolchain: Toolchain, error: ToolchainError, objects: Sequence[Path]) -> ToolchainError:
    sizes = []
    for path in objects:
        for line in _run([toolchain.tool("nm"), "--print-size", str(path)], path.name).splitlines():
            words = line.split()
            if len(words) == 4:
                sizes.append((int(words[1], 16), words[3]))
    shown = ", ".join(f"{name} {size:,}" for size, name in sorted(sizes, reverse=True)[:6])
    first = next(
        (line for line in error.what.splitlines() if "overflowed" in line or "will not fit" in line), error.what
    )
    first = re.sub(r"^\S*: \S* (?=section)", "", first.strip())
    return ToolchainError(f"{first}; the largest symbols: {shown}", error.where, "make these smaller")


def _digests(toolchain: Toolchain, sources: Sequence[Path], inputs: Inputs) -> dict[Path, str]:
    """Identify each source with its includes, the compiler, the processor's description and the assembler's macros."""
    described = (inputs.digest(path) for path in sorted(_TOOLCHAIN.glob("*.*")))
    shared = "\0".join([toolchain.prefix, toolchain.version(), *described])
    return {source: shared + inputs.digest(source) for source in sources}


def _run(command: Sequence[str], where: str, environment: Mapping[str, str] | None = None) -> str:
    try:
        done = run_tool(command, _TIMEOUT_S, env=os.environ | dict(environment or {}))
    except (OSError, subprocess.TimeoutExpired) as error:
        raise ToolchainError(f"{Path(command[0]).name} does not run: {error}", where) from error
    if done.returncode:
        said = "\n".join(re.sub(r"^\S*/", "", line) for line in done.stderr.strip().splitlines()[:_LINES_SHOWN])
        raise ToolchainError(f"{Path(command[0]).name} failed:\n{said}\n", where, quoted(*command))
    return done.stdout
