"""Print what limits of RAM cost a model on the ESP32-S3, in modelled cycles.

Run: python benchmarks/camera_ram.py MODEL.tflite 64k 36k

Every output is compared with tflite-micro. docs/models/camera.md has the results.

They are for `fomo_mask_int8.tflite` of Seeed-Studio/sscma-example-vision-ai, with QIO flash and a 32 KiB cache.
"""

from __future__ import annotations

import argparse
from dataclasses import replace
from pathlib import Path

from cycles import SETTINGS, checked

from gossamer.codegen.export import compile_file
from gossamer.exporting.common import number_of_bytes
from gossamer.twin_emu.cycles import DEFAULT


def main() -> None:
    """Print a row without a limit, and one for each limit."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("model", type=Path)
    parser.add_argument("limits", nargs="+", metavar="LIMIT")
    given = parser.parse_args()
    print("".join(f"{word:>13}" for word in ("limit", "arena", "with input", "row by row", "cycles", "more")))
    fastest = 0
    for limit in (None, *given.limits):
        program = compile_file(given.model, replace(SETTINGS, ram_limit_bytes=number_of_bytes(limit, "LIMIT")))
        assert program.ends is not None
        cycles = checked(program, given.model.read_bytes(), DEFAULT).counts.cycles
        fastest = fastest or cycles
        grouped = sum(len(loop.calls) for loop in program.layout.loops)
        counts = "".join(f"{n:>13,}" for n in (program.arena.peak_bytes, program.ends.size_bytes, grouped, cycles))
        print(f"{limit or 'none':>13}{counts}{cycles / fastest - 1:>13.1%}", flush=True)


if __name__ == "__main__":
    main()
