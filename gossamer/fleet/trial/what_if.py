"""Compute what would have been: the samples, neighbours and moments of the journals, with other settings and seeds.

Every run begins with new or given weights, loses no frame, and no weights to a power cut.
"""

from __future__ import annotations

import heapq
import struct
from collections import Counter, deque
from collections.abc import Iterator, Sequence
from typing import Final

import numpy as np

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.frozen import network_with
from gossamer.fleet.image.image import (
    F32,
    FEATURE_OFFSET,
    FEATURE_SCALE,
    build_fleet_image,
    build_node_image,
    image_crc,
    scaling_of,
)
from gossamer.fleet.image.rules import rules_sources
from gossamer.fleet.protocol.journal import CHAPTER, SAMPLE, Entry, read_journal
from gossamer.fleet.protocol.numbers import by_position
from gossamer.fleet.replay.twin import Twin
from gossamer.fleet.weights.starting import given_for
from gossamer.spec.constants import Note
from gossamer.spec.messages import Metrics
from gossamer.spec.nn import Network, evaluate
from gossamer.spec.roles import roles_of
from gossamer.util.outcome import Outcome

_FLIGHT_MS: Final = 100  # of a frame


def check_overrides(overrides: Sequence[str]) -> None:
    """Raise RunError for a setting that would have given other samples, neighbours or moments."""
    for text in overrides:
        if text.strip().startswith(("fleet.", "link.loss", "link.corruption", "link.duplication")):
            mend = "change [model], [train], [policy] or [schedule]; for other options, use `gossamer fleet try`"
            raise RunError(
                "a replay cannot change the recorded samples, neighbours and round times", f"--set {text}", mend
            )


def _refuse_bursts(fleet: Fleet) -> None:
    if fleet.bursts:
        what = "learns in bursts, whose timing depends on the settings, so its journals cannot be replayed with others"
        raise RunError(what, str(fleet.path), "compare settings with `gossamer fleet try --set`")


class History:
    """Hold what happened to a fleet, in order of time. Raises RunError."""

    def __init__(self, folder: FleetFolder) -> None:
        _refuse_bursts(folder.fleet)
        self._folder = folder
        self._sent_bytes = 0
        self._samples: dict[int, dict[int, bytes]] = {board: {} for board in folder.journals()}  # by place
        self._crc = image_crc(folder.image)
        lives = [list(self._steps_of(board, read_journal(path).entries)) for board, path in folder.journals().items()]
        if len({life[-1][0] > 0 for life in lives if life}) > 1:
            what = "mixes recorded journals with flash dumps, which have no timestamps"
            raise RunError(what, str(folder.path), "keep one kind")
        self._steps = list(heapq.merge(*lives, key=lambda step: step[0]))
        held_out = [list(data) for places in self._samples.values() for data in places.values() if data[3]]
        if not held_out:
            raise RunError("no board has a held-out sample to evaluate on", str(folder.path), "record for longer")
        rows = np.array(held_out)
        self.labels = rows[:, 2]
        self.features = (rows[:, SAMPLE.size :] * FEATURE_SCALE + FEATURE_OFFSET).astype(np.float32)

    def _steps_of(self, board: int, entries: Sequence[Entry]) -> Iterator[tuple[int, int, Note, bytes]]:
        """Yield (ms, board, kind, data) of samples, peers, and the rounds that came to their merge."""
        places, begun, is_ours = self._samples[board], None, False
        for ms, kind, data in entries:
            if kind is Note.CHAPTER:
                is_ours = data.startswith(struct.pack("<II", self._folder.id_of(board), self._crc))
            if not is_ours:
                continue
            if kind is Note.SAMPLE and len(data) == SAMPLE.size:  # An undo has freed the place.
                places.pop(SAMPLE.unpack(data)[0], None)
            elif kind is Note.SAMPLE:
                places[SAMPLE.unpack_from(data)[0]] = data
            if kind in (Note.SAMPLE, Note.PEERS):
                yield ms, board, kind, data
            elif kind is Note.MERGE and begun is not None:
                yield ms, board, Note.ROUND, begun[4:]
            elif kind is Note.REPORT:
                self._sent_bytes += Metrics.parse(data).words["bytes_sent"]
            if kind not in (Note.FRAME, Note.PROGRESS):
                begun = data if kind is Note.ROUND and int.from_bytes(data[4:8], "little") <= len(places) else None

    def as_it_was(self, weights: Sequence[F32]) -> Outcome:
        """Judge the weights [P] that the boards ended with."""
        return self._judge(self._folder.fleet, weights, self._sent_bytes)

    def run(self, fleet: Fleet, seed: int) -> Outcome:
        """Live through it again. Raises RunError, BuildError."""
        return self._judge(fleet, *self.train(fleet, seed))

    def train(self, fleet: Fleet, seed: int) -> tuple[list[F32], int]:
        """Return the weights [P] that the boards would have ended with, and the bytes that all would have sent."""
        _refuse_bursts(fleet)
        given = given_for(self._folder, fleet)
        roles = roles_of(build_fleet_image(fleet, scaling=scaling_of(self._folder.image), given=given))
        image, sent_bytes = build_node_image(fleet, roles.block(), seed, given), 0
        made: list[bytes] = []
        rules = rules_sources(fleet, image)
        twins = {board: Twin(image, fleet.rules.network, made, rules) for board in self._samples}
        rounds: Counter[int] = Counter()
        head_of = by_position(self._folder.ids)

        def follow(board: int, kind: Note, data: bytes) -> None:
            if not twins[board].follow(kind, data):
                raise RunError(
                    f"a board with these settings rejects the journal entry {kind.name}",
                    str(self._folder.journal(board)),
                )

        for board in twins:
            follow(board, Note.CHAPTER, CHAPTER.pack(self._folder.id_of(board), 0, 0, 0, 0))
        flying: deque[tuple[int, bytes]] = deque()
        for ms, board, kind, data in self._steps:
            while flying and flying[0][0] <= ms:
                frame = flying.popleft()[1]
                follow(head_of(frame).dst, Note.FRAME, frame)
            if kind is not Note.ROUND:
                follow(board, kind, data)
                continue
            number = struct.pack("<I", rounds[board])
            follow(board, Note.ROUND, number + data)
            follow(board, Note.MERGE, number + b"\x01")  # convex, as boards merge
            rounds[board] += 1
            sent_bytes += sum(map(len, made))
            flying += [(ms + _FLIGHT_MS, frame) for frame in made if head_of(frame).dst in twins]
            made.clear()
        if not rounds:
            raise RunError("no journal has a complete round", str(self._folder.path), "record for longer")
        return [twins[board].weights() for board in rounds], sent_bytes

    def network_of(self, fleet: Fleet) -> Network:
        """Return the layers that boards would have with other settings, with their frozen values. Raises RunError."""
        return network_with(fleet.rules.network, given_for(self._folder, fleet))

    def _judge(self, fleet: Fleet, weights: Sequence[F32], sent_bytes: int) -> Outcome:
        network = self.network_of(fleet)
        x, labels, count = self.features.T[:, :, None], self.labels[:, None].astype(np.int64), len(self.labels)
        counts = np.full(len(weights), count)
        loss, correct = evaluate(network, np.stack(weights, axis=1), lambda at: (x[:, at], labels[at]), counts)
        return Outcome(float(correct.mean() / count), float(loss.mean(dtype=np.float64)), sent_bytes / len(weights))
