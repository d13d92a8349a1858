"""Run a workload with gossipy; print node-rounds a second as JSON. Runs in an environment of its own.

gossipy's nodes push their model to one neighbour a round, and do their local steps when one comes: a quarter of the
messages of the workload, as many local steps. A node's epochs are its steps: its shard is one batch.
"""

from __future__ import annotations

import json
import logging
import sys
import time

import no_torchvision  # noqa: F401, before what wants it
import numpy as np
import torch
from gossipy.core import AntiEntropyProtocol, CreateModelMode, StaticP2PNetwork
from gossipy.data import DataDispatcher
from gossipy.data.handler import ClassificationDataHandler
from gossipy.model.handler import TorchModelHandler
from gossipy.model.nn import TorchMLP
from gossipy.node import GossipNode
from gossipy.simul import GossipSimulator


def main() -> None:
    """Measure."""
    logging.disable()
    torch.set_num_threads(1)  # more are slower for so small products
    work = np.load(sys.argv[1])
    width, hidden, classes = work["layers"].tolist()
    nodes, batch = int(work["nodes"]), int(work["batch"])
    shards = np.split(np.arange(len(work["y"])), np.cumsum(work["sizes"])[:-1])
    x, y = torch.from_numpy(work["x"]), torch.from_numpy(work["y"].astype(np.int64))
    dispatcher = DataDispatcher(ClassificationDataHandler(x, y, x[:1], y[:1]), n=nodes, eval_on_user=False)
    dispatcher.set_assignments([shard[:batch].tolist() for shard in shards], [[] for _ in shards])
    handler = TorchModelHandler(
        net=TorchMLP(width, classes, (hidden,)),
        optimizer=torch.optim.SGD,
        optimizer_params={"lr": float(work["lr"])},
        criterion=torch.nn.CrossEntropyLoss(),
        local_epochs=int(work["steps"]),
        batch_size=batch,
        create_model_mode=CreateModelMode.MERGE_UPDATE,
    )
    network = StaticP2PNetwork(nodes, work["graph"])
    members = GossipNode.generate(dispatcher, network, handler, round_len=1, sync=True)
    dispatcher.has_test = lambda: False  # no tests while the clock runs
    for node in members.values():
        node.has_test = lambda: False
    simulator = GossipSimulator(nodes=members, data_dispatcher=dispatcher, delta=1, protocol=AntiEntropyProtocol.PUSH)
    simulator.init_nodes(seed=1)
    rounds = int(work["rounds"])
    begun, used = time.perf_counter(), time.process_time()
    simulator.start(n_rounds=rounds)
    seconds, cpu_s = time.perf_counter() - begun, time.process_time() - used
    print(json.dumps({"rate": nodes * rounds / seconds, "cpu_rate": nodes * rounds / cpu_s}))


if __name__ == "__main__":
    main()
