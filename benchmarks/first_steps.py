"""Measure the CPU time of a new user's first commands, compilers included, beside another version of Gossamer.

Run: python benchmarks/first_steps.py DATA [--beside OTHER_CHECKOUT] [--turns 3] [--only WORD]

DATA has the folder `makers/gestures` of tests/outside.toml. The versions take turns, and the least time counts. Each
has its own cache of builds. A cold series begins with nothing in that cache but the toolchain, which must be installed.
The warm series show whether cheaper compiler flags slow the firmware down. docs/results/speed.md has the results.
"""

from __future__ import annotations

import argparse
import compileall
import gzip
import os
import resource
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import numpy as np

from gossamer._util.cache import cache_folder

HERE: Final = Path(__file__).resolve().parent
GESTURES: Final = ("punch.csv", "flex.csv")
ROUNDS: Final = "round_time.py"  # It prints its own CPU time, without that of its start.


@dataclass(frozen=True)
class Series:
    """Commands that are timed one after the other, by their names."""

    commands: dict[str, str]
    is_cold: bool = False
    untimed: str = ""  # This command comes first.
    weights: str = ""  # The versions should give these starting weights the same bits.


def _fleet(starter: str, file: str) -> Series:
    return Series({f"`fleet try` for {starter}": f"fleet try p/{file}"}, untimed=f"new p --from={starter}")


def _rounds(name: str, arguments: str) -> Series:
    return Series({f"rounds of {name}": f"{ROUNDS} {arguments}"})


_W1: Final = "benchmarks/simulation.toml"
_W2: Final = f"{_W1} data.set=mnist model.layers=[784,12,10] train.batch=50 train.local_steps=9"
SERIES: Final = (
    Series(
        {
            "first simulation of a perceptron": "run examples/digits_gist.toml --out=sim",
            "then `--on host`": "run examples/digits_gist.toml --on=host --out=host",
            "then a simulation of a CNN": "run examples/digits_cnn.toml --out=cnn",
        },
        is_cold=True,
    ),
    Series({"first `new`, for a table": "new p --from=arduino"}, is_cold=True, weights="p/weights.npz"),
    Series(
        {"the demo": "scripts/demo.py", "then the first `fleet try`": "fleet try runs/demo-digits/fleet.toml"},
        is_cold=True,
    ),
    Series(
        {
            "`new` for gestures": f"new p --from=arduino {' '.join(GESTURES)} --spare=circle",
            "`fleet try` for gestures": "fleet try p/fleet.toml",
        },
        weights="p/weights.npz",
    ),
    _fleet("arduino", "fleet.toml"),
    _fleet("sensor", "door.toml"),
    _fleet("words", "words.toml"),
    _fleet("camera", "camera.toml"),
    Series({"a CNN as C processes": "run examples/digits_cnn.toml --on=host --out=cnn"}),
    _rounds("W1", _W1),
    _rounds("W2", _W2),
    _rounds("a CNN", "examples/digits_cnn.toml"),
    _rounds("Gist", "examples/digits_gist.toml"),
    _rounds("independent frames", "examples/demo.toml"),
    _rounds("private training", "examples/digits_private.toml"),
    _rounds("a rule file", "examples/in_turn.toml"),
    _rounds("a median merge", f"{_W1} policy.robust=median"),
    _rounds("a detector", "examples/shapes_fomo.toml"),
)


class Version:
    """A checkout, with a folder for its projects and its cache."""

    def __init__(self, checkout: Path, folder: Path, data: Path) -> None:
        self.checkout = checkout.resolve()
        self._cache = folder / "cache"
        self._work = folder / "work"
        self._data = data
        for name in "gossamer", "codegen", "hil", "models", "twin_emu", "twin_sim":  # As in an installed package.
            compileall.compile_dir(self.checkout / name, quiet=1)

    def cpu_s(self, series: Series) -> list[float]:
        """Run a series in an empty folder, and return the CPU time of each command."""
        if series.is_cold or not self._cache.exists():
            shutil.rmtree(self._cache, ignore_errors=True)
            (self._cache / "gossamer/toolchain").mkdir(parents=True)
            for path in cache_folder().glob("toolchain/*"):
                if path.name not in ("images", "objects"):  # Those are the builds for the chip.
                    (self._cache / "gossamer/toolchain" / path.name).symlink_to(path)
        shutil.rmtree(self._work, ignore_errors=True)
        self._work.mkdir()
        for name in "benchmarks", "examples", "scripts":
            (self._work / name).symlink_to(self.checkout / name)
        for name in GESTURES:
            (self._work / name).write_bytes(gzip.decompress((self._data / f"makers/gestures/{name}.gz").read_bytes()))
        if series.untimed:
            self._run(series.untimed)
        return [self._run(command) for command in series.commands.values()]

    def _run(self, command: str) -> float:
        words = command.split()
        if words[0] == ROUNDS:
            words[0] = str(HERE / ROUNDS)
        elif not words[0].endswith(".py"):
            words = ["-m", "gossamer.cli", *words]
        environment = os.environ | {"PYTHONPATH": str(self.checkout), "XDG_CACHE_HOME": str(self._cache)}
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        done = subprocess.run([sys.executable, *words], cwd=self._work, env=environment, capture_output=True, text=True)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        if done.returncode:
            raise SystemExit(f"{command} failed with {self.checkout}:\n{done.stderr}")
        if command.startswith(ROUNDS):
            return float(done.stdout)
        return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime

    def weights(self, file: str) -> bytes:
        """Return the weights in a file of the last series."""
        with np.load(self._work / file) as arrays:
            return b"".join(arrays[name].tobytes() for name in sorted(arrays) if arrays[name].dtype == np.float32)


def report(series: Series, versions: list[Version], turns: int) -> None:
    """Print each version's times, their ratio, and whether the starting weights are equal."""
    turns += not series.is_cold  # The first may have to compile.
    least_s = np.min([[version.cpu_s(series) for version in versions] for _ in range(turns)], axis=0)
    for name, times_s in zip(series.commands, least_s.T, strict=True):
        ratio = f"  ratio {times_s[0] / times_s[1]:.2f}" if len(versions) > 1 else ""
        print(f"{name:34}{''.join(f'{seconds:8.2f}' for seconds in times_s)}{ratio}", flush=True)
    if series.weights and len(versions) > 1:
        is_equal = len({version.weights(series.weights) for version in versions}) == 1
        print(f"  the starting weights {'have the same bits' if is_equal else 'DIFFER'}")


def main() -> None:
    """Measure the series that the arguments select."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", type=Path, nargs="?")
    parser.add_argument("--beside", type=Path, help="a checkout of another version")
    parser.add_argument("--turns", type=int, default=3)
    parser.add_argument("--only", action="append", help="measure only the series with this word in a name")
    options = parser.parse_args()
    if options.data is None:
        print("skipped: name the folder DATA; see --help")
        return
    checkouts = [HERE.parent, options.beside] if options.beside else [HERE.parent]
    with tempfile.TemporaryDirectory() as scratch:
        versions = [Version(path, Path(scratch, str(at)), options.data) for at, path in enumerate(checkouts)]
        print("CPU seconds of", " and ".join(str(version.checkout) for version in versions))
        for series in SERIES:
            if any(word in name for word in options.only or [""] for name in series.commands):
                report(series, versions, options.turns)


if __name__ == "__main__":
    main()
