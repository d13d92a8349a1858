"""Run emulators as processes of this machine."""

from __future__ import annotations

import contextlib
import os
import socket

from gossamer.link.lines import Line, NodeLog
from gossamer.link.processes import Program, die_with, memory_file, start_process
from gossamer.toolchain import find_emulator
from gossamer.twin_emu.machines.boot import Boot, arguments
from gossamer.twin_emu.machines.monitor import Monitor


class ProcessEmulators:
    """Start one QEMU a node (`boot.Emulators`). They end when this process does, however that ends."""

    starters = 1  # the kernel binds an emulator's end to the thread that started it

    def __init__(self) -> None:
        self._emulator = find_emulator()
        self._die_with_us = die_with(os.getpid())

    def start(self, node: int, boot: Boot, log: NodeLog) -> tuple[Line, Monitor]:
        """Start a node's emulator. Its secret is in a file that has no name."""
        monitor: Monitor | None = None

        def program(line: int) -> Program:
            nonlocal monitor
            secret = memory_file(f"identity-{node}")
            os.write(secret, boot.secret[0])
            ours, theirs = socket.socketpair()
            monitor = Monitor(ours, f"node {node}")
            control = theirs.detach()
            files = [(f"/proc/self/fd/{secret}", boot.secret[1])]
            files += [(str(path), address) for path, address in boot.contents]
            command = [self._emulator, "-kernel", str(boot.program)]
            command += arguments(boot, files, f"fd={line}", f"fd={control}")
            return Program(command, files=[secret, control], ends_with_line=False, on_start=self._die_with_us)

        line = start_process(node, program, log, boot.mtu)
        line.stream = boot.stream(line.stream)
        assert monitor is not None
        return line, monitor

    def resident_mib(self, line: Line) -> float:
        """Return the memory that a node takes, of what is shared its part."""
        return resident_mib(line.body.pid)

    def close(self) -> None:
        """Do nothing: processes share nothing that is left."""


def resident_mib(pid: int) -> float:
    """Return the memory that a process takes, of shared memory its part; 0 where the system does not tell."""
    with contextlib.suppress(OSError), open(f"/proc/{pid}/smaps_rollup", encoding="ascii") as file:
        return next(int(line.split()[1]) / 1024 for line in file if line.startswith("Pss:"))
    return 0.0
