"""Run one of Espressif's esp-emu a node: the board's own firmware and flash on a whole emulated chip."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Final

from gossamer.errors import NodeLostError, RunError
from gossamer.job import Job
from gossamer.link import Patience
from gossamer.link.lines import Line, NodeLog
from gossamer.place import Row, Tell, tell_nobody
from gossamer.toolchain import esp_emu_version, find_esp_emu
from gossamer.twin_emu.machines.esp_emu_chip import ANSWER_S, Chip, last_words
from gossamer.twin_emu.machines.espressif import ChipPlace

_LAST_WORDS_S: Final = 10.0  # for an emulator that may hang
_NAMED: Final = 4  # silent nodes whose logs an error has


class EspEmuPlace(ChipPlace):
    """Run every node in an esp-emu of its own (`gossamer.place.Place`).

    The emulator has the flash in its memory: what is in there is read before the node is paused, or loses its power.
    """

    last_words_s = 1.0  # a chip that is told to stop starts anew, its line stays open

    def __init__(self, job: Job, run_dir: Path, patience: Patience | None = None, tell: Tell = tell_nobody) -> None:
        self._emulator = find_esp_emu() or "esp-emu"
        super().__init__(job, run_dir, patience, tell)
        self._version = esp_emu_version(self._emulator)
        self._chips: dict[int, Chip] = {}

    @property
    def facts(self) -> dict[str, Any]:
        """Describe the nodes."""
        return {**super().facts, "emulator": self._version}

    def start(self, committed: int) -> int:
        """Start the emulators; continue from what was saved."""
        with self._explaining():
            return super().start(committed)

    def round(self, r: int) -> Sequence[Row]:
        """Run one round."""
        with self._explaining():
            return super().round(r)

    def open_line(self, node: int, log: NodeLog) -> Line:
        """Start a node; one that starts again has its flash."""
        with contextlib.ExitStack() as undo:
            try:
                chip = Chip(self._emulator, self.flash(node), self._files, log)
                undo.callback(chip.close)
                chip.read_flash(self._checkpoints, self._kept_bytes)  # fails here rather than after many rounds
            except RunError as error:
                raise NodeLostError([node], error.what, mend=f"{error.mend}; see {log.path}") from error
            line = chip.connect()
            undo.pop_all()
        self._chips[node] = chip
        return Line(node, line, chip.body, log, int(self._job.config["mtu"]))

    def cut(self, node: int) -> None:
        """Take a node's power: what is in its flash stays."""
        with contextlib.suppress(RunError):  # of one that hangs or has ended, what was read last is left
            self.collect(node, _LAST_WORDS_S)
        super().cut(node)

    def pause(self, node: int) -> None:
        """Stop a node's emulator."""
        self.collect(node)
        super().pause(node)

    def collect(self, node: int, timeout_s: float = ANSWER_S) -> None:
        """Read a node's checkpoints from its running flash. Raises RunError."""
        if node not in self._lines or node in self._paused:
            return
        try:
            kept = self._chips[node].read_flash(self._checkpoints, self._kept_bytes, timeout_s)
        except RunError:
            if self._lines[node].body.ending() is None:
                raise
            return  # it ended just now, which the next round tells
        with self.flash(node).open("r+b") as flash:
            flash.seek(self._checkpoints)
            flash.write(kept)

    @property
    def _kept_bytes(self) -> int:
        return self.flash(0).stat().st_size - self._checkpoints

    @contextlib.contextmanager
    def _explaining(self) -> Iterator[None]:
        try:
            yield
        except NodeLostError as error:
            raise self._explained(error) from error

    def _on_lost(self, error: NodeLostError) -> None:
        super()._on_lost(self._explained(error))

    def _explained(self, error: NodeLostError) -> NodeLostError:
        """Add what silent nodes and their emulators said; of those that ended, the error has it."""
        what = error.what
        for node in [node for node in error.nodes if node in self._lines][:_NAMED]:
            log = self._lines[node].log
            what += f"; {log.path} ends with: {last_words(log)}"
        return NodeLostError(error.nodes, what, error.where, error.mend)
