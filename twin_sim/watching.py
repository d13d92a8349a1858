"""Let a callback see more of simulated nodes than the models that they test."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Protocol, cast

from gossamer.place import Place
from gossamer.rules.declare import Fields
from gossamer.spec.nn import F32


@dataclass(frozen=True)
class NodeStates:
    """Functions that read all nodes as they ended a round. They are valid until the next round is run."""

    before_merge: Callable[[], F32]  # `w` after training and sharing, [P, N]
    after_merge: Callable[[], F32]
    kept: Callable[[], Sequence[Fields]]  # by node; the arrays may be views of its memory


class _Simulation(Protocol):
    def watch(self, wanted: Callable[[int], bool]) -> Callable[[int], NodeStates]: ...


def watch(place: Place, wanted: Callable[[int], bool]) -> Callable[[int], NodeStates]:
    """Let a simulation keep what the wanted rounds overwrite. Return what gives the states after such a round."""
    return cast(_Simulation, place).watch(wanted)
