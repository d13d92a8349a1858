"""Let emulated nodes run for long, under faults, and watch whether anything grows that should not.

Run: python scripts/soak.py [--minutes 60] [--nodes 8] [--set KEY=VALUE ...]

The digits experiment as a stranger would run it: `gossamer run --on emu`, with restarts, kills, pauses and partitions
over and over. Memory, threads and open files of the runner and memory of its nodes are read from /proc. Then the run is
interrupted: it must end with no process left, and a simulation of the same rounds must hold the same bits.
Ends with status 1 if one of these does not hold.
"""

from __future__ import annotations

import argparse
import itertools
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import astuple, dataclass, fields
from pathlib import Path

import numpy as np

from gossamer.record import Run, read_run
from gossamer.results.comparison import compare

EXAMPLE = Path(__file__).parents[1] / "examples" / "digits_faults.toml"
SAMPLE_S = 5.0
ROUNDS = 1 << 15  # more than can be run
FAULTY_ROUNDS = 6000  # so many have faults: as an hour has of eight nodes on two cores
STOP_S = 120.0
WARM = 0.25  # of the time, until caches are full
GROWTH_MIB = 4.0  # after that: less than this and
GROWTH_SHARE = 0.02  # than this share is noise of the allocator
EVENT = '[[faults.event]]\nat = "round {}"\ndo = "{}"\nnodes = [{}]\n'
CYCLE = (("restart", None, 5), ("kill", "restart", 3), ("pause", "resume", 2), ("partition", "heal", 4))


@dataclass(frozen=True)
class Sample:
    """Hold what the processes take at one moment."""

    runner_mib: float
    runner_files: float
    runner_threads: float
    nodes_mib: float


def faults(nodes: int) -> Iterator[tuple[int, str, int]]:
    """List faults, one after the other: what happens to a node ahead of which round, and after some rounds its end."""
    number, node = 2, 0
    for do, end, rounds in itertools.cycle(CYCLE):
        if number >= FAULTY_ROUNDS:
            return
        yield number, do, node
        if end is not None:
            yield number + rounds, end, node
        number, node = number + rounds + 1, (node + 1) % nodes


def experiment_of(nodes: int, rounds: int, folder: Path) -> Path:
    """Write the example with so many rounds, and the faults that come in them."""
    text = EXAMPLE.read_text("utf-8")
    happening = "\n".join(EVENT.format(*fault) for fault in faults(nodes) if fault[0] < rounds)
    file = folder / f"{rounds}-rounds.toml"
    file.write_text(text[: text.index("[faults.groups]")] + happening, "utf-8")
    return file


def run_command(file: Path, where: str, out: Path, overrides: list[str]) -> list[str]:
    """Return how to run an experiment that `experiment_of` wrote."""
    rounds = file.name.split("-")[0]
    sets = [word for text in (*overrides, f"experiment.rounds={rounds}") for word in ("--set", text)]
    return [sys.executable, "-m", "gossamer.cli", "run", str(file), "--on", where, "--out", str(out), *sets]


def descendants(pid: int) -> list[int]:
    """List the processes that a process started, and theirs."""
    found = []
    for children in Path(f"/proc/{pid}/task").glob("*/children"):
        for child in children.read_text("ascii").split():
            found += [int(child), *descendants(int(child))]
    return found


def resident_mib(pid: int) -> float:
    """Return what a process takes of memory; of shared memory its part."""
    lines = Path(f"/proc/{pid}/smaps_rollup").read_text("ascii").splitlines()
    return next(int(line.split()[1]) / 1024 for line in lines if line.startswith("Pss:"))


def sample(runner: int) -> Sample | None:
    """Look at all processes; None if one of them ended meanwhile."""
    try:
        files, threads = (len(list(Path(f"/proc/{runner}/{what}").iterdir())) for what in ("fd", "task"))
        return Sample(resident_mib(runner), files, threads, sum(map(resident_mib, descendants(runner))))
    except OSError, StopIteration:
        return None


def watch(command: list[str], folder: Path, minutes: float) -> tuple[list[Sample], list[int]]:
    """Run the command for so long, then interrupt it; return the samples, and which of its processes are left."""
    with (folder / "runner.log").open("wb") as log, subprocess.Popen(command, stdout=log, stderr=log) as runner:
        samples: list[Sample] = []
        end_s = time.monotonic() + 60 * minutes
        while (left_s := end_s - time.monotonic()) > 0 and runner.poll() is None:
            time.sleep(min(SAMPLE_S, left_s))
            if (found := sample(runner.pid)) is not None:
                samples.append(found)
        started = descendants(runner.pid) if runner.poll() is None else []
        runner.send_signal(signal.SIGINT)
        try:
            runner.wait(STOP_S)
        except subprocess.TimeoutExpired:
            runner.kill()
            raise SystemExit(f"it did not stop within {STOP_S:g} s of being interrupted") from None
    return samples, [pid for pid in started if Path(f"/proc/{pid}/exe").exists()]


def growth(samples: list[Sample]) -> list[str]:
    """Print how each figure went, and return those that grew: the last third of the time against the first, warm."""
    warm = np.array([astuple(found) for found in samples])[int(WARM * len(samples)) :]
    third = max(len(warm) // 3, 1)
    first, last = np.median(warm[:third], axis=0), np.median(warm[-third:], axis=0)
    grown = []
    for field, a, b, most in zip(fields(Sample), first, last, warm.max(axis=0), strict=True):
        allowed = max(GROWTH_MIB, GROWTH_SHARE * a) if field.name.endswith("mib") else 0.0
        print(f"{field.name:15} {a:10.1f} first third  {b:10.1f} last third  {most:10.1f} at most")
        if b - a > allowed:
            grown.append(field.name)
    return grown


def is_equal(run: Run, nodes: int, overrides: list[str], folder: Path) -> bool:
    """Simulate the rounds that a run has, and compare."""
    out = folder / "sim"
    command = run_command(experiment_of(nodes, run.rounds, folder), "sim", out, overrides)
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    (comparison,) = compare([read_run(out), run])
    print(f"equal to the simulation: {comparison.equal_rounds} of {run.rounds} rounds")
    return comparison.agrees


def main() -> None:
    """Run, watch, interrupt, compare."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=60.0)
    parser.add_argument("--nodes", type=int, default=8)
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="options of the experiment")
    options = parser.parse_args()
    overrides = [f"experiment.nodes={options.nodes}", *options.set]
    with tempfile.TemporaryDirectory(prefix="soak-") as name:
        folder = Path(name)
        out = folder / "emu"
        command = run_command(experiment_of(options.nodes, ROUNDS, folder), "emu", out, overrides)
        samples, left = watch(command, folder, options.minutes)
        if len(samples) < 8:
            print((folder / "runner.log").read_text("utf-8", "replace"))
            raise SystemExit("it ran too shortly to say anything: see above, or give it more minutes")
        run = read_run(out)
        print(f"{options.nodes} nodes, {run.rounds} rounds, {options.minutes:g} minutes, {len(samples)} samples")
        problems = [f"{what} grew" for what in growth(samples)]
        problems += [f"processes {left} are left"] * bool(left)
        problems += ["its bits are not the simulation's"] * (not is_equal(run, options.nodes, overrides, folder))
    print("; ".join(problems) or "nothing grew, nothing is left, every bit is right")
    sys.exit(bool(problems))


if __name__ == "__main__":
    main()
