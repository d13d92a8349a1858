"""Read the stack frames of an application in C from this PC's compiler. Large ones have the same size on the chip."""

from __future__ import annotations

import hashlib
import json
import re
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import astuple
from pathlib import Path
from typing import Final

from gossamer import __version__
from gossamer._util.cache import make_cache_folder, reuse
from gossamer._util.files import whole_file
from gossamer.fleet._firmware.stacks.program import Entry, Function, Program, code_of, own_tasks
from gossamer.native import FIRMWARE, NODE_FOLDERS, BuildError, Compiler, Inputs, find_compiler

# ESP-IDF's default level. Without inlining, each frame is charged to the function that declares its variables.
_FLAGS: Final = ("-std=c11", "-w", "-Og", "-fno-inline", "-fno-optimize-sibling-calls")
_FOLDERS: Final = ("f32", "fleet", "q8", "signal", "core")  # Every build searches these for headers.
_SMALL_BYTES: Final = 256
_TIMEOUT_S: Final = 300
_USAGE: Final = re.compile(r"^(.+?):(\d+):(?:\d+:)?(\w+)\t(\d+)\t", re.MULTILINE)
_LABEL_OR_CALL: Final = re.compile(r"^([A-Za-z_]\w*):|^\s+(?:callq?|bl)\s+(\w+)", re.MULTILINE)
_MEMBER: Final = r"(?:\.|->)\s*(open|read|read_block|on_window|on_answer|on_round)\s*=[\s&]*(\w+)"


def read_compiled(sources: Sequence[Path], flags: Sequence[str]) -> Program | None:
    """Return the frames and tasks of some C files, or None if the compiler does not tell them. Raises BuildError."""
    folders = [*(source.resolve().parent for source in sources), *NODE_FOLDERS, *(FIRMWARE / name for name in _FOLDERS)]
    flags = [*flags, *(f"-I{folder}" for folder in dict.fromkeys(folders))]
    compiler, inputs = find_compiler(), Inputs(flags, ())
    recipe = (__version__, *compiler.command, *_FLAGS, *inputs.flags, *map(inputs.digest, sources))
    digest = hashlib.sha256("\0".join(recipe).encode()).hexdigest()
    kept = make_cache_folder(BuildError) / f"{digest[:24]}-frames.json"
    if reuse(kept):
        functions, entries = json.loads(kept.read_bytes())
        return Program(
            [Function(name, file, line, size, tuple(calls)) for name, file, line, size, calls in functions],
            [Entry(*row) for row in entries],
        )
    try:
        program = _read(compiler, [*_FLAGS, *flags], sources)
    except (OSError, subprocess.SubprocessError):  # The build that follows explains an error in the source.
        return None
    if not program.functions:  # The compiler has ignored -fstack-usage.
        return None
    with whole_file(kept) as partial:
        partial.write_text(json.dumps(astuple(program)), "utf-8", newline="\n")
    return program


def _read(compiler: Compiler, flags: Sequence[str], sources: Sequence[Path]) -> Program:
    """Read the frames, and the tasks too unless all frames are small."""
    program = Program([], [])
    for source in sources:
        outputs = _compile(compiler, [*flags, "-S", "-fstack-usage", "-o", "app.s"], source)
        program.functions.extend(_functions(outputs.get(".su", ""), outputs.get(".s", ""), source.name))
    if any(function.frame_bytes > _SMALL_BYTES for function in program.functions):
        for source in sources:
            code = _compile(compiler, [*flags, "-E", "-P", "-o", "app.i"], source).get(".i", "")
            program.entries.extend(_entries(code_of(code), source.name))
    return program


def _compile(compiler: Compiler, flags: Sequence[str], source: Path) -> dict[str, str]:
    """Return the files that a compiler writes, by their suffixes."""
    with tempfile.TemporaryDirectory(prefix="gossamer-") as folder:
        command = [*compiler.command, *flags, str(source.absolute())]
        if not compiler.is_gcc():  # Zig would leave that file in its cache.
            command += ["-Xclang", "-stack-usage-file", "-Xclang", str(Path(folder, "app.su"))]
        subprocess.run(command, cwd=folder, capture_output=True, timeout=_TIMEOUT_S, check=True)
        return {path.suffix: path.read_text("utf-8", "replace") for path in Path(folder).glob("app.*")}


def _functions(usage: str, assembly: str, file: str) -> Iterator[Function]:
    frames = {found[3]: (int(found[2]), int(found[4])) for found in _USAGE.finditer(usage)}
    prefix = "_" if frames and all(f"\n_{name}:" in assembly for name in frames) else ""  # as on macOS
    calls: dict[str, set[str]] = {name: set() for name in frames}
    within: set[str] = set()
    for label, called in _LABEL_OR_CALL.findall(assembly):
        if label:
            within = calls.get(label.removeprefix(prefix), within)
        else:
            within.add(called.removeprefix(prefix))
    for name, (line, frame_bytes) in frames.items():
        yield Function(name, file, line, frame_bytes, tuple(sorted(calls[name])))


def _entries(code: str, file: str) -> Iterator[Entry]:
    yield Entry("app_main", file, "main")
    yield from own_tasks(code, file, {})
    for variable, members in re.findall(r"\bgossamer_app_t[\s*)]*(?:const\s+)?(\w*)\s*=?\s*(\{[^;]*\})?", code):
        assigned = re.findall(rf"\b{variable}\s*{_MEMBER}", code) if variable else []
        for member, function in (*re.findall(_MEMBER, members), *assigned):
            yield Entry(function, file, "callback", member=member)
    for function in re.findall(r"\besp_timer_create_args_t\b[^;]*?\.\s*callback\s*=[\s&]*(\w+)", code):
        yield Entry(function, file, "esp_timer")
