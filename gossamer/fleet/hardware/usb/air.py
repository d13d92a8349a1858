"""Run a fleet whose boards are on USB, in real time."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Final, Self

from gossamer.crashes.reports import Fault
from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.hardware.emulated import console
from gossamer.fleet.hardware.emulated.emulator import CONSOLE
from gossamer.fleet.hardware.usb.installing import Installed
from gossamer.fleet.hardware.usb.link import Link
from gossamer.fleet.hardware.usb.steps import steps_of
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.traces.trace import Trace
from gossamer.fleet.twin.boards import Air, Board, Event

_STEP_MS: Final = 50
_POLL_S: Final = 0.01
# An answer, the pin that it switches and the application's log line are simultaneous in virtual time, and tests expect
# them in any order. So events that follow each other closely get the time of the first, for up to _BURST_MS.
_CLOSE_MS: Final = 40
_BURST_MS: Final = 80
_SETUP_MS: Final = 5000  # An application that has not called gossamer_start by then is no longer waited for.
_OPENING_MS: int = 30_000  # A fleet's start has failed if it takes longer.
_LATE_MS: Final = 1000  # A recording may lag by this and a period of the sensor, such as for an erase of the flash.
_STUCK_MS: int = 60_000


class BenchAir(Air):
    """Boards that keep their own time and use their own radios. `ms` is the time up to which they have been heard.

    A board without power is one that was reset, and waits before its `app_main`. Every method that waits raises
    RunError for a panic, an unexpected restart or a pulled cable.
    """

    def __init__(self, fleet: Fleet, installed: Installed, traces: Sequence[Trace], folder: Path) -> None:
        super().__init__(Path(), installed.image, installed.key, traces, folder)
        self.step_ms = _STEP_MS
        self._fleet = fleet
        self._installed = installed
        self._links: dict[int, Link] = {}
        self._powered: set[int] = set()
        self._presses: list[tuple[int, int, int, int]] = []  # Each has the board, the pin, its start and its end.
        # The boards' clocks have this time at the fleet's time 0. It follows their boot, so no lesson is lost in that.
        self._epoch_ms = 0
        self._late_boards: dict[int, int] = {}
        self._late_ms = _LATE_MS + 1000 // fleet.own.front.rate_hz

    def __enter__(self) -> Self:
        try:
            self._reboot(self.boards, reset=True)
            self._start(self.boards)
            self._epoch_ms = max(link.ms for link in self._running())
            for board in self.boards:
                self.play(board, board.trace)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        """Reset the boards, so that they drive no output and are silent in the next test."""
        for link in self._links.values():
            link.close()
        for port in self._installed.ports:
            with suppress(OSError, RunError):
                self._installed.bench.open(port, reset=True).close()

    @property
    def doubts(self) -> list[str]:
        """The reasons why the boards may not have sensed what the test assumes."""
        fix = "relieve the PC or its USB hub, or shorten the application's callbacks"
        late = sorted(self._late_boards.items())
        return [f"board {number} played its recording up to {ms / 1000:.1f} s late; {fix}" for number, ms in late]

    def start(self, board: Board) -> None:
        """Let a board's application run, and wait until it senses."""
        self._stream(board, self.ms)
        self._start([board])

    def stop(self, board: Board) -> None:
        """Reset a board, at whatever it is doing."""
        if board.number in self._powered:
            self._reboot([board], reset=True)

    def play(self, board: Board, trace: Trace) -> None:
        """Let a board sense another trace from now on."""
        board.trace = trace
        self._stream(board, self.ms)

    def press(self, board: Board, pin: int, from_ms: int, until_ms: int) -> None:
        """Hold an input low for a time, which the board measures itself."""
        self._presses.append((board.number, pin, from_ms, until_ms))
        if board.number in self._powered:
            self._send_press(*self._presses[-1], self.ms)

    def type_keys(self, board: Board, keys: bytes) -> None:
        """Type on a board's console. The keys are lost if it has no power."""
        if board.number in self._powered:
            self._links[board.number].send(*(Line.KEY.pack(key=key) for key in keys))

    def set_radio(self, board: Board, is_on: bool) -> None:
        """Let a board drop its frames in both directions, or pass them."""
        super().set_radio(board, is_on)
        self._links[board.number].send(Line.RADIO.pack(is_on=is_on))

    def run(self, until_ms: int, speed: float | None = None) -> Iterator[Event]:
        """Wait until all boards have passed a time, and yield what they did until then."""
        if not self._powered:
            time.sleep(max(0, until_ms - self.ms) / 1000)
        try:
            self._wait(lambda: all(self._time_of(link) > until_ms + _BURST_MS for link in self._running()))
        except RunError:
            yield from self._release(max(map(self._time_of, self._links.values())))
            raise
        yield from self._release(until_ms)

    def catch_up(self) -> Iterator[Event]:
        """Go on to the present, and yield all that has arrived."""
        yield from self._release(max(map(self._time_of, self._running()), default=self.ms))
        self._check()

    def await_callbacks(self) -> None:
        """Wait until every board that lags behind its recording has moved on."""
        taken = {link: link.progress.taken for link in self._running()}
        self._wait(
            lambda: all(
                link.progress.late_ms <= self._late_ms or link.progress.taken != taken.get(link)
                for link in self._running()
            )
        )

    def _running(self) -> list[Link]:
        return [self._links[number] for number in self._powered]

    def _time_of(self, link: Link) -> int:
        return link.ms - self._epoch_ms

    def _stream(self, board: Board, from_ms: int) -> None:
        trace = replace(board.trace, ms=board.trace.ms + self._epoch_ms)
        self._links[board.number].play(steps_of(self._fleet, trace, self._epoch_ms + from_ms))

    def _reboot(self, boards: Sequence[Board], *, reset: bool) -> None:
        for board in boards:
            self._powered.discard(board.number)
            if board.number in self._links:
                self._links[board.number].close()
            self._links[board.number] = self._connect(board, reset)
        self._wait(lambda: all(self._links[board.number].is_ready for board in boards))

    def _connect(self, board: Board, reset: bool) -> Link:
        bench = self._installed.bench
        port = self._installed.ports[board.number]
        return Link(board.number, lambda reset: bench.open(port, reset=reset), board.folder / CONSOLE, reset=reset)

    def _start(self, boards: Sequence[Board]) -> None:
        ms = self.ms
        for board in boards:
            self._go(board, ms)

        def is_up(link: Link) -> bool:
            return link.progress.is_sensing or (not link.progress.is_opening and self._time_of(link) > ms + _SETUP_MS)

        self._wait(lambda: all(is_up(self._links[board.number]) for board in boards))

    def _go(self, board: Board, ms: int) -> None:
        link = self._links[board.number]
        for number, pin, from_ms, until_ms in self._presses:
            if number == board.number and until_ms > ms:
                self._send_press(number, pin, from_ms, until_ms, ms)
        link.send(Line.RADIO.pack(is_on=board.number not in self._silenced), Line.GO.pack(until_ms=0))
        link.start(self._epoch_ms + ms)
        self._powered.add(board.number)

    def _send_press(self, number: int, pin: int, from_ms: int, until_ms: int, now_ms: int) -> None:
        from_ms = max(from_ms, now_ms)
        self._links[number].send(Line.PRESS.pack(pin=pin, after_ms=from_ms - now_ms, hold_ms=until_ms - from_ms))

    def _wait(self, is_done: Callable[[], bool]) -> None:
        self._check()
        while not is_done():
            time.sleep(_POLL_S)
            self._check()

    def _check(self) -> None:
        """Raise the first fault, and start the boards again whose applications have asked for that."""
        for board in self.boards:
            link = self._links[board.number]
            if link.worst_late_ms > self._late_boards.get(board.number, self._late_ms):
                self._late_boards[board.number] = link.worst_late_ms
            if fault := link.fault or self._stall_of(link):
                built = self._installed.programs[board.number]
                where = f"board {board.number} ({self._installed.ports[board.number].path})"
                where += f" at {max(self.ms, self._time_of(link)) / 1000:g} s"
                raise RunError(console.explain(fault, built.symbols), where)
            if link.has_restarted:
                ms = max(map(self._time_of, self._running()))
                link.close()
                self._links[board.number] = self._connect(board, reset=False)
                self._links[board.number].events += link.events
                self._stream(board, ms)
                self._go(board, ms)

    def _stall_of(self, link: Link) -> Fault | None:
        if link.progress.late_ms > _STUCK_MS:
            what = f"is {_STUCK_MS / 1000:g} s behind its recording"
            return Fault(what, "let callbacks such as on_window return at once")
        if link.opening_ms > _OPENING_MS:
            return Fault(f"does not start: {link.last_lines}")
        return None

    def _release(self, until_ms: int) -> Iterator[Event]:
        """Advance to a time, and return the bursts of events that have begun by then."""
        released = []
        for link in self._links.values():
            while link.events and (first_ms := link.events[0].ms) <= self._epoch_ms + until_ms:
                last_ms = first_ms
                while link.events and link.events[0].ms <= min(last_ms + _CLOSE_MS, first_ms + _BURST_MS):
                    last_ms = link.events[0].ms
                    released.append(replace(link.events.popleft(), ms=max(first_ms - self._epoch_ms, self.ms)))
        self.ms = max(self.ms, until_ms)
        return self._logged(released)
