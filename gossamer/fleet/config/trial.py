"""Define the options of `fleet.trial`, the surroundings of simulated boards (docs/fleets/fleets.md)."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import combinations
from typing import Annotated, Final

import numpy as np
from pydantic import Field

from gossamer.experiment._explain import Finding
from gossamer.experiment._sections import TimeSection
from gossamer.experiment.measurements import MeasuredOption, other_clock
from gossamer.experiment.section import Section
from gossamer.experiment.topologies import Link
from gossamer.spec.topology import components

STORED_MEASUREMENTS: Final = "measured.toml"  # The copy in a fleet's folder.
_Pairs = Annotated[tuple[Link, ...], Field(max_length=65535)]


class TrialSection(Section):
    """The surroundings of the boards in `fleet try` and in tests. The firmware is not told about them."""

    timed: bool | None = None
    """Let frames wait for the ESP-NOW channel, and let training and writes to flash take time. This is the default for
    a sketch, and the starters set it. It does not apply to emulated boards."""
    reach: _Pairs | None = None
    """Pairs of boards that hear each other, such as `[[0, 1], [1, 2]]`. By default, all boards do."""
    one_way: _Pairs = ()
    """Pairs in which the second board hears the first, but the first does not hear the second."""
    packet_loss: Annotated[float, Field(ge=0, le=1)] = 0.0
    """Probability that a board misses an ESP-NOW packet, and with it the whole frame. A frame of 1,024 bytes has five
    packets. Unlike `link.loss`, this also applies to greetings."""
    measured: MeasuredOption | None = None
    """File that `gossamer board calibrate --on hil` wrote, relative to the fleet file, or `none`. Its figures
    replace the modelled ones, but `packet_loss` or `link.loss` replaces its loss. It makes `timed` the default, and
    never changes the image."""

    def unheard(self, boards: int) -> set[Link]:
        """Return the pairs of a sender and a board that does not hear it."""
        pairs = {(sender, other) for sender in range(boards) for other in range(boards) if sender != other}
        heard = pairs if self.reach is None else {*self.reach, *(pair[::-1] for pair in self.reach)}
        return (pairs - heard - set(self.one_way)) | {pair[::-1] for pair in self.one_way}

    def groups(self, boards: int) -> list[list[int]]:
        """Return the groups of boards that are joined by links that work in both directions."""
        unheard = self.unheard(boards)
        both_ways = [pair for pair in combinations(range(boards), 2) if unheard.isdisjoint({pair, pair[::-1]})]
        return components(np.array(both_ways, np.int64).reshape(-1, 2), boards)


def check_trial(trial: TrialSection) -> Iterator[Finding]:
    """Yield the pairs that make no sense, and measurements of another clock."""
    clock_mhz = TimeSection().clock_mhz
    if trial.measured and (what := other_clock(trial.measured, [clock_mhz])):
        yield ("fleet", "trial", "measured"), what, f"measure at {clock_mhz:g} MHz"
    for option, pairs in ("reach", trial.reach or ()), ("one_way", trial.one_way):
        if any(first == second for first, second in pairs):
            yield ("fleet", "trial", option), "pairs a board with itself", "name two boards in each, such as [[0, 1]]"
    if both := sorted({pair[::-1] for pair in trial.one_way if pair[0] != pair[1]} & set(trial.one_way)):
        yield ("fleet", "trial", "one_way"), f"has {list(both[0])} in both directions", "move that pair to reach"
