"""Find a C compiler and learn what it makes code for."""

from __future__ import annotations

import importlib.util
import os
import shutil
import subprocess
from dataclasses import dataclass
from functools import cache

from gossamer.errors import GossamerError, describe_ending
from gossamer.system import EXE, IS_LINUX, IS_WINDOWS, quoted, system
from gossamer.util.installing import install_extra

NATIVE = "@native"  # stands for the compiler's flags that allow every instruction of this machine
# Which of them, if any, differs by compiler and processor. By themselves, compilers prefer vectors of half the width.
_NATIVE_FLAGS = (("-march=native", "-mprefer-vector-width=512"), ("-march=native",), ("-mcpu=native",))
NATIVE_NARROW = "@native-narrow"  # This allows the same instructions, but leaves the width to the compiler.
_PROBE_TIMEOUT_S = 30


class BuildError(GossamerError):
    """Report that C code could not be built for this machine."""


@dataclass(frozen=True)
class Compiler:
    """Name a C compiler by the words that start its command line."""

    command: tuple[str, ...]

    def resolve(self, flags: tuple[str, ...]) -> tuple[str, ...]:
        """Replace NATIVE and NATIVE_NARROW by what this compiler calls them."""
        return _resolved(flags, _native_flag(self) if NATIVE in flags or NATIVE_NARROW in flags else ())

    def identity(self, flags: tuple[str, ...]) -> str:
        """Describe compiler, target and processor under `flags`: every macro that is defined before the first line."""
        # Most compilers take the first native flags. Trying them at once spares a warm start one call of the compiler.
        macros, fault = _probe(self, self.resolve(flags) if IS_WINDOWS else _resolved(flags, _NATIVE_FLAGS[0]))
        if macros is None:
            macros, fault = _probe(self, self.resolve(flags))
        if macros is None:
            raise BuildError(f"{self} {fault}", "native", "set CC to gcc or clang")
        return macros

    def is_gcc(self) -> bool:
        """Tell gcc, which links whole programs by itself, from clang, which needs another linker for that."""
        return " __clang__ " not in (_probe(self, ())[0] or " __clang__ ")

    def __str__(self) -> str:
        return quoted(*self.command)


def find_compiler(name: str | None = None) -> Compiler:
    """Return the compiler called `name`, else the one that $CC names, else cc, gcc or clang, or that of the extra `cc`.

    Outside Linux that one comes first: a Mac has a `cc` even without a compiler, and clang for Windows needs MSVC.
    Raises BuildError where there is none.
    """
    wanted = name or os.environ.get("CC", "")
    try:
        candidates = [tuple(system.split(wanted))] if wanted.strip() else _usual()
    except ValueError as error:
        raise BuildError(f"{wanted!r} is not a valid command line: {error}", "CC", "set CC to gcc or clang") from error
    for command in candidates:
        path = shutil.which(command[0])
        if path:
            return Compiler((os.path.abspath(path), *command[1:]))
    tried = ", ".join(command[0] for command in candidates)
    raise BuildError(
        f"no C compiler found (tried {tried})",
        "CC" if wanted and not name else "native",
        "install gcc or clang (Debian, Ubuntu: apt install gcc), " * IS_LINUX
        + f"{install_extra('cc')}, set CC, or run with --on sim --engine numpy",
    )


def _usual() -> list[tuple[str, ...]]:
    installed: list[tuple[str, ...]] = [("gcc",)] if IS_WINDOWS else [("cc",), ("gcc",), ("clang",)]
    zig = find_zig()
    if zig is None:
        return installed
    return [*installed, zig.command] if IS_LINUX else [zig.command, *installed]


def find_zig() -> Compiler | None:
    """Return the compiler of the extra `cc`, if that is installed."""
    package = importlib.util.find_spec("ziglang")
    if package is None or package.origin is None:
        return None
    program = os.path.join(os.path.dirname(package.origin), f"zig{EXE}")
    return Compiler((program, "cc", "-fno-sanitize=undefined"))  # Zig enables that sanitizer at -O0.


def available() -> bool:
    """Tell whether a C compiler is installed."""
    try:
        find_compiler()
    except BuildError:
        return False
    return True


def _resolved(flags: tuple[str, ...], native: tuple[str, ...]) -> tuple[str, ...]:
    words = {NATIVE: native, NATIVE_NARROW: native[:1]}
    return tuple(word for flag in flags for word in words.get(flag, (flag,)))


@cache
def _native_flag(compiler: Compiler) -> tuple[str, ...]:
    if IS_WINDOWS and compiler.is_gcc():  # it does not align the stack for AVX there (gcc's bug 54412)
        return ()
    return next((flags for flags in _NATIVE_FLAGS if _probe(compiler, flags)[0] is not None), ())


@cache
def _probe(compiler: Compiler, flags: tuple[str, ...]) -> tuple[str | None, str]:
    """Return the predefined macros, which hold the compiler's version and the processor's abilities.

    Where there are none: None, and what is wrong with the compiler or the flags.
    """
    command = [*compiler.command, *flags, "-w", "-dM", "-E", "-x", "c", "-"]
    try:
        done = subprocess.run(
            command, input="", capture_output=True, text=True, errors="replace", timeout=_PROBE_TIMEOUT_S
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        return None, f"does not run: {error}"
    if done.returncode < 0:
        return None, describe_ending(done.returncode)
    return (done.stdout, "") if done.returncode == 0 else (None, f"refuses the flags {quoted(*flags)}")
