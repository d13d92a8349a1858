"""The currents of a board's power states.

Source: ESP32-S3 Series Datasheet, tables 5-7 and 5-9 to 5-10, at 3.3 V and with the peripherals' clocks off. For the
flash, it gives only 10 mA for reading (table 5-9, note 3), and twice that is assumed for erasing and programming.

Computing while the radio is on adds the difference between the currents for `compute` and `idle`. An absent node
sleeps, and a node of the policy `local` has no radio.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final, Self

import numpy as np

from gossamer.experiment import Experiment, milliamperes

_CLOCKS_MHZ: Final = (40, 80, 160, 240)
_IDLE_MA: Final = (13.2, 22.0, 27.6, 32.9)
_COMPUTE_MA: Final = (16.2, 28.4, 39.9, 51.2)  # one core, with 32-bit accesses
_SEND_MA, _SEND_WIFI_MA = 340.0, 283.0  # 802.11b at 1 Mbit/s and 21 dBm; 802.11n at MCS 7 and 18.5 dBm
_LISTEN_MA, _SLEEP_MA, _FLASH_MA = 88.0, 0.24, 20.0


@dataclass(frozen=True)
class Currents:
    """Hold the states of [energy.power] in mA."""

    send: float
    listen: float
    compute: float
    idle: float
    sleep: float
    flash: float

    @classmethod
    def of(cls, experiment: Experiment, clock_mhz: float | None = None) -> Self:
        """Return the experiment's own table, or the datasheet's for its radio and a clock (by default of [time])."""
        if experiment.energy.power is not None:
            return cls(**{state: milliamperes(current) for state, current in experiment.energy.power})
        clock_mhz = clock_mhz or experiment.time.clock_mhz
        compute, idle = (float(np.interp(clock_mhz, _CLOCKS_MHZ, ma)) for ma in (_COMPUTE_MA, _IDLE_MA))
        send = _SEND_WIFI_MA if experiment.radio.kind == "wifi" else _SEND_MA
        return cls(send, _LISTEN_MA, compute, idle, _SLEEP_MA, _FLASH_MA)
