"""Run an experiment of `torch_engine.py` in Flower's simulation: python flower_run.py WORK.npz MODEL.

One Ray actor with one thread serves all clients. After each round of FedAvg, every client tests the new model.
"""

from __future__ import annotations

import json
import sys
import time
from functools import cache
from importlib.metadata import version
from typing import Any

import numpy as np
import psutil
import torch
from flwr.app import ArrayRecord, Context, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import Grid, ServerApp
from flwr.serverapp.strategy import FedAvg
from flwr.simulation import run_simulation
from modules import WORKS
from modules_run import optimizer_of, scores_of, train


@cache
def tensors_in(file: str) -> dict[str, torch.Tensor]:
    """Read the work once in each process."""
    torch.set_num_threads(1)
    with np.load(file) as arrays:
        return {key: torch.from_numpy(arrays[key]) for key in arrays if key != "topology"}


def client_app(file: str, name: str) -> ClientApp:
    """Return the clients. They keep no state, so the optimizer must be plain SGD."""
    app = ClientApp()

    def module_of(message: Message) -> torch.nn.Module:
        module = WORKS[name].build()
        module.load_state_dict(message.content["arrays"].to_torch_state_dict())
        return module

    @app.train()
    def fit(message: Message, context: Context) -> Message:
        from flower_run import tensors_in  # Ray pickles `__main__` by value, which would lose the cache.

        data, node, module = tensors_in(file), context.node_config["partition-id"], module_of(message)
        batches = data["rows"][message.content["config"]["server-round"] - 1, node]
        train(module, optimizer_of(WORKS[name], module.parameters()), data["x"][node], data["y"][node], batches)
        content = {"arrays": ArrayRecord(module.state_dict()), "metrics": MetricRecord({"num-examples": 1})}
        return Message(RecordDict(content), reply_to=message)

    @app.evaluate()
    def evaluate(message: Message, context: Context) -> Message:
        from flower_run import tensors_in

        data = tensors_in(file)
        with torch.no_grad():
            loss, accuracy = scores_of(module_of(message).eval()(data["test_x"])[None], data["test_y"])
        metrics = MetricRecord({"loss": loss, "accuracy": accuracy, "num-examples": 1})
        return Message(RecordDict({"metrics": metrics}), reply_to=message)

    return app


def main(file: str, name: str) -> None:
    """Print the last scores, and the CPU time of all processes until the last round has ended."""
    work, data, server, found = WORKS[name], tensors_in(file), ServerApp(), dict[str, Any]()

    @server.main()
    def serve(grid: Grid, context: Context) -> None:
        strategy = FedAvg(min_train_nodes=work.nodes, min_evaluate_nodes=work.nodes, min_available_nodes=work.nodes)
        first, rounds = ArrayRecord(work.module(int(data["seed"])).state_dict()), len(data["rows"])
        last = strategy.start(grid, first, rounds).evaluate_metrics_clientapp[rounds]
        processes = psutil.Process(), *psutil.Process().children(recursive=True)
        found.update(scores=(last["loss"], last["accuracy"]), process_s=sum(sum(p.cpu_times()[:4]) for p in processes))

    backend = {"init_args": {"num_cpus": 1, "log_to_driver": False}, "client_resources": {"num_cpus": 1, "num_gpus": 0}}
    imports_s = time.process_time()
    run_simulation(server, client_app(file, name), work.nodes, backend_config=backend)
    found.update(seconds=found["process_s"] - imports_s, versions=f"Flower {version('flwr')} with Ray {version('ray')}")
    print(json.dumps(found))


if __name__ == "__main__":
    main(*sys.argv[1:])
