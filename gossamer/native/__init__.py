"""Build the firmware's C for this machine and call it from Python.

A build is kept in `$XDG_CACHE_HOME/gossamer` under a hash of everything that decides its bytes, so it happens once a
machine and never goes stale.
"""

from typing import TYPE_CHECKING

from gossamer._lazy import share_lazily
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
from gossamer.native._flags import CHECKED, DIGESTS, FAST, FIRMWARE
from gossamer.native._inputs import Inputs
from gossamer.native._rules import generated_file, rules_file, rules_sources, rules_text

if TYPE_CHECKING:  # shared with Gossamer's other packages; not supported API
    from gossamer.native._build import fleet_sources, without_unused_options
    from gossamer.native._compiler import find_zig
    from gossamer.native._flags import LINE_TABLES, NODE_FOLDERS, PORTABLE, SIZES_ONLY
    from gossamer.native._plan import memory_plan
    from gossamer.native._rules import added_sources, defines_for, room_defines

share_lazily(globals())

__all__ = [
    "CHECKED",
    "DIGESTS",
    "FAST",
    "FIRMWARE",
    "NATIVE",
    "BuildError",
    "Compiler",
    "available",
    "core_sources",
    "declarations",
    "executable",
    "find_compiler",
    "followed_by",
    "rules_file",
    "rules_sources",
    "rules_text",
    "shared_library",
    "shared_object",
    "shared_path",
]
