"""Run one emulator a node: the cross-compiled firmware, its line a socket, its flash files."""

from __future__ import annotations

import contextlib
import shutil
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Final

from gossamer.errors import RunError
from gossamer.job import Job
from gossamer.link import Patience
from gossamer.link.lines import Line, NodeLog
from gossamer.link.routed_place import RoutedPlace
from gossamer.native import rules_sources
from gossamer.place import Row, Tell, tell_nobody
from gossamer.toolchain import INSTRUCTIONS_A_CYCLE
from gossamer.twin_emu.firmware import has_counted_clock, identity, node_image
from gossamer.twin_emu.machines.boot import Boot, Emulators
from gossamer.twin_emu.machines.flash import SLOTS, address, replacing, save_slots, slot_address
from gossamer.twin_emu.machines.monitor import TIMEOUT_S, Monitor
from gossamer.twin_emu.machines.processes import ProcessEmulators

LAST_WORDS_S: Final = 10.0  # for an emulator that may hang
# While QEMU counts instructions, its clock can stop with the processor asleep, until something comes from outside. The
# UART then never times out, and the node does not see the last bytes of a message. One more byte restarts the clock.
_NUDGE_AFTER_S: Final = 1.0


class EmuPlace(RoutedPlace):
    """Run every node on an emulated processor of its own (`gossamer.place.Place`).

    The rows' ticks are instructions if they are `counted`, the same in every run but for a few of interrupts; else
    QEMU's time, which is that of the machine it runs on. A virtual clock (`emu.clock`) always counts them, and
    exactly. For `wide_loads` see `node_image`.
    """

    def __init__(
        self,
        job: Job,
        run_dir: Path,
        patience: Patience | None = None,
        tell: Tell = tell_nobody,
        *,
        counted: bool = False,
        wide_loads: bool = False,
    ) -> None:
        super().__init__(job, run_dir, job.experiment.emu, patience, tell)
        self.revives = job.experiment.emu.on_loss == "revive"
        self._counted = counted and not self._is_virtual
        if self._counted:
            self._lines.nudge_after(_NUDGE_AFTER_S)
        is_counted = self._counted or has_counted_clock(job.experiment)
        self._firmware = node_image(rules_sources(job), wide_loads=wide_loads, counted=is_counted)
        self._emulators = self._open_emulators()
        self.starters = self._emulators.starters
        self._monitors: dict[int, Monitor] = {}
        self._saved: Path | None = None  # the flash of all nodes, after some round
        self._closing.callback(self._close)
        self._cut = self._state / "cut"  # that of nodes without power, as long as they have none

    @property
    def facts(self) -> dict[str, Any]:
        """Describe the nodes."""
        image = self._firmware
        return {
            "engine": "emu",
            "lost": self.lost,
            "ticks_unit": "instructions" if self._counted else "25 ns of emulator time",
            "arena_bytes": self.arena_bytes,
            "program": image.elf.name,
            "firmware_bytes": image.text_bytes + image.constant_bytes + image.data_bytes,
            "static_bytes": image.data_bytes + image.bss_bytes,
            "stack_bytes": image.stack_bytes,
            "backend": self._job.experiment.emu.backend,
            "node_mib": round(sum(map(self._emulators.resident_mib, self.lines)) / self._nodes, 1),
            **self._clock_facts,
        }

    def _open_emulators(self) -> Emulators:
        options = self._job.experiment.emu
        if options.backend == "process":
            return ProcessEmulators()
        from gossamer.twin_emu.containers.containers import (
            ContainerEmulators,  # the SDK is an extra, and slow to import
        )

        return ContainerEmulators(options.memory_mib, options.cpus, options.image)

    def open_line(self, node: int, log: NodeLog) -> Line:
        """Start a node."""
        image = self._image_file(node)
        secret = identity(node, image, self._key), address(self._firmware, "gs_identity")
        mtu = int(self._job.config["mtu"])
        meter_at = address(self._firmware, "gs_meter_is_on") if self._is_virtual else None
        contents = list(self._contents(node, image))
        boot = Boot(self._firmware.elf, contents, secret, mtu, self._counted, self._ethernet_at(), meter_at)
        line, self._monitors[node] = self._emulators.start(node, boot, log)
        return line

    def _ethernet_at(self) -> int | None:
        # The cost table, with which counts are compared, describes a node that writes to a UART.
        return None if self._counted else address(self._firmware, "gs_ethernet")

    def start(self, committed: int) -> int:
        """Start the emulators; continue from what was saved."""
        shutil.rmtree(self._cut, ignore_errors=True)
        self._cut.mkdir(parents=True)
        if committed and not self._is_virtual:  # of several, the newest: the others were about to be removed
            saved = list(self._state.glob("flash-*"))
            self._saved = max(saved, key=lambda path: path.stat().st_mtime_ns, default=None)
        return super().start(committed)

    def _close(self) -> None:
        for monitor in self._monitors.values():
            monitor.close()
        self._emulators.close()

    def round(self, r: int) -> Sequence[Row]:
        """Run one round."""
        rows = super().round(r)
        for row in rows if self._counted else ():
            row["ticks"] = [round(cycles * INSTRUCTIONS_A_CYCLE) for cycles in row["ticks"]]
        if self.revives and self._has_new_checkpoints:  # an emulator that is killed takes its flash along
            self.save()
        return rows

    def forget(self) -> None:
        """Remove the checkpoints of an older run."""
        for old in self._state.glob("flash-*"):
            shutil.rmtree(old)

    def save(self) -> None:
        """Write the checkpoints in the nodes' flash to files: all of them, then they replace those before."""
        if self._is_virtual:  # Such a run is resumed from its start.
            return
        before = set(self._state.glob("flash-*"))
        folder = self._state / f"flash-{self._rounds}"
        with replacing(folder) as partial:
            for node in range(self._nodes):
                self._take_flash(node, partial)
            self.keep()
        self._saved = folder
        for old in before - {folder}:
            shutil.rmtree(old)

    def cut(self, node: int) -> None:
        """Take a node's power: what is in its flash stays."""
        self._keep_flash(node, LAST_WORDS_S)
        if node in self._monitors:
            self._monitors.pop(node).close()
        super().cut(node)

    def pause(self, node: int) -> None:
        """Stop a node's emulator; what is in its flash can be read all the same."""
        self._keep_flash(node)
        super().pause(node)

    def resume(self, node: int) -> None:
        """Let it go on."""
        self._drop_kept(node)
        super().resume(node)

    def _contents(self, node: int, image: Path) -> Iterator[tuple[Path, int]]:
        """List what is in a node's flash besides its program and its identity: files and addresses."""
        yield image, address(self._firmware, "gs_experiment")
        for number, path in enumerate(self._stored(node)):
            if path.exists():
                yield path, slot_address(self._firmware, number)

    def _stored(self, node: int) -> list[Path]:
        """Name the files of a node's checkpoints: those since its power was cut, else those saved last."""
        kept = _slots(self._cut, node)
        return kept if self._saved is None or any(path.exists() for path in kept) else _slots(self._saved, node)

    def _take_flash(self, node: int, folder: Path) -> None:
        """Write a node's checkpoints to files: of a node that does not run, those it had."""
        if node in self._monitors and node not in self._paused:
            with contextlib.suppress(RunError):  # it ended just now, which the next round tells
                self._read_flash(node, folder)
                self._drop_kept(node)  # The copy from an earlier restart is outdated.
                return
        for old, new in zip(self._stored(node), _slots(folder, node), strict=True):
            if old.exists():
                shutil.copyfile(old, new)

    def _keep_flash(self, node: int, timeout_s: float = TIMEOUT_S) -> None:
        """Read a node's flash while it can be read."""
        if node in self._monitors and node not in self._paused:
            self._drop_kept(node)
            with contextlib.suppress(RunError):  # of a node that ended, what was saved last is left
                self._read_flash(node, self._cut, timeout_s)

    def _drop_kept(self, node: int) -> None:
        for path in _slots(self._cut, node):
            path.unlink(missing_ok=True)

    def _read_flash(self, node: int, folder: Path, timeout_s: float = TIMEOUT_S) -> None:
        save_slots(self._monitors[node], self._firmware, _slots(folder, node), timeout_s)


def _slots(folder: Path, node: int) -> list[Path]:
    """Name the files of a node's checkpoints."""
    return [folder / f"node-{node:05}.{number}" for number in range(SLOTS)]
