"""Run 500 emulated nodes under Docker Compose, kill a container, and compare the bits (docs/results/speed.md).

Run: python benchmarks/compose.py [--nodes 500] [--group-size 25] [--rounds 10]

The starter's gist.toml runs in lockstep, with a test after every round. The time is that of the coordinator's
command, which includes starting the containers. The full size needs about 14 GiB of memory. Building the image needs
the internet.
"""

from __future__ import annotations

import argparse
import shutil
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

STARTER = Path(__file__).parents[1] / "examples/start/digits/gist.toml"
GOSSAMER = (sys.executable, "-m", "gossamer.cli")


def run(*words: str | Path) -> None:
    """Run a command, and end the benchmark if it fails."""
    subprocess.run(words, check=True, stdout=subprocess.DEVNULL)


def measure(compose: list[str], record: Path, rows_before_kill: int) -> float:
    """Return the seconds of the run. The first group is killed once the record has so many rows."""
    began_s, rows = time.monotonic(), record / "metrics.jsonl"
    with subprocess.Popen([*compose, "run", "--rm", "-T", "coordinator"], stdin=subprocess.DEVNULL) as coordinator:
        while not rows.exists() or rows.read_bytes().count(b"\n") < rows_before_kill:
            if coordinator.poll() is not None:
                sys.exit("the coordinator ended before a container was killed")
            time.sleep(0.05)
        run(*compose, "kill", "node0")
        run(*compose, "start", "node0")  # Compose does not restart what was killed by hand.
    if coordinator.returncode:
        sys.exit(f"the coordinator ended with {coordinator.returncode}")
    if b'"back"' not in (record / "events.jsonl").read_bytes():
        sys.exit("the run was over before the container was killed; raise --rounds")
    return time.monotonic() - began_s


def main() -> None:
    """Print the time of the run, and whether it has the simulation's bits."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=500)
    parser.add_argument("--group-size", type=int, default=25)
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--image", help="an image of this code to use, instead of building one")
    parser.add_argument("--override", metavar="FILE", help="a further Compose file, such as for another broker's image")
    options = parser.parse_args()
    if shutil.which("docker") is None or subprocess.run(["docker", "info"], capture_output=True).returncode:
        print("skipped: no Docker daemon answers")
        return
    has_plugin = not subprocess.run(["docker", "compose", "version"], capture_output=True).returncode
    values = {"nodes": options.nodes, "rounds": options.rounds, "eval_every": 1}
    sets = [f"--set=experiment.{key}={value}" for key, value in values.items()]
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="benchmark-")))
        cluster, image = folder / "cluster", options.image or f"gossamer:{folder.name}-image"
        sizes = f"--group-size={options.group_size}", f"--image={image}"
        run(*GOSSAMER, "emu", "manifest", STARTER, "compose", "-o", cluster, *sizes, *sets)
        if not options.image:
            run("docker", "build", "-t", image, cluster)
            stack.callback(run, "docker", "image", "rm", image)
        compose = ["docker", "compose"] if has_plugin else ["docker-compose"]
        for file in filter(None, (cluster / "compose.yaml", options.override)):
            compose += ["-f", str(file)]
        stack.callback(run, *compose, "down", "--remove-orphans", "--volumes")
        seconds = measure(compose, cluster / "runs/run", options.nodes * (options.rounds // 3 or 1))
        print(f"{options.nodes} nodes ran {options.rounds} rounds in {seconds:.0f} s", flush=True)
        run(*GOSSAMER, "run", STARTER, *sets, "--out", folder / "sim")
        sys.exit(subprocess.run([*GOSSAMER, "run", cluster / "runs/run", "--equal-to", folder / "sim"]).returncode)


if __name__ == "__main__":
    main()
