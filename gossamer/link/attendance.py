"""Track which nodes take part in each lockstep round, beyond the absences that the experiment plans."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.plan import Absence, Plan

FOREVER: Final = 1 << 32  # The end of an absence that still lasts.


class UnfinishedRound(NamedTuple):
    """A round that went on without a node after its data frames, up to `last_seq`, had been delivered."""

    node: int
    round: int
    last_seq: int


class Attendance:
    """The rounds that nodes missed because they were lost."""

    def __init__(self, plan: Plan, absences: Iterable[Absence], unfinished: Iterable[UnfinishedRound]) -> None:
        self._plan = plan
        self.absences = list(absences)
        self.unfinished = list(unfinished)

    @property
    def away(self) -> set[int]:
        """The nodes that have not returned."""
        return {absence.node for absence in self.absences if absence.end == FOREVER}

    def begin_absence(self, node: int, first: int) -> None:
        """Note that a node is absent from a round on, unless it is already."""
        if node not in self.away:
            self.absences.append(Absence(node, first, FOREVER))

    def end_absence(self, node: int, end: int) -> None:
        """Note that a node takes part again from a round on."""
        self.absences = [
            replace(absence, end=end) if absence.node == node and absence.end == FOREVER else absence
            for absence in self.absences
            if (absence.node, absence.first, absence.end) != (node, end, FOREVER)  # It missed no round.
        ]

    def truncate(self, rounds: int) -> None:
        """Drop what happened in rounds that are run again."""
        self.absences = [
            absence if absence.end <= rounds else replace(absence, end=FOREVER)
            for absence in self.absences
            if absence.first < rounds
        ]
        self.unfinished = [unfinished for unfinished in self.unfinished if unfinished.round < rounds]

    def present(self, number: int) -> NDArray[np.bool_]:
        """Tell which nodes should take part in a round and are not lost, [N]."""
        here = self._plan.present(number)
        for absence in self.absences:
            if absence.first <= number < absence.end:
                here[absence.node] = False
        return here

    def present_before(self, rounds: int) -> NDArray[np.bool_]:
        """Tell the same for each of the first rounds, [rounds, N]."""
        return np.array([self.present(number) for number in range(rounds)], np.bool_).reshape(rounds, self._plan.nodes)

    def reused(self, src: NDArray[np.int64], seq: NDArray[np.int64]) -> NDArray[np.bool_]:
        """Tell which data frames repeat the numbers of an unfinished round. Their receivers would see replays."""
        found = np.zeros(len(src), np.bool_)
        for node, _, last_seq in self.unfinished:
            found |= (src == node) & (seq <= last_seq)
        return found
