"""The algorithms of tuned training (gs_tuned.h), in plain C on this machine, keep every bit."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from gossamer.native import CHECKED, FIRMWARE, executable
from tests.node.tuned import TUNED, Cases


@pytest.mark.long
def test_tuned_training_equals_the_portable_code(tmp_path: Path) -> None:
    cases = Cases(tmp_path)
    assert not cases.differing(cases.run_here("-O0", *TUNED))


@pytest.mark.long
@pytest.mark.slow
def test_skipping_zeros_keeps_every_bit(tmp_path: Path) -> None:
    cases = Cases(tmp_path)
    assert not cases.differing(cases.run_here(*CHECKED, *TUNED))


@pytest.mark.long
def test_division_and_square_root_are_correctly_rounded() -> None:
    sources = [Path(__file__).with_name("short_math.c"), FIRMWARE / "node/base/gs_math.c"]
    program = executable("short-math", sources, ("-O2", "-fno-math-errno", *TUNED))
    assert subprocess.run([program], capture_output=True, check=True).stdout == b"0\n"
