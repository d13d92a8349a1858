"""Build the firmware's C for this machine and call it from Python.

A build is kept in `$XDG_CACHE_HOME/gossamer` under a hash of everything that decides its bytes, so it happens once a
machine and never goes stale.
"""

from gossamer.native._build import (
    core_sources,
    declarations,
    executable,
    followed_by,
    shared_library,
    shared_object,
    shared_path,
)
from gossamer.native._compiler import NATIVE, BuildError, Compiler, available, find_compiler
from gossamer.native.flags import CHECKED, DIGESTS, FAST, FIRMWARE
from gossamer.native.inputs import Inputs
from gossamer.native.rules import generated_file, rules_file, rules_sources, rules_text

__all__ = [
    "CHECKED",
    "DIGESTS",
    "FAST",
    "FIRMWARE",
    "NATIVE",
    "BuildError",
    "Compiler",
    "Inputs",
    "available",
    "core_sources",
    "declarations",
    "executable",
    "find_compiler",
    "followed_by",
    "generated_file",
    "rules_file",
    "rules_sources",
    "rules_text",
    "shared_library",
    "shared_object",
    "shared_path",
]
