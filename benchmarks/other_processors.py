"""Run the portable C of int8 models on RISC-V and Cortex-M, compare it with tflite-micro, and count its instructions.

Run: python benchmarks/other_processors.py MODEL.tflite ...

It needs Debian's gcc-riscv64-unknown-elf, gcc-arm-none-eabi and qemu-user. Each model must have one input and one
output. Instructions are not cycles, because nothing here waits for memory. docs/results/speed.md has the results.
"""

from __future__ import annotations

import argparse
import re
import subprocess
import tempfile
from collections import Counter
from pathlib import Path

import gossamer as gs
from gossamer.codegen.export import compile_file
from gossamer.codegen.inspection import oracle
from gossamer.codegen.inspection.check import random_inputs
from gossamer.codegen.program import Settings
from gossamer.native import FIRMWARE

# The compiler and the emulator of each processor.
PROCESSORS = {
    "RV32IMC": (
        "riscv64-unknown-elf-gcc -march=rv32imc -mabi=ilp32 -Wl,--no-relax,--no-warn-rwx-segments",
        "qemu-riscv32",
    ),
    "Cortex-M0+": ("arm-none-eabi-gcc -mcpu=cortex-m0plus -mthumb", "qemu-arm"),
    "Cortex-M4": ("arm-none-eabi-gcc -mcpu=cortex-m4 -mthumb", "qemu-arm"),
}
FLAGS = (
    "-std=gnu11",
    "-O2",
    "-ffp-contract=off",
    "-nostdlib",
    "-ffreestanding",
    "-fbuiltin",
    "-static",
    f"-I{FIRMWARE / 'toolchain/include'}",
)
MAIN = Path(__file__).with_name("other_processors_main.c")


def count_instructions(emulator: str, program: Path, given: Path) -> int:
    """Multiply the length of each block that QEMU translates by the number of times that it runs."""

    def logging(items: str) -> subprocess.Popen[bytes]:
        with given.open("rb") as stdin:
            command = [emulator, "-d", items, str(program)]
            return subprocess.Popen(command, stdin=stdin, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)

    blocks = (
        re.findall(rb"^0x(\w+):", text, re.MULTILINE) for text in logging("in_asm").communicate()[1].split(b"IN:")
    )
    lengths = {int(addresses[0], 16): len(addresses) for addresses in blocks if addresses}
    with logging("exec,nochain") as process:
        runs = Counter(process.stderr)
    return sum(lengths[int(line.split(b"/")[1], 16)] * count for line, count in runs.items())


def measure(model: Path, folder: Path) -> list[int]:
    """Return the instructions of one invocation on each processor; exit if an output differs from tflite-micro's."""
    gs.export(model, out=folder, name="model", with_core=True)
    inputs = random_inputs(compile_file(model, Settings()).graph, 1)
    expected = oracle.run(model.read_bytes(), inputs).outputs[0][0].tobytes()
    given = folder / "input"
    given.write_bytes(inputs[0][0].tobytes())
    program = folder / "program"
    counts = []
    for name, (compiler, emulator) in PROCESSORS.items():
        sources = [MAIN, *sorted(folder.glob("*.c"))]
        subprocess.run([*compiler.split(), *FLAGS, f"-I{folder}", *sources, "-lgcc", "-o", program], check=True)
        with given.open("rb") as stdin:
            found = subprocess.run([emulator, program], stdin=stdin, capture_output=True, check=True).stdout
        if found != expected:
            raise SystemExit(f"{model}: the output on {name} differs from tflite-micro's")
        counts.append(count_instructions(emulator, program, given))
    return counts


def main() -> None:
    """Print a row for each model."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("models", nargs="+", type=Path, metavar="MODEL")
    models = parser.parse_args().models
    print(f"{'instructions':<24}" + "".join(f"{name:>14}" for name in PROCESSORS))
    for model in models:
        with tempfile.TemporaryDirectory() as folder:
            print(f"{model.stem:<24}" + "".join(f"{count:>14,}" for count in measure(model, Path(folder))), flush=True)


if __name__ == "__main__":
    main()
