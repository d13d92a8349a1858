"""Compare what it takes to write and to run "send the model to one random neighbour": here, in gossipy and in fluke.

The same data and the same graph of 100 nodes, 5 local steps a round; the others in environments of their own. Lines are
those with code, without docstrings and without what reads the data or a clock; here the experiment file counts, too.
Everything runs in turns, each time in a process of its own; the best turn counts, and the ratios are of one run.
Seconds are CPU time of all threads: so neither other work on the machine nor the number of cores decides.

Run: python benchmarks/one_peer.py [--turns 3] [--torch torch==2.13.0+cpu]
"""

from __future__ import annotations

import argparse
import ast
import json
import subprocess
import sys
import tempfile
from pathlib import Path

import rivals
from rivals import export, gossamer_run
from workloads import EXPERIMENT, WORKS

from gossamer.job import Job

HERE = Path(__file__).parent
RULES = HERE.parent / "examples" / "rules" / "one_peer.py"
ROUNDS = 1000  # of ours, so that they take a second
NODE_ROUNDS = 10_000  # what the seconds are told for: 100 rounds of 100 nodes
NOT_COUNTED = ("perf_counter", "np.load", "print(", "no_torchvision", "import annotations")


def job(rounds: int) -> Job:
    """Return the work."""
    return WORKS["W1"].job(
        f"policy.name={RULES}:OnePeer", f"experiment.rounds={rounds}", f"experiment.eval_every={rounds}"
    )


def lines(path: Path) -> int:
    """Count the lines that somebody has to write."""
    text = path.read_text("utf-8")
    left_out: set[int] = set()
    if path.suffix == ".py":
        for node in ast.walk(ast.parse(text)):
            if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
                left_out |= set(range(node.lineno, (node.end_lineno or node.lineno) + 1))
    return sum(
        bool(line.strip()) and not line.lstrip().startswith("#") and not any(word in line for word in NOT_COUNTED)
        for number, line in enumerate(text.splitlines(), 1)
        if number not in left_out
    )


def ours() -> float:
    """Return node-rounds a CPU second of the native engine."""
    done = subprocess.run([sys.executable, __file__, "--child"], check=True, stdout=subprocess.PIPE)
    return float(json.loads(done.stdout)["cpu_rate"])


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0] if __doc__ else None)
    parser.add_argument("--turns", type=int, default=3)
    parser.add_argument("--torch", default="torch", help="PyTorch as pip wants it, such as torch==2.13.0+cpu")
    parser.add_argument("--child", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.child:
        print(json.dumps(gossamer_run.measure(job(ROUNDS), "native")))
        return
    names = ("gossipy", "fluke")
    pythons = {name: python for name in names if (python := rivals.install(name, arguments.torch))}
    written = {"gossamer": lines(RULES) + lines(EXPERIMENT)}
    written |= {name: lines(rivals.SCRIPTS / f"{name}_run.py") for name in pythons}
    rates = dict.fromkeys(written, 0.0)
    with tempfile.TemporaryDirectory() as folder:
        work = Path(folder) / "work.npz"
        export.write_work(job(ROUNDS), work)
        for _ in range(arguments.turns):
            rates["gossamer"] = max(rates["gossamer"], ours())
            for name, python in pythons.items():
                found = rivals.measure(name, python, work)
                rates[name] = max(rates[name], found["cpu_rate"] if found else 0.0)
    print(f"{'':10}{'lines':>7}{'/ ours':>8}{f'CPU seconds for {NODE_ROUNDS:,} node-rounds':>36}{'/ ours':>8}")
    for name, rate in rates.items():
        if rate:
            more, slower = written[name] / written["gossamer"], rates["gossamer"] / rate
            print(f"{name:10}{written[name]:7}{more:8.1f}{NODE_ROUNDS / rate:36.2f}{slower:8.0f}")


if __name__ == "__main__":
    main()
