"""Compile the portable sources of the ESP-IDF components for Xtensa, with the options of their CMake files."""

from __future__ import annotations

import json
import os
import re
import shlex
import subprocess
from collections.abc import Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

from gossamer import toolchain
from gossamer.native import FIRMWARE, shared_object
from tests.hil.idf.project import FLEET, NODE, PROJECT, STUBS

_TOOLCHAIN: Final = FIRMWARE / "toolchain"
# What ESP-IDF 5.5 puts before a component's own options.
_IDF_FLAGS: Final = (
    *("-std=gnu17", "-mabi=windowed", "-mlongcalls", "-ffunction-sections", "-fdata-sections"),
    *("-fno-builtin-memcpy", "-fno-builtin-memset", "-fno-builtin-bzero"),
    *("-fstrict-volatile-bitfields", "-fno-jump-tables", "-fno-tree-switch-conversion", "-Werror"),
)
# Debian's assembler has no register windows. The program never runs, so instructions of the same length will do.
_WINDOWS: Final = r"""
.include "esp32s3.inc"
.macro entry stack, bytes; .byte 0, 0, 0; .endm
.macro movsp to, from; .byte 0, 0, 0; .endm
.macro retw; ret; .endm
.macro retw.n; ret.n; .endm
.macro call8 target; call0 \target; .endm
.macro callx8 register; callx0 \register; .endm
"""


def configure_components(out: Path, folder: Path, port: Path = PROJECT) -> dict[Path, list[str]]:
    """Run CMake in `folder` for the fleet that was built into `out`; return the options of each source."""
    command = ["cmake", "-S", STUBS / "components", "-B", folder, f"-DPORT={port}", f"-DOUT={out}"]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, timeout=120)
    entries = json.loads((folder / "compile_commands.json").read_bytes())
    # A command is the compiler, the options, and then "-o OBJECT -c SOURCE".
    return {Path(entry["file"]): shlex.split(entry["command"])[1:-4] for entry in entries}


def portable(options: Mapping[Path, list[str]]) -> dict[Path, list[str]]:
    """Leave out the sources that need the headers of ESP-IDF or of a C library."""
    return {source: words for source, words in options.items() if source.parent.parent.parent.name != "components"}


def compile_sources(options: Mapping[Path, Sequence[str]], folder: Path) -> list[Path]:
    """Compile each source with its options, and return the objects."""
    tools = toolchain.find()
    processor = shared_object("xtensa-config", [_TOOLCHAIN / "core_config.c"])
    environment = os.environ | ({} if tools.knows_chip else {"XTENSA_GNU_CONFIG": str(processor)})

    def compile_source(source: Path) -> Path:
        stage = "-E" if source.suffix == ".S" else "-S"
        command = [tools.tool("gcc"), *_IDF_FLAGS, *options[source], "-ffreestanding", "-fbuiltin"]
        command += [f"-I{_TOOLCHAIN / 'include'}", stage, source, "-o", "-"]
        assembly = subprocess.check_output(command, env=environment, text=True, timeout=300)
        output = folder / f"{source.stem}.o"
        text = assembly if tools.knows_chip else _WINDOWS + assembly
        assemble = [tools.tool("as"), "--longcalls", f"-I{_TOOLCHAIN}", "-o", output]
        subprocess.run(assemble, input=text, text=True, check=True, timeout=300)
        return output

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        return list(pool.map(compile_source, options))


def linked_bytes(objects: Sequence[Path], application: Iterable[Path], elf: Path) -> int:
    """Return the flash that the objects take, without what neither the port nor the application's sources use."""
    tools = toolchain.find()
    of_experiments = "gossamer_node.c", "gs_node_radio.c", "gs_link_cipher.c"  # No fleet's program links these.
    port = [path for path in (*NODE.glob("*/*.[ch]"), *FLEET.glob("src/*.[ch]")) if path.name not in of_experiments]
    code = re.sub(r"(?s)/\*.*?\*/", "", "".join(path.read_text("utf-8") for path in (*port, *application)))
    roots = [f"--undefined={name}" for name in sorted(set(re.findall(r"\b(?:gs|gossamer)_\w+", code)))]
    command = [tools.linker, "--gc-sections", "--entry=gossamer_start", "--unresolved-symbols=ignore-all", *roots]
    subprocess.run([*command, *objects, "-o", elf], check=True, timeout=300)
    text, data, *_ = subprocess.check_output([tools.tool("size"), elf], text=True).splitlines()[1].split()
    return int(text) + int(data)
