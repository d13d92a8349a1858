"""Collect what boards report about their bursts, for the terminal and the page of `fleet try` and `fleet watch`."""

from __future__ import annotations

import math
import struct
from collections import defaultdict
from pathlib import Path
from typing import Final

from gossamer.report import Burst, BurstPart, read_bursts, size, write_bursts
from gossamer.spec.constants import BurstEvent
from gossamer.spec.messages import Metrics
from gossamer.util.text import counted

_NOTE: Final = struct.Struct("<III")
_BURSTS_KEPT: Final = 50


def parse_burst_note(note: bytes) -> tuple[int, int, int]:
    """Return the event of a note BURST, the burst's number, and the bytes that the board has sent since its start."""
    return _NOTE.unpack_from(note.ljust(_NOTE.size, b"\0"))


class BurstLog:
    """The latest bursts of a fleet, including those that the folder already has. Raises RunError."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._bursts = {burst.number: burst for burst in read_bursts(folder) or ()}
        self.has_changed = True
        self._training: dict[int, Burst] = {}
        self._counters: dict[int, int] = {}  # By board, its count of bytes when they were last added to a part.
        # By board and the burst that it expects, the time and the count of bytes at its first new means.
        self._means: defaultdict[int, dict[int, tuple[int, int]]] = defaultdict(dict)
        self._held_out: dict[int, str] = {}
        # These join their parts at the next note, so that the file does not depend on when it is written.
        self._new_rounds: list[tuple[BurstPart, float | None]] = []  # Each has a rate if it trained.

    def add_round(self, board: int, report: Metrics) -> None:
        """Take a board's report. A round that only shares or adopts weights has no loss."""
        words = report.words
        right, asked = words["test_correct"], words["test_count"]
        self._held_out[board] = f", {right} of {asked} held-out samples right" if asked else ""
        if board in self._training:
            rate = float(f"{words['lr']:.4g}") if math.isfinite(words["train_loss"] + words["lr"]) else None
            self._new_rounds.append((self._training[board].parts[board], rate))

    def add_note(self, board: int, ms: int, when: str, note: bytes) -> str | None:
        """Take the note BURST. Return a line for a board's first means, and for its first result of each burst."""
        event, number, counter = parse_burst_note(note)
        if event == BurstEvent.MEANS:
            is_first = board not in self._means
            self._means[board].setdefault(number, (ms, counter))
            return "answers from the class means" if is_first else None
        if event not in (BurstEvent.JOINED, BurstEvent.FINISHED, BurstEvent.ADOPTED):
            return None
        self.has_changed = True
        for member, rate in self._new_rounds:
            member.rounds += 1
            if rate is not None:
                member.rates.append(rate)
        self._new_rounds.clear()
        if board in self._training:
            self._part(self._training[board], board, counter)  # A burst that is cut short has no note of its end.
        burst = self._burst(number, ms, when)
        part = self._part(burst, board, counter)
        if event == BurstEvent.JOINED:
            part.joined_ms = ms
            part.finished_ms = None
            part.adopted_ms = None
            part.rates.clear()
            part.rounds = 0
            self._training[board] = burst
            return None
        self._training.pop(board, None)
        is_first = part.learned_ms is None
        if event == BurstEvent.FINISHED:
            part.finished_ms = ms
            part.rounds += 1  # The report of the last round follows this note.
            work = f"trained for {counted(len(part.rates), 'round')}" if part.rates else "passed weights on"
            text = f"{work} and sent {size(part.sent_bytes)} so far"
        else:
            part.adopted_ms = ms
            text = "took the result from a neighbour"
        return f"burst {number}: {text}{self._held_out.get(board, '')}" if is_first else None

    def write(self) -> None:
        """Write the file if it has changed. Raises OSError."""
        if self.has_changed:
            write_bursts(self._folder, list(self._bursts.values()))
            self.has_changed = False

    def _burst(self, number: int, ms: int, when: str) -> Burst:
        burst = self._bursts.setdefault(number, Burst(number, ms, when))
        if len(self._bursts) > _BURSTS_KEPT:
            del self._bursts[next(iter(self._bursts))]
        return burst

    def _part(self, burst: Burst, board: int, counter: int) -> BurstPart:
        """Return a board's part, with its bytes up to date. A board that was away expects too low a number."""
        before = self._counters.get(board, counter)
        if board not in burst.parts:
            waiting = self._means[board]
            means = [waiting.pop(number) for number in list(waiting) if number <= burst.number]
            means_ms, first = means[0] if means else (None, counter)
            burst.parts[board] = BurstPart(means_ms)
            is_counted = board in self._counters and first < before <= counter  # The means came during another burst.
            before = before if is_counted else first
        part = burst.parts[board]
        part.sent_bytes += counter - before if counter >= before else counter  # A restart clears the counter.
        self._counters[board] = counter
        return part
