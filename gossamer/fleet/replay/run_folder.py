"""Keep a run folder of a fleet, for the live page, reports and comparisons.

Boards count their own rounds. A round of the record ends when all that are there have told one, or one tells its next.
"""

from __future__ import annotations

import math
import struct
import zlib
from collections import Counter
from collections.abc import Mapping, Sequence, Set
from functools import cached_property
from itertools import combinations
from pathlib import Path
from typing import Any, Final, cast

from gossamer.experiment import metrics_of
from gossamer.fleet.config.fleet import Fleet
from gossamer.place import Row
from gossamer.record import FLEET, Recorder, read_run
from gossamer.spec.constants import METRIC_WORDS, PHASES
from gossamer.spec.messages import Metrics

_ALL_KNOW: Final = 5  # so many boards are all neighbours
_LASTING: Final = ("weights_crc", "tensor_crcs", "test_correct", "test_count")  # until a board's next round


def links_of(fleet: Fleet, boards: int, ids: Sequence[int] = ()) -> list[tuple[int, int]]:
    """Return who are neighbours when all boards are there (SPEC.md 15.5). `ids` are as in a `FleetFolder`."""
    if fleet.own.links:
        return fleet.own.pairs
    if boards <= min(_ALL_KNOW, fleet.own.peers + 1):
        return list(combinations(range(boards), 2))
    ring = sorted(range(boards), key=lambda board: zlib.crc32(struct.pack("<H", ids[board] if ids else board)))
    steps = range(1, min(fleet.own.peers, boards) // 2 + 1)
    pairs = [(board, ring[(at + step) % boards]) for at, board in enumerate(ring) for step in steps]
    return sorted({(min(pair), max(pair)) for pair in pairs})


def open_record(
    path: Path, fleet: Fleet, boards: int, engine: str, *, resume: bool = False, ids: Sequence[int] = ()
) -> Recorder:
    """Begin or continue the record of a fleet. Raises RunError."""
    begin = Recorder.resume if resume else Recorder.create
    experiment = fleet.experiment(boards, links_of(fleet, boards, ids))
    if resume and (weights := experiment.model.weights) is not None:  # reading a record makes its paths absolute
        model = experiment.model.model_copy(update={"weights": str((path / weights).resolve())})
        experiment = experiment.model_copy(update={"model": model})
    recorder = begin(path, experiment, FLEET, engine)
    if fleet.own.target:
        recorder.note_target(fleet.own.target)
    return recorder


def row_of(node: int, present: bool, known: Mapping[str, Any]) -> Row:
    """Return the row of a board that did nothing but what is known."""
    idle = {name: math.nan if kind == "f" else 0 for name, kind in METRIC_WORDS.items()}
    row = {**idle, "node": node, "present": present, "frames_lost": 0, "ticks": [0] * len(PHASES), **known}
    del row["round"]
    return cast(Row, row)


class Rows:
    """Turn the reports of boards into rounds of a record; `there` is kept up to date by the caller."""

    def __init__(self, recorder: Recorder, there: Set[int]) -> None:
        self._recorder, self._there = recorder, there
        self._before_s = float(read_run(recorder.folder).at_s.max(initial=0))
        unknown: dict[str, Any] = {
            "tensor_crcs": [0] * len(recorder.experiment.network.tensors),
            "at_s": self._before_s,
        }
        self._last = [unknown] * recorder.experiment.experiment.nodes
        self._new: dict[int, dict[str, Any]] = {}
        self._lost: Counter[int] = Counter()  # frames, by board, since its last report

    @cached_property
    def _kept_metrics(self) -> dict[str, str]:
        return metrics_of(self._recorder.experiment)

    def count_lost(self, board: int) -> None:
        """Note that a frame of a board's present round was lost."""
        self._lost[board] += 1

    def add(self, board: int, report: Metrics, at_s: float) -> None:
        """Take a board's report, so long after this began to watch."""
        at_s += self._before_s
        if board in self._new:
            self.flush()
        extra: dict[str, float] = {}
        if len(report.tensor_crcs) > len(self._last[board]["tensor_crcs"]):
            report, extra = report.split(self._kept_metrics)
        self._new[board] = known = {**report.words, "tensor_crcs": list(report.tensor_crcs), "at_s": at_s}
        if extra:
            known["extra"] = extra
        known["frames_lost"] = self._lost.pop(board, 0)
        self._last[board] = {name: known[name] for name in (*_LASTING, "at_s")}
        if self._there <= self._new.keys():
            self.flush()

    def flush(self) -> None:
        """End the round, if anybody told one."""
        if self._new:
            self._recorder.append(
                row_of(node, node in self._there or node in self._new, self._new.get(node, last))
                for node, last in enumerate(self._last)
            )
        self._new = {}
