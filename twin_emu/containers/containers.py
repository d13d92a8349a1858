"""Run emulators in containers, one a node: without a network, with limits, behind sockets in a private folder.

What we start has our labels, by which it is found again; what has not is never touched. A node's folder is all that it
shares with this machine, and it cannot write there: its sockets, on which we listen, and the files that its flash
begins with. They are removed when its emulator has loaded them.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import socket
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Final

from gossamer.errors import NodeLostError, RunError
from gossamer.link.lines import Line, NodeLog
from gossamer.twin_emu.containers.container_image import ensure_image
from gossamer.twin_emu.containers.docker import (
    INSTEAD,
    OWNER_LABEL,
    Guard,
    confined,
    connect,
    errors,
    explanation,
    new_folder,
    owner,
    remove,
    sweep,
    words,
)
from gossamer.twin_emu.machines.boot import Boot, arguments
from gossamer.twin_emu.machines.monitor import Monitor
from gossamer.twin_emu.machines.processes import resident_mib

NODE_LABEL: Final = "gossamer.node"

_START_TIMEOUT_S: Final = 60.0
_INSIDE: Final = "/node"  # where a node's folder is in its container
_NOBODY: Final = 65534
_POLL_S: Final = 0.2
_ENDING_S: Final = 2.0  # for a container whose line is closed
_PROCESSES: Final = 64  # threads of an emulator, at most
_STARTERS: Final = 8
_PAUSE_TRIES: Final = 10
_DAEMON_ELSEWHERE: Final = "check that Docker runs on this machine, and can read the folders /dev/shm and /tmp"


class ContainerEmulators:
    """Start one container a node (`twin_emu.machines.boot.Emulators`).

    First removes what runs left whose process was killed. Raises RunError: no Docker here, or not for us.
    """

    starters = _STARTERS

    def __init__(self, memory_mib: int, cpus: float, image: str | None = None) -> None:
        self._client = connect()
        self._memory_mib, self._cpus = memory_mib, cpus
        self._image = ensure_image(self._client, image)
        sweep(self._client)
        self._folder = new_folder()
        self._user = (os.getuid(), os.getgid()) if os.getuid() else (_NOBODY, _NOBODY)
        os.chown(self._folder, *self._user)
        self._started = 0
        self._counting = threading.Lock()
        self._guard = Guard()

    def start(self, node: int, boot: Boot, log: NodeLog) -> tuple[Line, Monitor]:
        """Start a node's container, and wait until its emulator has taken its sockets."""
        with self._counting:
            self._started += 1
            folder = self._folder / str(self._started)
        folder.mkdir(mode=0o700)
        try:
            files = self._fill(folder, boot)
            with self._listen(folder / "line") as line, self._listen(folder / "control") as control:
                sockets = [f"path={_INSIDE}/{name}" for name in ("line", "control")]
                command = ["-kernel", f"{_INSIDE}/program", *arguments(boot, files, *sockets)]
                container = self._create(node, folder, command)
                with contextlib.ExitStack() as undo:
                    undo.callback(remove, container)
                    self._begin(container, node)
                    ours = undo.enter_context(self._accept(line, container, node))
                    accepted = undo.enter_context(self._accept(control, container, node))
                    monitor = undo.enter_context(contextlib.closing(Monitor(accepted, f"node {node}")))
                    self._greet(monitor, container, node)
                    body = ContainerBody(container, log, self._memory_mib)
                    undo.pop_all()
        finally:
            shutil.rmtree(folder, ignore_errors=True)  # what is in there is loaded, or of no use
        return Line(node, boot.stream(ours), body, log, boot.mtu), monitor

    def resident_mib(self, line: Line) -> float:
        """Return the memory that a node's processes take, of what is shared their part."""
        return resident_mib(line.body.pid)

    def close(self) -> None:
        """Remove the folder, and hang up."""
        shutil.rmtree(self._folder, ignore_errors=True)
        self._client.close()
        self._guard.dismiss()

    def _fill(self, folder: Path, boot: Boot) -> list[tuple[str, int]]:
        """Copy what a node's flash begins with into its folder; return the files' names inside, and addresses."""
        shutil.copyfile(boot.program, folder / "program")
        named = [("identity", boot.secret[1])]
        (folder / "identity").touch(0o600)
        (folder / "identity").write_bytes(boot.secret[0])
        for number, (path, address) in enumerate(boot.contents):
            shutil.copyfile(path, folder / f"flash{number}")
            named.append((f"flash{number}", address))
        for path in (folder, *folder.iterdir()):
            os.chown(path, *self._user)
        return [(f"{_INSIDE}/{name}", address) for name, address in named]

    def _listen(self, path: Path) -> socket.socket:
        listener = socket.socket(socket.AF_UNIX)
        listener.bind(str(path))
        os.chown(path, *self._user)
        listener.listen(1)
        listener.settimeout(_POLL_S)
        return listener

    def _begin(self, container: Any, node: int) -> None:
        try:
            container.start()
        except errors() as error:
            what = f"its container does not start: {explanation(error)}"
            raise NodeLostError([node], what, mend=INSTEAD) from error

    def _accept(self, listener: socket.socket, container: Any, node: int) -> socket.socket:
        """Wait for an emulator to connect. Raises NodeLostError: it ended instead, or does not come."""
        end_s = time.monotonic() + _START_TIMEOUT_S
        while time.monotonic() < end_s:
            with contextlib.suppress(TimeoutError):
                return listener.accept()[0]
            self._require(container, node)
        raise NodeLostError([node], f"its emulator did not start within {_START_TIMEOUT_S:g} s", mend=_DAEMON_ELSEWHERE)

    def _greet(self, monitor: Monitor, container: Any, node: int) -> None:
        """Wait until an emulator has loaded all that it starts from. Raises NodeLostError."""
        try:
            monitor.greet()
        except RunError as error:
            self._require(container, node)
            raise NodeLostError([node], f"its emulator does not answer: {error.what}") from error

    def _require(self, container: Any, node: int) -> None:
        """Raise NodeLostError if a container that was just started does not run."""
        try:
            how = _account(container, self._memory_mib)
        except errors() as error:
            how = f"cannot be seen: {explanation(error)}"
        if how is not None:
            raise NodeLostError([node], f"its container {how}", mend=_DAEMON_ELSEWHERE)

    def _create(self, node: int, folder: Path, command: Sequence[str]) -> Any:
        try:
            return self._client.containers.create(
                self._image,
                list(command),
                name=f"gossamer-{os.getpid()}-{folder.parent.name[3:]}-{node}-{folder.name}",
                labels={OWNER_LABEL: owner(os.getpid()), NODE_LABEL: str(node)},
                pids_limit=_PROCESSES,
                volumes={str(folder): {"bind": _INSIDE, "mode": "ro"}},
                **confined(self._user, self._memory_mib, self._cpus),
            )
        except errors() as error:
            raise NodeLostError([node], f"its container cannot be created: {explanation(error)}") from error


class ContainerBody:
    """Be a node's container (`gossamer.link.lines.Body`)."""

    def __init__(self, container: Any, log: NodeLog, memory_mib: int) -> None:
        self._container = container
        self._log = log
        self._memory_mib = memory_mib
        self._removal: threading.Thread | None = None
        container.reload()
        self.pid = int(container.attrs["State"].get("Pid") or 0)

    def ending(self) -> str | None:
        """Say how it ended."""
        if self._removal is not None:
            return "was removed"
        try:
            end_s = time.monotonic() + _ENDING_S
            while (how := _account(self._container, self._memory_mib)) is None and time.monotonic() < end_s:
                time.sleep(_POLL_S)
        except errors() as error:
            return f"cannot be seen: {explanation(error)}"
        return how

    def end(self) -> None:
        """End it; its removal goes on beside us, since many at once take long."""
        if self._removal is None:
            self._removal = threading.Thread(target=self._remove, daemon=True)
            self._removal.start()

    def wait(self, deadline_s: float) -> None:
        """Give it until then to be gone."""
        if self._removal is not None:
            self._removal.join(max(0.0, deadline_s - time.monotonic()))

    def kill(self) -> None:
        """End it, and leave nothing of it."""
        self.end()
        assert self._removal is not None
        self._removal.join()

    def pause(self) -> None:
        """Stop it where it stands. Raises RunError."""
        self._do("pause", self._freeze)

    def resume(self) -> None:
        """Let it go on. Raises RunError."""
        self._do("resume", self._container.unpause)

    def _freeze(self) -> None:
        """On a busy machine, runc may give up before every thread has stopped. It then thaws the container again."""
        for tries_left in reversed(range(_PAUSE_TRIES)):
            try:
                self._container.pause()
                return
            except errors() as error:
                if not tries_left or "unable to freeze" not in explanation(error):
                    raise
            time.sleep(_POLL_S)

    def _do(self, what: str, call: Callable[[], object]) -> None:
        try:
            call()
        except errors() as error:
            if self.ending() is None:  # of one that has ended, the next round tells
                raise RunError(f"Docker cannot {what} it: {explanation(error)}", self._container.name) from error

    def _remove(self) -> None:
        if said := words(self._container):
            self._log.note(said.encode())
        if refusal := remove(self._container):
            self._log.note(refusal.encode())


def check(image: str | None) -> None:
    """Make sure that containers can be started, and that their image is there. Raises RunError."""
    client = connect()
    try:
        ensure_image(client, image)
    finally:
        client.close()


def how_it_ended(container: Any, limit: str) -> str | None:
    """Say how a container ended, None while it runs; `limit` is that of its memory."""
    container.reload()
    state = container.attrs["State"]
    if state["Status"] not in ("exited", "dead"):
        return None
    if state.get("OOMKilled"):
        return f"was killed: it took more memory than {limit}"
    how = f"ended with status {state['ExitCode']}"
    if state["ExitCode"] > 128:  # as shells count
        with contextlib.suppress(ValueError):
            how = f"was ended by {signal.Signals(state['ExitCode'] - 128).name}"
    if how.endswith("SIGKILL"):  # Docker can report the exit before it learns that memory ran out.
        how += f" (perhaps killed for taking more memory than {limit})"
    return how


def _account(container: Any, memory_mib: int) -> str | None:
    """Say how a container ended, with its last words."""
    how = how_it_ended(container, f"emu.memory_mib = {memory_mib}")
    said = "" if how is None else words(container)
    return f"{how}: {said}" if said else how
