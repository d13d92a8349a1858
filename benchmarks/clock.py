"""Hold the clock of lockstep against the event simulation, and time it.

Run: python benchmarks/clock.py [--shares]
"""

from __future__ import annotations

import argparse
import tempfile
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path
from unittest import mock

import gossamer as gs
from gossamer._results import recorded as _recorded
from gossamer._study import TimedOutcome
from gossamer.cli._check import prepare
from gossamer.runs.studying import run_trial
from gossamer.timing import Clock, Counts, Workload

HERE = Path(__file__).parent
EXAMPLE = HERE.parent / "examples" / "digits_gist.toml"
COMMON = ("experiment.eval_every=6", "time.checkpoint_every=0")  # Checkpoints would hide the differences.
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
MODEL = ((Workload, "of"), (Counts, "of_rows"), (Clock, "__init__"), (Clock, "price"), (_recorded, "cost_of"))
TIMED = {
    "`digits_gist`": (EXAMPLE, ()),
    "`digits_gist` with `fedprox`": (EXAMPLE, ("policy.name=fedprox",)),
    "`digits_gist` with `jwins`": (EXAMPLE, ("policy.name=jwins",)),
    "`digits_gist` with `krum`": (EXAMPLE, ("policy.name=krum",)),
    "`digits_gist` with batteries": (EXAMPLE, ("energy.battery_mah=100",)),
    "`digits_gist` with batteries, over Wi-Fi": (EXAMPLE, ("energy.battery_mah=100", "radio.kind=wifi")),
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
    return cost.seconds / float(outcome_of([*overrides, "experiment.pace=free"]).at_s.max())


def share_of_run(file: Path, overrides: Sequence[str]) -> tuple[float, float]:
    """Return the CPU seconds of a run in this process, and the share of its clock and energy model."""
    spans_s: list[float] = []

    def timed(function: Callable[..., object]) -> Callable[..., object]:
        def call(*arguments: object) -> object:
            begun_s, others = time.process_time(), len(spans_s)
            result = function(*arguments)
            spans_s[others:] = [time.process_time() - begun_s]  # which includes the calls within it
            return result

        return call

    experiment = prepare(file, overrides, quiet=True).experiment
    with tempfile.TemporaryDirectory() as folder, ExitStack() as patches:
        for owner, name in MODEL:
            patches.enter_context(mock.patch.object(owner, name, timed(getattr(owner, name))))
        begun_s = time.process_time()
        gs.run(experiment, out=folder, threads=1, show=False)
        run_s = time.process_time() - begun_s
    return run_s, sum(spans_s) / run_s


def main() -> None:
    """Print both tables."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0] if __doc__ else None)
    parser.add_argument("--shares", action="store_true", help="only time the model")
    if not parser.parse_args().shares:
        print("| network | one round, five seeds | six rounds without a barrier |\n|---|---|---|")
        for name, options in NETWORKS.items():
            single = [ratio(options, 1, seed) for seed in range(1, 6)]
            print(f"| {name} | {min(single):.2f} to {max(single):.2f} | {ratio(options, 6):.2f} |", flush=True)
    print("\n| run | CPU seconds | of the model |\n|---|---|---|")
    for name, (file, overrides) in TIMED.items():
        run_s, share = min(share_of_run(file, overrides) for _ in range(3))
        print(f"| {name} | {run_s:.2f} | {share:.1%} |", flush=True)


if __name__ == "__main__":
    main()
