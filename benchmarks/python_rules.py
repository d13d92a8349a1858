"""Measure a rule class that runs as ordinary Python against its translated twin.

Run: python benchmarks/python_rules.py [--nodes 20] [--rounds 30] [--layers 784 100 10] [--threads N]

Both classes have the same `share` and `merge`; one also keeps a dict, and so cannot be translated. They train on random
bytes in the native engine. The figures are the medians of five runs each, taken in turn: the wall time of
`gossamer.run`, and of a round within it.
"""

from __future__ import annotations

import argparse
import statistics
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np

import gossamer

RULES = """import numpy as np
from gossamer.rules import Rules


class Translated(Rules):
    def share(self):
        self.pack(1.0)
        self.send_all()

    def merge(self):
        self.w = np.mean([self.w] + [self.message(m) for m in range(self.messages)], axis=0)


class Python(Translated):
    def merge(self):
        self.heard_in = {self.round: self.messages}
        super().merge()
"""
REPEATS = 5


def seconds_of(tables: Mapping[str, Any], rounds: int, threads: int | None) -> float:
    """Return the wall time of a whole run."""
    with tempfile.TemporaryDirectory() as out:
        begun = time.perf_counter()
        options = {"experiment.rounds": rounds, "experiment.eval_every": rounds}
        gossamer.run(tables, set=options, out=Path(out, "run"), engine="native", threads=threads, show=False)
        return time.perf_counter() - begun


def main() -> None:
    """Print a line for each graph and number of local steps."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", type=int, default=20)
    parser.add_argument("--rounds", type=int, default=30)
    parser.add_argument("--layers", type=int, nargs="+", default=[784, 100, 10])
    parser.add_argument("--threads", type=int)
    chosen = parser.parse_args()
    random, rows = np.random.default_rng(0), 120 * chosen.nodes
    x = random.integers(0, 256, (rows, chosen.layers[0]), np.uint8)
    common = {
        "experiment": {"nodes": chosen.nodes},
        "data": {"x": x, "y": random.integers(0, chosen.layers[-1], rows)},
        "model": {"layers": chosen.layers},
    }
    print(f"{'graph':<6}{'steps':>6}{'translated':>14}{'Python':>10}{'ratio':>7}{'ratio of a round':>18}")
    with tempfile.TemporaryDirectory() as folder:
        (file := Path(folder, "rules.py")).write_text(RULES, "utf-8")
        for graph, steps in ("ring", 1), ("ring", 10), ("full", 1), ("full", 10):
            given = common | {"topology": {"kind": graph}, "train": {"batch": 32, "local_steps": steps, "lr": 0.01}}
            twins = [given | {"policy": {"name": f"{file}:{name}"}} for name in ("Translated", "Python")]
            times = [
                [seconds_of(tables, rounds, chosen.threads) for rounds in (1, chosen.rounds) for tables in twins]
                for _ in range(REPEATS)
            ]
            first, first_python, whole, python = map(statistics.median, zip(*times, strict=True))
            each = (python - first_python) / (whole - first)
            print(f"{graph:<6}{steps:>6}{whole:>12.2f} s{python:>8.2f} s{python / whole:>7.2f}{each:>18.2f}")


if __name__ == "__main__":
    main()
