"""Run Espressif's assembly routines on the cycle model, beside the cycles that Espressif measured on an ESP32-S3.

Run: python benchmarks/cycle_calibration.py ESP_DSP, a checkout of github.com/espressif/esp-dsp
The measured cycles are those of its docs/en/esp-dsp-benchmarks.rst at commit 3c8ac0f (ESP32S3, O2).
"""

from __future__ import annotations

import re
import sys
import tempfile
from pathlib import Path

from gossamer.twin_emu.cycles import IN_RAM, link, run

# Routine, arguments, measured cycles. `fir` is a fir_f32_t of 256 coefficients with a decimation of 4.
CASES = (
    ("dsps_dotprod_f32_aes3", "x y z 256", 432),
    ("dsps_dotprode_f32_ae32", "x y z 256 1 1", 1307),
    ("dsps_fir_f32_aes3", "fir x y 1024", 443_671),
    ("dsps_fird_f32_aes3", "fir x y 256", 115_499),
    ("dsps_biquad_f32_aes3", "x y 1024 z z+32", 17_552),
    ("dspm_mult_f32_aes3", "x y z 16 16 16", 6280),
    ("dspm_mult_f32_aes3", "x y z 4 4 4", 175),
    ("dspm_mult_3x3x1_f32_ae32", "x y z", 71),
    ("dspm_mult_3x3x3_f32_ae32", "x y z", 200),
    ("dspm_mult_4x4x1_f32_ae32", "x y z", 103),
)
# What Debian's assembler lacks for these files: register windows, and the newer names of two transfers. const.s, which
# clears the sums of the filters, is not modelled; another move of one cycle stands in for it, as values do not matter.
MACROS = """
.macro entry s, bytes
  .byte 0x36, gs_\\s | (\\bytes / 8 & 15) << 4, \\bytes / 128
.endm
.macro retw.n
  .byte 0x1d, 0xf0
.endm
.macro retw
  .byte 0x90, 0, 0
.endm
.macro const.s r, number
  wfr \\r, a1
.endm
gs_define_memory lsip, 8
gs_define_memory ssip, 12
"""
MAIN = """
.data; .balign 16; x: .space 8192; y: .space 8192; z: .space 8192
fir: .word x, z, 256, 0, 4, 0
.text; .literal_position; .global main, gs_board_on_fault
.align 4; gs_board_on_fault: main: call0 timed; call0 timed; j gs_board_stop
.align 4; timed: {arguments}; movi a8, {routine}; .byte 0xe0, 0x08, 0 /* callx8 a8 */; ret
"""


def source(path: Path) -> str:
    """Return a file with the assembly that it includes, and without the headers that select the chip."""

    def included(found: re.Match[str]) -> str:
        return source(next(path.parents[2].rglob(found[1]))) if found[1].endswith(".S") else ""

    text = re.sub(r'#include "(.*)"', included, path.read_text("utf-8", "replace"))
    return re.sub(r"#if \((\w+_enabled) == 1\)", "#if 1", text)


def main() -> None:
    """Print the table."""
    if len(sys.argv) != 2:
        print(__doc__)
        return
    print(f"{'routine':<50}{'measured':>10}{'modelled':>10}{'ratio':>7}")
    for routine, arguments, measured in CASES:
        moves = "; ".join(f"movi a{10 + number}, {word}" for number, word in enumerate(arguments.split()))
        with tempfile.TemporaryDirectory() as name:
            path = Path(name, "main.S")
            text = source(next(Path(sys.argv[1]).rglob(f"{routine}.S")))
            for fallback in set(re.findall(r"\bj\s+(\.\w+_ae32_body)", text, re.IGNORECASE)):  # for unaligned arrays
                text += f"\n{fallback}: ill\n"
            path.write_text(MACROS + MAIN.format(arguments=moves, routine=routine) + text, "utf-8")
            counts = run(link([path], path.with_suffix(".elf")), "timed", IN_RAM).invocations[-1].counts
        call = f"{routine}({', '.join(arguments.split())})"
        print(f"{call:<50}{measured:>10,}{counts.cycles:>10,}{counts.cycles / measured:>7.2f}")


if __name__ == "__main__":
    main()
