"""Follow the real time of boards on USB for a test."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final
from unittest import SkipTest

from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.hardware.usb.air import BenchAir
from gossamer.fleet.hardware.usb.installing import BenchOptions, install_for_test
from gossamer.fleet.trial.request import TryRequest
from gossamer.fleet.trial.scene import read_scene
from gossamer.fleet.twin.boards import Event
from gossamer.fleet.twin.radio.load import Strain
from gossamer.testing.clock import Clock

ABOVE_DRIVER: Final = "on boards, recordings enter above the sensor's driver; run the tests on the PC too, to test it"


@dataclass(frozen=True)
class _OnBench:
    """The `Boards` of a `RealClock`."""

    fleet: Fleet
    air: BenchAir
    folder: Path
    is_synthetic: bool

    def run(self, until_ms: int) -> Iterator[Event]:
        return self.air.run(until_ms)

    def check_drivers(self) -> None:
        """No driver has seen the recordings, but the callbacks that they led to must return."""
        self.air.await_callbacks()

    def strain(self) -> Strain:
        """Nothing is modelled on real boards."""
        return Strain(True, None, ())


class RealClock(Clock):
    """A clock whose boards go on while the test does something else."""

    def __init__(self, boards: _OnBench) -> None:
        super().__init__(boards)
        self._air = boards.air

    @property
    def delays(self) -> list[str]:
        """A sentence for each board that has fallen behind its recording."""
        return self._air.doubts

    def catch_up(self) -> None:
        """Take what the boards have done since the test last waited. Raises RunError."""
        __tracebackhide__ = True
        self._follow(self._air.catch_up())

    def press(self, board: int, pin: int, from_ms: int, until_ms: int) -> None:
        """Leave the timing to the board, so that a busy PC cannot turn a short press into a long one."""
        self._air.press(self._air.boards[board], pin, from_ms, until_ms)

    def require_device(self) -> None:
        """Skip the test."""
        __tracebackhide__ = True
        raise SkipTest("boards on USB have no simulated device to unplug or stall; run this test on the PC")

    def require_model(self) -> None:
        """Skip the test."""
        __tracebackhide__ = True
        raise SkipTest("the radio and the flash of boards on USB are not simulated; run this test on the PC")

    def run_out(self) -> None:
        """Run on after a test's end, and note whether the boards kept up. Raises RunError."""
        super().run_out()
        self.doubts += self.delays


@contextmanager
def open_bench(request: TryRequest, options: BenchOptions) -> Iterator[RealClock]:
    """Flash and start the boards. Raises GossamerError."""
    assert request.out is not None
    fleet = load_fleet(request.file, request.overrides)
    if fleet.own.trial.reach is not None or fleet.own.trial.one_way:
        raise SkipTest("fleet.trial cannot decide which boards on USB hear each other; run this test on the PC")
    app, image, traces, is_synthetic, *_ = read_scene(request, fleet, print)
    with (
        install_for_test(options, fleet, app, image, len(traces), print) as installed,
        BenchAir(fleet, installed, traces, request.out) as air,
    ):
        yield RealClock(_OnBench(fleet, air, request.out, is_synthetic))
