"""Model a training step of the gesture sketch's network on each chip, for the table in docs/start/arduino.md.

Run: python scripts/install_riscv.py && PYTHONPATH=. python benchmarks/chips.py

The step has 12 random samples. The ESP32-S3's cycle model also stands in for the classic ESP32, with the kernels that
the library has for that chip. For the C3, qemu-user counts instructions with libgcc's software floats, and each takes
one cycle. Nothing waits for flash. The C6 has other float routines in its ROM, which are not counted here.
"""

from __future__ import annotations

import subprocess
import tempfile
from pathlib import Path

import numpy as np
from other_processors import count_instructions

from gossamer.cli._check import prepare
from gossamer.job import Job
from gossamer.native import FIRMWARE, core_sources
from gossamer.twin_emu.cycles import training
from tests.arduino import riscv

EXPERIMENT = """\
experiment = { name = "chips", seed = 1, nodes = 2, rounds = 1 }
data = { file = "rows.npz", partition = "iid", test_fraction = 0.13 }
model = { layers = [219, 23, 3] }
train = { batch = 12, local_steps = 1, lr = 0.05 }
policy = { name = "dpsgd" }
topology = { kind = "ring" }
"""
BOARD = """\
#include <unistd.h>
float gs_memory_begin[1 << 16];
void gs_board_init(void) {}
void gs_board_put(unsigned char byte) { write(STDOUT_FILENO, &byte, 1); }
"""


def count_on_riscv(job: Job, folder: Path, expected: bytes) -> int:
    """Return the instructions that one step adds to the cycle model's program; exit if it ends with other bits."""
    includes = {folder, FIRMWARE / "port/bare", *(path.parent for path in (FIRMWARE / "node").rglob("*.h"))}
    flags = ["-O2", "-ffp-contract=off", "-fno-math-errno", *(f"-I{path}" for path in includes)]
    (folder / "board.c").write_text(BOARD)
    (folder / "training_job.h").write_text(
        f"_Alignas(16) const uint8_t image[] = {{{', '.join(map(str, job.image))}}};"
    )
    riscv.gcc(folder, "-c", *flags, "board.c", *core_sources())
    flags += [f"-DPARAMETERS={job.experiment.network.parameters}", "-DIN_PSRAM=0", "-DPRIVATE_LISTS=0"]
    flags.append("-Wl,--defsym=gs_memory_end=gs_memory_begin+256K")
    sources = [Path(training.__file__).with_suffix(".c"), *folder.glob("*.o")]
    programs = [riscv.link(folder / f"steps{steps}", *flags, f"-DROUNDS={steps}", *sources) for steps in (0, 1)]
    if not subprocess.check_output([riscv.EMULATOR, programs[1]]).endswith(expected):
        raise SystemExit("RISC-V ends with other weights than the ESP32-S3")
    without, with_step = (count_instructions(riscv.EMULATOR, program, Path("/dev/null")) for program in programs)
    return with_step - without


def main() -> None:
    """Print each chip's cycles and milliseconds."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        rows = np.random.default_rng(0).normal(128, 32, (100, 219)).clip(0, 255).astype(np.uint8)
        np.savez(folder / "rows.npz", x=rows, y=np.arange(100) % 3)
        (folder / "chips.toml").write_text(EXPERIMENT)
        job = prepare(folder / "chips.toml", [], quiet=True)
        tuned = training.time_training(job, rounds=1)
        for chip, cycles, clock_mhz in (
            ("ESP32-S3", tuned.train, 240),
            ("ESP32", training.time_training(job, flags=(), rounds=1).train, 240),
            ("ESP32-C3", count_on_riscv(job, folder, tuned.result), 160),
        ):
            print(f"{chip:<10}{cycles:>12,} cycles{cycles / clock_mhz / 1000:>8.1f} ms at {clock_mhz} MHz")


if __name__ == "__main__":
    main()
