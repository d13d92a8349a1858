"""Time whole runs of the engine torch, beside a loop over modules, the same nodes batched by hand, and Flower.

Run: python benchmarks/torch_engine.py [MODEL ...] [--turns 3] [--device cuda] [--longer 5] [--flower PYTHON]

rivals/modules.py defines the models and sizes, and docs/results/speed.md has the results. All programs get the same
first weights, made-up samples, batches and optimizer. They average on a ring, and test every node after every round.
The benchmark fails unless their last test losses agree within 2 %, and their accuracies within two points.

Each program has a new process for each model. Its first run gives the peak memory of the process, and the CPU time with
all imports. The programs then take turns with new seeds, and the best of these runs counts, so that no side's imports
do. Gossamer's time is that of `gs.run`, with its checks and its folder. Times are CPU seconds on one thread, or wall
seconds on a GPU. There, the others keep PyTorch's defaults, which allow TF32 and kernels that are not repeatable.

`--flower` names an interpreter that has `flwr[simulation]`, psutil and PyTorch, and compares only with it. Flower has a
server, so Gossamer then averages on the full graph. Each side runs once in a new process. A run's time leaves out what
the main program has imported before, but includes the import of Gossamer, and the start and time of Ray's processes.
"""

from __future__ import annotations

import argparse
import os
import statistics
import tempfile
from collections import defaultdict
from contextlib import ExitStack
from importlib.metadata import version
from pathlib import Path
from typing import Any, Final

import numpy as np
import rivals
from checkouts import THIS
from rivals.modules import CLASSES, WORKS, Work

from gossamer.runs.ray_home import other_home
from gossamer.spec import local

Result = dict[str, Any]
SAMPLES: Final = 160  # of each node
FLOWER_WORKS: Final = ("gru", "conv2d")
TOLERANCE: Final = 0.02


def write_work(work: Work, seed: int, topology: str, file: Path) -> None:
    """Write the samples, each batch's rows [rounds, nodes, steps, batch], and the graph's mixing matrix."""
    rng, nodes = np.random.default_rng(seed), np.arange(work.nodes)
    y = rng.integers(CLASSES, size=work.nodes * SAMPLES + work.tests)
    if work.vocabulary:  # A fifth of the words belong to the class.
        x = rng.integers(work.vocabulary, size=(len(y), *work.shape))
        x = np.where(rng.random(x.shape) < 0.2, x % 8 * CLASSES + y[:, None], x)
    else:
        x = (rng.normal(size=(len(y), *work.shape)) + rng.normal(0, 0.5, (CLASSES, *work.shape))[y]).astype(np.float32)
    counts, drawn = np.full(work.nodes, SAMPLES), work.steps * work.batch
    rows = np.stack([local.batch_positions(seed, number, nodes, counts, drawn).T for number in range(work.rounds)])
    linked = np.isin((nodes[:, None] - nodes) % work.nodes, (0, 1, work.nodes - 1)) | (topology == "full")
    np.savez(
        file,
        x=x[work.tests :].reshape(work.nodes, SAMPLES, *work.shape),
        y=y[work.tests :].reshape(work.nodes, SAMPLES),
        test_x=x[: work.tests],
        test_y=y[: work.tests],
        rows=rows.reshape(work.rounds, work.nodes, work.steps, work.batch).astype(np.int64),
        mixing=(linked / linked.sum(1)).astype(np.float32),
        seed=seed,
        topology=topology,
    )


def check(name: str, results: dict[str, Result]) -> None:
    """End the benchmark if a program's scores are not Gossamer's."""
    loss, accuracy = results["gossamer"]["scores"]
    for program, result in results.items():
        if not np.allclose(np.divide(result["scores"], (loss, 1)), (1, accuracy), rtol=0, atol=TOLERANCE):
            raise SystemExit(f"{name}: {program} has the loss and accuracy {result['scores']}, not {[loss, accuracy]}")


def take_turns(name: str, work: Work, turns: int, device: str, file: Path) -> dict[str, list[Result]]:
    """Return the runs of each program that can train the model."""
    found: dict[str, list[Result]] = defaultdict(list)
    with ExitStack() as stack:
        programs = ("gossamer", "loop", "vmap")
        servers = {
            one: stack.enter_context(rivals.server("modules", THIS.python, THIS.environment)) for one in programs
        }
        for seed in range(1 + turns):
            write_work(work, seed, "ring", file)
            for program, ask in list(servers.items()):
                result = ask(program=program, name=name, file=str(file), device=device)
                if "error" in result:
                    print(f"{name}: {program} fails: {result['error']}")
                    del servers[program]
                else:
                    found[program].append(result)
            check(name, {program: runs[-1] for program, runs in found.items()})
    return found


def beside_pytorch(works: dict[str, Work], turns: int, device: str, file: Path) -> None:
    """Print a Markdown row for each model, and the geometric means."""
    titles = "loop / Gossamer", "vmap / Gossamer", "loop / Gossamer with imports", "memory, Gossamer / vmap"
    print("| model | nodes | accuracy | Gossamer, s | peak, MiB |", " | ".join(titles), "|")
    columns: list[list[float]] = [[] for _ in titles]
    for name, work in works.items():
        found = take_turns(name, work, turns, device, file)
        best = {program: min(run["seconds"] for run in runs[1:]) for program, runs in found.items()}
        first, has_vmap = {program: runs[0] for program, runs in found.items()}, "vmap" in found
        ratios = (
            best["loop"] / best["gossamer"],
            best["vmap"] / best["gossamer"] if has_vmap else None,
            first["loop"]["process_s"] / first["gossamer"]["process_s"] if device == "cpu" else None,
            first["gossamer"]["peak_mib"] / first["vmap"]["peak_mib"] if has_vmap else None,
        )
        for column, ratio in zip(columns, ratios, strict=True):
            column += [ratio] if ratio else []
        ours = f"{first['gossamer']['scores'][1]:.0%} | {best['gossamer']:.2f} | {first['gossamer']['peak_mib']:.0f}"
        print(f"| {name} | {work.nodes} | {ours} |", " | ".join(map(_cell, ratios)), "|", flush=True)
    means = [statistics.geometric_mean(column) if column else None for column in columns]
    print("| geometric mean | | | | |", " | ".join(map(_cell, means)), "|")


def _cell(ratio: float | None) -> str:
    return "-" if ratio is None else f"{ratio:.2f}"


def beside_flower(works: dict[str, Work], python: Path, file: Path) -> None:
    """Print the CPU time of both sides for each model."""
    os.environ.update(FLWR_TELEMETRY_ENABLED="0", FLWR_DISABLE_UPDATE_CHECK="1")
    os.environ["RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER"] = "0"  # Despite its name, this keeps Ray on the loopback address.
    for name, work in works.items():
        write_work(work, 0, "full", file)
        with rivals.server("modules", THIS.python, THIS.environment) as ask:
            ours = ask(program="gossamer", name=name, file=str(file), device="cpu")
        with other_home():  # Ray then asks no metadata service.
            theirs = rivals.measure(f"flower {name}", python, file)
        if theirs is None:
            raise SystemExit(1)
        check(name, {"gossamer": ours, "flower": theirs})
        for key, what in ("seconds", "the run"), ("process_s", "with imports"):
            times = f"Gossamer {ours[key]:.1f} s, {theirs['versions']} {theirs[key]:.1f} s"
            print(f"{name}, {what}: {times}, ratio {theirs[key] / ours[key]:.1f}", flush=True)


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("models", nargs="*", choices=WORKS, metavar="MODEL")
    parser.add_argument("--turns", type=int, default=3)
    parser.add_argument("--device", default="cpu")
    parser.add_argument("--longer", type=int, default=1, help="multiply the rounds by this")
    parser.add_argument("--flower", type=Path, metavar="PYTHON")
    options = parser.parse_args()
    names = options.models or (FLOWER_WORKS if options.flower else WORKS)
    works = {name: WORKS[name]._replace(rounds=WORKS[name].rounds * options.longer) for name in names}
    print(f"PyTorch {version('torch')} on {options.device}")
    with tempfile.TemporaryDirectory() as folder:
        if options.flower:
            beside_flower(works, options.flower, Path(folder, "work.npz"))
        else:
            beside_pytorch(works, options.turns, options.device, Path(folder, "work.npz"))


if __name__ == "__main__":
    main()
