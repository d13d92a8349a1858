"""Drive nodes of this process: whole crowds by one call, their frames handed over where they lie."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.job import Job
from gossamer.link import Coordinator
from gossamer.place import Row
from gossamer.spec.constants import METRIC_WORDS, PHASES, MessageType
from gossamer.spec.messages import Metrics
from gossamer.twin_sim.native_nodes import NativeNodes
from gossamer.util.outcome import SCORES
from gossamer.util.rows import RowColumns

if TYPE_CHECKING:
    from gossamer.twin_sim.attacks.in_native import NativeAttack

_WORDS = len(METRIC_WORDS)
_CRC = list(METRIC_WORDS).index("weights_crc")
_WORD_KINDS = [(name, np.dtype(f"<{kind}4")) for name, kind in METRIC_WORDS.items()]
_SCORE_KINDS = {word: (name, np.dtype("<f4")) for name, word in SCORES.items()}
_SCORED_KINDS = [_SCORE_KINDS.get(name, (name, kind)) for name, kind in _WORD_KINDS]  # of other tasks


class NativeCoordinator(Coordinator):
    """Be a coordinator whose nodes take frames by function call, and lose none; the frames are those of any other.

    Where a server has a part in the rounds, they are the ordinary ones, unless there is an attack.
    """

    _is_simulated = True

    def __init__(self, job: Job, nodes: NativeNodes, key: bytes) -> None:
        super().__init__(job, nodes, key)
        self._nodes = nodes
        self._word_kinds = _WORD_KINDS if self._settings.model.objective.has_classes else _SCORED_KINDS
        self._ignorant = set(range(self._settings.nodes))  # who was not told its peers
        self._attack: NativeAttack | None = None
        if job.experiment.faults.has_attack:
            from gossamer.twin_sim.attacks.in_native import NativeAttack

            self._attack = NativeAttack(job, nodes)
        self.on_shared: Callable[[int], None] = lambda number: None  # is told a round in which all have shared

    def round(self, number: int) -> Sequence[Row]:
        """Run one round; return a row a node. Raises CoreError, which names the node."""
        if self._server is not None and self._attack is None:
            return super().round(number)
        here = self._present(number)
        present = np.nonzero(here)[0]
        lost = np.zeros(self._settings.nodes, np.int64)
        self._begin_round(number)
        peers = self._news(number, present.tolist())
        if peers:
            self._dialogue.next_seqs()  # of what tells them
        if (charges := self._job.plan.batteries.charge) is not None:
            self._nodes.set_charges(charges)
        self._check(self._nodes.ask(MessageType.ROUND, number, present, self._dialogue.next_seqs(), peers))
        self.on_shared(number)
        if self._settings.pulls_parts:
            self._carry_and_ask(MessageType.SYNC, number, here, lost)
        self._carry_and_ask(MessageType.COMMIT, number, here, lost)
        if self._attack is not None:
            self._attack.attacker.end_round(number)
        return self._rows(here, lost)

    def _train(self, present: list[int]) -> None:
        super()._train(present)
        self.on_shared(self._dialogue.round)

    def _provide(self, shards: dict[int, bytes], held: dict[int, int], room: int) -> dict[int, int]:
        for node in held:
            self._nodes.preload(node, shards[node])
        return super()._provide(shards, held, room)

    def _news(self, number: int, present: list[int]) -> Sequence[NDArray[np.uint16]]:
        """Return the peers of all who are present, unless each knows its own."""
        plan = self._job.plan
        if plan.constant and (not self._ignorant or self._ignorant.isdisjoint(present)):
            return ()
        self._ignorant.difference_update(present)
        peers = plan.told(number)
        return [peers[node] for node in present]

    def _rows(self, here: NDArray[np.bool_], lost: NDArray[np.int64]) -> Sequence[Row]:
        """Return the rows of a round. Those of present nodes share one list of ticks, since they have no clock."""
        present = np.nonzero(here)[0]
        reported = self._reported(present, lost[present]) if len(present) else []
        if len(present) == len(here):
            return reported
        rows = list(reported)
        for node in np.nonzero(~here)[0].tolist():
            rows.insert(node, self._row(node, None, int(lost[node])))
        return rows

    def _reported(self, nodes: NDArray[np.int64], lost: NDArray[np.int64]) -> Sequence[Row]:
        reports = self._nodes.reports(nodes)
        if self._kept_metrics:
            each = zip(nodes.tolist(), reports, lost.tolist(), strict=True)
            return [self._row(node, Metrics.parse(report.tobytes()), gone) for node, report, gone in each]
        words, crcs = reports[:, :_WORDS], reports[:, _WORDS : -len(PHASES)]
        first = self._row(int(nodes[0]), Metrics.parse(reports[0].tobytes()), 0)
        varying: dict[str, NDArray[Any]] = {"node": nodes, "tensor_crcs": crcs}
        if lost.any():
            varying["frames_lost"] = lost
        for word in np.nonzero((words != words[0]).any(axis=0))[0].tolist():
            name, kind = self._word_kinds[word]
            varying[name] = words[:, word].view(kind)
        self._crcs[nodes, 0], self._crcs[nodes, 1:] = words[:, _CRC], crcs
        return RowColumns(first, varying)

    def _carry_and_ask(
        self, question: MessageType, number: int, here: NDArray[np.bool_], lost: NDArray[np.int64]
    ) -> None:
        plan, present = self._job.plan, np.nonzero(here)[0]
        if self._attack is not None:
            self._attack.forge(number)
        if self._server is not None:
            self._dialogue.data += self._nodes.take_frames()
            self._let_server_answer(number, here, lost)
            for frame, node, _ in self._through(here, lost):
                self._nodes.send(node, [frame])
            self._nodes.receive(0.0)
        self._nodes.turn(plan.first_heard(number))
        if not plan.leaves_frames_alone or len(present) < len(here):
            self._nodes.set_fates(*self._copies(number, *self._nodes.under_way(), here, lost))
        seqs = self._dialogue.next_seqs()
        self._check(self._nodes.carry_and_ask(question, number, present, seqs))

    def _check(self, is_done: bool) -> None:
        """Raise what a node says that has not done its part."""
        if not is_done:
            self._nodes.attend()
            for _ in self._dialogue.hear(0.0):
                pass
            raise RunError("a node did not finish its step, and reported no error", f"round {self._dialogue.round}")
