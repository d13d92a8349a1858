"""Talk to one board on USB, from its boot until its next reset."""

from __future__ import annotations

import threading
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from pathlib import Path
from typing import Final, NamedTuple

from gossamer.crashes.reports import Fault
from gossamer.errors import RunError
from gossamer.fleet.hardware.emulated import console
from gossamer.fleet.hardware.usb.packets import COUNTS, Packet, Splitter, pack
from gossamer.fleet.protocol.messages import Line, time_of
from gossamer.fleet.twin.boards import Event, Message, event_of
from gossamer.hil.stream import SerialStream
from gossamer.util.appending import append_bytes

_SILENCE_S: float = 20.0  # A board reports its progress every 20 ms.
_RETURN_S: float = 8.0  # A port that has gone away at a restart is back within this time.
_UNCONFIRMED: Final = 14  # So many of the longest packets fit into RX_BYTES of gs_hil_line.c.
_QUEUED_STEPS: Final = 32  # This is QUEUED_STEPS of gs_hil_player.c.
_POLL_S: Final = 0.005
_READ_BYTES: Final = 1 << 14
_KEPT_LINES: Final = 300  # They hold the report of a panic on both cores.
_SUPPLY: Final = "use a shorter cable or a powered hub"
_UNPLUGGED: Final = Fault("was unplugged", f"plug it in again; if nobody touched it, {_SUPPLY}")
# These are the causes and fixes by ESP-IDF's esp_reset_reason_t.
_RESETS: Final = {
    1: ("a loss of power, or its RESET button", "check its cable"),
    3: ("software", None),
    4: ("a panic", None),
    5: ("the interrupt watchdog", "shorten the critical section or the interrupt handler"),
    6: ("the task watchdog", "call vTaskDelay in every loop"),
    7: ("a watchdog", None),
    8: ("deep sleep", "keep the board awake in tests, because sleep disconnects USB"),
    9: ("a brownout", _SUPPLY),
    11: ("its USB port", "stop other programs that open the port, such as ModemManager"),
    14: ("a glitch of its supply", _SUPPLY),
}


class Progress(NamedTuple):
    """The fields of `Line.PROGRESS`."""

    received: int = 0
    taken: int = 0
    late_ms: int = 0
    is_opening: bool = False
    is_sensing: bool = False


class Link:
    """Serves a port in a thread, so that recordings go on whatever the test does. Only that thread sets the attributes.

    `open_port` is told whether to reset the board, and raises OSError if the port is not there.
    """

    def __init__(self, board: int, open_port: Callable[[bool], SerialStream], log: Path, *, reset: bool) -> None:
        self.events: deque[Event] = deque()
        self.ms = 0  # All events before this time have arrived.
        self.progress = Progress()
        self.worst_late_ms = 0
        self.opening_ms = 0  # The fleet has been starting for so long.
        self.is_ready = False
        self.is_running = False
        self.has_restarted = False  # The application has called esp_restart.
        self.fault: Fault | None = None
        self._board = board
        self._open_port = open_port
        self._log = log
        self._lock = threading.Lock()  # It guards the next two.
        self._commands: deque[Message] = deque()
        self._steps: Iterator[Message] = iter(())
        self._start: tuple[int, float] | None = None  # This is the fleet's time in ms, and the PC's in s.
        self._owes_start = False
        self._sent = 0
        self._sent_steps = 0
        self._unsent = bytearray()
        self._next_number = 0
        self._heard_s = time.monotonic()
        self._confirmed_s = self._heard_s
        self._unfinished = b""
        self._lines: deque[str] = deque(maxlen=_KEPT_LINES)
        self._is_closed = False
        self._thread = threading.Thread(target=self._serve, args=(reset,), daemon=True)
        self._thread.start()

    @property
    def last_lines(self) -> str:
        """The end of its console, as one line."""
        return console.last_lines("\n".join(self._lines.copy()))

    def start(self, ms: int) -> None:
        """Set the board's clock. It takes messages from then on."""
        self._start = ms, time.monotonic()

    def send(self, *messages: Message) -> None:
        """Send commands, ahead of the recording."""
        with self._lock:
            self._commands += messages

    def play(self, steps: Iterator[Message]) -> None:
        """Replace the recording."""
        with self._lock:
            self._commands.append(Line.TRACE.pack())
            self._steps = steps

    def close(self) -> None:
        """Give the port back."""
        self._is_closed = True
        self._thread.join()

    @property
    def _is_over(self) -> bool:
        return self._is_closed or self.has_restarted or self.fault is not None

    def _serve(self, reset: bool) -> None:
        """The chip's own USB port can go away for a moment at a restart, so only a longer absence is a pulled cable."""
        try:
            while not self._is_over:
                fault = _UNPLUGGED
                try:
                    with suppress(OSError), closing(self._open_port(reset)) as stream:
                        reset = False
                        self._exchange(stream)
                except RunError as error:  # A port that has just returned may not have its permissions yet.
                    fault = Fault(error.what, error.mend)
                if not self._is_over and time.monotonic() - self._heard_s > _RETURN_S:
                    self._fail(fault.what, fault.fix)
                time.sleep(_POLL_S)
        finally:
            if not self._is_over:  # The test would wait for this thread without end.
                self._fail("can no longer be served, because of the exception that pytest shows as a warning")

    def _exchange(self, stream: SerialStream) -> None:
        """Send and receive until the port goes away. Raises OSError."""
        splitter = Splitter()
        while not self._is_over:
            self._fill()
            if self._unsent:
                with suppress(BlockingIOError):
                    del self._unsent[: stream.send(self._unsent)]
            try:
                if not (data := stream.recv(_READ_BYTES)):
                    return
            except BlockingIOError:
                data = b""
                time.sleep(_POLL_S)
            for piece in splitter.feed(data):
                if isinstance(piece, bytes):
                    self._take_text(piece)
                elif not self._is_over:
                    self._take_packet(piece)
            self._check_silence()

    def _fill(self) -> None:
        """Pack as much as the board has room for."""
        if self._start is not None and self._owes_start:
            ms, given_s = self._start
            self._unsent += pack(0, Line.START.pack(number=0, ms=ms + int(1000 * (time.monotonic() - given_s))))
            self._owes_start = False
        with self._lock:
            while self.is_running and self._sent - self.progress.received < _UNCONFIRMED:
                if self._commands:
                    message = self._commands.popleft()
                elif self._sent_steps - self.progress.taken < _QUEUED_STEPS and (step := next(self._steps, None)):
                    message = step
                    self._sent_steps += 1
                else:
                    break
                self._unsent += pack(self._sent, message)
                self._sent += 1

    def _take_packet(self, packet: Packet) -> None:
        self._heard_s = time.monotonic()
        if packet.kind is Line.READY:
            self._take_ready(*Line.READY.unpack(packet.data))
        elif not self.is_ready:
            return  # The board sent this before its reset.
        elif self.is_running and packet.number != self._next_number:
            self._fail("has lost messages on their way to the PC", f"switch pins less often, or {_SUPPLY}")
        else:
            if packet.kind is Line.PROGRESS:
                self._take_progress(Progress(*Line.PROGRESS.unpack(packet.data)))
            elif packet.kind is not Line.RESET:
                self.events.append(event_of(self._board, packet.kind, packet.data))
            self._next_number = (packet.number + 1) % COUNTS
            ms = time_of(packet.data)
            self.opening_ms = self.opening_ms + ms - self.ms if self.progress.is_opening else 0
            self.ms = ms
            self.is_running = True
            self.has_restarted = packet.kind is Line.RESET

    def _take_ready(self, reset_reason: int) -> None:
        if self.is_running:
            cause, fix = _RESETS.get(reset_reason, (f"reason {reset_reason} of esp_reset_reason", None))
            self._fail(f"has restarted unexpectedly, because of {cause}", fix)
        self._lines.clear()
        self._owes_start = True
        self.is_ready = True
        if self._start is None:
            self._confirmed_s = self._heard_s

    def _take_progress(self, progress: Progress) -> None:
        if progress.received == self._sent or progress.received != self.progress.received:
            self._confirmed_s = self._heard_s
        self.worst_late_ms = max(self.worst_late_ms, progress.late_ms)
        self.progress = progress

    def _take_text(self, text: bytes) -> None:
        append_bytes(self._log, text)
        *lines, self._unfinished = (self._unfinished + text).split(b"\n")
        for line in map(console.plain, lines):
            self._lines.append(line)
            if self.is_running:
                self.events += [Event(self._board, Line.TEXT, self.ms, (said,)) for _, said in console.log_lines(line)]
            if console.has_stopped(line) and console.find_fault("\n".join(self._lines)):
                self._fail("has stopped")

    def _check_silence(self) -> None:
        if self._is_over or time.monotonic() - self._confirmed_s < _SILENCE_S:
            return
        if not self.is_ready:
            self._fail("does not start its test build", "use the socket marked USB, not UART or COM, and release BOOT")
        elif self._heard_s - self._confirmed_s > _SILENCE_S / 2:
            self._fail("has lost messages from the PC", _SUPPLY)
        else:
            self._fail(f"has not answered for {_SILENCE_S:g} s", "look for sleep, or for a task that never waits")

    def _fail(self, what: str, fix: str | None = None) -> None:
        """End with a fault. A panic on the console is the better explanation of anything that follows it."""
        self.fault = self.fault or console.find_fault("\n".join(self._lines)) or Fault(what, fix)
