"""Run one of Espressif's QEMUs a node: the board's own firmware and flash, on their machine `esp32s3`.

Tests hold it against a stand-in that reads its arguments and its flash.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

from gossamer.job import Job
from gossamer.link import Patience
from gossamer.link.lines import Line, NodeLog
from gossamer.link.processes import Program, die_with, start_process
from gossamer.native import rules_sources
from gossamer.place import Tell, tell_nobody
from gossamer.toolchain import esp32s3, find_espressif_emulator
from gossamer.twin_emu.machines.flash_place import FlashPlace


class ChipPlace(FlashPlace):
    """Run every node on an emulated ESP32-S3 that starts from its flash (`gossamer.place.Place`)."""

    def __init__(self, job: Job, run_dir: Path, patience: Patience | None = None, tell: Tell = tell_nobody) -> None:
        super().__init__(job, run_dir, esp32s3.build_node(rules=rules_sources(job)), patience, tell)
        self._die_with_us = die_with(os.getpid())

    @property
    def facts(self) -> dict[str, Any]:
        """Describe the nodes."""
        return {
            "engine": "emu",
            "machine": "esp32s3",
            "lost": self.lost,
            "ticks_unit": "cycles of emulator time",
            "arena_bytes": self.arena_bytes,
            "program": self._program.elf.name,
        }

    def blank(self) -> bytes:
        """Return the program and the first node's image."""
        return esp32s3.write_images(self._program, self._job.image_of(0), self._files)[1].read_bytes()

    def start_all(self) -> None:
        """Write all flash, then start the emulators."""
        self.fill()
        super().start_all()


class EspressifPlace(ChipPlace):
    """Run every node in a QEMU of Espressif's."""

    def __init__(self, job: Job, run_dir: Path, patience: Patience | None = None, tell: Tell = tell_nobody) -> None:
        self._emulator = find_espressif_emulator()
        super().__init__(job, run_dir, patience, tell)

    def open_line(self, node: int, log: NodeLog) -> Line:
        """Start a node; one that starts again has its flash."""

        def program(line: int) -> Program:
            escaped = str(self.flash(node)).replace(",", ",,")  # as QEMU wants commas within an option
            command = [self._emulator, "-M", "esp32s3", "-drive", f"file={escaped},if=mtd,format=raw"]
            command += ["-display", "none", "-monitor", "none", "-nic", "none", "-no-reboot"]
            command += ["-chardev", f"socket,id=line,fd={line}", "-serial", "chardev:line"]
            return Program(command, ends_with_line=False, on_start=self._die_with_us)

        return start_process(node, program, log, int(self._job.config["mtu"]))
