"""Compare the two stages of the digits starter's gist.toml, and measure what virtual time costs on emulated nodes.

Run: python benchmarks/virtual_time.py [stages] [load] [scale] [--nodes N] [--rounds R] [--seeds S] [--delays MS ...]

stages  the simulation beside the emulation with counted times: final accuracy over seeds, and each phase's duration
load    whether a counted run has the same rows alone and beside two busy loops
scale   processor time and memory of a counted run from 10 to 100 nodes, beside the same rounds in lockstep
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from gossamer.experiment import load_experiment
from gossamer.place import Row, tell_nobody
from gossamer.preparing import prepare
from gossamer.runs.places import open_place

STARTER = Path(__file__).parents[1] / "examples" / "start" / "digits" / "gist.toml"
FREE = ("experiment.pace=free", "emu.clock=counted")


class Measured(NamedTuple):
    """The rows and facts of a run, and its times with those of its emulators."""

    rounds: list[list[Row]]
    facts: dict[str, Any]
    processor_s: float
    seconds: float

    @property
    def accuracy(self) -> float:
        """The nodes' mean final accuracy in per cent."""
        return 100 * float(np.mean([row["test_correct"] / row["test_count"] for row in self.rounds[-1]]))


def measure(where: str, *overrides: str) -> Measured:
    """Run the starter in a place."""
    job = prepare(load_experiment(STARTER, overrides))
    with tempfile.TemporaryDirectory() as folder:
        opened = open_place(job, where, "native", Path(folder), tell_nobody)  # This builds the program.
        began_s, before_s = time.perf_counter(), sum(os.times()[:4])
        with opened as place:
            place.start(0)
            rounds = [place.round(number) for number in range(job.experiment.experiment.rounds)]
            facts = dict(place.facts)
    return Measured(rounds, facts, sum(os.times()[:4]) - before_s, time.perf_counter() - began_s)


def stages(size: list[str], delays_ms: list[int], seeds: int) -> None:
    """Print both stages' accuracies by delay, and the phases of the first delay."""
    print("delay, ms  sim, %  counted, %  largest difference of a seed  virtual seconds of both")
    phases = []
    for delay_ms in delays_ms:
        pairs = [
            [
                measure(where, *size, *FREE, f"link.delay_ms={delay_ms}", f"experiment.seed={seed}")
                for where in ("sim", "emu")
            ]
            for seed in range(1, seeds + 1)
        ]
        scores = np.array([[run.accuracy for run in pair] for pair in pairs])
        sim, counted = scores.mean(axis=0)
        ends_s = np.mean([[run.facts["virtual_s"] for run in pair] for pair in pairs], axis=0).round(3)
        print(
            f"{delay_ms:>9} {sim:>7.2f} {counted:>11.2f} {np.abs(np.diff(scores)).max():>29.2f}  {ends_s}", flush=True
        )
        phases = phases or [emulated.facts for _, emulated in pairs]
    print("phase     predicted, ms  counted, ms")
    for name in phases[0]["counted_s"]:
        predicted, counted = (
            1000 * np.mean([own[key][name] for own in phases]) for key in ("predicted_s", "counted_s")
        )
        print(f"{name:<9} {predicted:>13.2f} {counted:>12.2f}")


def load(size: list[str], delays_ms: list[int]) -> None:
    """Print for each delay whether busy loops change any figure, including the times and the counts."""
    for delay_ms in delays_ms:
        overrides = *size, *FREE, f"link.delay_ms={delay_ms}"
        alone = measure("emu", *overrides)
        with ExitStack() as stack:
            for _ in range(2):
                loop = stack.enter_context(subprocess.Popen([sys.executable, "-c", "while True: pass"]))
                stack.callback(loop.kill)
            busy = measure("emu", *overrides)
        verdict = "the same rows" if repr(alone.rounds) == repr(busy.rounds) else "DIFFERENT rows"
        print(f"{delay_ms} ms: {verdict}, in {alone.seconds:.1f} s and {busy.seconds:.1f} s", flush=True)


def scale(rounds: int) -> None:
    """Print the cost per node, which stays the same if the whole grows linearly."""
    print("nodes  CPU s per node: lockstep  counted  ratio  MiB per node  cores in use")
    for nodes in (10, 30, 100):
        size = f"experiment.nodes={nodes}", f"experiment.rounds={rounds}", "link.delay_ms=30", "data.partition=iid"
        lockstep, free = measure("emu", *size), measure("emu", *size, *FREE)
        print(
            f"{nodes:>5} {lockstep.processor_s / nodes:>25.2f} {free.processor_s / nodes:>8.2f}"
            f" {free.processor_s / lockstep.processor_s:>6.2f} {free.facts['node_mib']:>13.1f}"
            f" {free.processor_s / free.seconds:>13.2f}",
            flush=True,
        )


def main() -> None:
    """Print the parts that were asked for."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", default=["stages", "load", "scale"])
    parser.add_argument("--nodes", type=int, default=16)
    parser.add_argument("--rounds", type=int, default=80)
    parser.add_argument("--seeds", type=int, default=5)
    parser.add_argument("--delays", type=int, nargs="+", default=[0, 300, 1000], metavar="MS")
    options = parser.parse_args()
    size = [f"experiment.nodes={options.nodes}", f"experiment.rounds={options.rounds}"]
    if "stages" in options.parts:
        stages(size, options.delays, options.seeds)
    if "load" in options.parts:
        load(size, options.delays)
    if "scale" in options.parts:
        scale(options.rounds)


if __name__ == "__main__":
    main()
