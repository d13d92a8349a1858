"""Do `gossamer live`."""

from __future__ import annotations

import signal
import threading
from contextlib import suppress
from pathlib import Path

from gossamer._system import WAIT_S
from gossamer.errors import RunError
from gossamer.fleet.folder import is_fleet_folder
from gossamer.live import LiveRun, LiveServer, LiveStudy, Subject
from gossamer.record import RunReader, is_run
from gossamer.runs.studying import kept_in
from gossamer.trials import load_study


def show_live(path: Path, port: int, out: Path | None, cache: Path | None) -> None:
    """Serve the page of a run, a study or a fleet until an interrupt. Raises GossamerError."""
    subject = _subject(path, out, cache)
    try:
        server = LiveServer(subject, port)
    except OSError as error:
        raise RunError(
            f"cannot be used: {error.strerror}", f"--port {port}", "leave it out to use any free port"
        ) from error
    ended = threading.Event()
    before = signal.signal(signal.SIGTERM, lambda *_: ended.set())
    try:
        with server, suppress(KeyboardInterrupt):
            print(server.address, flush=True)
            while not ended.wait(WAIT_S):
                pass
    finally:
        signal.signal(signal.SIGTERM, before)


def _subject(path: Path, out: Path | None, cache: Path | None) -> Subject:
    if path.is_file():
        study = load_study(path)
        return LiveStudy(study, kept_in(study, out, cache)[1])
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
