"""Print the instructions that take more than 5 % of a model's cycles, and whether `gossamer board bench` probes them.

Run: python benchmarks/instruction_forms.py [MODEL.tflite ...]   (by default, the zoo's keyword model)

The cycles are modelled with everything in internal RAM. The exit code is 1 if such an instruction has no probe.
"""

from __future__ import annotations

import argparse
import re
import subprocess
import tempfile
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

from gossamer import toolchain
from gossamer.codegen._tools.vector_unit import INSTRUCTIONS
from gossamer.codegen.export import compile_file
from gossamer.codegen.inspection.check import random_inputs
from gossamer.codegen.program import Settings, Target
from gossamer.twin_emu.cycles import IN_RAM, probes, run
from gossamer.twin_emu.cycles.job import build_job

KEYWORDS = Path(__file__).parents[1] / "models" / "zoo" / "keywords_dscnn" / "keywords_dscnn_int8.tflite"
LEAST_SHARE = 0.05
CODE_BEGIN = 0x30000  # as in firmware/port/cycles/link.ld
SLOT_BYTES = 16
# Frequent instructions that Debian's disassembler does not know, by the fields op2, op1 and op0 of the Xtensa ISA.
OPCODE = 0xFF000F
UNKNOWN = {0x0A0000: "add.s", 0x1A0000: "sub.s", 0x2A0000: "mul.s", 0xCA0000: "float.s", 0x230000: "sext"}


def tool(name: str, *words: str | Path) -> str:
    """Run a program of the toolchain, and return what it printed."""
    return subprocess.run([toolchain.find().tool(name), *words], check=True, capture_output=True, text=True).stdout


def names_of(words: Iterable[int], folder: Path) -> dict[int, str]:
    """Name the instructions that begin these 32-bit words; a narrow one counts as its wide form."""
    listed, file = sorted(set(words)), folder / "words.bin"
    # The disassembler skips bytes of 0xff one at a time, so that it finds the beginning of each slot.
    file.write_bytes(b"".join(word.to_bytes(4, "little").ljust(SLOT_BYTES, b"\xff") for word in listed))
    text = tool("objdump", "-D", "-b", "binary", "-m", "xtensa", file)
    core = {int(at, 16): name for at, name in re.findall(r"^ *(\w+):\t\w+ *\t(\S+)", text, re.MULTILINE)}
    found = {}
    for number, word in enumerate(listed):
        name = UNKNOWN.get(word & OPCODE, core[number * SLOT_BYTES].removesuffix(".n"))
        found[word] = next((each.name for each in INSTRUCTIONS if word & each.mask == each.code), name)
    return found


def shares(model: Path) -> dict[str, float]:
    """Return each instruction's share of a model's cycles, the greatest first."""
    program = compile_file(model, Settings(target=Target.ESP32S3))
    with tempfile.TemporaryDirectory(prefix="gossamer-") as name:
        folder = Path(name)
        image = build_job(program, random_inputs(program.graph, 1), folder).image
        (invocation,) = run(image, "model_invoke", IN_RAM, profile=True).invocations
        tool("objcopy", "-O", "binary", "-j", ".text", image.elf, folder / "code.bin")
        code = bytes(CODE_BEGIN) + (folder / "code.bin").read_bytes()
        words = {address: int.from_bytes(code[address : address + 4], "little") for address in invocation.by_address}
        names = names_of(words.values(), folder)
    cycles: Counter[str] = Counter()
    for address, counts in invocation.by_address.items():
        cycles[names[words[address]]] += counts.cycles
    return {form: count / invocation.counts.cycles for form, count in cycles.most_common()}


def main() -> int:
    """Print a row for each model and frequent instruction."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("models", nargs="*", type=Path, default=[KEYWORDS], metavar="MODEL")
    probed = {line.split()[0] for sequence in probes.PROBES.values() for line in sequence.split(";")}
    is_missing = False
    for model in parser.parse_args().models:
        for form, share in shares(model).items():
            if share > LEAST_SHARE:
                print(f"{model.stem:<24}{form:<32}{share:>7.1%}{'' if form in probed else '  no probe'}", flush=True)
                is_missing |= form not in probed
    return int(is_missing)


if __name__ == "__main__":
    raise SystemExit(main())
