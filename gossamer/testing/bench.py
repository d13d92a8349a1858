"""Start the fleets and runs of one test, and keep their folders if it fails."""

from __future__ import annotations

import re
import shutil
import zlib
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any, Final

import pytest

from gossamer.api.fleet_trial import try_request
from gossamer.api.judge import judge
from gossamer.api.run import run as run_experiment
from gossamer.errors import GossamerError, RunError
from gossamer.fleet.hardware.usb.installing import BenchOptions
from gossamer.fleet.trial.judging import SYNTHETIC_VOICES
from gossamer.fleet.trial.trial import open_try
from gossamer.fleet.trial.try_folder import own_files_of
from gossamer.fleet.twin.driver_audit import describe_driver
from gossamer.record import Run
from gossamer.testing.clock import Clock
from gossamer.testing.real_time import ABOVE_DRIVER, RealClock, open_bench
from gossamer.testing.running import RunningFleet
from gossamer.util.outputs import remove_outputs

_FLEET_PLACES: Final = ("here", "emu", "chip", "hil")
_RUN_PLACES: Final = ("sim", "host", "emu", "docker", "hil")
_NAME_LENGTH: Final = 80
_LOGS_SHOWN: Final = 8
_LINES_SHOWN: Final = 10


class Bench:
    """Serves one test, for which it is registered as a plug-in. Its folders are below `scratch` until it closes."""

    def __init__(self, test: pytest.Item, scratch: Path, doubt_key: str) -> None:
        self._doubt_key = doubt_key  # This property of a test says why it is not evidence.
        self._test = test
        self._scratch = scratch
        self._kept = test.config.rootpath / "runs" / "failed" / _folder_name(test.nodeid)
        self._stack = ExitStack()
        self._clocks: list[Clock] = []
        self._run_folders: list[Path] = []
        self._fleets = 0
        self._has_failed = False

    def __repr__(self) -> str:
        return "<gossamer>"

    def fleet(
        self,
        fleet: str | Path,
        on: str | None = None,
        *,
        set: Mapping[str, Any] | None = None,
        app: str | Path | None = None,
        traces: str | Path | None = None,
        boards: int | None = None,
    ) -> RunningFleet:
        """Start one board per trace, or so many `boards` that sense only what the test plays. Raises GossamerError."""
        __tracebackhide__ = True
        if boards is not None and (traces is not None or boards < 1):
            raise GossamerError("needs a number from 1, and no `traces`", "boards", "give one of the two")
        place = on or self._test.config.getoption("gossamer_fleet_on")
        if place not in _FLEET_PLACES:
            raise GossamerError(f"a fleet cannot run on {place!r}", "on", f"choose one of: {', '.join(_FLEET_PLACES)}")
        self._fleets += 1
        try:
            request = try_request(
                self._locate(fleet),
                "here" if place == "hil" else place,
                set,
                app and self._locate(app),
                traces and self._locate(traces),
                self._scratch / f"fleet-{self._fleets}",
                idle_boards=boards,
            )
            if place == "hil":
                clock: Clock = self._stack.enter_context(open_bench(request, self._bench_options()))
            else:
                clock = Clock(self._stack.enter_context(open_try(request, print)))
        except GossamerError as error:
            raise error.with_traceback(None) from None
        if clock.trying.is_synthetic:
            clock.doubts.append(SYNTHETIC_VOICES)
        if place == "hil":
            clock.doubts.append(ABOVE_DRIVER)
        elif not (clock.trying.fleet.own.device.is_simulated or clock.trying.fleet.own.features):
            clock.doubts.append(describe_driver(clock.trying.fleet))
        self._clocks.append(clock)
        return RunningFleet(clock, self._locate)

    def run(
        self,
        experiment: Any,
        on: str | None = None,
        *,
        max_lost: int | None = None,
        max_restarts: int | None = None,
        **options: Any,
    ) -> Run:
        """Call `gossamer.run`. Raises GossamerError, and AssertionError if a node is lost without permission."""
        __tracebackhide__ = True
        place: Any = on or self._test.config.getoption("gossamer_run_on")
        if place not in _RUN_PLACES:
            raise GossamerError(
                f"an experiment cannot run on {place!r}", "on", f"choose one of: {', '.join(_RUN_PLACES)}"
            )
        if place == "docker":
            place = "emu"
            options["set"] = {**(options.get("set") or {}), "emu.backend": "docker"}
        self._run_folders.append(Path(options.setdefault("out", self._scratch / f"run-{len(self._run_folders) + 1}")))
        try:
            run = run_experiment(
                self._locate(experiment) if isinstance(experiment, str | Path) else experiment, place, **options
            )
        except GossamerError as error:
            raise error.with_traceback(None) from None
        if not (verdict := judge(run, max_lost=max_lost, max_restarts=max_restarts)):
            failures = "; ".join(verdict.failures)
            raise AssertionError(failures.replace("--max-lost ", "max_lost=").replace("--max-restarts", "max_restarts"))
        return run

    def close(self) -> None:
        """Stop the boards. Keep the folders of a failed test in the place of those of its last failure."""
        try:
            self._stack.close()
        finally:
            with suppress(OSError):
                for folder in (*self._kept.glob("fleet-*/"), *self._kept.glob("run-*/")):
                    remove_outputs(folder, own_files_of(folder))
                self._kept.rmdir()  # It stays if the user has put files into it.
            if self._has_failed and any(self._scratch.iterdir()):
                shutil.copytree(self._scratch, self._kept, dirs_exist_ok=True)
            shutil.rmtree(self._scratch, ignore_errors=True)

    @pytest.hookimpl(trylast=True)
    def pytest_runtest_call(self, item: pytest.Item) -> None:
        """Finish a test whose function has returned. In a teardown, a failure would leave it counted as passed."""
        if item is not self._test:
            return
        try:
            for clock in self._clocks:
                clock.run_out()
        except RunError as error:
            raise pytest.fail.Exception(f"after the test's last step, {error}", pytrace=False) from None
        doubts = dict.fromkeys(doubt for clock in self._clocks for doubt in clock.doubts)
        item.user_properties += [(self._doubt_key, doubt) for doubt in doubts]

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Item) -> Any:
        """Add the boards' last lines to the report of a failure, where JUnit files include them too."""
        report = (yield).get_result()
        if item is not self._test or not report.failed:
            return
        self._has_failed = True
        sections = self._last_lines()
        if any(self._scratch.iterdir()):
            sections.append(("run folders", f"They are kept in {self._kept}"))
        for title, text in sections:
            if hasattr(report.longrepr, "addsection"):
                report.longrepr.addsection(title, text)
            else:
                report.sections.append((title, text))

    def _bench_options(self) -> BenchOptions:
        option = self._test.config.getoption
        taken = sum(len(clock.histories) for clock in self._clocks if isinstance(clock, RealClock))
        return BenchOptions(option("gossamer_ports"), option("gossamer_board"), option("gossamer_overwrite"), taken)

    def _last_lines(self) -> list[tuple[str, str]]:
        sections = [
            (f"last lines of board {number} of {clock.trying.folder.name}", "\n".join(history.last_lines) or "(none)")
            for clock in self._clocks
            for number, history in enumerate(clock.histories)
        ]
        if delays := [delay for clock in self._clocks if isinstance(clock, RealClock) for delay in clock.delays]:
            sections.append(("delays, which may have caused the failure", "\n".join(delays)))
        for folder in self._run_folders:
            logs = [path for path in sorted(folder.glob("nodes/*.log")) if path.stat().st_size]
            for path in sorted(logs, key=lambda path: path.stat().st_size, reverse=True)[:_LOGS_SHOWN]:
                lines = path.read_text("utf-8", "replace").splitlines()[-_LINES_SHOWN:]
                sections.append((f"last lines of {path.stem} of {folder.name}", "\n".join(lines)))
        return sections

    def _locate(self, name: str | Path) -> Path:
        """Look for a file beside the test, then in the folders above it, and at last in the current folder."""
        return next((folder / name for folder in self._test.path.parents if (folder / name).exists()), Path(name))


def _folder_name(test_id: str) -> str:
    """Return a valid file name that differs from that of every other test."""
    name = re.sub(r"[^\w-]+", "-", test_id.partition("::")[2], flags=re.ASCII).strip("-")
    return f"{name[:_NAME_LENGTH]}-{zlib.crc32(test_id.encode()):08x}"
