"""Run a workload with fluke; print node-rounds a second as JSON. Runs in an environment of its own.

fluke's gossip clients send their model to one neighbour a round, and do their local steps only when one came: a quarter
of the messages of the workload; counted are the rounds in which a client did its steps. A node's epochs are its steps:
its shard is one batch.
"""

from __future__ import annotations

import json
import sys
import time

import networkx
import no_torchvision  # noqa: F401, before what wants it
import numpy as np
import torch
from fluke import FlukeENV
from fluke.algorithms.decentralized import GossipDFL, Topology
from fluke.algorithms.decentralized.client import GossipClient
from fluke.config import OptimizerConfigurator
from fluke.data import FastDataLoader
from fluke.evaluation import ClassificationEval


def main() -> None:
    """Measure."""
    torch.set_num_threads(1)  # more are slower for so small products
    work = np.load(sys.argv[1])
    width, hidden, classes = work["layers"].tolist()
    nodes, batch, rounds = int(work["nodes"]), int(work["batch"]), int(work["rounds"])
    environment = FlukeENV()
    environment.set_evaluator(ClassificationEval(eval_every=rounds + 1, n_classes=classes))
    environment.set_eval_cfg(pre_fit=False, post_fit=False, locals=False, server=False)
    shards = np.split(np.arange(len(work["y"])), np.cumsum(work["sizes"])[:-1])
    x, y = torch.from_numpy(work["x"]), torch.from_numpy(work["y"].astype(np.int64))
    fits = 0

    class Client(GossipClient):
        def fit(self, *arguments: object, **named: object) -> float:
            nonlocal fits
            fits += 1
            return super().fit(*arguments, **named)

    graph = networkx.from_numpy_array(work["graph"])
    descent, schedule = {"name": "SGD", "lr": float(work["lr"])}, {"name": "StepLR", "step_size": 10**6}
    clients = []
    for index, own in enumerate(shards):
        data = FastDataLoader(x[own[:batch]], y[own[:batch]], num_labels=classes, batch_size=batch, shuffle=True)
        model = torch.nn.Sequential(torch.nn.Linear(width, hidden), torch.nn.ReLU(), torch.nn.Linear(hidden, classes))
        optimizer = OptimizerConfigurator(descent, schedule)
        loss = torch.nn.CrossEntropyLoss()
        steps = int(work["steps"])
        client = Client(index, model, list(graph[index]), data, None, optimizer, loss, steps, policy="aggregate")
        clients.append(client)
    federation = GossipDFL(nodes, None, {}, topology=Topology(graph), clients=clients)
    begun, used = time.perf_counter(), time.process_time()
    federation.run(rounds)
    seconds, cpu_s = time.perf_counter() - begun, time.process_time() - used
    print(json.dumps({"rate": fits / seconds, "cpu_rate": fits / cpu_s}))


if __name__ == "__main__":
    main()
