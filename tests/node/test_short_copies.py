"""Count the short calls of memcpy and memset in the code that computes on the chip.

Other builds turn them into a load and a store, but ESP-IDF and Arduino call the library. In an inner loop, use an
assignment, an initializer or a union. tests/emu/test_idf_flags.py counts the cycles, which needs the toolchain.
"""

from __future__ import annotations

import re
import subprocess
from collections import Counter
from pathlib import Path

import pytest

from gossamer.native import FIRMWARE, find_compiler
from gossamer.native.flags import NODE_FOLDERS

FOLDERS = (
    *(f"node/{name}" for name in ("base", "exchange", "methods", "nn", "rules", "wire")),
    *("fleet/sensing", "f32", "q8", "signal"),
)
AS_ON_THE_CHIP = ("-DGS_LANES=1", "-DGS_Q8_LANES=1", "-DGS_TUNED=1")
# None of these runs for each weight, sample or pixel.
OUTSIDE_INNER_LOOPS = {
    "gs_chacha.c": 2,  # per stream
    "gs_f32_detect.c": 1,  # per box that is kept
    "gs_frugal.c": 1,  # per frame
    "gs_q8_move.c": 1,  # never reached on Xtensa
    "gs_rng.c": 1,  # per stream
    "gs_rules.c": 1,  # per metric
    "gs_sparse_perceptron.c": 2,  # per batch
    "gs_wire.c": 1,  # per frame
}


@pytest.mark.long
def test_inner_loops_have_no_short_calls_of_the_library(tmp_path: Path) -> None:
    sources = [path for folder in FOLDERS for path in sorted((FIRMWARE / folder).rglob("*.c"))]
    sources.append(tmp_path / "rules.c")
    sources[-1].write_text('#include "gs_rules_arrays.h"\n')
    folders = (*NODE_FOLDERS, *(FIRMWARE / name for name in ("toolchain/include", "fleet/include", "f32", "q8")))
    flags = ["-std=c11", "-fsyntax-only", "-ffreestanding", *AS_ON_THE_CHIP, *(f"-I{folder}" for folder in folders)]
    command = [*find_compiler().command, *flags, "-include", Path(__file__).with_name("short_copies.h")]
    output = "".join(  # Given several files, zig stops at the first one with an error.
        subprocess.run([*command, source], cwd=tmp_path, capture_output=True, text=True).stderr for source in sources
    )
    assert "fatal error" not in output
    calls = set(re.findall(r"short copy at <.*?(\w+\.[ch]):(\d+)>", output))
    assert Counter(file for file, _ in calls) == OUTSIDE_INNER_LOOPS, str(sorted(calls))
