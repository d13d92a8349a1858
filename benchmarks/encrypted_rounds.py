"""Measure a round through an MQTT broker, beside a release that did not encrypt (docs/results/speed.md).

Run: python benchmarks/encrypted_rounds.py [--beside COMMIT] [--rounds 200]

Eight host processes run the starter in lockstep, with a message per frame through a local Mosquitto. Their training
takes almost no time, so the share of encryption is greater than with emulators or boards. Both versions stay running
and take turns round by round, which spreads the machine's load evenly. The CPU time is that of the process that holds
the coordinator and the gateway. Needs Mosquitto, and a clone with its history.
"""

from __future__ import annotations

import argparse
import statistics
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

from gossamer.link.broker import require_broker

ROOT = Path(__file__).parents[1]
RELEASE_0_28 = "52dd2dfe"
STARTER = "examples/start/digits/experiment.toml"  # Both versions run the earlier release's file, which uses Gist.
SKIPPED_ROUNDS = 5

# Each version runs this in its own folder. It answers each line of its input with the seconds that a round took.
WORKER = """
import sys, time
from pathlib import Path
from {preparing} import prepare
from gossamer.experiment import load_experiment
from gossamer.link.routed_place import RoutedPlace
from gossamer.twin_sim.host import HostPlace

class Place(HostPlace):
    def carry(self, lines):
        self._route = job.experiment.emu
        return RoutedPlace.carry(self, lines)

job = prepare(load_experiment(Path(sys.argv[1]), sys.argv[3:]))
with Place(job, Path(sys.argv[2])) as place:
    for number, _ in enumerate(sys.stdin, place.start(0)):
        wall_s, cpu_s = time.perf_counter(), time.process_time()
        place.round(number)
        print(time.perf_counter() - wall_s, time.process_time() - cpu_s, flush=True)
"""


def time_round(worker: subprocess.Popen[str]) -> list[float]:
    """Let a worker run a round, and return its wall time and its CPU time in seconds."""
    assert worker.stdin is not None and worker.stdout is not None
    print(file=worker.stdin, flush=True)
    return [float(word) for word in worker.stdout.readline().split()]


def compare(older: Path, rounds: int, mtu_bytes: int) -> None:
    """Print the median times of both versions, and their ratios."""
    options = [f"experiment.rounds={SKIPPED_ROUNDS + rounds}", f"link.mtu_bytes={mtu_bytes}"]
    options += ["experiment.nodes=8", "emu.broker=auto"]
    times_s: dict[Path, list[list[float]]] = {older: [], ROOT: []}
    with ExitStack() as stack:
        workers = {}
        for code in times_s:
            folder = stack.enter_context(tempfile.TemporaryDirectory())
            preparing = "gossamer.preparing" if (code / "gossamer/preparing.py").exists() else "gossamer.models"
            words = [sys.executable, "-c", WORKER.format(preparing=preparing), str(older / STARTER), folder, *options]
            worker = subprocess.Popen(words, cwd=code, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            workers[code] = stack.enter_context(worker)
        for number in range(SKIPPED_ROUNDS + rounds):
            for code in (older, ROOT) if number % 2 else (ROOT, older):
                times_s[code].append(time_round(workers[code]))
    for column, name in enumerate(("wall", "CPU")):
        then_s, now_s = (statistics.median(row[column] for row in rows[SKIPPED_ROUNDS:]) for rows in times_s.values())
        print(f"{mtu_bytes:5} {name:5}{1000 * then_s:10.1f}{1000 * now_s:10.1f}{now_s / then_s:8.2f}", flush=True)


def main() -> None:
    """Compare the versions with small, usual and large frames."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--beside", default=RELEASE_0_28, metavar="COMMIT", help="the other version; 0.28.0 by default")
    parser.add_argument("--rounds", type=int, default=200)
    options = parser.parse_args()
    if require_broker() is None:
        print("skipped: Mosquitto is not installed")
        return
    with tempfile.TemporaryDirectory() as folder:
        archive = subprocess.run(["git", "archive", options.beside], cwd=ROOT, check=True, capture_output=True)
        subprocess.run(["tar", "-x"], input=archive.stdout, cwd=folder, check=True)
        print(f"median ms per round\n{'MTU':>5} {'time':5}{options.beside:>10}{'this':>10}{'ratio':>8}")
        for mtu_bytes in (256, 1024, 16384):
            compare(Path(folder), options.rounds, mtu_bytes)


if __name__ == "__main__":
    main()
