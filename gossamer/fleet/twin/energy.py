"""Model the mean current of a fleet's board, whose radio always listens."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cache
from typing import Self

from gossamer.experiment import Experiment, RadioSection
from gossamer.network import Channel
from gossamer.timing.cost import NOMINAL_MAH
from gossamer.timing.power import Currents


@dataclass(frozen=True)
class Draw:
    """Hold a board's modelled currents. The sensor and the rest of the board are left out."""

    mean_ma: float
    computing_ma: float  # what computing may add to it at most, where it is not known
    battery_mah: float
    battery_life_h: float

    @classmethod
    def of(cls, meter: Meter, experiment: Experiment, seconds: float, instructions_per_s: float | None = None) -> Self:
        """Price what a board did in so many seconds; `instructions_per_s` is its steady load, if that was counted."""
        currents = Currents.of(experiment.model_copy(update={"radio": meter.radio}))
        busy_ma = currents.compute - currents.idle
        mean_ma = currents.listen + (currents.send - currents.listen) * min(meter.airtime_s / seconds, 1)
        mean_ma += currents.flash * min(meter.flash_s / seconds, 1)
        mean_ma += busy_ma * min((instructions_per_s or 0) / (1e6 * experiment.time.clock_mhz), 1)
        capacity = experiment.energy.battery_mah
        battery_mah = capacity if isinstance(capacity, int | float) else NOMINAL_MAH
        life_h = battery_mah / mean_ma if mean_ma else float("inf")
        return cls(mean_ma, busy_ma if instructions_per_s is None else 0.0, battery_mah, life_h)


class Meter:
    """Add up how long a board transmits and writes flash."""

    def __init__(self, over_esp_now: bool) -> None:
        self.radio = RadioSection(kind="esp_now" if over_esp_now else "wifi")
        self._transmit_s = cache(Channel.of(self.radio).transmit_s)
        self.airtime_s = self.flash_s = 0.0
        self.sent_bytes = 0

    def count(self, frame_bytes: int, flash_us: int) -> None:
        """Count a frame, unless it has no bytes, and a time in the flash."""
        self.airtime_s += float(self._transmit_s(frame_bytes)) if frame_bytes else 0.0
        self.sent_bytes += frame_bytes
        self.flash_s += flash_us / 1e6
