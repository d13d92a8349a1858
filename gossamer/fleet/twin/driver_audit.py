"""Follow the driver of a running board, and fail the run if it does not deliver its trace."""

from __future__ import annotations

import re
import struct
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.protocol.messages import TIME_BYTES, Line, time_of
from gossamer.fleet.twin.boards import Board
from gossamer.fleet.twin.devices.spans import Delivery, Span

_SPAN_MS: Final = 10_000
_SPAN_READINGS: Final = 128
_SPAN_PICTURES: Final = 3
_START_MS: Final = 5000  # A driver may take so long for its first reading. Some audio processors boot for 3 s.
_STARVED_SPANS: Final = 1.5  # This leaves time for a second attempt to open the sensor, which comes after 10 s.
_STARVED_SHARE: Final = 0.25  # A span with a smaller share of its readings counts as one without.
_NOTE: Final = struct.Struct("<Iii")
_COMPLAINT: Final = re.compile(r"[EW] |I gossamer: the (sensor|program) ")
_GUIDE: Final = "docs/fleets/devices.md"
_SOURCES: Final = {
    "microphone": "start a task that reads the microphone and calls gossamer_feed",
    "camera": "start a task that reads the camera and calls gossamer_feed_picture",
    "sensor": "set `read` or `read_block` in gossamer_app_t, or call gossamer_feed",
}


def describe_driver(fleet: Fleet) -> str:
    """Say whether a run that has finished has tested the application's driver."""
    device = fleet.own.device
    if device.is_simulated:
        outcome = "and no fault was found in its readings" if device.check else "but its readings were not checked"
        return f"the driver ran against the simulated device {device.kind!r}, {outcome}"
    sense = fleet.own.sense
    fix = "describe the sensor in fleet.device" if sense == "sensor" else f'set fleet.device = {{ kind = "{sense}" }}'
    why = "the recorded data were fed to the firmware directly"
    return f"the {sense}'s driver did not run, because {why}; to test it, {fix} ({_GUIDE})"


def must_show_source(fleet: Fleet, app: Path) -> bool:
    """Tell whether an application without a simulated device is broken unless its board sees a source of readings.

    C files outside an ESP-IDF project only serve to try a learner. A project may compute its own features, or feed
    a sensor's readings after an event that never happens here.
    """
    if fleet.own.features or not (app / "CMakeLists.txt").exists():
        return False
    calls = "add|predict|feed" if fleet.own.sense == "sensor" else "add|predict"
    files = [*app.rglob("*.c*"), *app.parent.glob("components/**/*.c*")]
    return not any(
        re.search(rf"gossamer_({calls})\s*\(".encode(), file.read_bytes()) for file in files if file.is_file()
    )


class DriverAudit:
    """Reads the messages of one board's device. `follow` and `finish` raise RunError for a faulty driver."""

    def __init__(self, fleet: Fleet, board: Board, needs_source: bool) -> None:
        front = fleet.own.front
        self._fleet = fleet
        self._device = fleet.own.device
        self._board = board
        self._needs_source = needs_source or self._device.is_simulated
        self._span_ms = max(_SPAN_MS, 1000 * (_SPAN_PICTURES if front.picture else _SPAN_READINGS) // front.rate_hz)
        self._trace = board.trace
        self._is_connected = True
        self._was_disconnected = False  # If so, the run may end before the driver tries again.
        self._is_checked = self._device.is_simulated and self._device.check
        self._starts = board.starts
        self._ms = 0
        self._from_ms = 0  # The present span began at this time.
        self._disturbed_ms = -1
        self._has_waited = False  # A callback has held the sensing task up during the span.
        self._starved_ms = 0.0
        self._has_source = False
        self._has_delivered = False
        self._deliveries: list[Delivery] = []
        self._troubles: dict[str, tuple[int, str]] = {}  # These two hold the newest note of each wording.
        self._settings: dict[str, str] = {}
        self._complaint = ""

    def see_line(self, text: str) -> None:
        """Take a line of the board's log, which may explain why nothing is delivered."""
        if _COMPLAINT.match(text):
            self._complaint = text

    def follow(self, ms: int) -> None:
        """Take the messages of a step that has ended at a time."""
        board = self._board
        is_connected = board.process is not None and board.has_device
        has_restarted = is_connected != self._is_connected or board.starts != self._starts
        if has_restarted or board.trace is not self._trace:
            self._end_span()
            self._trace = board.trace
            self._is_connected = is_connected
            self._starts = board.starts
            self._disturbed_ms = self._ms
            self._starved_ms = 0 if has_restarted else self._starved_ms
        self._ms = ms
        if not board.has_device:
            self._was_disconnected = True
        if board.waiting_since_ms:
            self._has_waited = True
        if board.device_messages:
            self._read_messages()
        if ms - self._from_ms >= self._span_ms:
            self._end_span()

    def finish(self) -> None:
        """Judge the rest of the run."""
        self._end_span()
        if not self._needs_source or self._was_disconnected or self._starved_ms < _START_MS:
            return
        if not self._has_delivered or (self._is_checked and self._starved_ms >= self._span_ms):
            raise self._starvation()

    def _read_messages(self) -> None:
        messages = iter(self._board.device_messages)
        for kind, data in messages:
            if kind == Line.DELIVERY.code:
                first_ms, last_ms, failures = Line.DELIVERY.unpack(data)
                self._deliveries.append(Delivery(first_ms, last_ms, failures, next(messages)[1][TIME_BYTES:]))
                self._has_delivered = True
                self._complaint = ""
            elif kind == Line.SOURCE.code:
                self._has_source = True
                self._has_delivered |= not self._device.is_simulated
            else:
                wording = data[_NOTE.size :].decode()
                text = wording.format(*_NOTE.unpack_from(data)[1:])
                if kind == Line.SETTING.code:
                    self._settings[wording] = text
                else:
                    self._troubles[wording] = time_of(data), text
        self._board.device_messages.clear()

    def _end_span(self) -> None:
        undisturbed = [delivery for delivery in self._deliveries if delivery.first_ms > self._disturbed_ms]
        span = Span(self._fleet, self._trace, self._from_ms, self._ms, undisturbed)
        offered_ms = span.offered_ms
        is_excused = (
            sum(map(span.lasts_ms, self._deliveries)) > _STARVED_SHARE * offered_ms
            or self._has_waited
            or not self._is_connected
        )
        self._starved_ms = 0 if is_excused else self._starved_ms + offered_ms
        if self._is_checked and self._is_connected:
            if self._starved_ms >= _STARVED_SPANS * self._span_ms:
                raise self._starvation()
            if fault := (None if self._has_waited else span.pace_fault()) or span.content_fault():
                raise self._error(fault, self._recent_troubles())
        self._deliveries = []
        self._has_waited = False
        self._from_ms = self._ms

    def _starvation(self) -> RunError:
        clues = self._recent_troubles()
        if self._complaint and not clues:
            clues = [f"it logged {self._complaint!r}", *self._settings.values()]
        if self._has_source or clues:
            amount = "few or no" if self._has_delivered else "no"
            return self._error(f"has delivered {amount} readings for {self._starved_ms / 1000:.0f} s", clues)
        return RunError(
            "the application has no way to deliver readings", self._where(), _SOURCES[self._fleet.own.sense]
        )

    def _recent_troubles(self) -> list[str]:
        since_ms = self._from_ms - self._starved_ms if self._has_delivered else 0
        return [text for ms, text in self._troubles.values() if ms >= since_ms]

    def _error(self, fault: str, clues: list[str]) -> RunError:
        details = "; ".join(clues or self._settings.values()) or "it has not used the device"
        fix = f"mend the driver, or fleet.device if that no longer describes your {self._fleet.own.sense} ({_GUIDE})"
        return RunError(f"the {self._device.kind} driver {fault} ({details})", self._where(), fix)

    def _where(self) -> str:
        return f"board {self._board.number} at {self._ms / 1000:g} s"
