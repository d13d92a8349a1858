"""Do `gossamer board list --check`, and run the programs of `board selftest` and `board bench` on a board."""

from __future__ import annotations

import contextlib
import platform
import sys
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from gossamer import __version__
from gossamer.cli.judge import aside, print_object
from gossamer.errors import RunError, need_linux
from gossamer.hil.bench import Port
from gossamer.hil.check import Findings
from gossamer.runs.progress import print_board
from gossamer.spec.constants import SPEC_VERSION, WIRE_VERSION
from gossamer.system import IS_WINDOWS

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


def run_program(bench: UsbBench, port: Port, program: Path, end: bytes, timeout_s: float) -> tuple[bytes, bool]:
    """Flash a program, and restore the flash. Raises RunError.

    Returns what the program prints up to `end`, and whether the flash was restored. If not, a FAULT has been printed.
    """
    from gossamer.hil.backups import BACKING_UP, borrowed, sectors_of
    from gossamer.hil.stream import GREETING

    is_restored = True

    def on_fault(port: Port, step: str, error: RunError) -> None:
        nonlocal is_restored
        if step == BACKING_UP:
            raise error
        is_restored = False
        print(f"FAULT: {error}")

    contents = program.read_bytes()
    bench.take(port)
    with borrowed([port], [sectors_of(0, len(contents))], print_board, on_fault) as (board,):
        board.write([(0, contents)])
        with contextlib.closing(bench.open(port, reset=True)) as stream:  # It answers on the line that prompts.
            said = stream.gather(timeout_s, lambda said: end in said, prompt=GREETING)
    return said, is_restored


def check_boards(paths: Sequence[str], *, as_json: bool) -> bool:
    """Check the boards that are named, or else all that are free; print the findings, and tell whether all is well."""
    from gossamer.hil.backups import RESTORING
    from gossamer.hil.cables import CableLog, logging_cables
    from gossamer.hil.check import _check_boards
    from gossamer.hil.choosing import free_boards
    from gossamer.hil.usb import UsbBench

    if IS_WINDOWS:  # which cannot wait for a port
        need_linux("testing a board", RunError)
    warnings: dict[str, list[str]] = defaultdict(list)
    cables = CableLog(lambda port, text: warnings[port.id].append(text), recalls=False)  # A cable may be new.
    with contextlib.closing(UsbBench(paths)) as bench, logging_cables(cables):
        ports, faults = free_boards(bench, partial(print, file=sys.stderr, flush=True))
        by_port = dict(zip(ports, _check_boards(bench, ports, print_board), strict=True))
    for port, error in faults.items():
        by_port.setdefault(port, Findings()).add_fault("bootloader", error)
    for port, findings in by_port.items():
        findings.warnings += warnings[port.id]
    found = {port.path: findings for port, findings in by_port.items()}
    if unrestored := [path for path, findings in found.items() if RESTORING in dict(findings.lines)]:
        ending = f"The flash of {', '.join(unrestored)} has NOT been restored. "
    else:
        ending = "Each board's flash was restored. " if ports else ""
    ending += "Please submit this report with the name that is printed on the board (docs/hardware/boards.md)."
    return _report(found, ending, is_emulated=False, as_json=as_json)


def check_emulated(*, as_json: bool) -> bool:
    """Do the same with the chip of Espressif's esp-emu."""
    from gossamer.twin_emu.checks.board_check import check_chip

    need_linux("the emulator")
    found = check_chip(lambda text: print(f"emulated chip: {text}", file=sys.stderr, flush=True))
    ending = "Speeds are those of the emulator, and say nothing about a real board."
    return _report({"esp-emu": found}, ending, is_emulated=True, as_json=as_json)


def _report(boards: Mapping[str, Findings], ending: str, *, is_emulated: bool, as_json: bool) -> bool:
    versions = f"gossamer {__version__}, spec {SPEC_VERSION}, wire {WIRE_VERSION}; {platform.platform()}"
    with aside(as_json):
        print(f"\nreport of {datetime.now(UTC):%Y-%m-%d}: {versions}")
        for path, found in boards.items():
            if len(boards) > 1 or (found.faults and not is_emulated):
                print(f"\n{path}")
            for what, words in [*found.lines, *(("warning", text) for text in found.warnings)]:
                print(f"{what:<22} {words}")
        print(ending)
    passed = not any(found.faults for found in boards.values())
    if as_json:
        rows = [
            {"port": path, "faults": it.faults, "findings": dict(it.lines), "warnings": it.warnings}
            for path, it in boards.items()
        ]
        print_object({"gossamer": __version__, "emulated": is_emulated, "passed": passed, "boards": rows})
    return passed
