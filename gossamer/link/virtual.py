"""Run free emulated nodes against the simulator's virtual clock, links and radio."""

from __future__ import annotations

from functools import partial
from typing import Any, Final

import numpy as np

from gossamer.errors import GossamerError, NodeLostError
from gossamer.experiment import Experiment
from gossamer.job import Job
from gossamer.link.dialogue import Patience, Say, Transport
from gossamer.link.emulated_time import EmulatedTime
from gossamer.link.events import ENDLESS, let_leave
from gossamer.link.free import FreeCoordinator, medium_of
from gossamer.link.journal import Journal
from gossamer.link.states import StateLog
from gossamer.network import Timetable
from gossamer.place import Row, Tell
from gossamer.spec.constants import PHASES
from gossamer.timing.timeline import Timeline

_RESUMED: Final = "continues from the last committed round"


def check_virtual_clock(experiment: Experiment) -> None:
    """Raise GossamerError if the options of [emu] do not allow the virtual clock that they ask for."""
    emu = experiment.emu
    if not emu.counts_instructions:
        what = f"is {emu.clock!r}, but the emulator {emu.machine!r} cannot count instructions for a virtual clock"
        raise GossamerError(what, "emu.clock", 'set emu.machine = "kc705", or emu.clock = "real"')
    if emu.on_loss != "stop" and "on_loss" in emu.model_fields_set:
        what = f"is {emu.on_loss!r}, but a run in virtual time ends when a node fails, since it could not be repeated"
        mend = 'remove it and let nodes leave with [churn], or set emu.clock = "real"'
        raise GossamerError(what, "emu.on_loss", mend)


class VirtualCoordinator(FreeCoordinator):
    """Run a job's rounds on emulated nodes in virtual time. `patience` is real, and applies while they start."""

    def __init__(
        self,
        job: Job,
        carrier: Transport,
        key: bytes,
        patience: Patience | None,
        tell: Tell,
        say: Say,
        journal: Journal,
    ) -> None:
        timetable = Timetable(job.experiment)
        self._speeds = Timeline(job)
        self._time = EmulatedTime(job, carrier, self._speeds, timetable)
        medium = medium_of(job, timetable)
        nodes = job.experiment.experiment.nodes
        states = StateLog(nodes, self._speeds, medium, timetable)
        super().__init__(
            job,
            self._time,
            key,
            patience,
            self._time.clock_s,
            partial(_lose, tell),
            medium,
            say,
            journal,
            states=states,
        )
        self._wait_for_rounds(ENDLESS)
        self._time.key_of = self._dialogue.key_of
        self._phases_s = np.zeros((2, len(PHASES)))  # Predicted and counted, summed over all rows.
        self._rows = 0

    @property
    def facts(self) -> dict[str, Any]:
        """Describe the clock, what became of the frames, and the mean seconds of each phase of a node's round."""
        means_s = self._phases_s / max(self._rows, 1)
        predicted, counted = (dict(zip(PHASES, own, strict=True)) for own in means_s.tolist())
        # The cost table does not describe the tuned training loops, so their counts cannot be turned into seconds.
        uncounted = [] if self._job.experiment.emu.clock == "counted" else ["train", "validate"]
        counted |= {phase: predicted[phase] for phase in uncounted}
        return {
            "clock": self._job.experiment.emu.clock,
            "virtual_s": self._time.now_s,
            "medium": dict(self._medium.facts),
            "ticks_unit": "instructions",
            "predicted_s": predicted,
            "counted_s": counted,
            "uncounted": uncounted,
        }

    def start(self, committed: int) -> int:
        """Start all nodes from the beginning; an interrupted run comes to the same rows again. Raises RunError."""
        super().start(0)
        self._time.begin()
        return 0

    def round(self, number: int) -> list[Row]:
        """Go on until all nodes have reported a round; return a row a node."""
        rows = super().round(number)
        for row in rows:
            local_steps = self._time.local_steps.pop((row["node"], number), 0)
            if row["present"]:
                self._phases_s += self._speeds.phases_s(row["node"], number, row["ticks"], local_steps)
                self._rows += 1
        return rows


def _lose(tell: Tell, error: NodeLostError) -> None:
    if error.mend:
        error.mend = error.mend.replace(_RESUMED, "repeats the run from its start")
    let_leave(tell, error)
