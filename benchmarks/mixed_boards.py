"""Measure what frugal nodes and mixed boards gain; docs/hardware/profiles.md has the conclusions.

Run: python benchmarks/mixed_boards.py RECORDINGS [--only memory frugal scratch tuning] [--seeds 8]

RECORDINGS is the folder `recordings` of the Free Spoken Digit Dataset. Each row's learning rate is chosen on validation
samples with seed 0. The figures are test accuracies with the other seeds: mean and standard deviation, in percent.
"""

from __future__ import annotations

import argparse
import tempfile
import wave
from bisect import bisect_right
from collections.abc import Callable, Mapping, Sequence
from functools import cache, partial
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

import gossamer as gs
from gossamer import models
from gossamer.api.given import as_files, written
from gossamer.experiment import load_experiment
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.image.memory import board_sizes
from gossamer.native.plan import memory_plan
from gossamer.preparing import prepare

Samples = tuple[NDArray[Any], NDArray[Any]]
Tables = dict[str, Any]
Trial = Callable[[int, float], NDArray[np.float64]]  # of a seed and a learning rate: each node's accuracy

ROOT = Path(__file__).parent.parent
DPSGD = {"name": "dpsgd", "bits": 8, "frames": "joined"}
RING = {"kind": "watts_strogatz", "degree": 4, "rewire": 0.0}  # two neighbours on each side
SMALL_RAM_BYTES = 64 << 10
FREE_MTU_BYTES = 4096
MARGIN_BYTES = 1024  # for the lists of samples, which depend on the largest shard


@cache
def spoken(folder: Path) -> tuple[NDArray[np.float32], NDArray[np.int64], NDArray[np.int64]]:
    """Return 16 frames of 16 logarithmic mel bands of each recording, its digit and its speaker."""
    edges_hz = 700 * (10 ** (np.linspace(100, 2146, 18) / 2595) - 1)
    bank = np.array([np.interp(np.arange(129) * 8000 / 256, edges_hz[b : b + 3], [0, 1, 0]) for b in range(16)])
    paths, features = sorted(folder.glob("*.wav")), []
    for path in paths:
        with wave.open(str(path)) as file:
            sound = np.frombuffer(file.readframes(file.getnframes()), "<i2")
        frames = sound[np.linspace(0, len(sound) - 256, 16).astype(int)[:, None] + np.arange(256)]
        power = np.abs(np.fft.rfft(frames * np.hanning(256))) ** 2 @ bank.T
        features.append(np.log(power / power.max() + 1e-5).ravel() / 4 + 1.5)
    digits, speakers = zip(*(path.name.split("_")[:2] for path in paths), strict=True)
    return np.array(features, np.float32), np.array(digits, np.int64), np.unique(speakers, return_inverse=True)[1]


def data_sets(folder: Path) -> dict[str, Samples]:
    """Return digits, MNIST at 14 x 14 pixels, and spoken digits."""
    digits, mnist = models.load("digits"), models.load("mnist")
    halved = mnist.x.reshape(-1, 14, 2, 14, 2).mean((2, 4)).reshape(-1, 196)
    return {
        "digits": ((digits.x * digits.feature_scale).astype(np.float32), digits.y),
        "MNIST": ((halved / 255).astype(np.float32), mnist.y),
        "spoken": spoken(folder)[:2],
    }


def data_of(samples: Samples, rows: NDArray[np.int64], seed: int, alpha: float, trained: float = 0.6) -> Tables:
    """Return [data] with a part of the rows. Seed 0 is scored on half of the others, any other seed on the rest."""
    x, y = samples
    own, others = np.split(np.random.default_rng(seed).permutation(rows), [int(trained * len(rows))])
    scored = others[min(seed, 1) :: 2]
    partition = {"partition": "dirichlet", "alpha": alpha}
    return {"x": x[own], "y": y[own], "test": (x[scored], y[scored]), "scaling": "none", "validation": 0, **partition}


def run(tables: Tables) -> tuple[NDArray[np.float64], NDArray[np.float32]]:
    """Return each node's last accuracy, and the weights of node 0."""
    head = tables["experiment"]
    with tempfile.TemporaryDirectory() as folder:
        complete = {"policy": DPSGD, "topology": RING, **tables, "experiment": head | {"eval_every": head["rounds"]}}
        done = gs.run(complete, out=Path(folder) / "run", show=False, threads=1)
        return 100 * np.asarray(done.final_accuracy, np.float64), done.weights(0)


def scores(trial: Trial, rates: Sequence[float], seeds: int) -> NDArray[np.float64]:
    """Return the accuracies [seeds, nodes] with the best of some learning rates."""
    rate = max(rates, key=lambda rate: trial(0, rate).mean())
    return np.array([trial(seed, rate) for seed in range(1, seeds + 1)])


def cell(values: NDArray[np.float64]) -> str:
    """Format one figure per seed."""
    return f"{values.mean():.1f} ± {values.std(ddof=1):.1f}"


def print_row(*cells: object) -> None:
    """Print a row of a Markdown table."""
    print("|", " | ".join(map(str, cells)), "|", flush=True)


def widest(bytes_of: Callable[[int], int], ram_bytes: int) -> int:
    """Return the greatest width that fits."""
    return bisect_right(range(1, 256), ram_bytes, key=bytes_of)


# --- memory -----------------------------------------------------------------------------------------------------------


def node_bytes(model: Tables, batch: int, mtu_bytes: int = 1024, **group: Any) -> int:
    """Return the RAM of an experiment's node that has four neighbours and its samples in flash."""
    inputs = int(np.prod(model.get("input", model["layers"][0])))
    samples = np.zeros((320, inputs), np.float32), np.arange(320) % 10
    tables = {
        "experiment": {"nodes": 8, "rounds": 1},
        "data": {"x": samples[0], "y": samples[1], "scaling": "none"},
        "model": model,
        "train": {"batch": batch, "local_steps": 1, "lr": 0.1},
        "policy": DPSGD,
        "topology": RING,
        "link": {"mtu_bytes": mtu_bytes},
        "boards": [{"module": "n16r8", **group}],
    }
    with written(as_files(tables, None)) as (path, _):
        plan = memory_plan(prepare(load_experiment(path)).image, 0)
    return sum(plan.values()) - plan["shard"]


def perceptron(inputs: int, hidden: int) -> Tables:
    """Return [model]."""
    return {"layers": [inputs, hidden, 10]}


def perceptron_bytes(inputs: int, hidden: int, frugal: bool, mtu_bytes: int = 1024) -> int:
    """Return the RAM of a node with a perceptron."""
    return node_bytes(perceptron(inputs, hidden), 16, mtu_bytes, frugal=frugal)


def board_bytes(hidden: int, frugal: bool) -> int:
    """Return the RAM of a fleet's board with 256 features, 10 classes and 40 samples."""
    front = '{kind = "raw", channels = 1, rate_hz = 100, window = 256, step = 128}'
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "fleet.toml"
        path.write_text(
            f'name = "sizes"\n[model]\nlayers = [256, {hidden}, 10]\n[[boards]]\nfrugal = {str(frugal).lower()}\n'
            f'[fleet]\nclasses = {list("abcdefghij")}\nfront = {front}\nscaling = "traces"\nkeep = 40\npeers = 4\n'
        )
        return board_sizes(build_fleet_image(load_fleet(path), scaling=np.ones((2, 256), np.float32)), 0)[0]


def memory(folder: Path, seeds: int) -> None:
    """Print the parameters of the widest perceptron with 256 inputs that fits some RAM."""
    print_row("", "bytes per parameter", *(f"parameters in {kib} KiB" for kib in (64, 128, 200)))
    for name, bytes_of in ("experiment", partial(perceptron_bytes, 256)), ("fleet", board_bytes):
        for frugal in (False, True):
            sized = cache(partial(bytes_of, frugal=frugal))
            counts = [f"{267 * widest(sized, kib << 10) + 10:,}" for kib in (64, 128, 200)]
            slope = (sized(96) - sized(32)) / (64 * 267)
            print_row(f"{name}, {'frugal' if frugal else 'standard'}", f"{slope:.1f}", *counts)


# --- training from drawn weights --------------------------------------------------------------------------------------


def from_scratch(samples: Samples, hidden: int, groups: list[Tables], is_free: bool) -> Trial:
    """Return the trial of a perceptron on 16 nodes with skewed classes."""

    def trial(seed: int, rate: float) -> NDArray[np.float64]:
        tables = {
            "experiment": {"nodes": 16, "rounds": 30, "seed": seed, "pace": "free" if is_free else "lockstep"},
            "data": data_of(samples, np.arange(len(samples[1])), seed, alpha=0.3),
            "model": perceptron(samples[0].shape[1], hidden),
            "train": {"batch": 16, "local_steps": 8, "lr": rate},
            "boards": groups,
        }
        free = {
            "time": {"spread": 1.5, "checkpoint_every": 0},
            "link": {"mtu_bytes": FREE_MTU_BYTES, "bandwidth_kbps": [8000, 8000]},
        }
        return run(tables | free if is_free else tables)[0]

    return trial


def frugal(folder: Path, seeds: int) -> None:
    """Print the accuracy of free-running nodes: frugal ones, and standard ones with the same model or the same RAM."""
    print_row("", "hidden units", "standard, ample RAM", "frugal, 64 KiB", "standard, 64 KiB")
    for name, samples in data_sets(folder).items():
        bytes_of = partial(perceptron_bytes, samples[0].shape[1], mtu_bytes=FREE_MTU_BYTES)
        room_bytes = SMALL_RAM_BYTES - 2 * MARGIN_BYTES  # skewed shards of MNIST are large
        wide, narrow = (widest(partial(bytes_of, frugal=it), room_bytes) for it in (True, False))
        limited = {"ram": SMALL_RAM_BYTES}
        cases = (wide, []), (wide, [limited | {"frugal": True}]), (narrow, [limited | {"frugal": False}])
        found = [scores(from_scratch(samples, *case, is_free=True), (0.1, 0.3, 0.6), seeds) for case in cases]
        print_row(name, f"{wide}; {narrow}", *(cell(each.mean(axis=1)) for each in found))


def weak_groups(nodes: int, weak: Tables, among: str = "all") -> list[Tables]:
    """Return groups in which every fourth node is strong."""
    return [{"nodes": list(range(0, nodes, 4)), "merge_among": among}, weak | {"merge_among": among}]


def scratch(folder: Path, seeds: int) -> None:
    """Print the accuracy of a perceptron of which three quarters of the nodes train only the last layer."""
    sets = data_sets(folder)
    cases = {"all train everything": [], **{it: weak_groups(16, {"last_layers": 1}, it) for it in ("all", "trainers")}}
    print_row("", *sets)
    for name, groups in cases.items():
        found = [scores(from_scratch(it, 32, groups, is_free=False), (0.1, 0.3, 0.6), seeds) for it in sets.values()]
        print_row(name, *(cell(each.mean(axis=1)) for each in found))


# --- tuning a trained model -------------------------------------------------------------------------------------------


def cnn(filters: int) -> Tables:
    """Return [model]: two convolutions over time."""
    conv = {"kind": "conv", "filters": filters, "kernel": [3, 1], "padding": "same", "activation": "relu"}
    layers = [conv | {"stride": [2, 1]}, conv, {"kind": "max_pool", "size": [4, 1]}, {"kind": "dense", "width": 10}]
    return {"input": [16, 1, 16], "layers": layers}


def is_known(folder: Path, seed: int) -> NDArray[np.bool_]:
    """Mark the recordings of three of the six speakers."""
    return np.isin(spoken(folder)[2], np.random.default_rng(seed).permutation(6)[:3])


@cache
def pretrained(folder: Path, filters: int, seed: int) -> NDArray[np.float32]:
    """Return the weights of a model that one node trained on the known speakers."""
    tables = {
        "experiment": {"nodes": 1, "rounds": 10, "seed": seed},
        "data": data_of(spoken(folder)[:2], np.flatnonzero(is_known(folder, seed)), seed, alpha=1.0, trained=0.95),
        "model": cnn(filters),
        "train": {"batch": 32, "local_steps": 45, "lr": 0.01, "optimizer": "adam"},
        "schedule": {"policy": "cosine"},
        "policy": {"name": "local"},
        "topology": {"kind": "ring"},
    }
    return run(tables)[1]


def tuned(folder: Path, filters: int, groups: list[Tables]) -> Trial:
    """Return the trial of 12 nodes that tune such a model on 600 recordings of the other speakers."""

    def trial(seed: int, rate: float) -> NDArray[np.float64]:
        rows = np.flatnonzero(~is_known(folder, seed))
        tables = {
            "experiment": {"nodes": 12, "rounds": 16, "seed": seed},
            "data": data_of(spoken(folder)[:2], rows, seed, alpha=0.5, trained=0.4),
            "model": cnn(filters) | {"weights": pretrained(folder, filters, seed)},
            "train": {"batch": 8, "local_steps": 5, "lr": rate},
            "boards": groups,
        }
        return run(tables)[0]

    return trial


def tuning(folder: Path, seeds: int) -> None:
    """Print the accuracy after tuning, with boards whose RAM lets them train only the last layer of the large model."""
    large = 32

    def bytes_of(filters: int, **group: Any) -> int:
        return node_bytes(cnn(filters), 8, recompute=True, **group) + MARGIN_BYTES

    weak = {"ram": bytes_of(large, last_layers=1)}
    small = {it: widest(partial(bytes_of, frugal=it), weak["ram"]) for it in (False, True)}
    print(f"weak boards have {weak['ram']:,} bytes; the standard method needs {bytes_of(large, frugal=False):,}")
    cases: Mapping[str, tuple[int, list[Tables]]] = {
        "all boards strong": (large, []),
        "3 of 12 strong": (large, weak_groups(12, weak)),
        "3 of 12 strong, among trainers": (large, weak_groups(12, weak, "trainers")),
        "all weak, last layer": (large, [weak]),
        f"all weak, frugal, {small[True]} filters": (small[True], [weak]),
        f"all weak, standard, {small[False]} filters": (small[False], [weak]),
    }
    found = {name: scores(tuned(folder, *case), (0.01, 0.03, 0.1, 0.2), seeds) for name, case in cases.items()}
    found["not tuned"] = scores(tuned(folder, large, []), (1e-12,), seeds)
    print_row("", "accuracy", "difference from 3 of 12 strong", "worst node")
    for name, each in found.items():
        paired = (each - found["3 of 12 strong"]).mean(axis=1)
        print_row(name, cell(each.mean(axis=1)), cell(paired), cell(each.min(axis=1)))


def main() -> None:
    """Print the tables."""
    tables = {table.__name__: table for table in (memory, frugal, scratch, tuning)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("recordings", type=Path)
    parser.add_argument("--only", nargs="+", choices=list(tables), default=list(tables))
    parser.add_argument("--seeds", type=int, default=8)
    given = parser.parse_args()
    for name in given.only:
        print(f"\n{name}")
        tables[name](given.recordings, given.seeds)


if __name__ == "__main__":
    main()
