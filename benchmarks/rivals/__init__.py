"""Install other simulators, each into an environment of its own, and hand them the workloads of `simulation.py`."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer._util.cache import cache_folder
from gossamer.job import Job
from gossamer.spec.settings import Settings

P2PFL = "p2pfl[dp]==0.4.4 pyarrow<21 huggingface-hub<1"  # it does not start without the extra, nor with newer ones
PACKAGES: Mapping[str, str] = {  # by the row's name: a simulator and, where it wants to be told, its size
    "gossipy": "gossipy-dfl==0.0.1",
    "fluke": "fluke-fl==0.8.1",
    "p2pfl 5 nodes": P2PFL,
    "p2pfl 100 nodes": P2PFL,
}
SCRIPTS = Path(__file__).parent
ROUNDS = 5  # enough for them: their rounds take long, and all the same
INSTALL_TIMEOUT_S, RUN_TIMEOUT_S = 1800, 900


def environments() -> Path:
    """Return the folder that they are in."""
    return cache_folder() / "rivals"


def reason(error: Exception) -> str:
    """Return the last line of what a program said, or else of the error."""
    said = getattr(error, "stderr", None)  # bytes, where time was up
    return ((said if isinstance(said, str) else "").strip() or str(error)).splitlines()[-1]


def install(name: str, torch: str) -> Path | None:
    """Return the interpreter that has the simulator; None, and say why, where it cannot be had.

    `torch` names the build of PyTorch to install, as pip wants it; one for processors alone is a tenth of the others.
    """
    folder = environments() / name.split()[0]
    python = folder / "bin" / "python"
    ready = folder / "ready"
    if ready.exists() and ready.read_text("utf-8") == PACKAGES[name]:
        return python
    try:
        subprocess.run([sys.executable, "-m", "venv", folder], check=True, capture_output=True, text=True)
        command = [python, "-m", "pip", "install", "-q", torch, *PACKAGES[name].split()]
        subprocess.run(command, check=True, capture_output=True, text=True, timeout=INSTALL_TIMEOUT_S)
    except (OSError, subprocess.SubprocessError) as error:
        print(f"{name}: cannot be installed: {reason(error)}")
        return None
    ready.write_text(PACKAGES[name], "utf-8")
    return python


def write_work(job: Job, path: Path) -> None:
    """Write a workload as numbers: everybody's data, the graph, and the sizes."""
    experiment, plan = job.experiment, job.plan
    nodes = experiment.experiment.nodes
    graph = np.zeros((nodes, nodes), np.int64)
    for node, peers in enumerate(plan.peers(0)):
        graph[node, list(peers)] = 1
    scale, offset = (np.float32(job.config[f"feature_{what}"]) for what in ("scale", "offset"))

    def features(x: NDArray[Any]) -> NDArray[np.float32]:
        return np.asarray(x.astype(np.float32) * scale + offset, np.float32)

    np.savez(
        path,
        nodes=nodes,
        rounds=ROUNDS,
        layers=[job.shards[0][0].shape[1], *(layer.outputs for layer in Settings.from_words(job.config).model.layers)],
        batch=experiment.train.batch,
        steps=experiment.train.local_steps,
        lr=experiment.train.lr,
        graph=graph,
        sizes=[len(x) for x, _ in job.shards],
        x=features(np.concatenate([x for x, _ in job.shards])),
        y=np.concatenate([y for _, y in job.shards]),
    )


def measure(name: str, python: Path, work: Path) -> dict[str, float] | None:
    """Run a workload; None, and say why, where that fails."""
    program, *size = name.split()
    environment = {key: value for key, value in os.environ.items() if key != "PYTHONPATH"}
    try:
        done = subprocess.run(
            [python, SCRIPTS / f"{program}_run.py", work, *size],
            check=True,
            capture_output=True,
            text=True,
            timeout=RUN_TIMEOUT_S,
            env=environment,
        )
    except subprocess.SubprocessError as error:
        print(f"{name}: {reason(error)}")
        return None
    found: dict[str, float] = json.loads(done.stdout.strip().splitlines()[-1])
    return found
