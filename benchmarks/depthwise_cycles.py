"""Model the cycles of one training step and of a test of depthwise networks on the ESP32-S3 (docs/results/speed.md).

Products count as in the usual figures for such networks, which include those with the padding. The larger networks get
random inputs and take their first step, so about half of their activations are zero.

These are the results for one SGD step on 8 samples, at 240 MHz. Only the first network fits into internal RAM. The last
column has all memory in octal PSRAM, the code in QIO flash and a 32 KiB data cache.

    network and input                            KiB   million cycles   per product   in a test   seconds   with PSRAM
    MobileNetV1 0.25, 3 blocks, 8 x 8             54              5.6           4.9         4.8     0.023        0.038
    FOMO 0.35, 48 x 48                           649               97           3.2         3.5      0.40         0.86
    DS-CNN with batch normalization, 49 x 10   4,725              166           2.7         2.5      0.69          1.5
    MobileNetV1 0.25, 13 blocks, 96 x 96 x 3   3,629              555           3.2         3.0       2.3          5.5

Run: python benchmarks/depthwise_cycles.py [NAME ...] [--untuned] [--functions]
"""

from __future__ import annotations

import argparse
from typing import Any

import numpy as np
from training_cycles import FUNCTIONS_SHOWN, UNTUNED

from gossamer import toolchain
from gossamer.api.given import as_files, written
from gossamer.cli._check import prepare
from gossamer.job import Job
from gossamer.spec.nn import Model
from gossamer.twin_emu.cycles.board import CLOCK_MHZ
from gossamer.twin_emu.cycles.training import time_training

Table = dict[str, Any]
BATCH = 8


def ds_cnn() -> Table:
    """Return the keyword spotter of MLPerf Tiny, without its dropout."""
    plain = {"padding": "same", "activation": "none", "bias": False}
    norm = {"kind": "batch_norm", "activation": "relu"}
    block = [{"kind": "depthwise", "kernel": 3, **plain}, norm, {"kind": "conv", "filters": 64, "kernel": 1, **plain}]
    stem = {"kind": "conv", "filters": 64, "kernel": [10, 4], "stride": 2, **plain}
    head = [{"kind": "global_average_pool"}, {"kind": "dense", "width": 10}]
    return {"input": [49, 10, 1], "layers": [stem, norm, *[*block, norm] * 4, *head]}


def noise(model: Table) -> Table:
    """Return an experiment with normally distributed inputs."""
    x = np.random.default_rng(1).normal(size=(10, *model["input"])).astype(np.float32)
    samples = x, np.arange(len(x))
    return {"data": {"shards": [samples] * 2, "test": samples, "validation": 0}, "model": model}


MOBILENET = {"architecture": "mobilenet_v1", "classes": 10, "width": 0.25}
EXPERIMENTS: dict[str, Table] = {
    "small-mobilenet": {
        "data": {"set": "digits", "test_max": 16},
        "model": MOBILENET | {"input": [8, 8, 1], "blocks": 3},
    },
    "fomo": {
        "data": {"set": "shapes", "test_max": 10},
        "model": {"architecture": "fomo", "input": [48, 48, 1], "classes": 3, "width": 0.35},
        "train": {"task": "detection"},
    },
    "ds-cnn": noise(ds_cnn()),
    "mobilenet": noise(MOBILENET | {"input": [96, 96, 3], "blocks": 13}),
}


def job_of(experiment: Table) -> Job:
    """Complete an experiment to one step of SGD."""
    whole = experiment | {
        "experiment": {"seed": 1, "nodes": 2, "rounds": 1},
        "model": experiment["model"] | {"init": "he"},
        "train": experiment.get("train", {}) | {"batch": BATCH, "local_steps": 1, "lr": 0.05},
        "policy": {"name": "local"},
        "topology": {"kind": "full"},
    }
    with written(as_files(whole)) as (path, _):
        return prepare(path, [], quiet=True)


def products_of(model: Model) -> tuple[int, int]:
    """Count the products of one sample in training, which needs no gradient by the input, and in a test."""
    convolutions = [block for block in model.blocks if model.layers[block.layer].kind.name in ("CONV", "DENSE")]
    counts = [block.weights * model.shapes[block.layer + 1].numbers // block.outputs for block in convolutions]
    return 3 * sum(counts) - counts[0], sum(counts)


def main() -> None:
    """Print a table in Markdown, and fail if the place of the memory changes a bit."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", default=[*EXPERIMENTS], help=", ".join(EXPERIMENTS))
    parser.add_argument("--untuned", action="store_true", help="time the code without GS_TUNED instead")
    parser.add_argument("--functions", action="store_true", help="also list where the step spends cycles with PSRAM")
    arguments = parser.parse_args()
    flags = UNTUNED if arguments.untuned else toolchain.WIDE_LOADS
    print("| network | KiB | step, million cycles | per product | test, per product | seconds | with PSRAM |")
    print("|---" * 7 + "|")
    for name in arguments.names:
        job = job_of(EXPERIMENTS[name])
        inside = time_training(job, flags, rounds=1)
        outside = time_training(job, flags, arguments.functions, in_psram=True, rounds=1)
        if inside.result != outside.result:
            raise SystemExit(f"{name}: with PSRAM, it ends with other weights or another loss")
        for symbol, counts in [*outside.by_function.items()][:FUNCTIONS_SHOWN]:
            print(f"    {symbol:<28}{counts.cycles:>14,}, of which {counts.waits:,} wait")
        training, testing = products_of(Model.from_words(job.config))
        cells = [f"{inside.memory_bytes // 1024:,}", f"{inside.train / 1e6:.1f}"]
        cells += [f"{inside.train / (BATCH * training):.1f}", f"{inside.test / (len(job.test_y) * testing):.1f}"]
        cells += [f"{found.train / (CLOCK_MHZ * 1e6):.3f}" for found in (inside, outside)]
        print(f"| `{name}` | {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main()
