"""Exchange the messages of one lockstep round with nodes, and check that their lines lose none (SPEC.md 10.5)."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from gossamer.errors import NodeLostError
from gossamer.link.dialogue import Dialogue, Say
from gossamer.spec.constants import SERVER, MessageType
from gossamer.spec.messages import Done, Metrics
from gossamer.spec.settings import Settings
from gossamer.spec.wire import Header

PROGRESS_S: Final = 10.0  # The time between two lines about shards or messages under way.


@dataclass
class Delivery:
    """The data frames for one node, and for each whether the node will count it as received."""

    frames: list[bytes] = field(default_factory=list)
    counts: list[bool] = field(default_factory=list)


class Exchange:
    """The steps of the dialogue's current round. A node whose line loses a data frame is lost.

    With `window_frames`, a node gets only so many data frames before it has confirmed them.
    """

    def __init__(
        self, settings: Settings, dialogue: Dialogue, window_frames: int | None, clock_s: Callable[[], float], say: Say
    ) -> None:
        self._settings = settings
        self._dialogue = dialogue
        self._window_frames = window_frames
        self._clock_s = clock_s
        self._say = say
        self._delivered: list[dict[int, Delivery]] = []  # The pulls, if the policy has any, and then the segments.

    def train(self, payloads: Mapping[int, bytes]) -> None:
        """Send ROUND, and wait until the nodes have trained and shared."""
        self._ask_done(MessageType.ROUND, payloads, 0)

    def answer_pulls(self, nodes: Iterable[int]) -> None:
        """Send SYNC, and wait until the nodes have answered their peers."""
        self._ask_done(MessageType.SYNC, dict.fromkeys(nodes, b""), 1)

    def deliver(self, arriving: Iterable[tuple[bytes, int, bool]]) -> None:
        """Deliver frames. Each comes with its receiver, and with whether it is neither changed nor a second copy."""
        by_node: defaultdict[int, Delivery] = defaultdict(Delivery)
        following: dict[tuple[int, int, int], int] = {}  # by destination, source and first seq: the next fragment
        for frame, node, whole in arriving:
            head = Header.of(frame)
            message = node, head.src, head.seq - head.fragment
            expected = following.get(message, 0)
            is_slice = self._settings.independent_frames and head.type == MessageType.SEGMENT
            # A node drops the second copy of a frame, and fragments after a gap unless they are slices (SPEC.md 9.3).
            counts = whole and (head.fragment == expected or (is_slice and head.fragment > expected))
            if counts:
                following[message] = head.fragment + 1
            by_node[node].frames.append(frame)
            by_node[node].counts.append(counts)
        by_node.pop(SERVER, None)
        self._delivered.append(dict(by_node))
        self._send_delivery(len(self._delivered) - 1, by_node)

    def commit(self, payloads: Mapping[int, bytes]) -> dict[int, Metrics]:
        """Send COMMIT, and return the reports of the nodes that have received all their frames."""
        answers = self._dialogue.ask(MessageType.COMMIT, payloads, MessageType.METRICS, Metrics.parse)
        return {
            node: report
            for node, report in answers.items()
            if self._has_all(node, int(report.words["frames_received"]), len(self._delivered))
        }

    def delivered_to(self, node: int) -> list[Delivery]:
        """Return a node's part of each delivery so far."""
        return [delivery.get(node, Delivery()) for delivery in self._delivered]

    def repeat(self, round_payloads: Mapping[int, bytes], deliveries: Mapping[int, Sequence[Delivery]]) -> None:
        """Take some nodes through a round again, up to COMMIT. This needs an exchange of its own."""
        nodes = deliveries.keys()
        self._dialogue.forget_round_of(nodes)
        self.train(round_payloads)
        for part, of_each in enumerate(zip(*deliveries.values(), strict=True)):
            self._dialogue.forget_data_of(nodes)  # Their peers have these frames already.
            self._delivered.append(dict(zip(nodes, of_each, strict=True)))
            self._send_delivery(part, nodes - self._dialogue.gone)
            if part == 0 and self._settings.pulls_parts:
                self.answer_pulls(nodes)

    def _ask_done(self, question: MessageType, payloads: Mapping[int, bytes], phase: int) -> None:
        answers = self._dialogue.ask(
            question, payloads, MessageType.DONE, Done.parse, lambda node, done: done.phase == phase
        )
        for node, done in answers.items():
            missing = done.frames_sent - self._dialogue.heard[node]
            if missing > 0:
                self._blame_line(node, f"{missing} of the {done.frames_sent} data frames that it sent did not arrive")
            else:
                self._has_all(node, done.frames_received, phase)

    def _has_all(self, node: int, frames: int, deliveries: int) -> bool:
        """Tell whether a node took what was delivered to it so often; lose it if not."""
        return self._has_taken(node, frames, self._due(node, deliveries))

    def _due(self, node: int, deliveries: int) -> int:
        """Count the frames that a node ought to take of the round's first deliveries."""
        return sum(sum(delivery[node].counts) for delivery in self._delivered[:deliveries] if node in delivery)

    def _has_taken(self, node: int, frames: int, due: int) -> bool:
        if frames < due:
            self._blame_line(node, f"{due - frames} of the {due} data frames for it did not arrive")
        return frames >= due

    def _blame_line(self, node: int, what: str) -> None:
        where = f"node {node}, round {self._dialogue.round}"
        self._dialogue.lose(NodeLostError([node], what, where, "check its connection: cable, hub, baud rate"))

    def _send_delivery(self, part: int, nodes: Iterable[int]) -> None:
        """Send nodes their frames of a delivery, a window at a time. The round's next question confirms the last."""
        delivery, window = self._delivered[part], self._window_frames
        if window is None:
            for node in nodes:
                self._dialogue.deliver(node, delivery[node].frames)
            return
        taken = {node: self._due(node, part) for node in nodes}
        most = max((len(delivery[node].frames) for node in taken), default=0)
        said_s = self._clock_s()
        for at in range(0, most, window):
            due = {}
            for node in sorted(taken.keys() - self._dialogue.gone):
                own = delivery[node]
                self._dialogue.deliver(node, own.frames[at : at + window])
                if at + window < len(own.frames):
                    due[node] = taken[node] + sum(own.counts[at : at + window])
            taken = self._confirm(taken, due)
            if self._clock_s() - said_s >= PROGRESS_S and taken:
                said_s = self._clock_s()
                self._say(f"round {self._dialogue.round}: nodes have {at + window:,} of {most:,} frames of their peers")

    def _confirm(self, before: dict[int, int], due: dict[int, int]) -> dict[int, int]:
        """Wait until nodes have emptied their buffers; return what each has taken, and lose those that lack frames.

        Every release of the firmware answers a repeated ROUND with that number (SPEC.md 10).
        """

        def is_current(node: int, done: Done) -> bool:
            may_be_old = node in self._dialogue.asked_twice and done.frames_received <= before[node] < due[node]
            return done.phase == 0 and not may_be_old

        nothing = dict.fromkeys(due, b"")
        answers = self._dialogue.ask(MessageType.ROUND, nothing, MessageType.DONE, Done.parse, is_current, False)
        counts = {node: done.frames_received for node, done in answers.items()}
        return {node: count for node, count in counts.items() if self._has_taken(node, count, due[node])}
