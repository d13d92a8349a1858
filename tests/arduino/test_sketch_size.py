"""The starter for Arduino fits the default partition of a C3, the only chip for which a real sketch has been linked.

CI has no Arduino core. So a program's size is that of the library and the sketch, compiled here, plus the core's share.
"""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.starters import STARTS, begin
from tests.arduino import riscv

pytestmark = [pytest.mark.long, riscv.needs_tools]

PARTITION_BYTES = 1_310_720
OWNER_BYTES = 30_000
# The real program of 0.23.0, linked with the Arduino core 3.3.0 and gcc 13.3, less `linked_bytes` of its library.
CORE_BYTES = 1_152_192 - 267_164


def linked_bytes(library: Path, folder: Path) -> int:
    """Return the flash that the sketch Learn takes with what it uses of a library."""
    sources = library / "src/gossamer"
    flags = riscv.library_flags(library, folder)
    riscv.gcc(folder, *flags, "-std=gnu17", *sources.glob("*.[cS]"))
    riscv.gcc(folder, *flags, *riscv.cpp_flags(), *sources.glob("*.cpp"), library / "examples/Learn/Learn.ino")
    roots = "-Wl,--entry=_Z5setupv,--require-defined=_Z4loopv"  # These are the sketch's setup() and loop().
    linking = "-nostdlib", "-Wl,--gc-sections,--unresolved-symbols=ignore-all,--defsym=__dso_handle=0", roots
    riscv.gcc(folder, *sorted(folder.glob("*.o")), *linking, "-lgcc", "-o", "sketch")
    sizes = subprocess.check_output(["size", folder / "sketch"], text=True)
    return sum(map(int, re.findall(r"\d+", sizes.splitlines()[1])[:2]))  # The first two are text and data.


def test_the_starter_leaves_room_for_the_owner(tmp_path: Path) -> None:
    begin(tmp_path / "mine", "arduino")
    file, library = tmp_path / "mine" / STARTS["arduino"].file, tmp_path / "library"
    assert main(["fleet", "build", str(file), "--package=arduino", f"--out={library}"]) == 0
    size_bytes = linked_bytes(library, tmp_path)
    assert size_bytes > 100_000, "the linker has dropped the learner"
    assert PARTITION_BYTES - CORE_BYTES - size_bytes >= OWNER_BYTES
