"""Play a trace into the sensor and the buttons of a board in Espressif's esp-emu, in emulated time.

The script `play.py` of the starter `sensor` calls this module.
"""

from __future__ import annotations

import contextlib
import tempfile
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Protocol

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.link.lines import NodeLog
from gossamer.twin_emu.machines.cosim import Bus
from gossamer.twin_emu.machines.esp_emu_chip import Chip, last_words, need_esp_emu

_NETWORK: Final = "user,net=10.0.2.0/24"  # 10.0.2.1 is this PC
_NS_A_MS: Final = 1_000_000
_AHEAD_NS: Final = 1000 * _NS_A_MS  # the emulator does not wait for pins, and keeps few of their changes
_FRESH_PERIODS: Final = 2  # for which a reading holds, as in `gossamer fleet try`


class Recording(Protocol):
    """The rows that are played. A fleet's `Trace` has them."""

    @property
    def ms(self) -> NDArray[np.uint32]:
        """The time of each row, in ascending order: [rows]."""

    @property
    def readings(self) -> NDArray[np.int16]:
        """The sensor's values: [rows, channels]."""

    @property
    def is_read(self) -> NDArray[np.bool_]:
        """Whether a row has values, or is a gap: [rows]."""

    @property
    def pins(self) -> NDArray[np.uint64]:
        """The levels of the pins, with one bit for each GPIO: [rows]."""


@dataclass(frozen=True, kw_only=True)
class Sensor:
    """Describe a device on I2C.

    `answer` gets the bytes that the chip wrote, how many it reads, and the trace's channels now (None in a gap). It
    returns what is read, or None to not acknowledge. Of a long read, later pieces come with nothing written.
    """

    address: int
    scl: int
    sda: int
    rate_hz: int
    answer: Callable[[bytes, int, Sequence[int] | None], bytes | None]


def play(flash: Path, trace: Recording, sensor: Sensor, pins: Sequence[int] = ()) -> int:
    """Run a board from the image of its flash until the trace ends; return how many transfers its sensor got.

    The trace begins when the board gets power, and goes on through its resets. Raises RunError, ToolchainError.
    """
    if not flash.is_file():
        raise RunError("does not exist", str(flash), "make the image of the whole flash: docs/hardware/emulation.md")
    emulator = need_esp_emu()
    with tempfile.TemporaryDirectory(prefix="gossamer-") as made:
        log = NodeLog(Path(made) / "esp-emu.log")
        chip = Chip(emulator, flash, Path(made), log, net=_NETWORK, cosim=True)
        try:
            with contextlib.closing(chip), contextlib.closing(Bus(chip.connect())) as bus:
                chip.order("en low")  # it has begun without its sensor
                bus.register(sensor.address, sensor.scl, sensor.sda, pins)
                chip.order("en high")
                transfers = _serve(bus, trace, sensor, pins)
        except OSError as error:
            raise RunError(f"{error}, before the trace's end; it said: {last_words(log)}", "esp-emu") from error
    if not transfers:
        where = f"{sensor.address:#x}, SCL {sensor.scl}, SDA {sensor.sda}"
        raise RunError(
            f"the board never accessed a sensor at {where}", str(flash), "check its console output and its pins"
        )
    return transfers


def _serve(bus: Bus, trace: Recording, sensor: Sensor, pins: Sequence[int]) -> int:
    read_ms, readings = trace.ms[trace.is_read].astype(np.int64), trace.readings[trace.is_read]

    def reading(ms: int) -> list[int] | None:
        row = int(np.searchsorted(read_ms, ms, "right")) - 1
        is_fresh = row >= 0 and (ms - read_ms[row]) * sensor.rate_hz <= 1000 * _FRESH_PERIODS
        return readings[row].tolist() if is_fresh else None

    while not (event := bus.wait()).is_reset:
        pass
    now_ns = transfers = 0  # times are the trace's
    while True:
        if event.is_reset:  # the chip's clock starts anew, and what was to come for its pins is forgotten
            zero_ns = now_ns - event.time_ns
            changes = _changes(trace, pins, now_ns)
        now_ns = zero_ns + event.time_ns
        if now_ns > int(trace.ms[-1]) * _NS_A_MS:
            return transfers
        while changes and changes[0][0] <= now_ns + _AHEAD_NS:
            time_ns, pin, level = changes.popleft()
            bus.drive(time_ns - zero_ns, pin, level)
        if asked := event.transfer:
            bus.answer(asked, sensor.answer(asked.written, asked.read_bytes, reading(now_ns // _NS_A_MS)))
            transfers += 1
        event = bus.wait()


def _changes(trace: Recording, pins: Sequence[int], from_ns: int) -> deque[tuple[int, int, bool]]:
    """List (time, pin, level): what the pins are at a time, and every change after it."""
    times_ns = trace.ms.astype(np.int64) * _NS_A_MS
    past = int(np.searchsorted(times_ns, from_ns, "right"))
    found = []
    for pin in pins:
        # The level before each row. At first, no button is pressed.
        levels = np.concatenate([[True], trace.pins & np.uint64(1 << pin) != 0])
        found.append((from_ns, pin, bool(levels[past])))
        rows = past + np.flatnonzero(np.diff(levels[past:]))
        found += [(int(times_ns[row]), pin, not levels[row]) for row in rows]
    return deque(sorted(found, key=lambda change: change[0]))
