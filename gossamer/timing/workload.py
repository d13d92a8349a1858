"""Reduce a job to what each node's units of work cost on a board, so that a recorded run can be priced without it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, fields, replace
from typing import Any, Final, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import chooses_steps
from gossamer.experiment.origins import cycle_ratios
from gossamer.job import Job
from gossamer.rules import RulesFaultError
from gossamer.spec.constants import PHASES, PolicyKind
from gossamer.timing.memory import memory_wait_s
from gossamer.timing.oversize import oversize_bytes
from gossamer.timing.phases import Costs, Traffic, distinct_segments, held_out
from gossamer.timing.rules import BriefRehearsal
from gossamer.timing.table import Table
from gossamer.timing.tuned import board_costs, board_table

F64 = NDArray[np.float64]

_TRAIN: Final = PHASES.index("train")
# The measurement that corrects each price. Like the framing of messages, a checkpoint's CRC is untuned code.
_ACTIVITY_OF: Final = {
    "step": "training",
    "sample_validated": "inference",
    **dict.fromkeys(("before", "byte_sent", "checkpoint"), "sharing"),
    **dict.fromkeys(("byte_received", "message_merged", "after"), "merging"),
}


@dataclass(frozen=True)
class Workload:
    """Hold arrays [N]. They do not depend on [radio], and on [time] and [energy] only through the table of cycles.

    Costs are in cycles unless named, and include the corrections of `time.measured`. If the model needs PyTorch, they
    are unknown and stored as 0: only the steps and the messages count, and there is no `Cost`.
    """

    steps: F64  # planned local steps per round
    chooses_steps: F64  # 1 if rules choose them, and the run records them
    step: F64
    before: F64  # per round: validation, and choosing and encoding what is sent
    byte_sent: F64
    byte_received: F64
    message_merged: F64
    after: F64  # per round: the rest of receiving and merging
    checkpoint: F64
    checkpoint_bytes: F64
    step_wait_s: F64  # for PSRAM and flash
    round_wait_s: F64
    to_each: F64  # messages per round to each peer
    to_some: F64  # further ones, which are spread over the peers
    trips: F64  # over the links in a round: 2 where messages are answers
    oversize_bytes: F64  # The memory of a node that no module holds, or else 0.

    @classmethod
    def of(cls, job: Job) -> Self | None:
        """Work out a job's workload; None if its rules fail on the made-up values of a rehearsal.

        This rehearses the rules, so a run does it once and passes the result on.
        """
        try:
            return cls.rehearsed(job)
        except RulesFaultError:
            return None

    @classmethod
    def rehearsed(cls, job: Job) -> Self:
        """Do the same, but raise RulesFaultError if the rules fail."""
        number = job.experiment.time.cycle_table_number
        costs = board_costs(job, number, BriefRehearsal.of(job))
        traffic, to_each, to_some = typical_traffic(costs)
        nodes, settings = len(job.shards), costs.settings
        columns = {item.name: np.zeros(nodes) for item in fields(cls)} | {
            "steps": job.local_steps.astype(np.float64),
            "chooses_steps": np.full(nodes, float(chooses_steps(job.experiment))),
            "to_each": np.full(nodes, float(to_each)),
            "to_some": np.full(nodes, float(to_some)),
            "trips": np.full(nodes, 1.0 + (settings.pulls_parts or settings.policy is PolicyKind.FEDAVG)),
        }
        if not job.experiment.model.needs_torch:
            columns |= _board_columns(costs, board_table(number), traffic)
        return cls(**columns)

    def stored(self) -> dict[str, Any]:
        """Return JSON values: one number for an array whose nodes are all alike."""
        return {name: own[0].item() if (own == own[0]).all() else own.tolist() for name, own in vars(self).items()}

    @classmethod
    def from_stored(cls, values: Any, nodes: int) -> Self | None:
        """Read what `stored` returned; None if it is damaged."""
        try:
            values = {"oversize_bytes": 0, **values}  # Releases before 0.9.0 did not store it.
            arrays = [np.broadcast_to(np.asarray(values[item.name], np.float64), nodes) for item in fields(cls)]
        except KeyError, TypeError, ValueError:
            return None
        return cls(*arrays) if np.isfinite(np.asarray(arrays)).all() else None


def _board_columns(costs: Costs, table: Table, traffic: Traffic) -> dict[str, F64]:
    job = costs.job
    nodes = len(job.shards)
    methods = [job.roles.of(node) for node in range(nodes)]
    validated = [held_out(costs.settings, len(labels)) for _, labels in job.shards]
    by_method = {method: replace(costs, method=method) for method in set(methods)}
    prices = {method: _prices(own, table, traffic, round(sum(validated) / nodes)) for method, own in by_method.items()}
    columns = {name: np.array([prices[method][name] for method in methods]) for name in prices[methods[0]]}
    if costs.settings.privacy_samples:
        trained = (by_method[method].train_on(len(y)) for method, (_, y) in zip(methods, job.shards, strict=True))
        columns["step"] = np.array([table.of(work) for work in trained]) / costs.settings.local_steps
    ratios = cycle_ratios(job.experiment)
    columns |= {name: ratios[activity] * columns[name] for name, activity in _ACTIVITY_OF.items()}
    columns["before"] += columns.pop("sample_validated") * validated
    waits_s, steps = memory_wait_s(job, tested=False), job.local_steps.astype(np.float64)
    return columns | {
        "step_wait_s": waits_s[:, _TRAIN] / np.maximum(steps, 1),
        "round_wait_s": waits_s.sum(axis=1) - waits_s[:, _TRAIN],
        "oversize_bytes": oversize_bytes(job),
    }


def _prices(costs: Costs, table: Table, traffic: Traffic, validated: int) -> Mapping[str, float]:
    """Return the cycles of one node's units of work. The experimenter's test and its report are left out."""
    cycles, settings = table.of, costs.settings
    message, batch = costs.send_message(), settings.batch
    sending, wire_bytes = cycles(message), message["byte.sent"]
    idle = cycles(costs.merge(Traffic(), validated))
    merging = cycles(costs.merge(traffic, validated)) - idle
    checkpoint_bytes = costs.checkpoint_bytes
    return {
        "step": cycles(costs.train) / settings.local_steps,
        "sample_validated": cycles(costs.evaluation(batch)) / batch,
        "before": cycles(costs.share(traffic)) + cycles(costs.answer(traffic)) - sending * traffic.sent,
        "byte_sent": sending / wire_bytes,
        "byte_received": cycles(costs.receive_message()) / wire_bytes,
        "message_merged": merging / traffic.merged if traffic.merged else 0.0,
        "after": cycles(costs.receive(Traffic())) + idle + cycles(costs.finish_model()),
        "checkpoint": cycles({"checkpoint.byte": checkpoint_bytes}),
        "checkpoint_bytes": checkpoint_bytes,
    }


def typical_traffic(costs: Costs) -> tuple[Traffic, float, float]:
    """Return the round of a node with the most peers, and its messages to each peer and to some of them."""
    settings, peers = costs.settings, int(costs.job.config["peers_max"])
    habits = costs.rules.habits(peers) if costs.rules is not None else None
    encoded, to_each, to_some = 1.0, 1.0, 0.0
    match settings.policy:
        case _ if not peers:
            encoded = to_each = 0.0
        case PolicyKind.GIST:
            to_each, to_some = int(settings.head > 0), settings.sends
            encoded = to_each + distinct_segments(settings.segments - to_each, settings.sends)
        case PolicyKind.EPIDEMIC:
            to_each, to_some = 0, min(settings.fanout, peers)
        case PolicyKind.SEGMENTED_GOSSIP:
            to_each, to_some = 0, settings.segments * min(settings.pulls, peers)
            encoded = settings.segments * (1 - (1 - 1 / settings.segments) ** to_some)
        case PolicyKind.RULES if habits is not None:
            messages, encoded = habits.sent + habits.asked, habits.packed + min(habits.asked, 1)
            to_each, to_some = (messages / peers, 0) if messages >= peers else (0, max(messages, 1))
    sent = to_each * peers + to_some
    traffic = Traffic(encoded=encoded, sent=sent, merged=min(sent, settings.fifo), merges=1)
    return replace(traffic, steps=habits.steps) if habits is not None else traffic, to_each, to_some
