"""Choose how tests compile C: with and without sanitizers, or quickly where no other test can share the objects."""

from pathlib import Path

import pytest

from gossamer.native import FIRMWARE, BuildError, find_compiler
from gossamer.util.cache import make_cache_folder
from gossamer.util.files import whole_file

BUILDS = [pytest.param(False, id="plain"), pytest.param(True, id="sanitized", marks=pytest.mark.long)]
# It gives the test and its fixtures the argument `sanitize`. Sanitizers take long to compile, and zig has none.
both_builds = pytest.mark.parametrize("sanitize", BUILDS)


def kernel_sources() -> list[Path]:
    """List the C files of all kernels of generated models."""
    return [path for folder in ("q8", "f32", "signal") for path in sorted((FIRMWARE / folder).glob("*.c"))]


def unoptimizing_compiler() -> Path:
    """Return a value for CC that overrides a build's optimization, which changes no result.

    Its path is part of the names of cached objects, so it is the same for all tests.
    """
    path = make_cache_folder(BuildError) / "unoptimizing-cc"
    with whole_file(path) as partial:
        partial.write_text(f'#!/bin/sh\nexec {find_compiler()} "$@" -O0 -DGS_NO_UNROLLING\n')
        partial.chmod(0o755)
    return path
