"""Run a workload with P2PFL; print node-rounds a second as JSON. Runs in an environment of its own.

The second argument is the number of nodes. P2PFL does other work than the workload: every round all nodes elect a
committee, of up to 20 here; its members alone do their local steps, and all nodes get the mean of their models, not
that of their neighbours'. Counted are the rounds in which a node did its steps. All nodes hear of each vote and of each
model that a member got, so a round takes longer the more nodes there are. Five nodes, all neighbours, all in the
committee, are its best case: each has four neighbours, as in the workload.

It is set to be fast: one process, messages in memory, short waits, no heartbeats, records or tests, and steps in plain
PyTorch. With Ray, its default, five nodes took five times as long.
"""

from __future__ import annotations

import json
import os
import sys
import tempfile
import time
from collections.abc import Mapping

import numpy as np
import torch
from p2pfl.settings import Settings

COMMITTEE = 20
NODE_ROUNDS = 300  # sets the number of rounds
NEVER_S, LIMIT_S = 10**6, 600


def settle(nodes: int, logs: str) -> None:
    """Set what P2PFL reads when it is imported."""
    Settings.general.DISABLE_RAY = True
    Settings.general.LOG_LEVEL = "CRITICAL"
    Settings.general.LOG_DIR = logs
    Settings.heartbeat.PERIOD = Settings.heartbeat.TIMEOUT = NEVER_S
    Settings.heartbeat.WAIT_CONVERGENCE = 0
    Settings.gossip.PERIOD = nodes / 5000
    Settings.gossip.MODELS_PERIOD = nodes / 1000
    Settings.gossip.MODELS_PER_ROUND = 4
    Settings.gossip.EXIT_ON_X_EQUAL_ROUNDS = 1000
    Settings.gossip.MESSAGES_PER_PERIOD = 10**9
    Settings.gossip.TTL = 10**9  # in memory, all receivers count down the same number
    Settings.gossip.AMOUNT_LAST_MESSAGES_SAVED = max(200, 10 * nodes)  # searched for each message
    Settings.training.VOTE_TIMEOUT = Settings.training.AGGREGATION_TIMEOUT = LIMIT_S


def measure(work: Mapping[str, np.ndarray], nodes: int) -> float | None:
    """Return node-rounds a second; None where there was no end."""
    from p2pfl.communication.protocols.protobuff.memory import MemoryCommunicationProtocol
    from p2pfl.learning.dataset.p2pfl_dataset import P2PFLDataset
    from p2pfl.learning.frameworks.learner import Learner
    from p2pfl.learning.frameworks.p2pfl_model import P2PFLModel
    from p2pfl.management.logger import logger
    from p2pfl.node import Node

    logger.log_communication = lambda *_, **__: None
    torch.set_num_threads(1)  # more are slower for so small products
    width, hidden, classes = work["layers"].tolist()
    batch, rate, rounds = int(work["batch"]), float(work["lr"]), max(3, NODE_ROUNDS // nodes)
    shards = np.split(np.arange(len(work["y"])), np.cumsum(work["sizes"])[:-1])
    x, y = torch.from_numpy(work["x"]), torch.from_numpy(work["y"].astype(np.int64))
    trained: list[float] = []  # when each node was done with its steps

    class Model(P2PFLModel):
        def get_parameters(self) -> list[np.ndarray]:
            return [each.detach().numpy() for each in self.model.parameters()]

        def set_parameters(self, params: list[np.ndarray] | bytes) -> None:
            values = self.decode_parameters(params)[0] if isinstance(params, bytes) else params
            with torch.no_grad():
                for own, new in zip(self.model.parameters(), values, strict=True):
                    own.copy_(torch.from_numpy(new))

        def get_framework(self) -> str:
            return "pytorch"

    class Data(P2PFLDataset):
        def __init__(self, own: np.ndarray) -> None:
            super().__init__(None, batch_size=batch)
            self.x, self.y = x[own], y[own]

    class Steps(Learner):
        def fit(self) -> P2PFLModel:
            model, data = self.get_model(), self.get_data()
            descent = torch.optim.SGD(model.get_model().parameters(), lr=rate)
            for _ in range(self.epochs):  # a node's epochs are its steps: its shard is one batch
                descent.zero_grad()
                torch.nn.functional.cross_entropy(model.get_model()(data.x), data.y).backward()
                descent.step()
            model.set_contribution([self.addr], len(data.y))
            trained.append(time.perf_counter())
            return model

        def interrupt_fit(self) -> None:
            pass

        def evaluate(self) -> dict[str, float]:
            return {}  # no tests while the clock runs

        def get_framework(self) -> str:
            return "pytorch"

    members, protocols = [], []
    for index in range(nodes):
        net = torch.nn.Sequential(torch.nn.Linear(width, hidden), torch.nn.ReLU(), torch.nn.Linear(hidden, classes))
        protocols.append(MemoryCommunicationProtocol())
        data = Data(shards[index][:batch])
        members.append(Node(Model(net), data, f"node-{index}", learner=Steps(), protocol=protocols[-1]))
        members[-1].start()
    apart = np.abs(np.subtract.outer(np.arange(nodes), np.arange(nodes)))
    ring = np.minimum(apart, nodes - apart) <= 2
    graph = work["graph"] if nodes == len(work["graph"]) else ring
    for index, other in zip(*np.triu_indices(nodes, 1), strict=True):
        if graph[index, other]:
            members[index].connect(f"node-{other}")
        else:  # they know of each other, as heartbeats would tell them
            protocols[index].connect(f"node-{other}", non_direct=True)
            protocols[other].connect(f"node-{index}", non_direct=True)
    committee, begun = min(nodes, COMMITTEE), time.perf_counter()
    members[0].set_start_learning(rounds=rounds, epochs=int(work["steps"]), trainset_size=committee)
    while len(trained) < committee * rounds:
        if time.perf_counter() - begun > LIMIT_S:
            return None
        time.sleep(0.05)
    # from the end of the first round's steps: before, nodes wait for the start
    return committee * (rounds - 1) / (trained[-1] - trained[committee - 1])


def main() -> None:
    """Measure."""
    nodes = int(sys.argv[2])
    with tempfile.TemporaryDirectory() as logs:
        settle(nodes, logs)
        rate = measure(np.load(sys.argv[1]), nodes)
    if rate is None:
        print(f"no end after {LIMIT_S} s", file=sys.stderr, flush=True)
    else:
        print(json.dumps({"rate": rate}), flush=True)
    os._exit(rate is None)  # its threads sleep on


if __name__ == "__main__":
    main()
