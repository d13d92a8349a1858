"""Do `gossamer fleet build`."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from gossamer.experiment import load_fleet
from gossamer.fleet.partitions import build_folder


def build_partitions(
    file: Path,
    overrides: Sequence[str],
    boards: int | None,
    out: Path,
    flash_mb: int | None,
    *,
    replace: bool,
    rescale: bool,
    new_key: bool,
) -> None:
    """Write the partitions of a fleet's boards, and how to flash them; what is not given stays as the folder has it."""
    fleet = load_fleet(file, overrides)
    for line in build_folder(fleet, out, boards, flash_mb, replace=replace, rescale=rescale, new_key=new_key):
        print(line)
