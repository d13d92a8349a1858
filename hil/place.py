"""Run one board a node, each behind its serial line (`gossamer.place.Place`)."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from gossamer.errors import NodeLostError, RunError
from gossamer.hil._pacing import board_patience, line_window_frames
from gossamer.hil.bench import Bench, Contents, Port
from gossamer.hil.hear import HELLO_S, hear
from gossamer.job import Job
from gossamer.link.lines import Line, NodeLog
from gossamer.link.routed_place import RoutedPlace
from gossamer.native import rules_sources
from gossamer.place import Row, Tell, tell_nobody

TRIES: Final = 3  # of a question, within the patience: lines lose frames
_LOOK_AGAIN_S: Final = 0.2  # for a port that is away


class HilPlace(RoutedPlace):
    """Drive boards. One that vanishes, falls silent, restarts by itself or loses frames is reset once it is there again
    and does its part of the round anew: the run has the bits it would have had.

    `wanted` says which board is which node; the others are taken in the bench's order. `key` is one that boards have,
    else each run makes its own. Raises RunError: too few boards.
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
    ) -> None:
        options = job.experiment.hil
        super().__init__(job, run_dir, options, board_patience(job, TRIES), tell)
        self.window_frames = line_window_frames(int(job.config["mtu"]))
        self._bench = bench
        self._closing.callback(bench.close)
        self._wanted = dict(wanted or {})
        self._given_key = key
        self._ports: dict[int, Port] = {}
        self._return_s = options.return_s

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
        self._bench.flash(contents)
        super().start_all()

    def _heard(self) -> dict[int, Port]:
        """Reset the boards, and let them say which node each is. Raises RunError."""
        ports = self._bench.ports()
        voices = hear(self._bench, ports, HELLO_S, reset=True, key=self._key if self._job.config["auth"] else None)
        found = {voice.node: voice.port for voice in voices if voice.node is not None}
        missing = [str(node) for node in range(self._nodes) if node not in found]
        if missing:
            there = ", ".join(f"{voice.port}: {voice.error or 'no HELLO of this run'}" for voice in voices)
            what = f"no board identifies as node {', '.join(missing)}; found: {there or 'none'}"
            raise RunError(what, "boards", "flash them: leave out --no-flash")
        return {node: found[node] for node in range(self._nodes)}

    def open_line(self, node: int, log: NodeLog) -> Line:
        """Reset a board and open its line; wait for a board that is away. Raises NodeLostError."""
        port = self._ports[node]
        deadline_s = time.monotonic() + self._return_s
        while True:
            here = next((now for now in self._bench.ports() if now.is_called(port.id)), None)
            why: str = f"no port of board {port.id} was found"
            if here is not None:
                self._ports[node] = port = here
                try:
                    stream = self._bench.open(here, reset=True)
                except OSError as error:
                    why = f"{here.path} cannot be opened: {error.strerror or error}"
                except RunError as error:
                    why = f"{here.path}: {error.what}"
                else:
                    return Line(node, stream, Board(port), log, int(self._job.config["mtu"]))
            if time.monotonic() > deadline_s:
                mend = "plug it in again, try another cable or hub; --resume continues from the last committed round"
                raise NodeLostError([node], f"{why}, for {self._return_s:g} s", f"node {node}, board {port.id}", mend)
            time.sleep(_LOOK_AGAIN_S)

    def _revive(self, node: int, error: NodeLostError, times: int) -> bool:
        """Name the board, too."""
        where = f"{error.where}, board {self._ports[node]}"
        return super()._revive(node, NodeLostError([node], error.what, where, error.mend), times)

    def round(self, r: int) -> list[Row]:
        """Run one round; boards keep it themselves."""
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

    def ending(self) -> str | None:
        """Say what became of its line."""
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
