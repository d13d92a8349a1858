"""Hold the clock of lockstep against the event simulation, and time it (docs/results/speed.md).

Run: python benchmarks/clock.py
"""

from __future__ import annotations

import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path

import gossamer as gs
from gossamer.cli._check import prepare
from gossamer.runs.studying import run_trial
from gossamer.timing import Workload
from gossamer.trials import TimedOutcome

HERE = Path(__file__).parent
EXAMPLE = HERE.parent / "examples" / "digits_gist.toml"
# Virtual time has no flash and charges the test, so both are made negligible. FREE gives it a board's speed.
COMMON = ("experiment.eval_every=6", "data.test_fraction=0.01", "time.checkpoint_every=0")
FREE = ("experiment.pace=free", "time.cycles_per_instruction=0.81")
DPSGD = ("policy.name=dpsgd",)
UNEQUAL = "link.bandwidth_kbps=[100, 1000]"
NETWORKS = {
    "links": (),
    "links, `dpsgd`": DPSGD,
    "links of 100 to 1,000 kbit/s": (UNEQUAL,),
    "links of 100 to 1,000 kbit/s, `dpsgd`": (*DPSGD, UNEQUAL),
    "links, `time.slowest = 4`": ("time.slowest=4",),
    "`radio.range_m`, no retries": ("radio.range_m=150",),
    "`radio.range_m`, 7 retries": ("radio.range_m=150", "radio.retries=7"),
    "ESP-NOW": ("radio.kind=esp_now",),
    "ESP-NOW, `dpsgd`, 4 nodes": ("radio.kind=esp_now", *DPSGD, "experiment.nodes=4", "topology.kind=full"),
    "Wi-Fi": ("radio.kind=wifi",),
}
TIMED = {
    "`digits_gist`": (EXAMPLE, ()),
    "`digits_gist` with `fedprox`": (EXAMPLE, ("policy.name=fedprox",)),
    "`digits_gist` with `jwins`": (EXAMPLE, ("policy.name=jwins",)),
    "`digits_gist` with `gossipfl` on unequal links": (EXAMPLE, ("policy.name=gossipfl", UNEQUAL)),
    "100 nodes, 100 rounds": (HERE / "simulation.toml", ("experiment.nodes=100", "experiment.rounds=100")),
}


def outcome_of(overrides: Sequence[str]) -> TimedOutcome:
    """Run the example, and price it."""
    experiment = prepare(EXAMPLE, overrides, quiet=True).experiment
    outcome = run_trial(experiment, "sim")
    assert isinstance(outcome, TimedOutcome), outcome
    return outcome.priced(experiment)


def ratio(options: Sequence[str], rounds: int, seed: int = 1) -> float:
    """Return the lockstep clock over the virtual time. In a single round, free-running nodes cannot drift apart."""
    overrides = [*COMMON, f"experiment.rounds={rounds}", f"experiment.seed={seed}", *options]
    cost = outcome_of(overrides).cost
    assert cost is not None
    return cost.seconds / float(outcome_of([*overrides, *FREE]).at_s.max())


def cpu_s(work: Callable[[], object]) -> float:
    """Return the CPU time of a call."""
    begun_s = time.process_time()
    work()
    return time.process_time() - begun_s


def share_of_run(file: Path, overrides: Sequence[str]) -> tuple[float, float]:
    """Return the CPU seconds of a run in this process, and those of its clock and energy model."""
    job = prepare(file, overrides, quiet=True)
    with tempfile.TemporaryDirectory() as folder:
        run_s = cpu_s(lambda: gs.run(job.experiment, out=folder, threads=1, show=False))
        run = gs.load(folder)
        return run_s, cpu_s(lambda: (Workload.of(job), run.cost))


def main() -> None:
    """Print both tables."""
    print("| network | one round, five seeds | six rounds without a barrier |\n|---|---|---|")
    for name, options in NETWORKS.items():
        single = [ratio(options, 1, seed) for seed in range(1, 6)]
        print(f"| {name} | {min(single):.2f} to {max(single):.2f} | {ratio(options, 6):.2f} |", flush=True)
    print("\n| run | CPU seconds | of the model |\n|---|---|---|")
    for name, (file, overrides) in TIMED.items():
        run_s, model_s = min(share_of_run(file, overrides) for _ in range(2))
        print(f"| {name} | {run_s:.2f} | {model_s / run_s:.1%} |", flush=True)


if __name__ == "__main__":
    main()
