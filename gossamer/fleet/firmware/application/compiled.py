"""Read an application in C with this PC's compiler. Large stack frames have the same size on the chip."""

from __future__ import annotations

import hashlib
import json
import re
import subprocess
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import astuple, replace
from pathlib import Path
from typing import Final

from gossamer import __version__
from gossamer.fleet.firmware.application.declarations import in_use, static_variables
from gossamer.fleet.firmware.application.pins import constant_pins
from gossamer.fleet.firmware.application.program import (
    Entry,
    Function,
    PinUse,
    Program,
    Variable,
    constants_in,
    own_tasks,
    split_by_file,
)
from gossamer.native import FIRMWARE, BuildError, Compiler, Inputs, find_compiler
from gossamer.native.flags import NODE_FOLDERS
from gossamer.util.cache import cached, make_cache_folder, reuse
from gossamer.util.interrupts import run_tool
from gossamer.util.scratch import scratch_folder

# ESP-IDF's default level. Without inlining, each frame is charged to the function that declares its variables.
_FLAGS: Final = ("-std=c11", "-w", "-Og", "-fno-inline", "-fno-optimize-sibling-calls", "-DGS_STATIC_CHECK")
_KEPT_WORDS: Final = ("-DEXT_RAM_BSS_ATTR=EXT_RAM_BSS_ATTR", "-DDRAM_ATTR=DRAM_ATTR")
_FOLDERS: Final = ("f32", "fleet", "q8", "signal")  # Every build searches these for headers.
_TIMEOUT_S: Final = 300
_USAGE: Final = re.compile(r"^(.+?):(\d+):(?:\d+:)?(\w+)\t(\d+)\t", re.MULTILINE)
_LABEL_OR_CALL: Final = re.compile(r"^([A-Za-z_]\w*):|^\s+(?:callq?|bl)\s+(\w+)", re.MULTILINE)
_SECTION_OR_SIZE: Final = re.compile(
    r"^\s*\.(?:section\s+)?(\.\S+|text|data|bss)(?!\w)|^\s*\.(size|l?comm)\s+([\w.]+),\s*(\d+)", re.MULTILINE
)
_MEMBER: Final = r"(?:\.|->)\s*(open|read|read_block|on_window|on_answer|on_round)\s*=[\s&]*(\w+)"


def read_compiled(sources: Sequence[Path], flags: Sequence[str]) -> Program | None:
    """Return the frames and tasks of some C files, or None if the compiler does not tell them. Raises BuildError."""
    folders = [*(source.resolve().parent for source in sources), *NODE_FOLDERS, *(FIRMWARE / name for name in _FOLDERS)]
    flags = [*flags, *(f"-I{folder}" for folder in dict.fromkeys(folders))]
    compiler, inputs = find_compiler(), Inputs(flags, ())
    recipe = (__version__, *compiler.command, *_FLAGS, *inputs.flags, *map(inputs.digest, sources))
    digest = hashlib.sha256("\0".join(recipe).encode()).hexdigest()
    kept = make_cache_folder(BuildError) / f"{digest[:24]}-program.json"
    if reuse(kept):
        functions, entries, variables, pins, *_, has_i2c = json.loads(kept.read_bytes())
        return Program(
            [Function(name, file, line, size, tuple(calls)) for name, file, line, size, calls in functions],
            [Entry(*row) for row in entries],
            [Variable(*row) for row in variables],
            [PinUse(*row) for row in pins],
            has_i2c=has_i2c,
        )
    try:
        program = _read(compiler, [*_FLAGS, *flags], sources)
    except OSError, subprocess.SubprocessError:  # The build that follows explains an error in the source.
        return None
    if not program.functions:  # The compiler has ignored -fstack-usage.
        return None
    cached(kept, lambda made: made.write_bytes(json.dumps(astuple(program)).encode()))
    return program


def _read(compiler: Compiler, flags: Sequence[str], sources: Sequence[Path]) -> Program:
    program = Program([], [])
    codes: list[str] = []
    variables: list[Variable] = []
    for source in sources:
        outputs = _compile(compiler, [*flags, "-S", "-fstack-usage", "-o", "app.s"], source)
        program.functions.extend(_functions(outputs.get(".su", ""), outputs.get(".s", ""), source.name))
        parts = split_by_file(_compile(compiler, [*flags, *_KEPT_WORDS, "-E", "-o", "app.i"], source).get(".i", ""))
        folder = source.absolute().parent
        own = {Path(name).name: code for name, code in parts.items() if Path(name).is_relative_to(folder)}
        constants = constants_in("\n".join(own.values()))
        declared = list(static_variables(own, constants))
        constants |= {f"sizeof_{variable.name}": variable.size_bytes for variable in declared}
        variables += _on_chip(declared, outputs.get(".s", ""), source.name)
        program.entries.extend(_entries("\n".join(own.values()), source.name, constants))
        for file, code in own.items():
            program.pins.extend(constant_pins(code, file, constants, is_sketch=False))
        codes += own.values()
    program.variables.extend(in_use(variables, codes))
    return replace(program, has_i2c=any("i2c_new_master_bus" in function.calls for function in program.functions))


def _on_chip(declared: Sequence[Variable], assembly: str, file: str) -> list[Variable]:
    """Complete the declared variables by the compiler's sizes, which only assembly for ELF states in full.

    Pointers and `long` are twice as large on a PC, so only a greater difference means that the text was not understood.
    """
    compiled: Counter[tuple[str, bool]] = Counter()
    is_constant = False
    for section, directive, symbol, size in _SECTION_OR_SIZE.findall(assembly):
        if section:
            is_constant = section.startswith((".rodata", ".data.rel.ro"))
        elif not symbol.startswith("."):  # gcc calls a local one NAME.N, and clang FUNCTION.NAME.
            name = re.sub(r"\.\d+$", "", symbol).rpartition(".")[2]
            compiled[name, is_constant and directive == "size"] += int(size)
    variables = list(declared)
    for (name, is_constant), size_bytes in compiled.items():
        named = [variable for variable in declared if variable.name == name]
        if 2 * sum(variable.size_bytes for variable in named) < size_bytes:
            variables = [variable for variable in variables if variable not in named]
            variables.append(
                named[0]._replace(size_bytes=size_bytes) if named else Variable(name, file, size_bytes, is_constant)
            )
    return variables


def _compile(compiler: Compiler, flags: Sequence[str], source: Path) -> dict[str, str]:
    """Return the files that a compiler writes, by their suffixes."""
    with scratch_folder(make_cache_folder(BuildError)) as folder:
        command = [*compiler.command, *flags, str(source.absolute())]
        if not compiler.is_gcc():  # Zig would leave that file in its cache.
            command += ["-Xclang", "-stack-usage-file", "-Xclang", str(folder / "app.su")]
        run_tool(command, _TIMEOUT_S, cwd=folder).check_returncode()
        return {path.suffix: path.read_text("utf-8", "replace") for path in folder.glob("app.*")}


def _functions(usage: str, assembly: str, file: str) -> Iterator[Function]:
    frames = {found[3]: (int(found[2]), int(found[4])) for found in _USAGE.finditer(usage)}
    prefix = "_" if frames and all(f"\n_{name}:" in assembly for name in frames) else ""  # as on macOS
    calls: dict[str, list[str]] = {name: [] for name in frames}
    within: list[str] = []
    for label, called in _LABEL_OR_CALL.findall(assembly):
        if label:
            within = calls.get(label.removeprefix(prefix), within)
        elif called.removeprefix(prefix) == "abort" and within and "printf" in within[-1]:
            within.pop()  # Last words, as in ESP_ERROR_CHECK, need not fit.
        else:
            within.append(called.removeprefix(prefix))
    for name, (line, frame_bytes) in frames.items():
        yield Function(name, file, line, frame_bytes, tuple(sorted(set(calls[name]))))


def _entries(code: str, file: str, constants: Mapping[str, int]) -> Iterator[Entry]:
    yield Entry("app_main", file, "main")
    yield from own_tasks(code, file, constants)
    for variable, members in re.findall(r"\bgossamer_app_t[\s*)]*(?:const\s+)?(\w*)\s*=?\s*(\{[^;]*\})?", code):
        assigned = re.findall(rf"\b{variable}\s*{_MEMBER}", code) if variable else []
        for member, function in (*re.findall(_MEMBER, members), *assigned):
            yield Entry(function, file, "callback", member=member)
    for function in re.findall(r"\besp_timer_create_args_t\b[^;]*?\.\s*callback\s*=[\s&]*(\w+)", code):
        yield Entry(function, file, "esp_timer")
