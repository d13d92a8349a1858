"""Model the mean cycles of an experiment's first 27 training steps on the ESP32-S3 (docs/results/speed.md).

Run: python benchmarks/training_step.py studies/tinygist/gestures.toml --set model.node_init=glorot --seeds 5
     python benchmarks/training_step.py studies/tinygist/mnist.toml

The samples are shuffled, because batches of one class have more zeros, which the tuned code skips.

The comparison with AIfES was made as follows. The program that timed AIfES is not in this repository.

- Cycles. Both sides are compiled by Debian's GCC 13.3, with code and data in internal RAM, and get float32 batches of
  the real data, with all classes. AIfES's figure is its first step, since its work hardly depends on the data. Ours is
  the mean of the first 27 steps, because skipping zeros makes the steps differ.
- Flags. Gossamer and tinyGist's setup of AIfES are compiled with -O2. In AIfES's fastest setup, the arithmetic is
  compiled as one file with -O3 -funroll-loops, and the perceptron has transposed weights.
- Initial weights. Our CNN's figure is the mean of five seeds with Glorot's initial weights, which range from 7.0 to 7.5
  million. From PyTorch's initial weights, which the experiment uses, the mean is 6.8 million. Our perceptron was timed
  with one seed of PyTorch's. AIfES got other batches.
- Arithmetic. AIfES may fuse multiplications and additions. The cycle model lacks the chip's helper instructions for
  float division and square roots, so AIfES uses our tuned routines, which take at most 11 % of its step. AIfES has no
  average pool, so we wrote one in place of tinyGist's; it takes 0.2 %.
- RAM counts weights, gradients, Adam's state, working memory and the peak stack, but neither the samples nor the
  descriptions of layers.
- Accuracy shows that both sides learn. It was measured on a PC, after 240 steps on 6,000 samples with one seed.
"""

from __future__ import annotations

import argparse
import statistics
from pathlib import Path

import numpy as np

from gossamer import toolchain
from gossamer.api.given import as_files, written
from gossamer.cli._check import prepare
from gossamer.experiment.experiment_file import with_overrides
from gossamer.job import Job
from gossamer.twin_emu.cycles.training import time_training

STEPS = 27
BATCHES = 10


def shuffled(job: Job, file: Path, options: list[str], seed: int) -> Job:
    """Return a job with the same model and optimizer, on a random choice of the test samples as float32."""
    chosen = np.random.default_rng(seed).permutation(len(job.test_y))[: BATCHES * int(job.config["batch"])]
    features = job.test_x[chosen]
    if features.dtype == np.uint8:
        features = features * job.config["feature_scale"] + job.config["feature_offset"]
    samples = features.astype(np.float32), job.test_y[chosen]
    sections = with_overrides(file, options)
    experiment = {
        "experiment": {"seed": seed, "nodes": 1, "rounds": 1},
        "data": {"shards": [samples], "test": samples, "validation": 0, "scaling": "none"},
        "model": sections["model"],
        "train": sections["train"] | {"local_steps": STEPS},
        "policy": {"name": "local"},
        "topology": {"kind": "full"},
    }
    with written(as_files(experiment)) as (path, _):
        return prepare(path, [], quiet=True)


def main() -> None:
    """Print millions of cycles per step for each seed, and their mean."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("experiment", type=Path)
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="change an option")
    parser.add_argument("--seeds", type=int, default=1)
    parser.add_argument("--flag", action="append", default=[], help="add a compiler flag, such as --flag=-O3")
    arguments = parser.parse_args()
    original = prepare(arguments.experiment, arguments.set, quiet=True)
    millions = []
    for seed in range(1, arguments.seeds + 1):
        job = shuffled(original, arguments.experiment, arguments.set, seed)
        millions.append(time_training(job, (*toolchain.WIDE_LOADS, *arguments.flag), rounds=1).train / STEPS / 1e6)
        print(f"seed {seed}: {millions[-1]:.2f}", flush=True)
    print(f"mean: {statistics.mean(millions):.2f} million cycles per step")


if __name__ == "__main__":
    main()
