"""Read an Arduino sketch from its text, since it cannot be compiled without Arduino's core.

Only local arrays of a built-in type and a constant length count, so a frame is at least as large as found here.
"""

from __future__ import annotations

import math
import os
import re
import subprocess
import tempfile
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

from gossamer.fleet.firmware.application.allocations import constant_allocations
from gossamer.fleet.firmware.application.declarations import in_use, static_variables
from gossamer.fleet.firmware.application.pins import constant_pins
from gossamer.fleet.firmware.application.program import (
    TYPE_BYTES,
    Entry,
    Function,
    Program,
    arguments,
    code_of,
    constants_in,
    number_of,
    own_tasks,
    split_by_file,
)
from gossamer.native import BuildError, find_compiler

_HEAD: Final = re.compile(r"(\w+)\s*\([^;{}]*\)[\w\s]*\{|[{}]")
# A constant array may lie in flash, and so only these words can come before the type.
_ARRAY_OR_BRACE: Final = re.compile(
    rf"(?<=[;{{}}])\s*(?:(?:volatile|signed|unsigned)\s+)*({'|'.join(TYPE_BYTES)})\s+\w+\s*((?:\[[^\]]+\]\s*)+)|[{{}}]"
)
_GENERATED: Final = ("runs", "build", "out", "lib", "libraries", "venv")
_DEPTH_MAX: Final = 3
_SOURCES: Final = (".ino", ".cpp", ".cc", ".c")
_HEADERS: Final = (".h", ".hpp", ".hh")
_MACROS: Final = {"ARDUINO": 10800, "ESP32": 1, "ARDUINO_ARCH_ESP32": 1, "CONFIG_IDF_TARGET_ESP32S3": 1}
_INCLUDE: Final = re.compile(r'^[ \t]*#[ \t]*include[ \t]*["<]([^">]+)[">].*', re.MULTILINE)
_TIMEOUT_S: Final = 60


def sketches_in(project: Path, depth: int = _DEPTH_MAX) -> list[list[Path]]:
    """List the files of each sketch in or below a folder. A PlatformIO project counts as one. Raises OSError."""
    if (project / "platformio.ini").is_file():
        files = _files(*project.glob("src/**/*"), *project.glob("include/**/*"))
    elif any(project.glob("*.ino")):
        files = _files(*project.iterdir(), *project.glob("src/**/*"))
    else:
        files = []
    found = [files] if files else []
    skipped = (*_GENERATED, *(("src", "include") if files else ()))
    for folder in sorted(project.iterdir()) if depth else ():
        if folder.is_dir() and folder.name[0] != "." and folder.name not in skipped and os.access(folder, os.R_OK):
            found += sketches_in(folder, depth - 1)
    return found


def _files(*paths: Path) -> list[Path]:
    return sorted(path for path in paths if path.suffix in (*_SOURCES, *_HEADERS) and path.is_file())


def _preprocess(files: list[Path], macros: Mapping[str, int]) -> dict[str, str]:
    """Return the code of each file as it is compiled for an ESP32-S3, or as it is written if there is no compiler.

    The headers of libraries are left out, so their macros stay unknown.
    """
    texts = {file.name: file.read_text("utf-8-sig", "replace") for file in files}

    def include(found: re.Match[str]) -> str:
        return f'#include "{name}"' if (name := Path(found[1]).name) in texts else ""

    # Arduino joins the .ino files, and begins with the one that is named like their folder.
    sources = sorted(
        (file for file in files if file.suffix in _SOURCES), key=lambda file: file.stem != file.parent.name
    )
    with tempfile.TemporaryDirectory(prefix="gossamer-") as folder:
        for name, text in texts.items():
            Path(folder, name).write_text(_INCLUDE.sub(include, text), "utf-8", newline="\n")
        whole = "".join(f'#include "{file.name}"\n' for file in sources)
        Path(folder, "whole sketch.c").write_text(whole, "utf-8", newline="\n")
        flags = ["-E", "-w", "-undef", *(f"-D{name}={value}" for name, value in (_MACROS | dict(macros)).items())]
        try:  # An error, as in a condition on a library's macro, leaves the rest of the output intact.
            command = [*find_compiler().command, *flags, "whole sketch.c"]
            output = subprocess.run(command, cwd=folder, capture_output=True, timeout=_TIMEOUT_S, check=False).stdout
        except BuildError, OSError, subprocess.SubprocessError:
            output = b""
    parts = split_by_file(output.decode("utf-8", "replace").replace("\r", ""))
    codes = {Path(name).name: code for name, code in parts.items() if Path(name).name in texts}
    return codes or {name: code_of(text) for name, text in texts.items()}


def read_sketch(files: list[Path], macros: Mapping[str, int]) -> Program:
    """Return what the files of a sketch declare, given the macros of the fleet's library. Raises OSError."""
    codes = _preprocess(files, macros)
    constants = constants_in(whole := "\n".join(codes.values()))
    codes = {file: re.sub(r"(?m)^[ \t]*#.*", "", code) for file, code in codes.items()}
    resized = re.search(r"\bSET_LOOP_TASK_STACK_SIZE\s*\((.*)\)", whole)
    variables = in_use(static_variables(codes, constants), codes.values())
    constants |= {f"sizeof_{variable.name}": variable.size_bytes for variable in variables}
    has_i2c = any(b"Wire" in file.read_bytes() for file in files)  # Its #include counts too, since libraries use it.
    program = Program([], [], variables, is_sketch=True, has_i2c=has_i2c)
    program.allocations.extend(constant_allocations(codes, constants))
    for file, code in codes.items():
        program.functions.extend(_functions(code, file, constants))
        program.entries.extend(own_tasks(code, file, constants))
        _add_lambda_tasks(program, code, file, constants)
        program.pins.extend(constant_pins(code, file, constants, is_sketch=True))
        for name in ("setup", "loop"):
            stack_bytes = number_of(resized[1], constants) if resized else None
            program.entries.append(Entry(name, file, "resized loop" if resized else "loop", stack_bytes))
        for name in re.findall(r"\bGossamer\s*\.\s*begin\s*\([\s&]*(\w+)\s*\)", code):
            program.entries.append(Entry(name, file, "callback", member="read"))
    return program


def _functions(code: str, file: str, constants: Mapping[str, int]) -> Iterator[Function]:
    depth, head = 0, None
    for mark in _HEAD.finditer(code):
        if depth == 0:
            head = mark if mark[1] else None
        depth += -1 if mark[0] == "}" else 1
        if depth == 0 and head is not None:
            yield _function(head[1], file, code, head.start(), code[head.end() - 1 : mark.end()], constants)


def _function(name: str, file: str, code: str, offset: int, body: str, constants: Mapping[str, int]) -> Function:
    body = re.sub(r"(?:\.|->)\s*printf\b", " vsnprintf", body)  # That is how Print::printf formats.
    calls = tuple(sorted(set(re.findall(r"(?<![.>\w])(\w+)\s*\(", body))))
    return Function(name, file, code.count("\n", 0, offset) + 1, _frame_bytes(body, constants), calls)


def _add_lambda_tasks(program: Program, code: str, file: str, constants: Mapping[str, int]) -> None:
    for number, call in enumerate(re.finditer(r"\bxTaskCreate(?:PinnedToCore)?\s*\((?=\s*\[)", code), 1):
        if len(words := arguments(code, call.end())) > 2 and "{" in words[0]:
            name, body = f"lambda {number}", words[0][words[0].index("{") :]
            program.functions.append(_function(name, file, code, call.start(), body, constants))
            program.entries.append(Entry(name, file, "own", number_of(words[2], constants)))


def _frame_bytes(body: str, constants: Mapping[str, int]) -> int:
    """Return the most bytes of arrays that are in scope at once."""
    scopes: list[int] = []
    most_bytes = 0
    for found in _ARRAY_OR_BRACE.finditer(body):
        if found[0] == "{":
            scopes.append(0)
        elif found[0] == "}":
            scopes.pop()
        else:
            lengths = (number_of(length, constants) or 0 for length in re.findall(r"\[([^\]]+)\]", found[2]))
            scopes[-1] += TYPE_BYTES[found[1]] * math.prod(lengths)  # ty: ignore[invalid-argument-type]
            most_bytes = max(most_bytes, sum(scopes))
    return most_bytes
