"""Measure the CPU time of a new user's first commands, compilers included, beside another version of Gossamer.

Run: python benchmarks/first_steps.py DATA [--beside OTHER_CHECKOUT] [--turns 3]

DATA has the folder `makers/gestures` of tests/outside.toml. The versions take turns, and the least time counts. Each
has its own cache of builds, which is emptied before every run of the first command. The last two commands show whether
cheaper compiler flags slow the firmware down. docs/results/speed.md has the results.
"""

from __future__ import annotations

import argparse
import gzip
import os
import resource
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Final

import numpy as np

HERE: Final = Path(__file__).resolve().parents[1]
GESTURES: Final = ("punch.csv", "flex.csv")
COLD: Final = {"first `new`, for a table": ("new", "flowers", "--from=arduino")}
WARM: Final = {
    "`new` for gestures": ("new", "wand", "--from=arduino", *GESTURES, "--spare=circle"),
    "`fleet try` for gestures": ("fleet", "try", "wand/fleet.toml"),
    "a CNN as C processes": ("run", str(HERE / "examples/digits_cnn.toml"), "--on=host", "--out=cnn"),
}


class Version:
    """A checkout, with a folder for its projects and its cache."""

    def __init__(self, checkout: Path, folder: Path, data: Path) -> None:
        self.checkout = checkout.resolve()
        self.folder = folder
        folder.mkdir()
        for name in GESTURES:
            (folder / name).write_bytes(gzip.decompress((data / f"makers/gestures/{name}.gz").read_bytes()))

    def cpu_s(self, arguments: tuple[str, ...]) -> float:
        """Run a command in place of its earlier result, and return the CPU time of all its processes."""
        shutil.rmtree(self.folder / (arguments[1] if arguments[0] == "new" else "cnn"), ignore_errors=True)
        if arguments in COLD.values():
            shutil.rmtree(self.folder / "cache", ignore_errors=True)
        environment = os.environ | {"PYTHONPATH": str(self.checkout), "XDG_CACHE_HOME": str(self.folder / "cache")}
        command = [sys.executable, "-m", "gossamer.cli", *arguments]
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        done = subprocess.run(command, cwd=self.folder, env=environment, capture_output=True, text=True)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        if done.returncode:
            raise SystemExit(f"{' '.join(arguments)} failed with {self.checkout}:\n{done.stderr}")
        return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime

    def weights(self, project: str) -> bytes:
        """Return the starting weights of a project."""
        with np.load(self.folder / project / "weights.npz") as arrays:
            return b"".join(arrays[name].tobytes() for name in sorted(arrays) if arrays[name].dtype == np.float32)


def main() -> None:
    """Print each version's times, their ratio, and whether the starting weights are equal."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", type=Path, nargs="?")
    parser.add_argument("--beside", type=Path, help="a checkout of another version")
    parser.add_argument("--turns", type=int, default=3)
    options = parser.parse_args()
    if options.data is None:
        print("skipped: name the folder DATA; see --help")
        return
    checkouts = [HERE, options.beside] if options.beside else [HERE]
    with tempfile.TemporaryDirectory() as scratch:
        versions = [Version(path, Path(scratch, str(at)), options.data) for at, path in enumerate(checkouts)]
        print("CPU seconds of", " and ".join(str(version.checkout) for version in versions))
        for name, arguments in (COLD | WARM).items():
            turns = range(options.turns)
            least_s = np.min([[version.cpu_s(arguments) for version in versions] for _ in turns], axis=0)
            ratio = f"  ratio {least_s[0] / least_s[1]:.2f}" if options.beside else ""
            print(f"{name:28}{''.join(f'{seconds:8.1f}' for seconds in least_s)}{ratio}", flush=True)
        for project in ("flowers", "wand") if options.beside else ():
            is_equal = len({version.weights(project) for version in versions}) == 1
            print(f"the weights of {project} {'have the same bits' if is_equal else 'DIFFER'}")


if __name__ == "__main__":
    main()
