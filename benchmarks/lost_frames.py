"""Measure what independent frames gain on a lossy radio, and what they cost in bytes, memory and simulation time.

Run: python benchmarks/lost_frames.py [--seeds 5] [EXPERIMENT ...]

Without a file, it runs a perceptron with dpsgd and a MobileNet with Gist on the digits. Each runs with joined
and with independent frames, without loss and with a fifth of the frames lost. Times are the processor times of the
rounds on one thread, and are only compared within this run.
"""

from __future__ import annotations

import argparse
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path
from statistics import mean

from gossamer import twin_sim
from gossamer.experiment import load_experiment
from gossamer.preparing import prepare
from gossamer.twin_sim.native_nodes import node_parts

DIGITS = Path(__file__).parent / "lost_frames"
FIRST_SEED = 11
LOSS = 0.2


@dataclass(frozen=True)
class Result:
    """What one run reached, and what it took."""

    accuracy: float
    bytes_sent: int
    node_bytes: int
    seconds: float


def measure(file: Path, seed: int, frames: str, loss: float) -> Result:
    """Run an experiment, and test its nodes after the last round only."""
    options = [f"experiment.seed={seed}", f"policy.frames={frames}", f"link.loss={loss}"]
    rounds = load_experiment(file, options).experiment.rounds
    job = prepare(load_experiment(file, [*options, f"experiment.eval_every={rounds}"]))
    with tempfile.TemporaryDirectory() as folder, twin_sim.open_place(job, "sim", "native", Path(folder), 1) as place:
        place.start(0)
        began = time.process_time()
        reports = [place.round(number) for number in range(rounds)]
        seconds = time.process_time() - began
        accuracy = mean(row["test_correct"] / row["test_count"] for row in reports[-1])
        bytes_sent = sum(row["bytes_sent"] for rows in reports for row in rows)
        return Result(accuracy, bytes_sent, sum(node_parts(job.image, "GS_LANES=1").values()), seconds)


def compare(file: Path, seeds: int) -> str:
    """Return a row of the table."""
    cases = [(frames, loss) for frames in ("joined", "independent") for loss in (0.0, LOSS)]
    by_seed = [[measure(file, FIRST_SEED + number, *case) for case in cases] for number in range(seeds)]
    results = dict(zip(cases, zip(*by_seed, strict=True), strict=True))

    def ratio(cost: str, loss: float) -> str:
        joined, independent = (
            sum(getattr(result, cost) for result in results[frames, loss]) for frames in ("joined", "independent")
        )
        return f"{independent / joined:.3f}"

    accuracies = [f"{100 * mean(result.accuracy for result in results[case]):.1f}" for case in cases]
    costs = [ratio("bytes_sent", 0.0), ratio("node_bytes", 0.0), ratio("seconds", 0.0), ratio("seconds", LOSS)]
    return " | ".join([file.stem, *accuracies, *costs])


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("files", nargs="*", type=Path, default=sorted(DIGITS.glob("*.toml")))
    parser.add_argument("--seeds", type=int, default=5)
    arguments = parser.parse_args()
    twin_sim.build_core("sim")
    print("experiment | joined | with loss | independent | with loss | bytes | memory | time | time with loss")
    for file in arguments.files:
        print(compare(file, arguments.seeds), flush=True)


if __name__ == "__main__":
    main()
