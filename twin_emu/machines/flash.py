"""Say where the parts of an emulated node's flash are, and keep copies of them that are whole or not there."""

from __future__ import annotations

import contextlib
import shutil
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from gossamer.toolchain import Image
from gossamer.twin_emu.machines.monitor import TIMEOUT_S, Monitor
from gossamer.util.files import whole_file

SLOTS: Final = 2  # of checkpoints
_USUAL_BYTES: Final = 1 << 16  # of a slot; a longer one is read a second time


def address(firmware: Image, symbol: str) -> int:
    """Return where a part of the flash begins."""
    return firmware.symbols[symbol][0]


def slot_bytes(firmware: Image) -> int:
    """Return how long a checkpoint's part is: each slot takes half of what there is for them."""
    return (address(firmware, "gs_checkpoints_end") - address(firmware, "gs_checkpoints")) // SLOTS


def slot_address(firmware: Image, number: int) -> int:
    """Return where a checkpoint begins."""
    return address(firmware, "gs_checkpoints") + number * slot_bytes(firmware)


def is_saved_slot(path: Path, firmware: Image) -> bool:
    """Tell whether a file is as long as `save_slots` makes one with its first four bytes. Raises OSError."""
    with path.open("rb") as file:
        return path.stat().st_size == min(4 + int.from_bytes(file.read(4), "little"), slot_bytes(firmware))


def save_slots(monitor: Monitor, firmware: Image, paths: Sequence[Path], timeout_s: float = TIMEOUT_S) -> None:
    """Write the checkpoints of a running emulator to files, each as long as it is. Raises OSError, RunError."""
    for number, path in enumerate(paths):
        with whole_file(path) as partial:
            size_bytes = _USUAL_BYTES
            while True:  # a slot is a length, then so many bytes
                monitor.save_memory(slot_address(firmware, number), size_bytes, partial, timeout_s)
                with partial.open("r+b") as file:
                    used_bytes = min(4 + int.from_bytes(file.read(4), "little"), slot_bytes(firmware))
                    if used_bytes <= size_bytes:
                        file.truncate(used_bytes)
                        break
                size_bytes = used_bytes


@contextlib.contextmanager
def replacing(folder: Path) -> Iterator[Path]:
    """Yield an empty folder to fill, which then stands instead of `folder`; if that fails, the old one stays."""
    partial = folder.with_name("partial")
    shutil.rmtree(partial, ignore_errors=True)
    partial.mkdir()
    yield partial
    shutil.rmtree(folder, ignore_errors=True)
    partial.rename(folder)
