"""Do `gossamer live` and `gossamer fleet try --live`."""

from __future__ import annotations

import os
import sys
import webbrowser
from collections.abc import Sequence
from pathlib import Path

from gossamer.cli.serving import wait_for_interrupt
from gossamer.errors import RunError
from gossamer.extras.browser.server import serve_fleet
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import is_fleet_folder
from gossamer.live import LiveRun, LiveServer, LiveStudy, Subject
from gossamer.record import RunReader, is_run
from gossamer.runs.stored_study import StoredStudy
from gossamer.runs.studying import kept_in
from gossamer.system import IS_LINUX
from gossamer.trials import is_fleet_study, load_study


def show_live(path: Path, port: int, out: Path | None, cache: Path | None) -> None:
    """Serve the page of a run, a study or a fleet until an interrupt. Raises GossamerError."""
    subject = _subject(path, out, cache)
    try:
        server = LiveServer(subject, port)
    except OSError as error:
        raise RunError(
            f"cannot be used: {error.strerror}", f"--port {port}", "leave it out to use any free port"
        ) from error
    with server:
        wait_for_interrupt(server.address)


def try_live(file: Path, overrides: Sequence[str]) -> None:
    """Serve the page on which a fleet's boards run in the browser, until an interrupt. Raises GossamerError."""
    with serve_fleet(load_fleet(file, overrides), print) as address:
        print("three boards run in the browser, with your microphone or camera; press Ctrl-C to stop serving the page")
        if sys.stdout.isatty() and _has_desktop():
            webbrowser.open(address)
        wait_for_interrupt(address)


def _has_desktop() -> bool:
    """Tell whether a browser would open in a window, and not as a text browser in this terminal."""
    return not IS_LINUX or bool(os.environ.get("DISPLAY") or os.environ.get("WAYLAND_DISPLAY"))


def _subject(path: Path, out: Path | None, cache: Path | None) -> Subject:
    if path.is_file():
        if is_fleet_study(path):
            raise RunError("is a study of a fleet, which has no live page", str(path), "open its report.html")
        study = load_study(path)
        folder, kept = kept_in(study, out, cache)
        return LiveStudy(StoredStudy(study, kept, folder).describe)
    if (path / "trials").is_dir():
        raise RunError("holds a study", str(path), "give the study's file, and this folder as --out")
    if out or cache:
        raise RunError("is not a study file", str(path), "leave out --out and --cache for a run")
    if not is_run(path):
        mend = "give a study's file, or the folder that `gossamer run`, `fleet try` or `fleet watch` wrote"
        if is_fleet_folder(path):
            mend = f"follow its boards with `gossamer fleet watch {path} --broker URI`, and give the folder it names"
        raise RunError("holds no run", str(path), mend)
    return LiveRun(RunReader(path))
