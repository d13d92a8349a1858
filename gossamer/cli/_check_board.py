"""Do `gossamer board list --check`, and run the programs of `board selftest` and `board bench` on a board."""

from __future__ import annotations

import contextlib
import platform
import sys
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

from gossamer import __version__
from gossamer._system import IS_WINDOWS
from gossamer.errors import RunError, need_linux
from gossamer.hil.bench import Port
from gossamer.hil.check import Findings
from gossamer.hil.check import check_board as check
from gossamer.runs.progress import print_board
from gossamer.spec.constants import SPEC_VERSION, WIRE_VERSION

if TYPE_CHECKING:  # it needs pyserial, which is an extra
    from gossamer.hil.usb import UsbBench


@contextlib.contextmanager
def board_at(path: str) -> Iterator[tuple[UsbBench, Port]]:
    """Yield the board at a serial port. Raises RunError if there is none."""
    from gossamer.hil.usb import UsbBench

    if IS_WINDOWS:  # which cannot wait for a port
        need_linux("testing a board", RunError)
    with contextlib.closing(UsbBench([path])) as bench:
        if (port := next(iter(bench.ports()), None)) is None:
            raise RunError("does not exist", path, "list the boards with: gossamer board list")
        yield bench, port


def run_program(bench: UsbBench, port: Port, program: Path, end: bytes, timeout_s: float) -> bytes:
    """Flash a program, return what it prints up to `end`, and restore the flash. Raises RunError."""
    from gossamer.hil._backups import borrowed, sectors_of

    contents = program.read_bytes()
    bench.take(port)
    with borrowed([port], [sectors_of(0, len(contents))], print_board) as (board,):
        board.write([(0, contents)])
        with contextlib.closing(bench.open(port, reset=True)) as stream:  # It answers on the line that prompts.
            return stream.gather(timeout_s, lambda said: end in said, prompt=b"\n")


def check_board(paths: Sequence[str]) -> bool:
    """Measure the one board that is there, or the one named, and print what was found; return whether all is well."""
    from gossamer.hil.usb import UsbBench

    with contextlib.closing(UsbBench(paths)) as bench:
        ports = bench.ports()
        if len(ports) != 1:
            there = ", ".join(map(str, ports)) or "none"
            raise RunError(
                f"only one board can be checked at a time; found: {there}", "--check", "name its port: --port PATH"
            )
        found = check(bench, ports[0], print_board)
    _report(found)
    print(
        "The board's flash was restored. Please submit this report with the name that is printed on the board "
        "(docs/hardware/boards.md)."
    )
    return not found.faults


def check_emulated() -> bool:
    """Do the same with the chip of Espressif's esp-emu."""
    from gossamer.twin_emu import check_chip

    need_linux("the emulator")
    found = check_chip(lambda text: print(f"emulated chip: {text}", file=sys.stderr, flush=True))
    _report(found)
    print("Speeds are those of the emulator, and say nothing about a real board.")
    return not found.faults


def _report(found: Findings) -> None:
    versions = f"gossamer {__version__}, spec {SPEC_VERSION}, wire {WIRE_VERSION}; {platform.platform()}"
    print(f"\nreport of {datetime.now(UTC):%Y-%m-%d}: {versions}")
    for what, words in found.lines:
        print(f"{what:<22} {words}")
