"""What a board notes in flash survives a power cut in every single write and erase; what it keeps there is balanced."""

from __future__ import annotations

import subprocess
from pathlib import Path

from gossamer.native import CHECKED, FAST, FIRMWARE, executable
from tests.builds import both_builds

pytestmark = both_builds

HERE = Path(__file__).parent
FLASH = [FIRMWARE / "fleet/store/gs_log.c", FIRMWARE / "port/bare/gs_flash.c", FIRMWARE / "node/base/gs_crc.c"]
KEEP = [FIRMWARE / "fleet/store/gs_keep.c", FIRMWARE / "node/base/gs_rng.c"]


def run(name: str, *more: Path, sanitize: bool) -> str:
    """Build and run a program of checks; return what it wrote."""
    folders = [f"-I{HERE.parents[1]}", f"-I{FIRMWARE / 'fleet'}"]
    program = executable(name, [HERE / f"{name}.c", *FLASH, *more], (*(CHECKED if sanitize else FAST), *folders))
    done = subprocess.run([program], capture_output=True, text=True, timeout=120)
    assert (done.returncode, done.stderr) == (0, ""), done.stdout + done.stderr
    return done.stdout


def test_no_newest_record_is_lost(sanitize: bool) -> None:
    assert int(run("log_faults", sanitize=sanitize).removeprefix("cuts ")) > 1000


def test_samples_keep_their_class_through_updates_and_power_cuts(sanitize: bool) -> None:
    assert int(run("update", *KEEP, sanitize=sanitize).removeprefix("cuts ")) > 300


def test_samples_are_balanced_and_outlive_a_restart(sanitize: bool) -> None:
    run("keep", *KEEP, sanitize=sanitize)
