"""Compute a fleet's life again from its journals, and compare the bits (SPEC.md 15.7)."""

from __future__ import annotations

import zlib
from collections import defaultdict
from dataclasses import dataclass, field, replace
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.folder.releases.editions import Editions
from gossamer.fleet.image.image import F32, given_rows_of
from gossamer.fleet.protocol.journal import CHAPTER, SAMPLE, Entry, NoJournalError, read_journal
from gossamer.fleet.replay.twin import KEY, SolvingTwin, Twin, tensor_crcs
from gossamer.spec.constants import EVERYBODY, MessageType, Note
from gossamer.spec.errors import FrameError, MalformedError
from gossamer.spec.messages import Metrics
from gossamer.spec.wire import Header, pack_frame, parse_frame

_REPEATED: Final = 1 << 31  # In the word `round` of a SEGMENT; this is GS_BURST_REPEATED.


@dataclass(frozen=True, order=True)
class Difference:
    """Name where a board and its twin part; `what` is a tensor, a frame or a note. Rounds count from 0."""

    ms: int
    node: int
    round: int
    what: str

    def __str__(self) -> str:
        return f"node {self.node}, round {self.round}, {self.what}"


@dataclass
class Replayed:
    """Tell what came of a board's journal."""

    node: int
    is_torn: bool
    rounds: int = 0  # with the same bits
    skipped: int = 0  # rounds between a gap and the next chapter
    gaps: list[int] = field(default_factory=list)  # the rounds in which they begin
    foreign: int = 0  # chapters of another image or board: flashing erases no journal
    frames: int = 0
    confirmed: int = 0  # frames that the twin of their sender computed, too
    difference: Difference | None = None
    weights: F32 | None = None  # after the last such round with the folder's own image; so the next two
    report: Metrics | None = None
    samples: tuple[bytes, ...] = ()  # their notes
    unreadable: RunError | None = None  # the file is no journal at all


def replay(folder: FleetFolder) -> list[Replayed]:
    """Replay every board, then hold the frames that it took against those of the others' twins. Raises RunError."""
    if not folder.fleet.learner.trains and SolvingTwin(folder.fleet.learner, ()).weights() is None:
        what = f"the learner '{folder.fleet.kind.name.lower()}' has no weights to recompute"
        raise RunError(what, str(folder.path), "run its traces with `gossamer fleet try`")
    sent: dict[Header, set[int]] = defaultdict(set)  # a number that never left a board may come again
    boards, editions = folder.journals(), Editions(folder)
    lives = [_Life(folder, board, sent, editions) for board in boards]
    for life in lives:
        life.confirm_frames()
    if not any(life.found.rounds or life.found.difference for life in lives):
        if errors := [life.found.unreadable for life in lives if life.found.unreadable]:
            raise errors[0]
        if any(life.found.foreign for life in lives):
            mend = "put board N's journal into N/ in the folder that it was flashed from"
            raise RunError("the journals come from another image, or from other boards", str(folder.path), mend)
        raise RunError(
            "no journal has a complete round after the start of a chapter", str(folder.path), "record for longer"
        )
    return [life.found for life in lives]


def _fingerprint(data: bytes) -> tuple[Header, int]:
    """Return the header and CRC of a frame, without what the radio changes in a broadcast.

    Its word `round` holds the burst's number there, and a board that repeats it may address it to a single board.
    """
    head = Header.of(data)
    if head.type == MessageType.SEGMENT and (head.dst == EVERYBODY or head.round & _REPEATED):
        data = pack_frame(replace(parse_frame(data, None), dst=EVERYBODY, round=0), KEY)
    return Header.of(data), zlib.crc32(data)


class _Life:
    """Replay one journal, up to its first difference."""

    def __init__(self, folder: FleetFolder, board: int, sent: dict[Header, set[int]], editions: Editions) -> None:
        self._editions, self._edition, self._sent = editions, editions.own, sent
        self._folder = folder
        self._made: list[bytes] = []
        self._taken: list[tuple[int, int, Header, int]] = []  # ms, round, head, CRC
        self._samples: dict[bytes, bytes] = {}  # by place
        self._twin = self._new_twin()
        self._round: int | None = None  # None: until the next chapter nothing can be computed
        try:
            journal = read_journal(folder.journal(board))
        except NoJournalError as error:
            self.found = Replayed(board, is_torn=False, unreadable=error)
            return
        self.found = Replayed(board, journal.is_torn)
        for entry in journal.entries:
            if (what := self._follow(entry)) is not None:
                self.found.difference = Difference(entry.ms, board, self._round or 0, what)
                break

    def confirm_frames(self) -> None:
        """Hold the frames that were taken against those that all twins sent."""
        for ms, round_, head, crc in self._taken:
            if crc in self._sent.get(head, ()):
                self.found.confirmed += 1
            elif head in self._sent:
                what = f"frame {head.seq} of node {self._folder.position_of(head.src)}"
                self.found.difference = Difference(ms, self.found.node, round_, what)
                return

    def _new_twin(self) -> Twin | SolvingTwin:
        fleet = self._edition.fleet
        if fleet.learner.trains:
            return Twin(self._edition.image, fleet.rules.network, self._made, self._edition.rules)
        return SolvingTwin(fleet.learner, self._samples.values(), given_rows_of(self._edition.image).examples)

    def _follow(self, entry: Entry) -> str | None:
        """Do what a note says; return what differs."""
        ms, kind, data = entry
        if kind is Note.CHAPTER:
            self._round = self._begin_chapter(data)
        if self._round is None:
            self.found.skipped += kind is Note.REPORT
            return None
        if kind is None:
            self.found.gaps.append(self._round)
            self._round = None
            return None
        if kind is Note.SAMPLE and len(data) == SAMPLE.size:  # without features: the place is free again
            self._samples.pop(data[:2], None)
        elif kind is Note.SAMPLE:
            self._samples[data[:2]] = data
        try:
            if kind is Note.REPORT:
                return self._compare(Metrics.parse(data))
            if kind is Note.FRAME:
                data = pack_frame(parse_frame(data, None), KEY)
                self._taken.append((ms, self._round, *_fingerprint(data)))
                self.found.frames += 1
        except FrameError, MalformedError:
            return None  # the board could not read it either
        return None if self._twin.follow(kind, data) else f"the note {kind.name} cannot follow those before it"

    def _begin_chapter(self, data: bytes) -> int | None:
        """Return the round that it begins with; None: the board had an unknown image then, or another number."""
        board, crc, rounds, *_ = CHAPTER.unpack_from(data.ljust(CHAPTER.size))
        self._made.clear()
        self._samples.clear()
        edition = self._editions.find(crc) if board == self._folder.id_of(self.found.node) else None
        if edition is None or edition.fleet.kind is not self._editions.own.fleet.kind:
            self.found.foreign += 1
            return None
        if edition is not self._edition:
            self._edition = edition
            self._twin = self._new_twin()
        return int(rounds)

    def _compare(self, report: Metrics) -> str | None:
        weights = self._twin.weights()
        assert weights is not None
        model = self._edition.fleet.rules.network
        for (name, _), ours, theirs in zip(
            model.tensors, tensor_crcs(model, weights), report.tensor_crcs, strict=False
        ):
            if ours != theirs:
                return name
        for frame in self._made:  # only now: those of a round that differs would accuse the boards that took them
            head, crc = _fingerprint(frame)
            self._sent[head].add(crc)
        self._made.clear()
        self._round = report.words["round"] + 1
        self.found.rounds += 1
        if self._edition is self._editions.own:
            self.found.weights = self._twin.classifier() if isinstance(self._twin, Twin) else weights
            self.found.report = report
            self.found.samples = tuple(self._samples.values())
        return None
