"""Export a model to C: read, compile, write; the one way in for the command line and for other rooms."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path
from types import MappingProxyType

from gossamer.codegen.emit import emit, weights_file
from gossamer.codegen.formats.read import read_model
from gossamer.codegen.ir import ModelError
from gossamer.codegen.kernel_copies import copies
from gossamer.codegen.linking import with_link_check
from gossamer.codegen.optimization import with_optimization
from gossamer.codegen.output import write_all, write_generated
from gossamer.codegen.program import Program, Settings, compile_graph
from gossamer.codegen.weights_file import file_name
from gossamer.system import system

__all__ = ["check_name", "compile_file", "export", "write_all", "write_program"]

_TAKEN = frozenset(
    "auto break case char const continue default do double else enum extern float for goto if inline int long "
    "register restrict return short signed sizeof static struct switch typedef union unsigned void volatile while "
    "main "
    # <name>.h would stand before these headers wherever its folder is searched first.
    "assert complex ctype errno fenv float inttypes iso646 limits locale math setjmp signal stdalign stdarg stdatomic "
    "stdbool stddef stdint stdio stdlib stdnoreturn string tgmath threads time uchar wchar wctype".split()
)


def export(model: Path, folder: Path, settings: Settings, *, with_core: bool = False) -> Program:
    """Write `<name>.c` and `<name>.h` of a model file into a folder, which is made if it is missing.

    `with_core` also writes the files of the firmware that they need. Either all files are written or none.
    Raises ModelError; GossamerError if a file that Gossamer did not generate is in the way.
    """
    program = compile_file(model, settings)
    write_program(program, folder, with_core=with_core)
    return program


def program_files(program: Program) -> dict[str, bytes]:
    """Return the C and assembly files of a program by their names."""
    texts = with_link_check(program.settings.name, emit(program))
    source = f"{program.settings.name}.c"
    texts[source] = with_optimization(texts[source])  # Not in `emit`, whose text gives weights files their fingerprint.
    return {name: text.encode() for name, text in texts.items()}


def write_program(
    program: Program, folder: Path, *, with_core: bool = False, others: Mapping[str, bytes] = MappingProxyType({})
) -> list[Path]:
    """Write a program as `export` does, and other files with it; return their paths. Raises as `export`."""
    files = program_files(program)
    if program.settings.weights_file:
        files[file_name(program.settings.name)] = weights_file(program)
    if with_core:
        files |= copies(call.kernel for call in program.calls)
    if any((folder / name).resolve() == Path(program.file).resolve() for name in files):
        raise ModelError("the C code would be written over the model", program.file, "give another --name or --out")
    return write_generated(folder, {**others, **files})


def compile_file(model: Path, settings: Settings) -> Program:
    """Compile a model file, writing nothing. Raises ModelError."""
    check_name(settings.name)
    return compile_graph(read_model(model), settings, str(model))


def check_name(name: str) -> None:
    """Refuse a name that cannot begin C identifiers. Raises ModelError."""
    if name in _TAKEN or re.match("gs(_|$)", name):
        raise ModelError(f"{name!r} is taken by C or by the firmware core", "--name", "add a word, as in my_model")
    if not re.fullmatch(r"[a-z][a-z0-9_]{0,40}", name):
        raise ModelError(
            f"{name!r} is not a valid prefix for C functions",
            "--name",
            "use a lower-case letter, then at most 40 of a-z, 0-9 and _",
        )
    try:
        system.refuse_name(Path(name))
    except OSError as error:
        what = f"Windows does not allow this name for files: {name!r}"
        raise ModelError(what, "--name", "add a word, as in my_model") from error
