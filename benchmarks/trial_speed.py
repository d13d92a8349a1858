"""Measure the processor time of the README's `gossamer fleet try`, with the starter `sensor`.

Run: python benchmarks/trial_speed.py [OTHER_CHECKOUT ...] [--runs 3]

Each checkout tries its own starter, with this Python's packages. A short run first fills the caches of compiled C and
of bytecode, and then the checkouts take turns. The times include the boards' processes. It does not run on Windows.
"""

from __future__ import annotations

import argparse
import os
import resource
import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import median

ROOT = Path(__file__).resolve().parents[1]
TRY = ("fleet", "try", "doors/door.toml")


def run_gossamer(checkout: Path, folder: Path, *arguments: str) -> tuple[float, float]:
    """Run a command of a checkout in a folder, and return its seconds in user code and in the kernel."""
    environment = os.environ | {"PYTHONPATH": str(checkout), "PYTHONPYCACHEPREFIX": str(folder.parent / "bytecode")}
    environment.pop("PYTHONDONTWRITEBYTECODE", None)
    command = [sys.executable, "-m", "gossamer.cli", *arguments]
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(command, cwd=folder, env=environment, stdout=subprocess.DEVNULL, check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime - before.ru_utime, after.ru_stime - before.ru_stime


def main() -> None:
    """Print the medians of each checkout."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("others", nargs="*", type=Path, help="checkouts of other versions")
    parser.add_argument("--runs", type=int, default=3)
    given = parser.parse_args()
    checkouts = [ROOT, *(path.resolve() for path in given.others)]
    with tempfile.TemporaryDirectory() as scratch:
        folders = {checkout: Path(tempfile.mkdtemp(dir=scratch)) for checkout in checkouts}
        for checkout, folder in folders.items():
            run_gossamer(checkout, folder, "new", "doors", "--from", "sensor")
            run_gossamer(checkout, folder, *TRY, "--seconds", "5")
        turns = [[run_gossamer(*place, *TRY) for place in folders.items()] for _ in range(given.runs)]
    print("| checkout | user, s | kernel, s | both, s | this checkout takes |\n|---|---|---|---|---|")
    for at, checkout in enumerate(checkouts):
        user_s, kernel_s = (median(turn[at][part] for turn in turns) for part in (0, 1))
        both_s = median(sum(turn[at]) for turn in turns)
        share = median(sum(turn[0]) / sum(turn[at]) for turn in turns)
        print(f"| {checkout} | {user_s:.1f} | {kernel_s:.1f} | {both_s:.1f} | {share:.2f} |")


if __name__ == "__main__":
    main()
