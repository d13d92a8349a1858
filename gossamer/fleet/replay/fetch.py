"""Ask boards for what they have learned, and keep it as a run of one round (SPEC.md 15.8)."""

from __future__ import annotations

import struct
import zlib
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.errors import RunError
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import F32, FEATURE_OFFSET, FEATURE_SCALE, scaling_of
from gossamer.fleet.image.outlines import outlines_in
from gossamer.fleet.image.trained_on import TrainedOn
from gossamer.fleet.image.weights_file import WEIGHTS_FILE, Given, mean_of
from gossamer.fleet.protocol.owner import Here, Owner
from gossamer.fleet.replay.run_folder import open_record, row_of
from gossamer.fleet.replay.twin import tensor_crcs
from gossamer.record import Run
from gossamer.spec.constants import Ask, Note
from gossamer.spec.image import parse_image
from gossamer.util.files import write_together

_SUMMARY: Final = struct.Struct("<III")
_ASK_AGAIN_MS: Final = 5000


@dataclass(frozen=True)
class Learned:
    """Hold a board's answer. `ranges` [layers, 2]: the least and the greatest output for its samples."""

    rounds: int
    right: int
    held_out: int
    ranges: F32
    labels: bytes  # of its samples
    weights: F32
    features: bytes = b""  # The samples, one after the other. Only journals have them.


class Fetcher:
    """Ask boards, again and again, until each has answered without a gap."""

    def __init__(self, key: bytes, boards: Collection[int]) -> None:
        self.answers: dict[int, Learned] = {}
        self.there: dict[int, Here] = {}
        self._owner, self._boards = Owner(key), boards
        self._notes: dict[int, dict[Note, bytes]] = {}
        self._asked_ms: dict[int, int] = {}

    def hear(self, ms: int, frame: bytes) -> bool:
        """Take a frame; return whether it is one of this fleet's. Raises RunError."""
        heard = self._owner.hear(ms, frame)
        if heard is None or heard.board not in self._boards:
            return heard is not None
        if heard.here is not None:
            self.there[heard.board] = heard.here
        notes = self._notes.setdefault(heard.board, {})
        for _, kind, data in heard.told:
            if kind is None:
                notes.clear()
            elif kind is not Note.WEIGHTS:
                notes[kind] = data
            elif Note.SUMMARY in notes:
                rounds, right, held_out = _SUMMARY.unpack_from(notes[Note.SUMMARY])
                ranges = np.frombuffer(notes[Note.SUMMARY], np.float32, offset=_SUMMARY.size).reshape(-1, 2)
                weights = np.frombuffer(data, np.float32)
                self.answers[heard.board] = Learned(rounds, right, held_out, ranges, notes[Note.LABELS], weights)
        return True

    def tick(self, ms: int) -> list[tuple[int, bytes]]:
        """Return frames for the boards that are due to be asked."""
        waiting = self.there.keys() - self.answers.keys()
        due = [board for board in waiting if board not in self._asked_ms or ms - self._asked_ms[board] >= _ASK_AGAIN_MS]
        self._asked_ms |= dict.fromkeys(due, ms)
        return [(board, self._owner.ask(board, self.there[board], Ask.WEIGHTS)) for board in due]


def given_of(built: FleetFolder, answers: Sequence[Learned]) -> Given:
    """Return the mean of the boards' weights. A class keeps the outline in the image, or gets one from its samples."""
    fleet = built.fleet
    network = built.network
    weights = network.model.joined(mean_of([answer.weights for answer in answers]), network.frozen)
    given = Given.of_fleet(fleet, scaling_of(built.image), weights)
    if fleet.bursts and fleet.bursts.declines_outlines:
        return given
    labels = np.frombuffer(b"".join(answer.labels for answer in answers if answer.features), np.uint8)
    features = np.frombuffer(b"".join(answer.features for answer in answers), np.uint8)
    samples = features.reshape(-1, fleet.own.sample_bytes)[:, : fleet.own.front.features]
    given = given.with_outlines(samples, np.array(given.classes)[labels])
    outlines = given.outlines | outlines_in(built.image, given.classes)
    return replace(given, outlines=outlines, trained_on=_count_samples(built, answers))


def _count_samples(built: FleetFolder, answers: Collection[Learned]) -> TrainedOn:
    """Count the boards' samples and those behind their starting weights, unless some of them are unknown."""
    fleet = built.fleet
    counts = Counter(TrainedOn.in_image(built.image, fleet.own.classes).counts)
    is_start_known = bool(counts) or not parse_image(built.image).given.size
    is_declined = fleet.bursts is not None and fleet.bursts.declines_outlines
    if len(answers) < built.boards or not is_start_known or is_declined or not fleet.learner.trains:
        return TrainedOn()
    for label, name in enumerate(fleet.own.classes):
        counts[name] += sum(answer.labels.count(label) for answer in answers)
    return TrainedOn(dict(+counts))


def write_fetched(built: FleetFolder, answers: Mapping[int, Learned], path: Path) -> None:
    """Write a run in which the other boards have no figures, and weights of 0. Raises RunError."""
    model, classes = built.fleet.rules.network, built.fleet.own.classes
    with open_record(path, built.fleet, built.boards, "fetch") as recorder:
        weights = np.zeros((recorder.experiment.experiment.nodes, model.parameters), np.float32)
        rows, facts = [], {}
        for board, own in enumerate(weights):
            known: dict[str, object] = {}
            if (answer := answers.get(board)) is not None:
                own[:] = answer.weights
                known = {"test_correct": answer.right, "test_count": answer.held_out}
                samples = {name: answer.labels.count(label) for label, name in enumerate(classes)}
                samples = {built.fleet.own.target: len(answer.labels)} if built.fleet.own.target else samples
                facts[str(board)] = {"rounds": answer.rounds, "samples": samples, "ranges": answer.ranges.tolist()}
            crcs = {"weights_crc": zlib.crc32(own.tobytes()), "tensor_crcs": tensor_crcs(model, own)}
            rows.append(row_of(board, answer is not None, known | crcs))
        recorder.append(rows)
        recorder.facts({"boards": facts, "learner": built.fleet.kind.name.lower()})
        if learned := [answers[board] for board in sorted(answers) if answers[board].rounds]:
            given = replace(given_of(built, learned), trained_on=_count_samples(built, answers.values()))
            write_together(path, {WEIGHTS_FILE: given.dumps()})
        recorder.finish(weights.T)


def read_fetched(run: Run, node: int | None) -> tuple[F32, F32]:
    """Return the weights [P] of a board, the first if none is named, and its ranges [1 + layers, 2], the input's first.

    Raises RunError.
    """
    node, weights = fetched_weights(run, node)
    facts = run.info["facts"]["boards"][str(node)]
    return weights, calibration(run, node, facts["samples"].values(), facts["ranges"])


def fetched_weights(run: Run, node: int | None) -> tuple[int, F32]:
    """Return a board, the first if none is named, and its weights [P]. Raises RunError."""
    boards = run.info["facts"].get("boards")
    if not boards:
        raise RunError("has no board weights", str(run.folder), "ask them with `gossamer fleet fetch --broker`")
    node = min(map(int, boards)) if node is None else node
    if str(node) not in boards:
        raise RunError(f"node {node} was not fetched", str(run.folder), f"choose --node {' or '.join(boards)}")
    return node, run.weights(node)


def calibration(run: Run, node: int, counts: Iterable[int], ranges: F32) -> F32:
    """Put the input's range ahead of a board's [layers, 2]; `counts` are its samples by class. Raises RunError."""
    if run.experiment.network.classes == 1:
        what = "belongs to a fleet with one class, which an exported classifier would answer to everything"
        raise RunError(what, str(run.folder), "add a second class to the fleet, and teach it")
    if sum(count > 0 for count in counts) < 2:
        what = f"node {node} has samples of fewer than two classes, too few to calibrate with"
        raise RunError(what, str(run.folder), "choose a board that was taught, with --node")
    return np.array([[FEATURE_OFFSET, 255 * FEATURE_SCALE + FEATURE_OFFSET], *ranges], np.float32)
