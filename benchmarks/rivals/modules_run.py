"""Run the experiments of `torch_engine.py` in Gossamer, in a loop over modules, or batched by hand with `vmap`.

Each line of the standard input is a request with the arguments of `measure`, and is answered by one line.
"""

from __future__ import annotations

import copy
import json
import sys
import tempfile
import time
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

import numpy as np
import torch
from modules import WORKS, Work
from torch import Tensor, nn
from torch.func import functional_call, stack_module_state, vmap
from torch.nn import functional
from torch.nn.attention import SDPBackend, sdpa_kernel

Arrays = Mapping[str, Any]  # what `torch_engine.write_work` has written
Scores = tuple[float, float]  # the nodes' mean test loss and accuracy


def optimizer_of(work: Work, parameters: Iterable[Tensor]) -> torch.optim.Optimizer:
    """Return the experiment's optimizer."""
    return (torch.optim.Adam if work.optimizer == "adam" else torch.optim.SGD)(parameters, work.lr)


def train(module: nn.Module, optimizer: torch.optim.Optimizer, x: Tensor, y: Tensor, batches: Tensor) -> None:
    """Take one node's steps of one round."""
    module.train()
    for rows in batches:
        optimizer.zero_grad()
        functional.cross_entropy(module(x[rows]), y[rows]).backward()
        optimizer.step()


def scores_of(logits: Tensor, y: Tensor) -> Scores:
    """Score the logits [nodes, samples, classes]."""
    labels = y.expand(len(logits), -1)
    return functional.cross_entropy(logits.mT, labels).item(), (logits.argmax(2) == labels).float().mean().item()


def _tensors(arrays: Arrays, device: str) -> list[Tensor]:
    return [torch.from_numpy(arrays[key]).to(device) for key in ("x", "y", "test_x", "test_y", "rows", "mixing")]


def loop(work: Work, module: nn.Module, arrays: Arrays, device: str) -> Scores:
    """Give each node a module and an optimizer, and average with one matrix product for each tensor."""
    x, y, test_x, test_y, rows, mixing = _tensors(arrays, device)
    modules = [copy.deepcopy(module).to(device) for _ in range(work.nodes)]
    optimizers = [optimizer_of(work, one.parameters()) for one in modules]
    states = [[tensor for tensor in one.state_dict().values() if tensor.is_floating_point()] for one in modules]
    curve = []
    for batches in rows:
        for node in range(work.nodes):
            train(modules[node], optimizers[node], x[node], y[node], batches[node])
        with torch.no_grad():
            for tensors in zip(*states, strict=True):
                for tensor, mixed in zip(tensors, torch.tensordot(mixing, torch.stack(tensors), 1), strict=True):
                    tensor.copy_(mixed)
            curve.append(scores_of(torch.stack([one.eval()(test_x) for one in modules]), test_y))
    return curve[-1]


@sdpa_kernel(SDPBackend.MATH)  # `vmap` has no rules for the fused forms of attention.
def batched(work: Work, module: nn.Module, arrays: Arrays, device: str) -> Scores:
    """Stack the nodes' tensors, and compute all nodes in one call."""
    torch.backends.mha.set_fastpath_enabled(False)
    x, y, test_x, test_y, rows, mixing = _tensors(arrays, device)
    weights, buffers = stack_module_state([module.to(device)] * work.nodes)
    optimizer, nodes = optimizer_of(work, weights.values()), torch.arange(work.nodes, device=device)[:, None]

    def forward(state: Any, inputs: Tensor) -> Tensor:
        return functional_call(module, state, inputs)

    curve = []
    for batches in rows:
        module.train()
        for own in batches.unbind(1):
            optimizer.zero_grad()
            logits = vmap(forward)((weights, buffers), x[nodes, own])
            (functional.cross_entropy(logits.mT, y[nodes, own]) * work.nodes).backward()
            optimizer.step()
        with torch.no_grad():
            for tensor in (*weights.values(), *buffers.values()):
                if tensor.is_floating_point():
                    tensor.copy_(torch.tensordot(mixing, tensor, 1))
            module.eval()
            curve.append(scores_of(vmap(forward, (0, None))((weights, buffers), test_x), test_y))
    return curve[-1]


def gossamer(work: Work, module: nn.Module, arrays: Arrays, device: str) -> Scores:
    """Call `gs.run`, which also checks the experiment and writes the run's folder."""
    import gossamer as gs

    shards, test = list(zip(arrays["x"], arrays["y"], strict=True)), (arrays["test_x"], arrays["test_y"])
    options = {"batch": work.batch, "local_steps": work.steps, "optimizer": work.optimizer, "lr": work.lr}
    tables = {
        "experiment": {"nodes": work.nodes, "rounds": len(arrays["rows"]), "seed": int(arrays["seed"])},
        "data": {"shards": shards, "test": test, "validation": 0.0},
        "model": module,
        "train": options | {"device": device},
        "policy": "dpsgd",
        "topology": str(arrays["topology"]),
    }
    with tempfile.TemporaryDirectory() as folder:
        run = gs.run(tables, out=Path(folder, "run"), show=False, threads=1)
        assert run.experiment.model.needs_torch
        return float(run.columns["test_loss"][-1].mean()), float(run.final_score.mean())


def measure(program: str, name: str, file: str, device: str) -> dict[str, Any]:
    """Return the seconds of a run and of the process so far, the peak memory and the scores; or why `vmap` fails."""
    with np.load(file) as stored:
        arrays = dict(stored)
    module, clock = WORKS[name].module(int(arrays["seed"])), time.process_time if device == "cpu" else time.perf_counter
    began = clock()
    try:
        scores = {"gossamer": gossamer, "loop": loop, "vmap": batched}[program](WORKS[name], module, arrays, device)
    except RuntimeError as error:
        if program != "vmap":
            raise
        return {"error": str(error).splitlines()[0]}
    seconds = clock() - began
    # `ru_maxrss` would include the memory of the process that has started this one.
    peak_mib = int(Path("/proc/self/status").read_text("utf-8").partition("VmHWM:")[2].split()[0]) / 1024
    return {"seconds": seconds, "process_s": time.process_time(), "peak_mib": peak_mib, "scores": scores}


if __name__ == "__main__":
    torch.set_num_threads(1)
    for line in sys.stdin:
        print(json.dumps(measure(**json.loads(line))), flush=True)
