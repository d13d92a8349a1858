"""Say what an emulator starts with, and who can start one."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Protocol

from gossamer.link.lines import Line, NodeLog, Stream
from gossamer.toolchain import COUNTED, MACHINE
from gossamer.twin_emu.machines.ethernet import EthernetStream
from gossamer.twin_emu.machines.monitor import Monitor

RUN_FOLDER: Final = "gs-"  # begins the name of a run's folder


@dataclass(frozen=True)
class Boot:
    """Hold a node's program and what else is in its flash, by address; `secret` is no file that others could read."""

    program: Path
    contents: Sequence[tuple[Path, int]]
    secret: tuple[bytes, int]
    mtu: int  # bytes of a frame on its line
    counted: bool
    ethernet_at: int | None = None  # the address of `gs_ethernet`, or None for a line over the UART
    meter_at: int | None = None  # the address of `gs_meter_is_on`, for a node that reports to a virtual clock

    def stream(self, wire: Stream) -> Stream:
        """Return the node's byte stream, given our end of the emulator's socket."""
        return wire if self.ethernet_at is None else EthernetStream(wire)


class Emulators(Protocol):
    """Start emulators: in processes, in containers; after `close` nothing is left of them."""

    starters: int  # so many can be started at once

    def start(self, node: int, boot: Boot, log: NodeLog) -> tuple[Line, Monitor]:
        """Start a node's emulator. Raises OSError, RunError."""
        ...

    def resident_mib(self, line: Line) -> float:
        """Return the memory that a node takes, of what is shared its part; 0 where nobody tells."""
        ...

    def close(self) -> None:
        """Remove what was made for all nodes together; the nodes themselves have ended."""
        ...


def arguments(boot: Boot, files: Sequence[tuple[str, int]], line: str, control: str | None = None) -> list[str]:
    """Return QEMU's arguments; the files are named as the emulator sees them, line and control as its sockets."""
    words = [*MACHINE, "-nodefaults", "-display", "none", "-no-reboot", *(COUNTED if boot.counted else ())]
    if boot.ethernet_at is None:
        words += ["-chardev", f"socket,id=line,{line}", "-serial", "chardev:line"]
    else:
        backend = f"socket,{line}" if line.startswith("fd=") else f"stream,server=off,addr.type=unix,addr.{line}"
        words += ["-netdev", f"{backend},id=line", "-net", "nic,netdev=line"]
        words += ["-device", f"loader,addr={boot.ethernet_at:#x},data=1,data-len=4"]
    if boot.meter_at is not None:
        words += ["-device", f"loader,addr={boot.meter_at:#x},data=1,data-len=4"]
    if control is not None:
        words += ["-chardev", f"socket,id=control,{control}", "-mon", "chardev=control,mode=control"]
    for file, address in files:
        escaped = file.replace(",", ",,")  # as QEMU wants commas within an option
        words += ["-device", f"loader,file={escaped},addr={address:#x},force-raw=on"]
    return words
