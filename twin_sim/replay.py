"""Compute a run of free nodes in real time again: the firmware core is given its messages in the journal's order."""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.job import Job
from gossamer.link import Coordinator
from gossamer.link.journal import JOURNAL, read_journal
from gossamer.network.shaping import LinkModel
from gossamer.record import Run
from gossamer.results.comparison import Parting
from gossamer.spec.constants import KEY_BYTES, MessageType
from gossamer.spec.messages import Metrics, Peers
from gossamer.spec.wire import Header
from gossamer.twin_sim.engines import nodes_for
from gossamer.twin_sim.native_nodes import NativeNodes


@dataclass(frozen=True)
class Replayed:
    """Hold how far a replay came to the recorded bits."""

    equal: int  # rounds of single nodes
    recorded: int  # more than `equal` without a `parting`: the journal ends early
    parting: Parting | None  # the first difference in time
    weights: NDArray[np.float32] | None  # [P, N] after the last recorded round, if all are equal


def replay(run: Run, job: Job) -> Replayed:
    """Compute the recorded rounds again, up to the first difference. Raises RunError: no journal, or a damaged one."""
    path = run.folder / JOURNAL
    if not path.is_file():
        raise RunError("has no journal", str(run.folder), "run it again: free runs write one since gossamer 0.2")
    key = secrets.token_bytes(KEY_BYTES)
    nodes = nodes_for(job, key, threads=1)
    try:
        nodes.open([(b"", b"")] * run.nodes)
        return _judge(run, nodes, _Replayer(job, nodes, key).reports(path))
    finally:
        nodes.shutdown()


def _judge(run: Run, nodes: NativeNodes, reports: Iterator[tuple[int, int, Metrics]]) -> Replayed:
    ends = run.columns["present"].sum(axis=0)  # a free node that is lost stays away
    equal, recorded, weights = 0, int(ends.sum()), nodes.weights()
    for node, round_, report in reports:
        if round_ >= ends[node]:  # it was ahead when the run was interrupted
            continue
        differs = np.flatnonzero(run.tensor_crcs[round_, node] != report.tensor_crcs)
        if len(differs) or run.columns["weights_crc"][round_, node] != report.words["weights_crc"]:
            tensor = run.experiment.network.tensors[differs[0]][0] if len(differs) else "weights"
            return Replayed(equal, recorded, Parting(round_, node, tensor, 1), None)
        equal += 1
        if round_ + 1 == ends[node]:
            weights[:, node] = nodes.weights()[:, node]
    return Replayed(equal, recorded, None, weights if equal == recorded else None)


class _Replayer(Coordinator):
    """Tell nodes what a journal says they were told."""

    def reports(self, path: Path) -> Iterator[tuple[int, int, Metrics]]:
        """Yield node, round and report of every round that ends."""
        nodes, dialogue, links = self._settings.nodes, self._dialogue, LinkModel(self._job.plan)
        due = {(node, *values) for kind, node, values in read_journal(path, nodes) if kind == "data"}
        under_way: dict[tuple[int, ...], list[bytes]] = {}  # copies that will arrive, by receiver, source and number
        self.start(0)
        for line, (kind, node, values) in enumerate(read_journal(path, nodes), 2):
            if kind == "peers":
                dialogue.tell(node, MessageType.PEERS, Peers(values).pack())
            elif kind == "data":
                if not (copies := under_way.get((node, *values))):
                    what = f"refers to a frame that node {values[0]} does not send in this replay"
                    raise RunError(what, f"{path}:{line}", "use the journal and the experiment of the same run")
                dialogue.deliver(node, [copies.pop()])
            elif kind != "took":
                dialogue.send_of(node, values[0], MessageType[kind.upper()])
                for _, type_, round_, message in dialogue.hear(0.0):
                    if type_ == MessageType.METRICS:
                        yield node, round_, Metrics.parse(message).split(self._kept_metrics)[0]
                for frame in dialogue.data:
                    head = Header.of(frame)
                    if (name := (head.dst, head.src, head.seq)) in due:
                        under_way[name] = links.fate(frame)
                dialogue.data.clear()
