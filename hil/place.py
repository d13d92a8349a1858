"""Run one board a node, each behind its serial line (`gossamer.place.Place`)."""

from __future__ import annotations

import contextvars
import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from math import inf
from pathlib import Path
from typing import Any, Final, Protocol, runtime_checkable

from gossamer.errors import NodeLostError, RunError
from gossamer.hil.bench import Bench, Contents, Port, as_mac, likeliest_first
from gossamer.hil.last_words import crash_restarts, explain_loss
from gossamer.hil.listen import HELLO_S, Voice, hear
from gossamer.hil.pacing import board_patience, line_window_frames, start_patience_s
from gossamer.hil.power import PowerSwitch
from gossamer.job import Job
from gossamer.link.dialogue import NoHelloError
from gossamer.link.lines import Line, NodeLog
from gossamer.link.routed_place import RoutedPlace
from gossamer.native import rules_sources
from gossamer.place import Row, Tell, tell_nobody

TRIES: Final = 3  # of a question, within the patience: lines lose frames
_LOOK_AGAIN_S: Final = 0.2  # for a port that is away
_SWITCH_AFTER_S: Final = 5.0  # A port that a hub's reset has taken is back by then.
_FAILED_STARTS_MAX: Final = 2


@runtime_checkable
class CabledBench(Protocol):
    """What a bench of real boards can do besides (`hil.usb.UsbBench`)."""

    def locate_unplugged(self, port: Port, asked: set[Port]) -> Port | None:
        """Return the present port of a board that was unplugged."""

    def give_back(self, port: Port) -> None:
        """Unlock a port that is not needed."""

    def restart_chip(self, port: Port) -> None:
        """Reset a whole chip, which then reads its BOOT pin again. Raises RunError."""


class HilPlace(RoutedPlace):
    """Drive boards. One that vanishes, falls silent, restarts by itself or loses frames is reset once it is there again
    and does its part of the round anew: the run has the bits it would have had.

    `wanted` says which board is which node; the others are taken in the bench's order. `key` is one that boards have,
    else each run makes its own. `switches` cycle the power of nodes whose reset does not help.
    Raises RunError: too few boards.
    """

    revives = True
    last_words_s = 1.0  # a board's line stays open

    def __init__(
        self,
        job: Job,
        run_dir: Path,
        bench: Bench,
        wanted: Mapping[int, str] | None = None,
        key: bytes | None = None,
        tell: Tell = tell_nobody,
        *,
        switches: Mapping[int, PowerSwitch] | None = None,
    ) -> None:
        options, patience = job.experiment.hil, board_patience(job, TRIES)
        if bench.lasting:  # An emulated board starts only as fast as the PC lets it.
            patience = replace(patience, start_s=start_patience_s(options.patience_s))
        super().__init__(job, run_dir, options, patience, tell)
        self.window_frames = line_window_frames(int(job.config["mtu"]))
        self._bench = bench
        self._closing.callback(bench.close)
        self._wanted = dict(wanted or {})
        self._given_key = key
        self._ports: dict[int, Port] = {}
        self._return_s = options.return_s
        self._switches = dict(switches or {})
        self._opened: dict[int, tuple[Board, NodeLog]] = {}  # By node, of its last line.
        self._explained_lines: dict[int, int] = {}  # How much of that log an earlier loss has used.
        self._losses: dict[int, NodeLostError] = {}  # The last one of each node, with what its board said.
        self._failed_starts: Counter[int] = Counter()  # In a row.
        self._context = contextvars.copy_context()  # It has the run's `CableLog`.

    @property
    def facts(self) -> dict[str, Any]:
        """Describe the nodes."""
        return {
            "engine": "hil",
            "lost": self.lost,
            "ticks_unit": self._bench.ticks_unit,
            "ticks_mhz": self._bench.ticks_mhz,
            "arena_bytes": self.arena_bytes,
            "boards": [self._ports[node].id for node in sorted(self._ports)],
        }

    def new_key(self) -> bytes:
        """Return the run's key."""
        return self._given_key or super().new_key()

    def start_all(self) -> None:
        """Give every board its part, or find out who has which, then open all lines."""
        if not self._bench.flashes:
            self._ports = self._heard()
            super().start_all()
            return
        self._ports = assign(self._bench.ports(), self._wanted, self._nodes)
        image = self._job.image
        rules = rules_sources(self._job)
        declared = self._job.experiment.boards.declared
        contents = {port: Contents(node, image, self._key, rules, declared(node)) for node, port in self._ports.items()}
        self._context.run(self._bench.flash, contents)
        super().start_all()

    def _heard(self) -> dict[int, Port]:
        """Reset the boards, and let them say which node each is. Raises RunError."""
        key = self._key if self._job.config["auth"] else None
        names = [name for node, name in self._wanted.items() if node < self._nodes]
        waiting = sorted(likeliest_first(self._bench.ports()), key=lambda port: not any(map(port.is_called, names)))
        voices: list[Voice] = []
        found: dict[int, Port] = {}
        while waiting and (count := len(set(range(self._nodes)) - found.keys())):  # The others are left alone.
            for voice in hear(self._bench, waiting[:count], HELLO_S, reset=True, key=key):
                if _may_be_in_download_mode(voice) and self._restart_chip(voice.port):
                    voices += hear(self._bench, [voice.port], HELLO_S, reset=True, key=key)
                else:
                    voices.append(voice)
            found = {voice.node: voice.port for voice in voices if voice.node is not None and voice.node < self._nodes}
            del waiting[:count]
        if isinstance(self._bench, CabledBench):
            for port in {voice.port for voice in voices} - set(found.values()):
                self._bench.give_back(port)
        missing = [str(node) for node in range(self._nodes) if node not in found]
        if missing:
            there = ", ".join(f"{voice.port}: {voice.error or 'no HELLO of this run'}" for voice in voices)
            what = f"no board identifies as node {', '.join(missing)}; found: {there or 'none'}"
            raise RunError(what, "boards", "flash them: leave out --no-flash")
        return {node: found[node] for node in range(self._nodes)}

    def start(self, committed: int) -> int:
        """Start the nodes. Raises RunError, which quotes a board that fails."""
        with self._quoting():
            rounds = super().start(committed)
        self._tell_unnoticed_restarts()
        return rounds

    def _stop_nodes(self) -> None:
        super()._stop_nodes()
        self._tell_unnoticed_restarts()

    def _tell_unnoticed_restarts(self) -> None:
        """Before the first round and after the last, a crash costs nothing and shows only in the log."""
        for node in self._opened:
            for cause in crash_restarts(self._new_lines(node)):
                self._tell("lost", nodes=[node], why=f"it restarted: {cause}")
                self._tell("back", nodes=[node])

    def _new_lines(self, node: int) -> list[str]:
        lines = self._opened[node][1].words()
        first, self._explained_lines[node] = self._explained_lines[node], len(lines)
        return lines[first:]

    def open_line(self, node: int, log: NodeLog) -> Line:
        """Reset a board and open its line; wait for a board that is away. Raises NodeLostError."""
        port = self._ports[node]
        asked: set[Port] = set()
        deadline_s = time.monotonic() + self._return_s
        switch_at_s = time.monotonic() + min(_SWITCH_AFTER_S, self._return_s / 2) if node in self._switches else inf
        while True:
            why: str = f"no port of board {port.id} was found"
            if (here := self._locate(node, asked)) is not None:
                self._ports[node] = port = here
                try:
                    stream = self._bench.open(here, reset=True)
                except OSError as error:
                    why = f"{here.path} cannot be opened: {error.strerror or error}"
                except RunError as error:
                    why = f"{here.path}: {error.what}"
                else:
                    self._opened[node], self._explained_lines[node] = (Board(port), log), 0
                    return Line(node, stream, self._opened[node][0], log, int(self._job.config["mtu"]))
            elif time.monotonic() >= switch_at_s:
                self._cycle_power(node)
                switch_at_s, deadline_s = inf, time.monotonic() + self._return_s
            if time.monotonic() > deadline_s:
                mend = "plug it in again, try another cable or hub; --resume continues from the last committed round"
                what = f"{why}, for {self._return_s:g} s"
                what += f"; before that, {self._losses[node].what}" if node in self._losses else ""
                raise NodeLostError([node], what, f"node {node}, board {port.id}", mend)
            time.sleep(_LOOK_AGAIN_S)

    def _locate(self, node: int, asked: set[Port]) -> Port | None:
        port = self._ports[node]
        if isinstance(self._bench, CabledBench) and node in self._opened and self._opened[node][0].has_vanished:
            return self._bench.locate_unplugged(port, asked)
        return next((now for now in self._bench.ports() if now.is_called(port.id)), None)

    def _cycle_power(self, node: int) -> None:
        """Run a node's power command. Raises NodeLostError if that fails."""
        try:
            self._switches[node].cycle(f"node {node}", self._say, lambda: self._locate(node, set()))
        except RunError as error:
            raise NodeLostError([node], error.what, error.where, error.mend) from error

    def _restart_chip(self, port: Port) -> bool:
        """Try to end a download mode, which outlasts resets over the chip's own USB; return whether it answered."""
        if isinstance(self._bench, CabledBench):
            with suppress(RunError):
                self._context.run(self._bench.restart_chip, port)
                self._say(f"{port}: it did not start, so the whole chip was reset, which ends a download mode")
                return True
        return False

    def _on_lost(self, error: NodeLostError) -> None:
        for node in error.nodes:
            self._failed_starts[node] = self._failed_starts[node] + 1 if isinstance(error, NoHelloError) else 0
            self._losses[node] = self._explained(node, error)
            super()._on_lost(self._losses[node])

    def _explained(self, node: int, error: NodeLostError) -> NodeLostError:
        """Add what the board has said since its last loss."""
        if node not in self._opened:
            return NodeLostError([node], error.what, error.where, error.mend)
        if self._coordinator is None or node not in self._coordinator.returned:
            self.cut(node)  # This completes the log.
        return explain_loss(node, error, self._new_lines(node))

    @contextmanager
    def _quoting(self) -> Iterator[None]:
        """Explain the losses that end a run at once, as all do when nodes run freely."""
        try:
            yield
        except NodeLostError as error:
            if self._losses or len(error.nodes) == 0:
                raise
            first = self._explained(error.nodes[0], error)
            raise NodeLostError(error.nodes, first.what, first.where, first.mend) from error

    def _start_again(self, node: int, error: NodeLostError, times: int) -> None:
        """Name the board, too. After a failed start, switch its power or reset the whole chip; after two, give up."""
        error = self._losses.get(node, error)
        where = f"{error.where}, board {self._ports[node]}"
        if self._failed_starts[node] >= _FAILED_STARTS_MAX:
            where = f"node {node}, board {self._ports[node]}"
            raise NodeLostError([node], f"it has failed to start twice: {error.what}", where, error.mend)
        if self._failed_starts[node] and node in self._switches:
            self._cycle_power(node)
        elif self._failed_starts[node]:
            self._restart_chip(self._ports[node])
        super()._start_again(node, NodeLostError([node], error.what, where, error.mend), times)

    def round(self, r: int) -> Sequence[Row]:
        """Run one round; boards keep it themselves."""
        with self._quoting():
            rows = super().round(r)
        if self._bench.lasting:
            self.keep()
        elif self._schedule.every > 1 and self._has_new_checkpoints:  # An emulator that is killed loses its flash.
            self.save()
        return rows

    def save(self) -> None:
        """Make checkpoints last."""
        if not self._bench.lasting:
            self._bench.save()
            self.keep()

    def forget(self) -> None:
        """Remove what nodes of an older run kept; boards are told to start anew, which is as good."""
        self._bench.forget()


class Board:
    """Be what a node runs in (`gossamer.link.lines.Body`): nothing ends it but its plug."""

    pid = 0

    def __init__(self, port: Port) -> None:
        self._port = port
        self.has_vanished = False

    def ending(self) -> str | None:
        """Say what became of its line."""
        self.has_vanished = True
        return f"vanished from {self._port}"

    def end(self) -> None:
        """Do nothing: it waits for its next run."""

    def wait(self, deadline_s: float) -> None:
        """Do nothing."""

    def kill(self) -> None:
        """Do nothing: it is reset when its line is opened again."""

    def pause(self) -> None:
        """Do nothing: nobody speaks to it meanwhile."""

    def resume(self) -> None:
        """Do nothing."""


def _may_be_in_download_mode(voice: Voice) -> bool:
    """Only a chip's own USB leaves it there after a reset. That port often returns too late for the ROM's lines."""
    is_own_usb = bool(as_mac(voice.port.serial))
    return is_own_usb and voice.node is None and not voice.error and ("DOWNLOAD" in voice.words or not voice.words)


def assign(ports: Sequence[Port], wanted: Mapping[int, str], nodes: int) -> dict[int, Port]:
    """Return the port of each node: the wanted one, by serial number, MAC, location or path, else the next free one.

    Raises RunError, which lists what is missing and what is there.
    """
    found: dict[int, Port] = {}
    missing = []
    for node, name in sorted(wanted.items()):
        port = next((port for port in ports if port.is_called(name)), None)
        for other, its in found.items():
            if port is not None and (its == port or (port.mac and its.mac == port.mac)):
                raise RunError(f"{port} is the board of nodes {other} and {node}", "boards.toml", "name it once")
        if port is not None:
            found[node] = port
        elif node < nodes:
            missing.append(f"board {name} of node {node}")
    taken = {port.mac for port in found.values()}
    free = []
    for port in ports:
        if port not in found.values() and (not port.mac or port.mac not in taken):  # one board may have two cables
            free.append(port)
            taken.add(port.mac)
    bare = [node for node in range(nodes) if node not in found and node not in wanted]
    found |= zip(bare, free, strict=False)
    if len(bare) > len(free):
        left = bare[len(free) :]
        missing.append(f"a board for node {left[0]}" if len(left) == 1 else f"boards for {len(left)} nodes")
    if missing:
        there = ", ".join(map(str, ports)) or "none"
        what = f"{', '.join(missing[:8])}{', ...' if len(missing) > 8 else ''} missing; there are: {there}"
        raise RunError(what, "boards", "plug them in, correct boards.toml, or run with --virtual N")
    return {node: found[node] for node in range(nodes)}
