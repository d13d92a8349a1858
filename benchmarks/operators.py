"""Model the cycles of the operators other than convolutions, as portable C and as routines.

Run: python benchmarks/operators.py MODEL.tflite ...
"""

from __future__ import annotations

import argparse
from collections import Counter
from pathlib import Path

import numpy as np

from gossamer.codegen.export import compile_file
from gossamer.codegen.inspection import oracle
from gossamer.codegen.inspection.check import random_inputs
from gossamer.codegen.program import Settings, Target
from gossamer.twin_emu.cycles import IN_RAM, Timing, time_model

SHOWN = ("lstm", "svdf", "matmul", "prelu", "copy", "join", "shift", "quantize", "softmax")
SAMPLES = 2


def by_kind(timing: Timing) -> Counter[str]:
    """Add up the cycles of the layers whose kernels are shown."""
    found: Counter[str] = Counter()
    for layer in timing.layers:
        if layer.call.kernel.removeprefix("gs_q8_").removeprefix("vector_").startswith(SHOWN):
            found[layer.call.operator.kind] += layer.counts.cycles
    return found


def main() -> None:
    """Print a row per model and operator, and fail if an output differs from tflite-micro's."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("models", nargs="+", type=Path)
    print("| model | operator | portable C | routine | factor | share of the model |\n|---|---|---|---|---|---|")
    for path in parser.parse_args().models:
        programs = [compile_file(path, Settings(target=target)) for target in (Target.PORTABLE, Target.ESP32S3)]
        inputs = random_inputs(programs[0].graph, SAMPLES)
        before, after = (time_model(program, IN_RAM, inputs) for program in programs)
        (answer,) = oracle.run_many([(path.read_bytes(), inputs)])
        if not isinstance(answer, oracle.Answer):
            raise SystemExit(f"{path}: tflite-micro does not run it: {answer}")
        for found, expected in zip(after.outputs, answer.outputs, strict=True):
            if not all(np.array_equal(x.reshape(-1), y.reshape(-1)) for x, y in zip(found, expected, strict=True)):
                raise SystemExit(f"{path}: the outputs differ from those of tflite-micro")
        portable = by_kind(before)
        for kind, cycles in by_kind(after).items():
            figures = f"{portable[kind]:,} | {cycles:,} | {portable[kind] / cycles:.1f}"
            print(f"| `{path.stem}` | `{kind}` | {figures} | {cycles / after.counts.cycles:.0%} |", flush=True)


if __name__ == "__main__":
    main()
