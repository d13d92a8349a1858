"""Run a door's board in Espressif's esp-emu, with accelerometer and button from a trace: docs/hardware/emulation.md.

Run: python play.py board-0.bin traces/0.csv

It plays the trace's readings and pins, but not its column `label`. Make board-0.bin with esptool's `merge_bin`, from
the program and from the identity and experiment.bin that `gossamer fleet build` writes.
"""

from __future__ import annotations

import argparse
import struct
from collections.abc import Sequence
from pathlib import Path

from gossamer.errors import GossamerError
from gossamer.experiment import load_fleet
from gossamer.fleet.trace import read_fleet_trace
from gossamer.twin_emu.sensor import Sensor, play

ADDRESS, SCL, SDA, BUTTON = 0x68, 9, 8, 0  # as in main/sensor.c
ACCELERATION, POWER, WHO_AM_I, REGISTERS = 0x3B, 0x6B, 0x75, 0x80
ASLEEP = 0x40


class Mpu6050:
    """Model the accelerometer's registers. It measures nothing until it is woken."""

    def __init__(self) -> None:
        self.registers = bytearray(REGISTERS)
        self.registers[POWER], self.registers[WHO_AM_I] = ASLEEP, ADDRESS
        self.at = 0

    def answer(self, written: bytes, read_bytes: int, xyz: Sequence[int] | None) -> bytes | None:
        """Take the first byte as a register's number; write and read from there on."""
        if written:
            self.at = written[0]
            for byte in written[1:]:
                self.registers[self.step()] = byte
            if read_bytes and xyz is None:
                return None  # a gap in the trace is a reading that fails
            if xyz is not None and not self.registers[POWER] & ASLEEP:
                struct.pack_into(">3h", self.registers, ACCELERATION, *xyz)
        return bytes(self.registers[self.step()] for _ in range(read_bytes))

    def step(self) -> int:
        """Return the next register's value."""
        self.at += 1
        return (self.at - 1) % REGISTERS


def main() -> None:
    """Play one trace into one board."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("flash", type=Path, help="the image of the board's whole flash")
    parser.add_argument("trace", type=Path)
    given = parser.parse_args()
    try:
        fleet = load_fleet(Path(__file__).with_name("door.toml"))
        sensor = Sensor(address=ADDRESS, scl=SCL, sda=SDA, rate_hz=fleet.own.front.rate_hz, answer=Mpu6050().answer)
        transfers = play(given.flash, read_fleet_trace(fleet, given.trace, any_rate=True), sensor, [BUTTON])
    except GossamerError as error:
        parser.exit(2, f"error: {error}\n")
    print(f"played {given.trace}: the board spoke to its sensor {transfers:,} times")


if __name__ == "__main__":
    main()
