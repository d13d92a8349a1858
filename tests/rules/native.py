"""Compile many generated programs at once and call them as a node would."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Sequence
from pathlib import Path

import cffi
import numpy as np

from gossamer.native import FIRMWARE, find_compiler
from gossamer.rules import Program, c_source

HERE = Path(__file__).parent
WARNINGS = "-Wall -Wextra -Wconversion -Wshadow -Wpedantic -Werror".split()  # as the firmware's
_CDEF = (HERE / "bench.h").read_text("utf-8").partition("programs[];")[2]  # its functions


class Native:
    """Programs in one library."""

    def __init__(self, programs: Sequence[Program], folder: Path, flags: Sequence[str], compiler: str | None = None):
        rules, files = FIRMWARE / "node/rules", bench_sources(programs, folder)
        command = [*find_compiler(compiler).command, "-std=c11", "-ffp-contract=off", *WARNINGS, *flags]
        command += ["-shared", "-fPIC", f"-I{rules}", f"-I{HERE}", *map(str, files), "-o", str(folder / "programs.so")]
        done = subprocess.run(command, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr[:3000]
        self.ffi = cffi.FFI()
        self.ffi.cdef(_CDEF)
        self.lib = self.ffi.dlopen(str(folder / "programs.so"))
        self._alive: list[object] = []

    def open(self, number, options, facts, seed, w, start):
        """Start a program anew; returns the bytes that it keeps."""
        arrays = [
            np.array(options or [0], np.uint32),
            np.array(facts, np.uint32),
            np.array([seed, 0], np.uint32),
            w,
            start,
        ]
        self._alive = arrays
        kinds = ["uint32_t[]"] * 3 + ["float[]"] * 2
        self._bytes = self.lib.bench_open(
            number, *(self.ffi.from_buffer(kind, array) for kind, array in zip(kinds, arrays, strict=True))
        )
        return self._bytes

    def kept(self) -> bytes:
        return bytes(self.ffi.buffer(self.lib.bench_kept(), self._bytes))

    def fault(self) -> tuple[int, str] | None:
        number = self.ffi.new("uint32_t *")
        where = self.lib.bench_fault(number)
        return (number[0], self.ffi.string(where).decode()) if where != self.ffi.NULL else None


def bench_sources(programs: Sequence[Program], folder: Path) -> list[Path]:
    """Write programs into one file; return it and what it needs."""
    texts = ['#include "bench.h"', *(_renamed(c_source(p, None), i) for i, p in enumerate(programs))]
    names = ", ".join(f"&rules{i}" for i in range(len(programs)))
    source = folder / "programs.c"
    source.write_text("\n".join([*texts, f"const gs_rules_t *const programs[] = {{{names}}};", ""]), "utf-8")
    base = FIRMWARE / "node/base"
    return [source, HERE / "bench.c", base / "gs_math.c", base / "gs_rng.c"]


def _renamed(text: str, number: int) -> str:
    """Give a program names of its own, so that many fit into one file."""
    text = re.sub(r"\b(gs_)?policy_", rf"\1p{number}_", text)
    text = re.sub(r"\bPOLICY_", f"P{number}_", text)
    text = re.sub(r"_policy\b", f"_p{number}", text)
    text = re.sub(r"_of_policy_t\b", f"_of_p{number}_t", text)
    return text.replace(
        "const gs_rules_t gs_rules =", f"const gs_rules_t rules{number};\nconst gs_rules_t rules{number} ="
    )
