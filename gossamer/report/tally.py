"""Sum a run up for its page; of a run that grows, only the new rounds are looked at."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.report._chart import SPREAD, spread
from gossamer.results.comparison import mean
from gossamer.results.last_scores import with_last_scores
from gossamer.results.recorded import Recorded, honest_only, last_scores_of
from gossamer.results.standing import standing_scores
from gossamer.results.traffic import COUNTED
from gossamer.spec.constants import PHASES
from gossamer.spec.plan import Plan

_SUMMED: Final = (*COUNTED, "diverged", "bytes_sent")
_CHARTED: Final = ("score", "train_loss", "bytes_sent", "lr")


def run_names(runs: Sequence[Recorded]) -> list[str]:
    """Name runs by their folders, with as many parent folders as tell them apart; a repeated run gets a number."""
    paths = [run.folder.resolve().parts for run in runs]
    names = []
    for number, path in enumerate(paths):
        depth = 1
        while any(other != path and other[-depth:] == path[-depth:] for other in paths):
            depth += 1
        repeats = paths[:number].count(path)
        names.append("/".join(path[-depth:]) + (f" #{repeats + 1}" if repeats else ""))
    return names


def noun(run: Recorded) -> str:
    """Return what the members of a run are called."""
    return "board" if run.of_fleet else "node"


class Tally:
    """Hold a run of R rounds and N nodes, its sums by node, and its spreads by round."""

    def __init__(self, run: Recorded, name: str) -> None:
        self.run, self.name = run, name
        self.sums = {name: np.zeros(run.nodes, np.int64) for name in _SUMMED}  # [N]
        self.ticks = np.zeros((run.nodes, len(PHASES)), np.int64)
        self.score = np.full(run.nodes, np.nan)  # the last that was measured
        self.spreads = {name: np.empty((0, SPREAD)) for name in _CHARTED}  # [R, SPREAD]
        self.extra_spreads: dict[str, NDArray[np.float64]] = {}  # the same of `run.extra`
        self.extra: dict[str, NDArray[np.float64]] = {}  # [N]: the last that was measured
        self._add(0)

    def grow(self, run: Recorded) -> None:
        """Go on with the same run, which may have more rounds by now."""
        known, self.run = self.run.rounds, run
        self._add(known)

    @cached_property
    def plan(self) -> Plan:
        """Return who is linked to whom in every round."""
        return self.run.experiment.plan()

    def total(self, name: str) -> int:
        """Sum a column over all nodes and rounds."""
        return int(self.sums[name].sum())

    def _add(self, first: int) -> None:
        """Count the rounds from this one on."""
        columns = {name: self.run.columns[name][first:] for name in (*_SUMMED, "train_loss", "lr")}
        last = last_scores_of(self.run)
        scores = with_last_scores(self.run.score_at(slice(first, None)), last)
        standing = scores if self.run.of_fleet else standing_scores(scores, self.score)
        charted = {"score": np.where(np.isfinite(standing), standing, np.nan)}
        charted["bytes_sent"] = self.sums["bytes_sent"] + columns["bytes_sent"].cumsum(axis=0, dtype=np.float64)
        for name in ("train_loss", "lr"):  # an absent node has neither
            charted[name] = np.where(columns["present"] & np.isfinite(columns[name]), columns[name], np.nan)
        spreads = spread(np.concatenate(list(charted.values()))).reshape(len(charted), -1, SPREAD)
        for name, new in zip(charted, spreads, strict=True):
            self.spreads[name] = np.concatenate([self.spreads[name], new])
        for name, sums in self.sums.items():
            sums += columns[name].sum(axis=0)
        self.ticks += self.run.ticks[first:].sum(axis=0)
        _keep_latest(self.score, scores)
        self.score[list(last)] = list(last.values())  # They may be recorded after the last round was counted.
        for name, values in self.run.extra.items():
            before = self.extra_spreads.get(name, np.empty((0, SPREAD)))  # a column may appear in any round
            self.extra_spreads[name] = np.concatenate([before, spread(honest_only(self.run, values[len(before) :]))])
            _keep_latest(self.extra.setdefault(name, np.full(self.run.nodes, np.nan)), values[len(before) :])
        known = self.score[~np.isnan(self.score)]
        merit = self.run.metric.merit
        self.ranked = merit(np.sort(merit(known))) if len(known) else np.array([np.nan])  # the worst first
        self.worst: list[int] = np.flatnonzero(self.score == self.ranked[0]).tolist()  # The nodes with that score.
        self.mean = mean(known)


def _keep_latest(latest: NDArray[np.float64], rounds: NDArray[np.float64]) -> None:
    """Update values [N] from those of further rounds [R, N], where NaN is what was not measured."""
    for measured in rounds:
        np.copyto(latest, measured, where=~np.isnan(measured))
