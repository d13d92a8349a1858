"""Install other simulators, each into an environment of its own, and hand them the workloads of `simulation.py`."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer import twin_sim
from gossamer._util.cache import cache_folder
from gossamer.job import Job
from gossamer.spec.constants import LayerKind
from gossamer.spec.local import batch_positions
from gossamer.spec.settings import Settings

P2PFL = "p2pfl[dp]==0.4.4 pyarrow<21 huggingface-hub<1"  # it does not start without the extra, nor with newer ones
PACKAGES: Mapping[str, str] = {  # by the row's name: a simulator and, where it wants to be told, its size
    "jax": "jax==0.10.2",
    "torch": "numpy",  # `install` adds PyTorch itself.
    "gossipy": "gossipy-dfl==0.0.1",
    "fluke": "fluke-fl==0.8.1",
    "p2pfl 5 nodes": P2PFL,
    "p2pfl 100 nodes": P2PFL,
}
BATCHED = ("jax", "torch")  # These train all nodes at once, and read the file of `write_batched_work`.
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
        packages = PACKAGES[name].split() if name == "jax" else [torch, *PACKAGES[name].split()]
        command = [python, "-m", "pip", "install", "-q", *packages]
        subprocess.run(command, check=True, capture_output=True, text=True, timeout=INSTALL_TIMEOUT_S)
    except (OSError, subprocess.SubprocessError) as error:
        print(f"{name}: cannot be installed: {reason(error)}")
        return None
    ready.write_text(PACKAGES[name], "utf-8")
    return python


def features(job: Job, stored: NDArray[Any]) -> NDArray[np.float32]:
    """Return the model's inputs for stored samples."""
    scale, offset = (np.float32(job.config[f"feature_{what}"]) for what in ("scale", "offset"))
    return np.asarray(stored.astype(np.float32) * scale + offset, np.float32)


def write_work(job: Job, path: Path) -> None:
    """Write a workload as numbers: everybody's data, the graph, and the sizes."""
    experiment, plan = job.experiment, job.plan
    nodes = experiment.experiment.nodes
    graph = np.zeros((nodes, nodes), np.int64)
    for node, peers in enumerate(plan.peers(0)):
        graph[node, list(peers)] = 1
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
        x=features(job, np.concatenate([x for x, _ in job.shards])),
        y=np.concatenate([y for _, y in job.shards]),
    )


def write_batched_work(job: Job, path: Path) -> None:
    """Write the fields of `batched.Work`, with the first weights and the batches of Gossamer's own run."""
    head = job.experiment.experiment
    settings = Settings.from_words(job.config)
    model = settings.model
    with tempfile.TemporaryDirectory() as folder, twin_sim.open_place(job, "sim", "numpy", Path(folder)) as place:
        place.start(0)
        first_weights = place.weights()
    assert first_weights is not None
    tensors = []
    for block in model.blocks:
        parts = np.split(first_weights[block.at : block.at + block.size].T, [block.weights], axis=1)
        tensors += [np.ascontiguousarray(part).reshape(head.nodes, block.outputs, -1) for part in parts]
    sizes = np.array([len(y) for _, y in job.shards])
    draws = settings.local_steps * settings.batch
    positions = [
        batch_positions(head.seed, number, np.arange(head.nodes), sizes, draws) for number in range(head.rounds)
    ]
    rows = (np.array(positions) + np.cumsum(sizes) - sizes).swapaxes(1, 2)
    np.savez(
        path,
        *tensors,
        convolutions=sum(layer.kind is LayerKind.CONV for layer in model.layers),
        side=model.input.width,
        lr=job.experiment.train.lr,
        x=features(job, np.concatenate([x for x, _ in job.shards])),
        one_hot=np.eye(model.classes, dtype=np.float32)[np.concatenate([y for _, y in job.shards])],
        batches=rows.reshape(head.rounds, head.nodes, -1, settings.batch).astype(np.int32, order="C"),
        peers=np.array([list(peers) for peers in job.plan.peers(0)], np.int32).T.copy(),
        test_x=features(job, job.test_x),
        test_y=job.test_y,
    )


def measure(name: str, python: Path, work: Path, form: str | None = None) -> dict[str, Any] | None:
    """Run a workload, or say why that failed and return None. `form` selects one form of a batched program."""
    program, *size = name.split()
    environment = {key: value for key, value in os.environ.items() if key != "PYTHONPATH"}
    try:
        done = subprocess.run(
            [python, SCRIPTS / f"{program}_run.py", work, *([form] if form else size)],
            check=True,
            capture_output=True,
            text=True,
            timeout=RUN_TIMEOUT_S,
            env=environment,
        )
    except (OSError, subprocess.SubprocessError) as error:
        print(f"{name}: {reason(error)}")
        return None
    found: dict[str, Any] = json.loads(done.stdout.strip().splitlines()[-1])
    return found
