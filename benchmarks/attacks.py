"""Time rounds under the attack ALIE, beside the same rounds without it, a plain numpy loop, and PyTorch.

Run: python benchmarks/attacks.py [--torch PYTHON] [--turns 3]

Each node has ten neighbours, and takes one step on its 32 samples, which are random bytes, so no input is zero. The
defences are none, `policy.robust = "trimmed"`, and IOS as a translated class. The figures are milliseconds of CPU time
on one thread, for the median round of the best turn. The rivals (rivals/attack_run.py) do not merge for the liars, and
the benchmark fails unless their honest nodes end the first round with our weights. PYTHON must have PyTorch.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any, Final

import numpy as np
from rivals.gossamer_run import measure

from gossamer import twin_sim
from gossamer.experiment import dump, load_experiment
from gossamer.job import Job
from gossamer.preparing import prepare

# Nodes, liars, layers and rounds.
SIZES: Final = (
    (12, 2, [784, 10], 20),
    (100, 10, [784, 10], 5),
    (30, 5, [784, 100, 10], 4),
)
BATCH: Final = 32
RATE: Final = 0.01
Z: Final = 0.5
SUSPECTS: Final = 2
IOS: Final = f"""import numpy as np
from gossamer.rules import Rules

class Ios(Rules):
    def share(self):
        self.pack(1.0)
        self.send_all()

    def merge(self):
        x = np.array([self.message(m) for m in range(self.messages)])
        for _ in range({SUSPECTS}):
            mean = (self.w + x.sum(axis=0)) / (1 + len(x))
            x = x[np.arange(len(x)) != np.argmax(np.linalg.norm(x - mean, axis=1))]
        self.w = (self.w + x.sum(axis=0)) / (1 + len(x))
"""
DEFENCES: Final[dict[str, dict[str, Any]]] = {
    "mean": {"name": "dpsgd"},
    "trimmed": {"name": "dpsgd", "robust": "trimmed", "trim": SUSPECTS},
    "IOS": {"name": "ios.py:Ios"},
}


def job_of(folder: Path, nodes: int, layers: list[int], rounds: int, defence: str, faults: dict[str, Any]) -> Job:
    """Return the work."""
    random = np.random.default_rng(0)
    rows = (nodes + 1) * BATCH
    np.savez(folder / "data.npz", x=random.integers(0, 256, (rows, layers[0]), np.uint8), y=np.arange(rows) % 10)
    (folder / "ios.py").write_text(IOS, "utf-8")
    tables = {
        "experiment": {"seed": 1, "nodes": nodes, "rounds": rounds, "eval_every": rounds},
        "data": {"file": "data.npz", "validation": 0.0, "test_fraction": 0.5 * BATCH / rows, "samples_per_node": BATCH},
        "model": {"layers": layers},
        "train": {"batch": BATCH, "local_steps": 1, "lr": RATE},
        "policy": DEFENCES[defence],
        "topology": {"kind": "regular", "degree": 10},
        "faults": faults,
    }
    (folder / "work.toml").write_text(dump(tables), "utf-8")
    return prepare(load_experiment(folder / "work.toml"))


def export(job: Job, file: Path) -> np.ndarray:
    """Write the work for the rivals, and return our weights [N, P] after its first round."""
    with twin_sim.open_place(job, "sim", "native", file.parent, 1) as place:
        place.start(0)
        start = place.weights()
        place.round(0)
        first = place.weights()
    assert start is not None and first is not None
    x, y = map(np.array, zip(*job.shards, strict=True))
    np.savez(
        file,
        w=start.T.copy(),
        x=(x * job.config["feature_scale"] + job.config["feature_offset"]).astype(np.float32),
        targets=np.eye(10, dtype=np.float32)[y],
        peers=np.array(list(job.plan.peers(0)), np.int64),
        lies=job.experiment.liar_mask,
        layers=np.array(job.experiment.model.layers),
        rounds=job.experiment.experiment.rounds,
        rate=RATE,
        z=Z,
        suspects=SUSPECTS,
    )
    return first.T


def rival_s(python: str, framework: str, defence: str, work: Path, wanted: np.ndarray, honest: np.ndarray) -> float:
    """Return the seconds of a rival's round."""
    program, result = Path(__file__).parent / "rivals" / "attack_run.py", work.with_name("result.npz")
    one_thread = dict.fromkeys(("OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS", "MKL_NUM_THREADS"), "1")
    subprocess.run([python, "-P", program, framework, defence, work, result], check=True, env=os.environ | one_thread)
    with np.load(result) as found:
        np.testing.assert_allclose(found["first"][honest], wanted[honest], rtol=0, atol=1e-6)
        return float(found["round_s"])


def main() -> None:
    """Print a line for each size and defence."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--torch", metavar="PYTHON")
    parser.add_argument("--turns", type=int, default=3)
    chosen = parser.parse_args()
    rivals = {"numpy": sys.executable} | ({"torch": chosen.torch} if chosen.torch else {})
    print(f"{'nodes':>5} {'model':<11} {'defence':<8}", *(f"{name:>9}" for name in ("no attack", "attack", *rivals)))
    for nodes, liars, layers, rounds in SIZES:
        for defence in DEFENCES:
            with tempfile.TemporaryDirectory() as name:
                folder = Path(name)
                faults = {"liars": liars, "attack": "alie", "attack_options": {"z": Z}}
                jobs = [job_of(folder, nodes, layers, rounds, defence, one) for one in ({}, faults)]
                expected = export(jobs[1], work := folder / "work.npz"), jobs[1].experiment.honest_mask
                turns = [
                    [nodes / measure(job, "native", 1)["cpu_rate"] for job in jobs]
                    + [rival_s(python, framework, defence, work, *expected) for framework, python in rivals.items()]
                    for _ in range(chosen.turns)
                ]
            times = (f"{1000 * best_s:9.2f}" for best_s in np.min(turns, axis=0))
            print(f"{nodes:>5} {'-'.join(map(str, layers)):<11} {defence:<8}", *times, flush=True)


if __name__ == "__main__":
    main()
