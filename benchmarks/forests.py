"""Compare forests in C with emlearn, m2cgen and micromlgen: flash, instructions and cache lines of a prediction.

Run: python benchmarks/forests.py FOLDER [--samples 50] [--sizes 10x5 30x8] [--only REGEX] [--input float32]

FOLDER has an environment for each rival, named after it; one that is missing is left out. Make them so:

    for name in emlearn m2cgen micromlgen; do
        python -m venv FOLDER/$name && FOLDER/$name/bin/pip install $name scikit-learn==<this environment's>
    done

All are compiled by the same compiler with -O2 and run on the emulated processor. Flash is code and constants, without
what an empty program has; a line is one of 32 bytes, of code or constants. "wrong" are classes that differ from
scikit-learn's. Features are whole numbers, which all the generators can take.
"""

from __future__ import annotations

import argparse
import re
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from itertools import product
from pathlib import Path

import joblib
import numpy as np
from sklearn.datasets import load_breast_cancer, load_digits
from sklearn.ensemble import RandomForestClassifier

from gossamer import toolchain
from gossamer.codegen.forests.emit import emit_forest
from gossamer.codegen.forests.program import ForestSettings, Layout, compile_forest
from gossamer.codegen.forests.read import open_source, read_forest
from gossamer.codegen.forests.splits import Input
from gossamer.codegen.program import Target
from gossamer.native import shared_object
from gossamer.toolchain import BARE, MACHINE, build_image
from gossamer.twin_emu.firmware import PORT, RUN_TIME

HERE = Path(__file__).parent
SIZES = tuple(product((10, 30, 100), (5, 8, 12)))
MEMORY = {"unit": (0x70_0000, 0x2_0000), "code": (0x72_0000, 0x40_0000), "flash": (0xC0_0000, 0x80_0000)}
CTYPES = {"float32": "float", "int16": "int16_t", "float64": "double"}
# Name, environment, what it is told, type of its features, how its function is called.
RIVALS = (
    ("emlearn inline", "emlearn", "emlearn-inline-int16_t-0", "int16", "rival_predict(x, JOB_FEATURES)"),
    ("emlearn loadable", "emlearn", "emlearn-loadable-int16_t-0", "int16", "rival_predict(x, JOB_FEATURES)"),
    ("emlearn inline 8", "emlearn", "emlearn-inline-int16_t-8", "int16", "rival_predict(x, JOB_FEATURES)"),
    ("emlearn loadable 8", "emlearn", "emlearn-loadable-int16_t-8", "int16", "rival_predict(x, JOB_FEATURES)"),
    ("micromlgen", "micromlgen", "micromlgen", "float32", "predict((float *)x)"),
    ("m2cgen", "m2cgen", "m2cgen", "float64", "best((double *)x)"),
)
BEST = """
static int best(double *x)
{
    double shares[JOB_CLASSES];
    int found = 0;
    score(x, shares);
    for (int i = 1; i < JOB_CLASSES; ++i) {
        found = shares[i] > shares[found] ? i : found;
    }
    return found;
}
"""


@dataclass(frozen=True)
class Row:
    """Hold what a generator's code takes."""

    flash_bytes: int
    instructions: float
    lines: float
    wrong: int


def datasets() -> dict[str, tuple[np.ndarray, np.ndarray]]:
    """Return whole-numbered features and classes."""
    x, y = load_breast_cancer(return_X_y=True)
    return {"digits": load_digits(return_X_y=True), "cells": (np.rint(x / x.max(axis=0) * 30_000), y)}


def measure(source: str, call: str, dtype: str, x: np.ndarray, y: np.ndarray, folder: Path, include: Path) -> Row:
    """Compile C that predicts, run it over samples and count."""
    declared = f"int job_predict(const {CTYPES[dtype]} x[JOB_FEATURES]);"
    rows = ",\n".join("{" + ", ".join(map(str, row)) + "}" for row in x.astype(int).tolist())
    (folder / "job.h").write_text(
        f"#include <stdint.h>\n#define JOB_SAMPLES {len(x)}\n#define JOB_FEATURES {x.shape[1]}\n{declared}\n"
        f"#define JOB_CLASSES {int(y.max()) + 1}\n"
        f"#ifndef JOB_ITSELF\nstatic const {CTYPES[dtype]} job_samples[][JOB_FEATURES] = {{\n{rows}}};\n#endif\n"
    )
    for header in ("math.h", "stdio.h", "stdlib.h"):  # emlearn's trees include them, and use this of them
        (folder / header).write_text('#undef NAN\n#define NAN __builtin_nanf("")\n')
    function = declared.replace(";", f" {{ return {call}; }}")
    (folder / "job.c").write_text(f'#define JOB_ITSELF\n#include "job.h"\n{source}\n{function}\n')
    # As large as it takes, and with the compiler's arithmetic of doubles.
    script = (PORT / "link.ld").read_text()
    for name, (begin, size) in MEMORY.items():
        script = re.sub(rf"( {name} *: ORIGIN) = .+", rf"\1 = {begin:#x}, LENGTH = {size:#x}", script)
    found = toolchain.find()
    library = subprocess.run([found.tool("gcc"), "-print-libgcc-file-name"], capture_output=True, text=True, check=True)
    (folder / "link.ld").write_text(f"{script}\nINPUT({library.stdout.strip()})\n")
    sources = [*RUN_TIME, HERE / "forests_main.c", folder / "job.c"]  # last: no jump leads over 128 KB of it
    image = build_image(
        found, sources, folder / "link.ld", folder / "forest.elf", include=[BARE, folder, include], flags=["-w"]
    )
    begin, end = (image.symbols[name][0] for name in ("job_predict", "gs_board_put"))
    counts = folder / "counts"
    plugin = shared_object("gossamer-forest-lines", [HERE / "forests_lines.c"])
    options = (
        f"{plugin},begin={begin:#x},end={end:#x},from={MEMORY['code'][0]:#x},to={sum(MEMORY['flash']):#x},out={counts}"
    )
    command = [toolchain.find_emulator(), *MACHINE, "-display", "none", "-monitor", "none", "-serial", "stdio"]
    command += ["-no-reboot", "-kernel", str(image.elf), "-plugin", options]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=300, check=True)
    instructions, lines = np.loadtxt(counts, ndmin=2).mean(axis=0)
    flash = image.text_bytes + image.constant_bytes + image.data_bytes - x.size * np.dtype(dtype).itemsize
    return Row(flash, instructions, lines, int((np.frombuffer(done.stdout, np.uint8) != y).sum()))


def our_source(model: RandomForestClassifier, settings: ForestSettings) -> str:
    """Return our C as one file."""
    files = emit_forest(compile_forest(read_forest(open_source(model)), settings))
    return files["model.c"].replace('#include "model.h"', files["model.h"])


def rival_source(folder: Path, environment: str, told: str, model: Path, scratch: Path) -> str:
    """Return the C that a rival writes."""
    python, written = folder / environment / "bin" / "python", scratch / f"{told}.c"
    subprocess.run([python, HERE / "rivals" / "forest_export.py", told, model, written], check=True)
    text = written.read_text()
    if environment == "micromlgen":  # a class of C++ whose one function is C
        return "int predict" + text.split("int predict", 1)[1].split("protected:")[0]
    if environment == "m2cgen":  # memcpy is a macro here, which takes no lists with commas
        doubles = (HERE / "forests_doubles.h").read_text()
        return f"{doubles}#undef memcpy\nvoid *memcpy(void *, const void *, size_t);\n{text}{BEST}"
    return text


def size(text: str) -> tuple[int, int]:
    """Read 30x8."""
    trees, depth = text.split("x")
    return int(trees), int(depth)


def main() -> None:
    """Print one row for each forest and generator."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--samples", type=int, help="of the held-out quarter of the data; default: all")
    parser.add_argument("--only", default="", metavar="REGEX", help="the generators whose names match")
    parser.add_argument("--input", type=Input, choices=(Input.INT16, Input.FLOAT32), default=Input.INT16, help="ours")
    parser.add_argument("--target", type=Target, choices=Target, default=Target.ESP32S3, help="ours")
    parser.add_argument("--sizes", nargs="+", default=SIZES, type=size, metavar="TREESxDEPTH")
    options = parser.parse_args()
    print(f"{'forest':<20}{'generator':<22}{'flash':>10}{'instructions':>14}{'lines':>8}{'wrong':>7}")
    with tempfile.TemporaryDirectory() as folder:  # one for all, so that the run time is compiled once
        for (trees, depth), (name, (x, y)) in product(options.sizes, datasets().items()):
            compare(f"{name} {trees} x {depth}", x, y, (trees, depth), options, Path(folder))


def compare(
    label: str, x: np.ndarray, y: np.ndarray, size: tuple[int, int], options: argparse.Namespace, scratch: Path
) -> None:
    """Print the rows of one forest."""
    held = np.arange(len(x)) % 4 == 0
    model = RandomForestClassifier(size[0], max_depth=size[1], random_state=1).fit(x[~held], y[~held])
    joblib.dump(model, scratch / "model.joblib")
    samples = x[held][: options.samples]
    classes = model.predict(samples)
    empty = measure("", "0", "int16", samples, classes, scratch, scratch)

    def show(generator: str, row: Row) -> None:
        flash = row.flash_bytes - empty.flash_bytes
        print(
            f"{label:<20}{generator:<22}{flash:>10,}{row.instructions:>14,.0f}{row.lines:>8.0f}{row.wrong:>7}",
            flush=True,
        )

    ours = [(f"ours, {layout}", layout, False) for layout in (Layout.AUTO, Layout.TABLE, Layout.CODE)]
    for generator, layout, votes in *ours, ("ours, votes", Layout.AUTO, True):
        if re.search(options.only, generator):
            source = our_source(model, ForestSettings("model", options.input, None, layout, options.target, votes))
            show(generator, measure(source, "model_predict(x)", options.input, samples, classes, scratch, scratch))
    for generator, environment, told, dtype, call in RIVALS:
        if not re.search(options.only, generator):
            continue
        if not (options.folder / environment).exists():
            print(f"{label:<20}{generator:<22}  no environment {options.folder / environment}", file=sys.stderr)
            continue
        source = rival_source(options.folder, environment, told, scratch / "model.joblib", scratch)
        include = next((options.folder / environment).glob("lib/*/site-packages"))
        try:
            show(generator, measure(source, call, dtype, samples, classes, scratch, include / "emlearn"))
        except toolchain.ToolchainError as error:
            print(f"{label:<20}{generator:<22}  does not build: {error.what.strip().splitlines()[-1]}", flush=True)


if __name__ == "__main__":
    main()
