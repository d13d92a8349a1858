"""Model the time of exported files under the optimization levels of ESP-IDF and Arduino (docs/models/codegen.md).

Run: python benchmarks/optimization.py [MODEL ...]

Each model is exported with its kernels for both targets, and runs on the cycle model from internal RAM. The last
column switches the files' own optimization off, with which a model takes up to 3.8 times as long.
"""

from __future__ import annotations

import argparse
import tempfile
from pathlib import Path

from gossamer import toolchain
from gossamer.codegen.export import compile_file, write_program
from gossamer.codegen.inspection.check import random_inputs
from gossamer.codegen.program import Program, Settings, Target
from gossamer.models import zoo
from gossamer.native import FIRMWARE
from gossamer.twin_emu.cycles import IN_RAM, run
from gossamer.twin_emu.cycles.chip import MODEL
from gossamer.twin_emu.cycles.job import write_job
from gossamer.twin_emu.firmware import RUN_TIME

BUILDS = (("-O2",), ("-Og", "-fno-shrink-wrap"), ("-Os",), ("-Og", "-DGS_KEEP_OPTIMIZATION"))
MAIN = FIRMWARE / "port" / "xtensa_infer" / "main.c"


def optimized(source: Path, folder: Path) -> Path:
    """Return a file of the run-time library that is optimized in every build, as the chip's ROM functions are."""
    if source.suffix != ".c":
        return source
    wrapper = folder / f"optimized_{source.name}"
    wrapper.write_text(f'#pragma GCC optimize("O2")\n#include "{source}"\n', "utf-8")
    return wrapper


def milliseconds(program: Program, flags: tuple[str, ...]) -> float:
    """Export a program, build the exported files with these flags, and return the modelled time of an invocation."""
    with tempfile.TemporaryDirectory(prefix="gossamer-") as name:
        folder = Path(name)
        write_program(program, folder, with_core=True)
        write_job(program, {}, random_inputs(program.graph, 1), folder)
        sources = sorted(folder.glob("*.[cS]"))
        sources += [optimized(source, folder) for source in (*RUN_TIME, MAIN)]
        image = toolchain.build_image(
            toolchain.find(),
            sources,
            MODEL / "link.ld",
            folder / "job.elf",
            target=toolchain.Target.ESP32S3,
            include=[folder, toolchain.BARE],
            flags=flags,
        )
        return IN_RAM.ms(run(image, "model_invoke", IN_RAM, invocations=1).invocations[0].counts.cycles)


def main() -> None:
    """Print one row for each model and target."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("models", nargs="*", type=Path, default=[zoo.get("digits_cnn").tflite])
    print("model | target | " + " | ".join(" ".join(flags) for flags in BUILDS) + " | ms, modelled")
    for model in parser.parse_args().models:
        for target in Target:
            program = compile_file(model, Settings(target=target))
            times = " | ".join(f"{milliseconds(program, flags):.3f}" for flags in BUILDS)
            print(f"{model.name} | {target} | {times}", flush=True)


if __name__ == "__main__":
    main()
