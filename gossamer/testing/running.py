"""A fleet and its boards, as a test drives them."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Final

from gossamer.errors import GossamerError
from gossamer.fleet.traces.playing import read_played, true_spans
from gossamer.fleet.traces.rows import PINS
from gossamer.testing.clock import Clock, milliseconds
from gossamer.testing.history import LIGHT, Unread
from gossamer.testing.levels import level_name
from gossamer.util.suggestions import did_you_mean, joined_advice, similar_names

_RELEASE_MS: Final = 200  # This pause between two presses is short enough for the starters to count them together.
_LINE_BYTES: Final = 255  # With its end, such a line fills the console's buffer.


class RunningFleet:
    """The boards that the fixture `gossamer_fleet` has started. See docs/start/ci.md.

    Virtual time passes only in `run`, `run_until` and the boards' expectations. Boards on USB run in real time.
    """

    boards: list[RunningBoard]
    """The boards, by number."""
    classes: list[str]
    """The classes of the fleet file."""
    folder: Path
    """The run folder."""

    def __init__(self, clock: Clock, locate: Callable[[str | Path], Path]) -> None:
        self._clock = clock
        self.boards = [RunningBoard(clock, number, locate) for number in range(len(clock.histories))]
        self.classes = [] if clock.trying.fleet.own.target else list(clock.trying.fleet.own.classes)
        self.folder = clock.trying.folder

    def __repr__(self) -> str:
        return f"<fleet {self._clock.trying.fleet.name!r} at {self.time_s:g} s>"

    @property
    def time_s(self) -> float:
        """The time since the start."""
        return self._clock.ms / 1000

    @property
    def channel_load(self) -> float:
        """The share of the ESP-NOW channel that the boards have needed in their busiest minute; 0 without ESP-NOW."""
        self._clock.require_model()
        return self._clock.trying.strain().channel_load or 0.0

    def run(self, seconds: float) -> None:
        """Let time pass."""
        __tracebackhide__ = True
        self._clock.run(self._clock.ms + milliseconds(seconds, "seconds"))
        self._clock.skip()

    def run_until(self, time_s: float) -> None:
        """Let time pass until `time_s`, unless it is later already."""
        __tracebackhide__ = True
        self.run(max(0, milliseconds(time_s, "time_s") - self._clock.ms) / 1000)


class RunningBoard:
    """One board of a `RunningFleet`.

    An expectation runs the whole fleet until it is met, and returns that time in seconds. After `within_s`, it raises
    AssertionError. It sees what has happened since the test last ran the fleet or acted on a board, and after the
    previous match of its kind on this board. One with `for_s` runs the fleet for that long, and raises AssertionError
    as soon as it is violated.
    """

    number: int
    """The board's number, from 0."""

    def __init__(self, clock: Clock, number: int, locate: Callable[[str | Path], Path]) -> None:
        self.number = number
        self._clock = clock
        self._locate = locate
        self._fleet = clock.trying.fleet
        self._air = clock.trying.air
        self._board = self._air.boards[number]
        self._history = clock.histories[number]
        self._has_power = True
        self._started_ms = 0
        self._button_free_ms = 0

    def __repr__(self) -> str:
        return f"<board {self.number} at {self._clock.ms / 1000:g} s>"

    @property
    def log(self) -> list[str]:
        """The lines that it has logged since the fleet's start, such as `I meter: done`; at most the last 100,000."""
        return [text for _, text in self._history.log]

    @property
    def pins(self) -> dict[int, bool]:
        """The GPIO numbers that the application or `fleet.actions` drive now, and whether each is high."""
        levels = {pin: levels.now.is_high for pin, levels in sorted(self._history.pins.items()) if pin != LIGHT}
        return {pin: is_high for pin, is_high in levels.items() if is_high is not None}

    @property
    def action_pins(self) -> dict[int, bool]:
        """The GPIO numbers of its `fleet.actions`, and whether the action has last set each of them high."""
        return dict(sorted(self._history.action_levels.items()))

    @property
    def gaps(self) -> int:
        """How often writes to flash have cost it readings, or would have with `fleet.trial.timed`."""
        self._clock.require_model()
        return self._board.gaps

    def truth(self, name: str) -> list[tuple[float, float]]:
        """Return the first and last second of each time that its trace shows a class. There must be at least one."""
        __tracebackhide__ = True
        if not (spans := true_spans(self._board.trace, self._label(name, is_truth=True))):
            what = f"the truth of its trace is never {name!r}"
            raise GossamerError(what, f"board {self.number}", "use a trace with this class (docs/fleets/traces.md)")
        return [(first_ms / 1000, last_ms / 1000) for first_ms, last_ms in spans]

    def play(self, recording: str | Path) -> None:
        """Replace what the sensor reads from now on by a trace, a sound, or a picture that is in view for 10 s."""
        __tracebackhide__ = True
        try:
            trace = read_played(self._fleet, self._locate(recording), self._clock.ms, self._started_ms)
        except GossamerError as error:  # The traceback within Gossamer would only bury the message.
            raise error.with_traceback(None) from None
        read_ms = self._clock.ms
        self._clock.catch_up()
        self._air.play(self._board, replace(trace, ms=trace.ms + (self._clock.ms - read_ms)))
        self._acted(f"plays {recording}")

    def press(self, times: int = 1, *, hold_s: float = 0.1, pin: int = 0) -> None:
        """Begin to press the button, with 0.2 s between presses. Another `pin` is pulled low likewise."""
        __tracebackhide__ = True
        self._check_pin(pin)
        hold_ms = milliseconds(hold_s, "hold_s")
        if times < 1 or hold_ms < 1:
            raise GossamerError("would not press at all", "press", "give `times` from 1, and `hold_s` from 0.001")
        self._clock.catch_up()
        for _ in range(times):
            from_ms = max(self._clock.ms, self._button_free_ms)
            self._clock.press(self.number, pin, from_ms, from_ms + hold_ms)
            self._button_free_ms = from_ms + hold_ms + _RELEASE_MS
        self._acted(f"presses pin {pin}")

    def type(self, line: str) -> None:
        """Type a line on the USB console, such as `undo` or a class's name. `usb_serial_jtag_read_bytes` gets it."""
        __tracebackhide__ = True
        if len(line.encode()) > _LINE_BYTES:
            raise GossamerError("does not fit into the console's buffer", "line", f"type up to {_LINE_BYTES} bytes")
        self._clock.catch_up()
        self._air.type_keys(self._board, f"{line}\n".encode())
        self._acted(f"types {line!r}")

    def power_off(self) -> None:
        """Cut the power. The board keeps its flash."""
        self._clock.catch_up()
        self._air.stop(self._board)
        self._has_power = False
        self._history.lose_power(self._clock.ms)
        self._acted("cuts the power")

    def power_on(self) -> None:
        """Start the board again, unless it has power. Its trace has gone on meanwhile."""
        self._clock.catch_up()
        if not self._has_power:
            self._air.start(self._board)
            self._started_ms = self._clock.ms
            self._history.get_power(self._clock.ms)
        self._has_power = True
        self._acted("restores the power")

    def radio_off(self, *, to: RunningBoard | None = None) -> None:
        """Drop all frames from and to the board, or only those that it sends `to` another board."""
        self._set_radio(False, to)

    def radio_on(self, *, to: RunningBoard | None = None) -> None:
        """Undo `radio_off` with the same argument. `to` can also add a link that `fleet.trial` lacks."""
        self._set_radio(True, to)

    def unplug(self) -> None:
        """Disconnect the simulated device of `fleet.device`. An I2C sensor loses its settings."""
        __tracebackhide__ = True
        self._disturb_device("unplugs", is_unplugged=True)

    def stall(self) -> None:
        """Make every transfer of the simulated device wait until its timeout. The device keeps its settings."""
        __tracebackhide__ = True
        self._disturb_device("stalls", is_stalled=True)

    def plug_in(self) -> None:
        """Let the simulated device work again, after `unplug` or `stall`."""
        __tracebackhide__ = True
        self._disturb_device("restores")

    def expect_log(self, text: str | re.Pattern[str], *, within_s: float) -> float:
        """Wait for a log line that contains a text, or a match of a compiled regular expression."""
        __tracebackhide__ = True
        pattern = _pattern(text)

        def explain() -> str:
            earlier_ms = [ms for ms, line in self._history.log if pattern.search(line)]
            return f"it last did at {earlier_ms[-1] / 1000:g} s" if earlier_ms else "it never has"

        wanted = f"log {text if isinstance(text, str) else text.pattern!r}"
        return self._expect(lambda: self._find(self._history.lines, pattern.search), within_s, wanted, explain)

    def expect_class(self, name: str, *, within_s: float) -> float:
        """Wait until the board reports an event of this class, or answers that this is its state."""
        __tracebackhide__ = True
        label = self._label(name)

        def explain() -> str:
            reported = self._history.reported_ms.items()
            times = [f"{self._fleet.own.classes[other]!r} at {ms / 1000:g} s" for other, ms in reported]
            return f"it last reported {', '.join(times)}" if times else "it has not reported any class"

        def find() -> int | None:
            return self._find(self._history.labels, lambda other: other == label)

        return self._expect(find, within_s, f"report {name!r}", explain)

    def expect_pin(self, pin: int, *, high: bool, within_s: float) -> float:
        """Wait until an output takes a level. One that it has already, or gets at boot, must last for `within_s`."""
        __tracebackhide__ = True
        self._check_pin(pin)
        wanted = f"set pin {pin} {level_name(bool(high))}"
        return self._expect_level(pin, bool(high), within_s, wanted, lambda: self._describe_pins(pin))

    def expect_light(self, *, lit: bool, within_s: float) -> float:
        """Wait until the LED is lit in any colour, or dark. If it is so since boot, that must last for `within_s`."""
        __tracebackhide__ = True

        def explain() -> str:
            return f"it has been {'dark' if lit else 'lit'} since {self._history.pins[LIGHT].now.ms / 1000:g} s"

        return self._expect_level(LIGHT, bool(lit), within_s, f"switch its LED {'on' if lit else 'off'}", explain)

    def expect_no_log(self, text: str | re.Pattern[str], *, for_s: float) -> None:
        """Check that no log line contains a text, or a match of a compiled regular expression."""
        __tracebackhide__ = True
        self._expect_none(self._history.lines, _pattern(text).search, for_s, lambda line: f"logged {line!r}")

    def expect_no_class(self, name: str | None = None, *, for_s: float) -> None:
        """Check that the board does not report this class, or any but the background. It must sense something."""
        __tracebackhide__ = True
        own = self._fleet.own
        names = [other for other in own.classes if other != own.background] if name is None else [name]
        labels = {self._label(other) for other in names}
        history = self._history
        self._expect_none(history.labels, labels.__contains__, for_s, lambda label: f"reported {own.classes[label]!r}")
        if history.answered_ms < history.since_ms:
            what = f"board {self.number} has sensed no whole window since {history.since_ms / 1000:g} s"
            raise AssertionError(f"{what}, so it could not have reported a class; play a recording, or wait for longer")
        if not history.has_learned:
            self._clock.doubts.append(f"board {self.number} reported no class, but has learned none; teach it first")

    def expect_pin_stays(self, pin: int, *, high: bool, for_s: float) -> None:
        """Check that an output has a level all the time, without even a pulse. The level may be that of the boot."""
        __tracebackhide__ = True
        self._check_pin(pin)
        self._expect_steady(pin, bool(high), for_s, lambda is_high: f"had pin {pin} {level_name(is_high)}")
        if pin not in self.pins:
            raise AssertionError(f"board {self.number} did not keep a level; {self._describe_pins(pin)}")

    def expect_light_stays(self, *, lit: bool, for_s: float) -> None:
        """Check that the LED is lit, or dark, all the time."""
        __tracebackhide__ = True
        self._expect_steady(LIGHT, bool(lit), for_s, lambda is_lit: f"had its LED {'lit' if is_lit else 'dark'}")

    def _find[T](self, unread: Unread[T], matches: Callable[[T], object]) -> int | None:
        if (entry := unread.take(matches)) is None:
            return None
        self._history.since_ms = max(self._history.since_ms, entry[0])
        return entry[0]

    def _expect_level(self, pin: int, is_high: bool, within_s: float, wanted: str, explain: Callable[[], str]) -> float:
        """An earlier level must last, or an inverted pin would pass with the level that it is about to leave."""
        __tracebackhide__ = True
        levels = self._history.pins[pin]
        since_ms = self._history.since_ms
        until_ms = self._clock.ms + milliseconds(within_s, "within_s")
        had_it_at_boot = False

        def find() -> int | None:
            nonlocal had_it_at_boot
            if change := levels.take_change(is_high, since_ms):
                return change.ms
            now = levels.now
            if now.is_high != is_high:
                return None
            had_it_at_boot |= now.is_from_boot
            must_last = pin != LIGHT or now.is_from_boot
            return None if must_last and self._clock.ms < until_ms else max(now.ms, since_ms)

        found_s = self._expect(find, within_s, wanted, explain)
        if had_it_at_boot:
            stays = "expect_light_stays" if pin == LIGHT else "expect_pin_stays"
            what = f"board {self.number} was expected to {wanted}, but booted that way"
            self._clock.doubts.append(f"{what}; expect the other level first, or use {stays}")
        return found_s

    def _expect_steady(self, pin: int, is_high: bool, for_s: float, describe: Callable[[bool | None], str]) -> None:
        __tracebackhide__ = True
        history = self._history

        def find(from_ms: int) -> tuple[int, bool | None] | None:
            other = history.pins[pin].other_than(is_high, history.since_ms)
            return None if other is None else (max(other.ms, history.since_ms), other.is_high)

        self._forbid(find, for_s, describe)

    def _expect_none[T](
        self, unread: Unread[T], matches: Callable[[T], object], for_s: float, describe: Callable[[T], str]
    ) -> None:
        __tracebackhide__ = True
        self._forbid(lambda from_ms: unread.peek(matches, from_ms), for_s, describe)

    def _forbid[T](
        self, find: Callable[[int], tuple[int, T] | None], for_s: float, describe: Callable[[T], str]
    ) -> None:
        """Run for a time, and fail if `find` returns something. It is given the time up to which it has looked."""
        __tracebackhide__ = True
        until_ms = self._clock.ms + milliseconds(for_s, "for_s")
        if until_ms == self._clock.ms:
            raise GossamerError(f"is {for_s!r}, in which nothing can happen", "for_s", "give a time from 0.001")
        if not self._has_power:
            raise AssertionError(f"board {self.number} cannot show anything, because its power is off")
        looked_ms = 0
        while self._clock.ms < until_ms:
            self._clock.step(until_ms)
            if (found := find(looked_ms)) is not None:
                what = f"board {self.number} {describe(found[1])} at {found[0] / 1000:g} s"
                raise AssertionError(f"{what}, which the test rules out until {until_ms / 1000:g} s")
            looked_ms = self._clock.ms

    def _expect(
        self, find: Callable[[], int | None], within_s: float, wanted: str, explain: Callable[[], str]
    ) -> float:
        __tracebackhide__ = True
        from_ms = self._clock.ms
        found_ms = self._clock.run(from_ms + milliseconds(within_s, "within_s"), find)
        if found_ms is None:
            span = f"between {from_ms / 1000:g} and {self._clock.ms / 1000:g} s"
            reason = explain() if self._has_power else "its power is off"
            raise AssertionError(f"board {self.number} did not {wanted} {span}; {reason}")
        return found_ms / 1000

    def _describe_pins(self, wanted: int) -> str:
        history = self._history
        states = [
            f"pin {pin} has been {level_name(is_high)} since {history.pins[pin].now.ms / 1000:g} s"
            for pin, is_high in self.pins.items()
        ]
        if wanted in history.set_inputs:
            states.insert(0, f"pin {wanted} is not an output (see gpio_set_direction)")
        elif wanted not in self.pins:
            states.insert(0, f"pin {wanted} is not driven")
        return ", and ".join(states)

    def _set_radio(self, is_on: bool, to: RunningBoard | None) -> None:
        self._clock.catch_up()
        if to is None:
            self._air.set_radio(self._board, is_on)
        else:
            self._clock.require_model()
            change = self._air.unheard.discard if is_on else self._air.unheard.add
            change((self.number, to.number))
        link = "the radio" if to is None else f"the link to board {to.number}"
        self._acted(f"{'restores' if is_on else 'cuts'} {link}")

    def _disturb_device(self, verb: str, **state: bool) -> None:
        __tracebackhide__ = True
        self._clock.require_device()
        self._air.disturb_device(self._board, **state)
        self._acted(f"{verb} the device")

    def _acted(self, text: str) -> None:
        self._clock.skip()
        self._history.note(self._clock.ms, f"(the test {text})")

    def _label(self, name: str, *, is_truth: bool = False) -> int:
        __tracebackhide__ = True
        if self._fleet.own.target:
            what = "this fleet answers with a number, and has no classes"
            raise GossamerError(what, repr(name), "test its `rmse` with gossamer.try_fleet")
        classes = self._fleet.own.truths if is_truth else self._fleet.own.classes
        if name not in classes:
            fix = f"choose one of: {', '.join(map(repr, classes))}"
            fix = joined_advice(did_you_mean(similar_names(str(name), classes)), fix)
            raise GossamerError(f"has no class {name!r}", str(self._fleet.path), fix)
        return classes.index(name)

    def _check_pin(self, pin: int) -> None:
        __tracebackhide__ = True
        if pin not in range(PINS):
            raise GossamerError(f"is {pin!r}", "pin", "give a GPIO number")


def _pattern(text: str | re.Pattern[str]) -> re.Pattern[str]:
    return re.compile(re.escape(text)) if isinstance(text, str) else text
