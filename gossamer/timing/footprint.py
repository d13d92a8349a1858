"""Estimate the memory that the simulation of an experiment takes on the PC, before its data and its graph exist.

The constants are fitted to peaks that benchmarks/memory_estimates.py measures. Nothing is compiled for the estimate.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Final

import numpy as np

from gossamer.experiment import Experiment
from gossamer.experiment._words import free_buffers
from gossamer.experiment.limits import expected_peers
from gossamer.job import Job
from gossamer.spec.constants import FeatureType, PolicyKind
from gossamer.spec.settings import Settings
from gossamer.timing.phases import Costs
from gossamer.timing.workload import typical_traffic
from gossamer.util.memory import Memory

_NODE_BYTES: Final = 12_000  # A node's structures in C and in Python, and its first rows.
_PROCESS_BYTES: Final = 150_000  # The private pages of a node's process.
_MESSAGE_BYTES: Final = 140  # The entries of one message in the native engine's lists.
_FRAME_BYTES: Final = 135  # The arrays that decide the fate of one frame on a faulty link.
_LINK_BYTES: Final = 50  # The arrays from which a graph's lists of peers are made, for each end of a link.
_SERVER_COPIES: Final = 8  # A server gets and answers each model as frames in Python.
_NUMPY_NODE_COPIES: Final = 8  # The numpy engine has so many arrays of the model's size for each node...
_NUMPY_MESSAGE_COPIES: Final = 4.5  # ...and so many for each message, however few values it carries.
_BENCH_COPIES: Final = 3  # The first weights, the gradient and the outgoing message of the node that is training.


@dataclass(frozen=True)
class Samples:
    """The bytes of the nodes' samples that are still to be allocated."""

    each_node_bytes: float = 0
    all_nodes_bytes: float = 0  # These are divided among the nodes, however many there are.


def footprint(experiment: Experiment, nodes: int, engine: str, samples: Samples) -> Memory:
    """Return the memory for so many of an experiment's nodes. `engine` is native, numpy or host.

    Raises ExperimentError if the experiment's rules do not fit a node.
    """
    plan = experiment.plan()
    mean_peers, most_peers = expected_peers(experiment.topology, nodes, plan)
    costs = _costs(experiment, max(1, most_peers))  # Some rules refuse a node without peers.
    settings, config = costs.settings, costs.job.config
    model_bytes = 4 * settings.model.parameters
    kept_bytes = replace(costs, settings=replace(settings, fifo=0)).checkpoint_bytes
    place_bytes = (costs.checkpoint_bytes - kept_bytes) / settings.fifo
    message_bytes = min(place_bytes, model_bytes)  # Untranslated rules get far more room than they use.
    traffic, to_each, to_some = typical_traffic(costs)
    messages = to_each * mean_peers + to_some
    if settings.policy is PolicyKind.RULES:
        messages = min(messages, settings.fifo)
    elif settings.policy is PolicyKind.LOCAL:
        messages = 0

    node_bytes = _NODE_BYTES + kept_bytes + samples.each_node_bytes + samples.all_nodes_bytes / nodes
    node_bytes += config.get("rules_policy_scratch", 0) + config.get("rules_schedule_scratch", 0)
    if experiment.topology.kind != "full" and plan.policy is not PolicyKind.EPIDEMIC:
        node_bytes += _LINK_BYTES * mean_peers
    if engine == "numpy":
        total = nodes * (node_bytes + model_bytes * (_NUMPY_NODE_COPIES + _NUMPY_MESSAGE_COPIES * messages))
        return Memory(total, total)

    bench_bytes = _BENCH_COPIES * model_bytes
    if engine == "host":  # Each node is a process with limits of its own, and messages are copied to it.
        carried_bytes = nodes * (messages * message_bytes + model_bytes)
        own_bytes = _PROCESS_BYTES + node_bytes + bench_bytes + min(messages, settings.fifo) * message_bytes
        return Memory(nodes * own_bytes + carried_bytes, carried_bytes)

    is_free = experiment.experiment.pace == "free"
    sent_bytes = traffic.encoded * message_bytes * (2 if is_free else 1)  # The messages of two rounds may wait.
    node_bytes += sent_bytes + _MESSAGE_BYTES * messages
    if settings.policy is PolicyKind.FEDAVG:
        node_bytes += _SERVER_COPIES * message_bytes
    has_fates = is_free or not plan.leaves_frames_alone
    frames = messages * -(-message_bytes // settings.mtu) if has_fates else 0
    node_bytes += max(model_bytes, _FRAME_BYTES * frames)  # The last weights are copied when no frame is under way.
    # Messages stay with their senders, so the places for them are allocated, but never touched.
    places = settings.fifo + (0 if settings.independent_frames or place_bytes < settings.mtu else config["reassembly"])
    total = nodes * node_bytes + bench_bytes
    return Memory(total, total + nodes * places * place_bytes)


def _costs(experiment: Experiment, peers_max: int) -> Costs:
    """Return the sizes of a node with so many peers, in a job that has no data."""
    if experiment.experiment.pace == "free":
        experiment = experiment.with_buffers(*free_buffers(experiment, peers_max))
    config = experiment.with_defaults().config_words(1, 2, peers_max, FeatureType.U8, 1.0, 0.0)
    job = Job(experiment, config, experiment.plan(), b"", (), np.zeros(0), np.zeros(0))
    return Costs(job, Settings.from_words(config))
