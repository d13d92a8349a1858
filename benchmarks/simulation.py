"""Time the simulator on whole-model exchange, beside batched JAX and PyTorch, other simulators and bare arithmetic.

Run: python benchmarks/simulation.py [--rivals [NAME ...]] [--python PYTHON] [--turns 3] [--big]

In each workload, 100 nodes with IID shards send their model to their four neighbours. docs/results/speed.md describes
the workloads and has the results. All programs take turns on one core, each in a process of its own. A turn's result is
the CPU time of its median round, and the best turn counts. The benchmark fails if a batched program does not reach
Gossamer's accuracy.
"""

from __future__ import annotations

import argparse
import json
import os
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import engines
import rivals

from gossamer import models, twin_sim
from gossamer.errors import GossamerError
from gossamer.experiment import load_experiment
from gossamer.job import Job
from gossamer.native import FAST, shared_library
from gossamer.spec.settings import Settings

HERE = Path(__file__).parent
EXPERIMENT = HERE / "simulation.toml"
FLOOR_TIMES, FLOOR_TRIES = 1_000_000, 50
NUMPY_ROUNDS = 5  # The numpy engine is slow, and has the native engine's bits, so its accuracy is not needed.
ACCURACY_TOLERANCE = 0.005
CONVOLUTION = '{{kind="conv",filters={},kernel=3,padding="same",activation="relu"}},{{kind="max_pool",size=2}}'


@dataclass(frozen=True)
class Work:
    """Describe a workload by what it changes of `simulation.toml`."""

    name: str
    changes: tuple[str, ...]

    def job(self, *more: str) -> Job:
        """Return what the simulator runs."""
        return models.prepare(load_experiment(EXPERIMENT, [*self.changes, *more]))


WORKS = {
    "W1": Work("digits 64-32-10", ()),
    "W2": Work(
        "mnist 784-12-10",
        (
            "data.set=mnist",
            "model.layers=[784,12,10]",
            "train.batch=50",
            "train.local_steps=9",
            "experiment.rounds=10",
            "experiment.eval_every=10",
        ),
    ),
    "W3": Work(
        "mnist 784-128-10",
        (
            "data.set=mnist",
            "model.layers=[784,128,10]",
            "train.batch=50",
            "train.local_steps=9",
            "experiment.rounds=5",
            "experiment.eval_every=5",
        ),
    ),
    "CNN": Work(
        "digits, two convolutions and a dense layer",
        (
            "model.input=[8,8,1]",
            f'model.layers=[{CONVOLUTION.format(8)},{CONVOLUTION.format(16)},{{kind="dense",width=10}}]',
            "model.init=he",
        ),
    ),
}


def operations(job: Job) -> int:
    """Count the floating-point operations of a node's local steps: products, their sums, and the descent."""
    settings = Settings.from_words(job.config)
    each_sample = 0
    for block in settings.model.blocks:
        output = settings.model.shapes[block.layer + 1]
        products = block.weights * output.height * output.width
        each_sample += (4 if block.layer == 0 else 6) * products  # The gradient by the features is not needed.
    return settings.local_steps * (settings.batch * each_sample + 2 * settings.model.parameters)


def arithmetic_rate() -> float:
    """Measure the floating-point operations a second that one core reaches without fused ones."""
    declared = "float floor_run(uint32_t, float); uint64_t floor_operations(uint32_t);"
    _, library = shared_library("floor", [HERE / "floor.c"], declared, FAST)
    seconds = []
    for _ in range(FLOOR_TRIES):
        begun = time.perf_counter()
        library.floor_run(FLOOR_TIMES, 1e-6)
        seconds.append(time.perf_counter() - begun)
    return float(library.floor_operations(FLOOR_TIMES)) / min(seconds)


def measure(job: Job, engine: str, threads: int | None = None) -> dict[str, float]:
    """Run a job. Return its node-rounds per second, seconds, peak memory in MiB and mean accuracy.

    `cpu_rate` is the node-rounds per CPU second of the median round.
    """
    head = job.experiment.experiment
    cpu_s = []
    with (
        tempfile.TemporaryDirectory() as folder,
        twin_sim.open_place(job, "sim", engine, Path(folder), threads) as place,
    ):
        place.start(0)
        begun = time.perf_counter()
        for number in range(head.rounds):
            used_s = time.process_time()
            rows = place.round(number)
            cpu_s.append(time.process_time() - used_s)
        seconds = time.perf_counter() - begun
    right = sum(row["test_correct"] / row["test_count"] for row in rows) / head.nodes
    peak_mib = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    done = head.nodes * head.rounds
    return {
        "rate": done / seconds,
        "cpu_rate": head.nodes / statistics.median(cpu_s),
        "seconds": seconds,
        "peak_mib": peak_mib,
        "accuracy": right,
    }


def child(work: str, engine: str, nodes: str, rounds: str) -> dict[str, float]:
    """Measure a workload, or, given nodes and rounds, the like of it with made-up samples."""
    if work in WORKS and nodes == "-":
        shorter = [f"experiment.{key}={NUMPY_ROUNDS}" for key in ("rounds", "eval_every")] if engine == "numpy" else []
        return measure(WORKS[work].job(*shorter), engine, threads=1)
    if work in WORKS:
        tests = (f"experiment.eval_every={rounds}",)
        return measure(engines.job_of(int(nodes), int(rounds), EXPERIMENT, tests), engine)
    return measure(engines.job_of(int(nodes), int(rounds)), engine)


def in_process(work: str, engine: str, nodes: int | None = None, rounds: int | None = None) -> dict[str, float]:
    """Measure in a process of its own."""
    size = [str(number) if number else "-" for number in (nodes, rounds)]
    command = [sys.executable, __file__, "--child", work, engine, *size]
    result: dict[str, float] = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
    return result


def rate_of(result: dict[str, Any]) -> float:
    """Return node-rounds per CPU second, or per second for a simulator that reports nothing else."""
    return float(result["cpu_rate"] if "cpu_rate" in result else result["rate"])


@contextmanager
def one_core() -> Iterator[None]:
    """Keep this process and its children on one core, where the system allows that. JAX has no setting for it."""
    if not hasattr(os, "sched_setaffinity"):
        print("warning: this system cannot pin processes, so the CPU time of JAX includes its waiting threads")
        yield
        return
    cores = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {max(cores)})
    try:
        yield
    finally:
        os.sched_setaffinity(0, cores)


def best_turns(name: str, job: Job, turns: int, others: dict[str, Path]) -> dict[str, dict[str, Any]]:
    """Return each program's best turn. A batched program tries all its forms in the first turn only."""
    best: dict[str, dict[str, Any]] = {}
    with tempfile.TemporaryDirectory() as folder:
        plain, batched = Path(folder, "plain.npz"), Path(folder, "batched.npz")
        rivals.write_work(job, plain)
        rivals.write_batched_work(job, batched)
        for _ in range(turns):
            turn: dict[str, dict[str, Any] | None] = {"floor": {"cpu_rate": arithmetic_rate() / operations(job)}}
            turn |= {engine: in_process(name, engine) for engine in ("numpy", "native")}
            for other, python in others.items():
                if other in rivals.BATCHED:
                    turn[other] = rivals.measure(other, python, batched, best.get(other, {}).get("form"))
                elif Settings.from_words(job.config).model.is_perceptron:
                    turn[other] = rivals.measure(other, python, plain)
            for label, result in turn.items():
                if result and (label not in best or rate_of(result) > rate_of(best[label])):
                    best[label] = result
    return best


def compare(turns: int, others: dict[str, Path]) -> list[str]:
    """Print a table for each workload, and return where accuracies differ. `others` are the rivals' interpreters."""
    differences = []
    for name, work in WORKS.items():
        try:
            job = work.job()
        except GossamerError as error:  # of data that are not installed
            print(f"\n{name}: {work.name}: left out: {error}")
            continue
        best = best_turns(name, job, turns, others)
        native = best["native"]
        print(f"\n{name}: {work.name}")
        print(f"{'':18}{'node-rounds/s':>14}{'native / it':>13}{'accuracy':>10}")
        for label, result in best.items():
            line = f"{label:18}{rate_of(result):14,.0f}{rate_of(native) / rate_of(result):13.2f}"
            if label == "native" or label in rivals.BATCHED:
                line += f"{result['accuracy']:10.2%}"
            if label in rivals.BATCHED:
                line += f"  version {result['version']}; {result['form']}"
                if abs(result["accuracy"] - native["accuracy"]) > ACCURACY_TOLERANCE:
                    differences.append(f"{label} on {name}")
            print(line, flush=True)
    return differences


def scale() -> None:
    """Print how time and memory grow with the nodes: of W1, and of the digits example, which tests every round."""
    for work in ("W1", "gist"):
        print(f"\n{work + ' by nodes':24}{'node-rounds/s':>14}{'time, x 100':>12}{'peak MiB':>10}")
        first = None
        for nodes in (100, 300, 1000, 3000, 5000):
            turns = [in_process(work, "native", nodes, max(60, 60_000 // nodes)) for _ in range(3)]
            found = max(turns, key=lambda turn: turn["rate"])
            first = first or found["rate"]
            print(f"{nodes:24}{found['rate']:14,.0f}{first / found['rate']:12.2f}{found['peak_mib']:10.0f}", flush=True)
    found = in_process("gist", "native", 1000, 200)
    print(f"\ngist, 1,000 nodes, 200 rounds: {found['seconds']:.0f} s, {found['peak_mib']:.0f} MiB")


def main() -> None:
    """Print the tables."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0] if __doc__ else None)
    parser.add_argument("--turns", type=int, default=3)
    parser.add_argument(
        "--rivals", nargs="*", choices=list(rivals.PACKAGES), help="also install and run these, or all: 1 GB each"
    )
    parser.add_argument("--python", type=Path, help="an interpreter that has the rivals, so that none is installed")
    parser.add_argument("--torch", default="torch", help="PyTorch as pip wants it, such as torch==2.13.0+cpu")
    parser.add_argument("--big", action="store_true", help="up to 5,000 nodes, too, and 1,000 nodes for 200 rounds")
    parser.add_argument("--child", nargs=4, help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.child:
        print(json.dumps(child(*arguments.child)))
        return
    wanted = [] if arguments.rivals is None else arguments.rivals or list(rivals.PACKAGES)
    pythons = {name: arguments.python or rivals.install(name, arguments.torch) for name in wanted}
    with one_core():
        differences = compare(arguments.turns, {name: python for name, python in pythons.items() if python})
    if arguments.big:
        scale()
    if differences:
        raise SystemExit(f"the accuracy of {', '.join(differences)} is not Gossamer's, so the rates cannot be compared")


if __name__ == "__main__":
    main()
