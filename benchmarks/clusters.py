"""Measure the CPU time and memory of a cluster's parts, beside an earlier release (docs/results/speed.md).

Run: python benchmarks/clusters.py [--nodes 8 128 500] [--beside COMMIT]

The starter runs in lockstep, with the commands and the broker's configuration of each version's Compose file. The parts
are processes of this machine, and one of them runs all nodes. The first two rounds are left out, so the
figures do not include starting. Needs Mosquitto, and a clone with its history.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

import yaml

from gossamer.link.broker import require_broker
from gossamer.link.ports import free_port
from gossamer.twin_emu.machines.processes import resident_mib

ROOT = Path(__file__).parents[1]
RELEASE_0_14 = "92991a3f"
STARTER = "examples/start/digits/experiment.toml"  # Both versions run the earlier release's file, which uses Gist.
PARTS = ("QEMU", "node0", "coordinator", "gateway", "broker")
SKIPPED_ROUNDS = 2
NODE_ROUNDS = 480  # At least so many are measured.


def cpu_s(pid: int) -> float:
    """Return the CPU time of a process's threads, with the scheduler's resolution."""
    return sum(int(path.read_text().split()[0]) for path in Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1e9


def commands(code: Path, experiment: Path, nodes: int, rounds: int, folder: Path) -> dict[str, list[str]]:
    """Write a version's cluster, and return the commands of its parts for this machine."""
    gossamer = [sys.executable, "-m", "gossamer.cli"]
    sets = [f"--set=experiment.nodes={nodes}", f"--set=experiment.rounds={rounds}", "--set=experiment.eval_every=1"]
    manifest = [*gossamer, "emu", "manifest", str(experiment), "compose", "-o", str(folder), *sets]
    subprocess.run(manifest, cwd=code, check=True, capture_output=True)
    port, gateway = free_port(), f"127.0.0.1:{free_port()}"
    config = folder / "mosquitto.conf"
    config.write_text(config.read_text().replace("listener 1883", f"listener {port} 127.0.0.1"))
    local = {"gateway:7000": gateway, "0.0.0.0:7000": gateway, "0": f"0-{nodes - 1}"}
    services = yaml.safe_load((folder / "compose.yaml").read_text())["services"]
    found = {"broker": [str(require_broker()), "-c", str(config)]}
    for part in ("gateway", "node0", "coordinator"):
        words = [str(folder / Path(w).name) if w[0] == "/" else local.get(w, w) for w in services[part]["command"]]
        found[part] = [*gossamer, *words, f"--set=emu.broker=mqtt://127.0.0.1:{port}"]
    return found


def measure(code: Path, experiment: Path, nodes: int) -> tuple[list[float], list[float]]:
    """Return the milliseconds per node-round of each of PARTS, and the mean MiB of its processes."""
    measured = max(2, NODE_ROUNDS // nodes)
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory())) / "cluster"
        environment = os.environ | {"GOSSAMER_KEY_FILE": str(folder / "run.key"), "TMPDIR": str(folder)}
        running = {}
        for part, words in commands(code, experiment, nodes, SKIPPED_ROUNDS + measured + 5, folder).items():
            log = stack.enter_context((folder / f"{part}.log").open("wb"))
            process = subprocess.Popen(words, cwd=code, env=environment, stdout=log, stderr=log)
            running[part] = stack.enter_context(process)
            stack.callback(process.kill)

        def await_rounds(rounds: int) -> None:
            rows = folder / "run/metrics.jsonl"
            while not rows.exists() or rows.read_bytes().count(b"\n") < rounds * nodes:
                for part, process in running.items():
                    if process.poll() is not None:
                        sys.exit((folder / f"{part}.log").read_text())
                time.sleep(0.02)

        await_rounds(SKIPPED_ROUNDS)
        parent = running["node0"].pid
        emulators = [int(pid) for pid in Path(f"/proc/{parent}/task/{parent}/children").read_text().split()]
        pids = [emulators, *([running[part].pid] for part in PARTS[1:])]
        before_s = [sum(map(cpu_s, own)) for own in pids]
        await_rounds(SKIPPED_ROUNDS + measured)
        spent_s = [sum(map(cpu_s, own)) - began_s for own, began_s in zip(pids, before_s, strict=True)]
        memory_mib = [sum(map(resident_mib, own)) / len(own) for own in pids]
        return [1000 * seconds / (measured * nodes) for seconds in spent_s], memory_mib


def main() -> None:
    """Print both versions' figures for each size, and their ratios."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, nargs="+", default=[8, 128, 500])
    parser.add_argument("--beside", default=RELEASE_0_14, metavar="COMMIT", help="the other version; 0.14.0 by default")
    options = parser.parse_args()
    if require_broker() is None:
        print("skipped: Mosquitto is not installed")
        return
    with tempfile.TemporaryDirectory() as folder:
        older = Path(folder)
        archive = subprocess.run(["git", "archive", options.beside], cwd=ROOT, check=True, capture_output=True)
        subprocess.run(["tar", "-x"], input=archive.stdout, cwd=older, check=True)
        print(f"ms of CPU time per node-round (MiB per process)\n{'':15}" + "".join(f"{part:>16}" for part in PARTS))
        for nodes in options.nodes:
            times_ms = []
            for name, code in ((options.beside, older), ("this", ROOT)):
                own_ms, memory_mib = measure(code, older / STARTER, nodes)
                cells = "".join(f"{ms:10.2f} ({mib:3.0f})" for ms, mib in zip(own_ms, memory_mib, strict=True))
                print(f"{nodes:5} {name:9}{cells}", flush=True)
                times_ms.append(own_ms)
            then, now = times_ms
            print(f"{nodes:5} ratio: QEMU {now[0] / then[0]:.2f}, the last three {sum(now[2:]) / sum(then[2:]):.2f}")


if __name__ == "__main__":
    main()
