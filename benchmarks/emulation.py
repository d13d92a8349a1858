"""Measure emulated nodes: how many fit, how fast they are, and what they cost when they wait.

Run: python benchmarks/emulation.py [--nodes 8 16 40] [--docker 50] [--rounds 2]
     python benchmarks/emulation.py --lines EXP.toml [KEY=VALUE ...]

The digits experiment, one QEMU a node: processes, then containers where there is Docker. `boot` is from the first
emulator to the last HELLO answered and every shard delivered; `idle` is the processor time of a node that waits, as a
share of one core. Rounds a second depend on the cores that the nodes share: compare within one run of this program. The
last column is the instructions that all nodes together ran in a second of a round: counted ones (`-icount`) of one
node-round, times the node-rounds a second.

With --lines, it instead compares the emulators' processor time for an experiment over Ethernet and over the UART.
"""

from __future__ import annotations

import argparse
import os
import tempfile
import time
from pathlib import Path

from gossamer.errors import GossamerError
from gossamer.experiment import load_experiment
from gossamer.preparing import prepare
from gossamer.twin_emu import EmuPlace

EXPERIMENT = Path(__file__).parents[1] / "examples" / "digits_gist.toml"
IDLE_S = 5.0


def processor_s(place: EmuPlace) -> float:
    """Add up the processor time that the emulators took so far."""
    ticks = 0
    for line in place.lines:
        fields = Path(f"/proc/{line.body.pid}/stat").read_text("ascii").rsplit(")", 1)[1].split()
        ticks += int(fields[11]) + int(fields[12])
    return ticks / os.sysconf("SC_CLK_TCK")


def instructions() -> float:
    """Count what a node's round takes, mean over nodes and rounds but the first."""
    job = prepare(load_experiment(EXPERIMENT, ["experiment.nodes=6", "experiment.rounds=3"]))
    with tempfile.TemporaryDirectory() as folder, EmuPlace(job, Path(folder), counted=True) as place:
        place.start(0)
        rounds = [place.round(number) for number in range(3)]
    return sum(sum(row["ticks"]) for rows in rounds[1:] for row in rows) / (2 * 6)


def measure(nodes: int, rounds: int, backend: str) -> dict[str, float]:
    """Start so many nodes, run rounds, and let them wait."""
    overrides = [f"experiment.nodes={nodes}", f"experiment.rounds={rounds}", f"emu.backend={backend}"]
    job = prepare(load_experiment(EXPERIMENT, overrides))
    with tempfile.TemporaryDirectory() as folder, EmuPlace(job, Path(folder)) as place:
        begun_s = time.perf_counter()
        place.start(0)
        boot_s = time.perf_counter() - begun_s
        begun_s, begun_cpu_s = time.perf_counter(), processor_s(place)
        for number in range(rounds):
            place.round(number)
        round_s = (time.perf_counter() - begun_s) / rounds
        round_cpu_s = (processor_s(place) - begun_cpu_s) / rounds / nodes
        memory_mib = place.facts["node_mib"]
        idle_cpu_s = processor_s(place)
        time.sleep(IDLE_S)
        idle = (processor_s(place) - idle_cpu_s) / IDLE_S / nodes
    return {
        "boot_s": boot_s,
        "rounds_per_s": 1 / round_s,
        "node_round_cpu_s": round_cpu_s,
        "node_mib": memory_mib,
        "idle_percent": 100 * idle,
    }


class UartPlace(EmuPlace):
    """Run nodes whose line is the UART."""

    def _ethernet_at(self) -> None:
        return None


def compare_lines(experiment: str, overrides: list[str], rounds: int) -> None:
    """Print the processor time that a node takes to start and for a round, over each kind of line."""
    job = prepare(load_experiment(Path(experiment), overrides))
    nodes = job.experiment.experiment.nodes
    for name, kind in (("Ethernet", EmuPlace), ("UART", UartPlace)):
        with tempfile.TemporaryDirectory() as folder, kind(job, Path(folder)) as place:
            place.start(0)
            start_s = processor_s(place)
            for number in range(rounds):
                place.round(number)
            round_s = (processor_s(place) - start_s) / rounds
        print(f"{name}: {start_s / nodes:.2f} s to start, {round_s / nodes:.2f} s per round", flush=True)


def main() -> None:
    """Print one row for every number of nodes."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", type=int, nargs="+", default=[8, 16, 40])
    parser.add_argument("--docker", type=int, nargs="*", default=[50], metavar="NODES")
    parser.add_argument("--rounds", type=int, default=2)
    parser.add_argument("--lines", nargs="+", metavar=("EXP.toml", "KEY=VALUE"))
    options = parser.parse_args()
    if options.lines:
        compare_lines(options.lines[0], options.lines[1:], options.rounds)
        return
    print(f"{os.cpu_count()} cores, load {os.getloadavg()[0]:.1f} before")
    round_instructions = instructions()
    print(f"{round_instructions / 1e6:.0f} million instructions a node and round")
    print("backend  nodes  boot s  rounds/s  cpu s a node, round  MiB a node  MiB in all  idle % of a core  M instr./s")
    rows = [("process", nodes) for nodes in options.nodes] + [("docker", nodes) for nodes in options.docker]
    for backend, nodes in rows:
        try:
            found = measure(nodes, options.rounds, backend)
        except GossamerError as error:
            print(f"{backend:<7} {nodes:>6} not measured: {error}")
            continue
        print(
            f"{backend:<7} {nodes:>6} {found['boot_s']:>7.2f} {found['rounds_per_s']:>9.2f}"
            f" {found['node_round_cpu_s']:>20.2f} {found['node_mib']:>11.1f} {nodes * found['node_mib']:>11.0f}"
            f" {found['idle_percent']:>17.3f} {found['rounds_per_s'] * nodes * round_instructions / 1e6:>11.0f}",
            flush=True,
        )


if __name__ == "__main__":
    main()
