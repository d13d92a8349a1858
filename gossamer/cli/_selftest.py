"""Do `gossamer board selftest`: find out whether a chip computes as SPEC.md says."""

from __future__ import annotations

import contextlib
import tempfile
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.runs.progress import print_board
from gossamer.selftest import GROUPS, Verdict, judge
from gossamer.toolchain import esp32s3

_LISTEN_S: Final = 60.0


def examine(path: str | None, clock_mhz: int, machine: str = "kc705") -> bool:
    """Print how the board at a port does, or without one an emulated machine; return whether all is well."""
    if path is not None:
        where, verdict = path, _board(path, clock_mhz)
    else:
        where, verdict = "emulated chip" if machine == "esp32s3" else "emulated processor", _emulated(machine)
    for line in verdict.lines():
        print(f"{where}: {line}")
    if verdict.passed:
        print(f"{where}: {len(GROUPS)} groups of arithmetic match SPEC.md")
    return verdict.passed


def _emulated(machine: str) -> Verdict:
    from gossamer.twin_emu._checks.selftest import on_esp_emu, on_qemu

    return judge(on_esp_emu() if machine == "esp32s3" else on_qemu())


def _board(path: str, clock_mhz: int) -> Verdict:
    """Flash the self-test to a board and listen; the board has no node then. Raises RunError."""
    from gossamer.hil.diagnosis import readable
    from gossamer.hil.flash import FLASH_BAUD, flash_board
    from gossamer.hil.usb import UsbBench

    bench = UsbBench([path])
    with contextlib.closing(bench), tempfile.TemporaryDirectory(prefix="gossamer-") as made:
        port = next(iter(bench.ports()), None)
        if port is None:
            raise RunError("does not exist", path, "list the boards with: gossamer board list")
        loaded = esp32s3.write_program(esp32s3.build_selftest(clock_mhz), Path(made))
        flash_board(port, [(0, str(loaded))], FLASH_BAUD, True, print_board)
        with contextlib.closing(bench.open(port, reset=True)) as stream:
            # The line that it is spoken to on is the one it speaks on.
            said = stream.gather(_LISTEN_S, lambda said: b"selftest ends" in said, prompt=b"\n")
    text = said.decode("latin-1")
    if "selftest" not in text:
        what = f"its self-test printed nothing within {_LISTEN_S:g} s; seen: {readable(text) or 'nothing'}"
        raise RunError(what, str(port), "press RESET and try again, or use another cable or port of the board")
    return judge(text)
