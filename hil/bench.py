"""Say what a bench of boards can do, whether they are on USB or emulated behind ptys."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, Protocol

from gossamer.experiment import Profile
from gossamer.link.lines import Stream
from gossamer.system import system

# The USB vendors of the ports that ESP32-S3 boards have: Espressif, Silicon Labs, WCH, FTDI.
VENDORS: Final = (0x303A, 0x10C4, 0x1A86, 0x0403)


@dataclass(frozen=True)
class Port:
    """Hold a serial port. Its path changes whenever the board is plugged in; `id` stays."""

    path: str
    serial: str = ""  # the USB device's serial number; of an ESP32-S3's own USB its MAC address
    location: str = ""  # where on the bus it is plugged in, such as 1-4.2
    mac: str = field(default="", compare=False)  # of the board behind it, as far as that is known
    vendor: int | None = field(default=None, compare=False)  # the USB vendor id

    @property
    def id(self) -> str:
        """Return what tells it from others."""
        return self.serial or self.location or self.path

    def is_called(self, name: str) -> bool:
        """Tell whether it is the one meant by a serial number, a MAC address, a location or a path."""
        if name in (self.serial, self.mac, self.location, self.path):
            return True
        return system.is_port_name(name) and system.real_port(name) == system.real_port(self.path)

    def __str__(self) -> str:
        names = [] if self.id == self.path else [self.id]
        if self.mac and self.mac != as_mac(self.id):
            names.append(f"MAC {self.mac}")
        return f"{self.path} ({', '.join(names)})" if names else self.path


def likeliest_first(ports: Iterable[Port]) -> list[Port]:
    """Put Espressif's own USB first, and FTDI's adapters last, which are common in instruments and rare on boards."""
    return sorted(ports, key=lambda port: (port.vendor != VENDORS[0], port.vendor == VENDORS[-1]))


def as_mac(text: str) -> str:
    """Return a MAC address in the one form that is compared here, 34:85:18:aa:bb:cc; "" for what is none."""
    digits = re.sub("[:-]", "", text.lower())
    return ":".join(re.findall("..", digits)) if re.fullmatch("[0-9a-f]{12}", digits) else ""


@dataclass(frozen=True)
class Contents:
    """Hold what makes a board a node of an experiment."""

    node: int
    image: bytes  # of the experiment
    key: bytes  # of the run
    rules: tuple[Path, ...] = ()  # an author's, as C, which its program is built with
    profile: Profile | None = None  # what the board must have, if [[boards]] says


class Bench(Protocol):
    """Reach boards. Their checkpoints are safe in their flash if `lasting`, else as of the last `save`."""

    ticks_unit: str  # of what nodes count
    ticks_mhz: float  # nominal
    lasting: bool
    flashes: bool  # else boards are taken as they are

    def ports(self) -> Sequence[Port]:
        """List the ports that are there now, in an order that does not depend on when they were plugged in."""
        ...

    def flash(self, contents: Mapping[Port, Contents]) -> None:
        """Give boards their programs, where they differ, and what they need. Raises RunError, for all that failed."""
        ...

    def open(self, port: Port, *, reset: bool) -> Stream:
        """Open a port for ourselves alone; with `reset` the board starts anew. Raises OSError, RunError."""
        ...

    def save(self) -> None:
        """Make checkpoints last beyond the end of this process."""
        ...

    def forget(self) -> None:
        """Remove checkpoints of an older run, where they are not the boards' own affair."""
        ...

    def close(self) -> None:
        """Give the boards back."""
        ...
