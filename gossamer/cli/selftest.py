"""Do `gossamer board selftest`: find out whether a chip computes as SPEC.md says."""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Final

from gossamer.cli.check_board import board_at, run_program
from gossamer.errors import RunError, need_linux
from gossamer.toolchain import esp32s3
from gossamer.util.selftest import GROUPS, Verdict, judge

_LISTEN_S: Final = 60.0


def examine(path: str | None, clock_mhz: int, machine: str = "kc705") -> bool:
    """Print how the board at a port does, or without one an emulated machine; return whether all is well."""
    is_restored = True
    if path is not None:
        where = path
        verdict, is_restored = _board(path, clock_mhz)
    else:
        where, verdict = "emulated chip" if machine == "esp32s3" else "emulated processor", _emulated(machine)
    for line in verdict.lines():
        print(f"{where}: {line}")
    if verdict.passed:
        print(f"{where}: {len(GROUPS)} groups of arithmetic match SPEC.md")
    return verdict.passed and is_restored


def _emulated(machine: str) -> Verdict:
    from gossamer.twin_emu.checks.selftest import on_esp_emu, on_qemu

    need_linux("the emulator")
    return judge(on_esp_emu() if machine == "esp32s3" else on_qemu())


def _board(path: str, clock_mhz: int) -> tuple[Verdict, bool]:
    """Run the self-test on a board; also return whether its flash was restored. Raises RunError."""
    from gossamer.hil.diagnosis import readable

    with board_at(path) as (bench, port), tempfile.TemporaryDirectory(prefix="gossamer-") as made:
        program = esp32s3.write_program(esp32s3.build_selftest(clock_mhz), Path(made))
        said, is_restored = run_program(bench, port, program, b"selftest ends", _LISTEN_S)
    text = said.decode("latin-1")
    if "selftest" not in text:
        what = f"its self-test printed nothing within {_LISTEN_S:g} s; seen: {readable(text) or 'nothing'}"
        raise RunError(what, str(port), "press RESET and try again, or use another cable or port of the board")
    return judge(text), is_restored
