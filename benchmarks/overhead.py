"""Measure what the simulator costs beyond its arithmetic, in CPU time and memory, beside another version of it.

All workloads are W1 of simulation.py on one thread: the engine alone and a whole run with its record and report, each
in lockstep and with free-running nodes. The versions take turns, each in a process of its own, and the least CPU time
counts. Then each runs `gossamer run` once with 10,000 nodes for 10 rounds.

Run: python benchmarks/overhead.py [--beside OTHER_CHECKOUT] [--turns 3] [--nodes 10000]
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import numpy as np
import simulation

import gossamer as gs
from gossamer import twin_sim

HERE = Path(__file__).parents[1]
COMMAND = "import sys; from gossamer.cli import main; sys.exit(main(sys.argv[1:]))"
SAMPLES = 20  # of a node in the large run; there are not enough digits
FREE = ("experiment.pace=free", "radio.kind=none")
WORKS = {  # with the rounds that are timed, from the first on
    "lockstep": (150, ()),
    "free-running": (40, FREE),
    "free-running on Wi-Fi": (40, ("experiment.pace=free",)),
    "free-running, unequal speeds, 10 % loss": (10, (*FREE, "time.spread=2.0", "link.loss=0.1")),
}
WHOLE_ROUNDS = 100


def node_round_us(work: str) -> float:
    """Return the CPU time of a node-round."""
    rounds, changes = WORKS[work]
    job = simulation.WORKS["W1"].job(f"experiment.rounds={rounds}", f"experiment.eval_every={rounds}", *changes)
    with tempfile.TemporaryDirectory() as folder, twin_sim.open_place(job, "sim", "native", Path(folder), 1) as place:
        place.start(0)
        begun_s = time.process_time()
        for number in range(rounds):
            place.round(number)
        return 1e6 * (time.process_time() - begun_s) / rounds / len(job.shards)


def whole_run_us(pace: str, rounds: int = WHOLE_ROUNDS) -> float:
    """Return the CPU time of a whole run, per node-round."""
    changes = {"experiment.pace": pace, "experiment.rounds": rounds, "experiment.eval_every": rounds}
    changes |= {"radio.kind": "none"}
    with tempfile.TemporaryDirectory() as folder:
        begun_s = time.process_time()
        run = gs.run(simulation.EXPERIMENT, set=changes, out=Path(folder) / "run", threads=1, show=False)
        return 1e6 * (time.process_time() - begun_s) / rounds / run.nodes


def one_turn() -> dict[str, float]:
    """Measure all workloads with the Gossamer of this process."""
    floor_us = 1e6 * simulation.operations(simulation.WORKS["W1"].job()) / simulation.arithmetic_rate()
    whole_run_us("lockstep", rounds=1)  # imports what a run needs
    return {
        "arithmetic floor": floor_us,
        **{work: node_round_us(work) for work in WORKS},
        **{f"whole run, {pace}": whole_run_us(pace) for pace in ("lockstep", "free")},
    }


def in_checkout(checkout: Path, *arguments: str) -> tuple[bytes, float, float]:
    """Run Python with the Gossamer of a checkout; return its output, its CPU seconds and its peak memory in MiB."""
    environment = {**os.environ, "PYTHONPATH": str(checkout.resolve())}
    with subprocess.Popen([sys.executable, *arguments], stdout=subprocess.PIPE, env=environment, cwd=checkout) as child:
        assert child.stdout is not None
        output = child.stdout.read()
        _, status, usage = os.wait4(child.pid, 0)
    if status:
        raise SystemExit(f"{' '.join(arguments)} failed in {checkout}")
    return output, usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


def large_run(checkout: Path, nodes: int) -> tuple[float, float, float]:
    """Return the CPU seconds of a whole run, its peak memory, and the size of its saved state, both in MiB."""
    with tempfile.TemporaryDirectory() as folder:
        data, out, random = Path(folder) / "data.npz", Path(folder) / "run", np.random.default_rng(0)
        count = nodes * SAMPLES
        np.savez(data, x=random.integers(0, 17, (count, 64), np.uint8), y=random.integers(0, 10, count))
        changes = f"data.file={data}", "data.test_max=360", f"experiment.nodes={nodes}", "experiment.rounds=10"
        options = ["--threads=1", f"--out={out}", *(f"--set={change}" for change in changes)]
        _, cpu_s, peak_mib = in_checkout(checkout, "-c", COMMAND, "run", str(simulation.EXPERIMENT), *options)
        return cpu_s, peak_mib, sum(path.stat().st_size for path in (out / "state").iterdir()) / 2**20


def main() -> None:
    """Print the figures of this checkout, and of the other one."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0] if __doc__ else None)
    parser.add_argument("--beside", type=Path, help="a checkout of another version")
    parser.add_argument("--turns", type=int, default=3)
    parser.add_argument("--nodes", type=int, default=10_000, help="of the large run; 0 leaves it out")
    parser.add_argument("--child", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.child:
        print(json.dumps(one_turn()))
        return
    turns: dict[Path, list[dict[str, float]]] = {path: [] for path in (HERE, arguments.beside) if path is not None}
    for _ in range(arguments.turns):
        for checkout, found in turns.items():
            found.append(json.loads(in_checkout(checkout, str(Path(__file__).resolve()), "--child")[0]))
    for checkout, found in turns.items():
        print(f"{checkout}, CPU microseconds per node-round")
        least = {work: min(turn[work] for turn in found) for work in found[0]}
        for work, us in least.items():
            print(f"  {work:44}{us:8.1f}{us / least['arithmetic floor']:8.1f} times the floor", flush=True)
    for checkout in turns if arguments.nodes else ():
        cpu_s, peak_mib, state_mib = large_run(checkout, arguments.nodes)
        print(
            f"{checkout}, {arguments.nodes:,} nodes: {cpu_s:.1f} CPU s, {peak_mib:,.0f} MiB, state {state_mib:,.0f} MiB"
        )


if __name__ == "__main__":
    main()
