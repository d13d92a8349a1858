"""Reach the Docker daemon of this machine, and leave nothing in it of runs that ended.

Containers of ours have a label that names the process that they are for. Those of a process that has ended are removed:
by the next run, and before that by a guard, another process that waits for the end of this one.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from http import HTTPStatus
from pathlib import Path
from typing import Any, Final

from gossamer.errors import RunError
from gossamer.twin_emu.machines.boot import RUN_FOLDER
from gossamer.util.children import PythonChild
from gossamer.util.installing import install_extra

OWNER_LABEL: Final = "gossamer.owner"
INSTEAD: Final = 'or use emu.backend = "process"'

_CONNECTIONS: Final = 16
_API_TIMEOUT_S: Final = 120  # a daemon that starts many containers is slow to answer
_MEMORY: Final = Path("/dev/shm")
_LATE_S: Final = 3.0
_GUARD: Final = (
    "import sys; sys.stdin.buffer.read(); from gossamer.twin_emu.containers.docker import sweep_late; sweep_late()"
)
_WORDS: Final = 5  # lines of an emulator that failed, in the error


def connect() -> Any:
    """Return a client of the Docker daemon. Raises RunError, which says what is missing."""
    try:
        import docker
    except ImportError as error:
        mend = f"{install_extra('emu')}, {INSTEAD}"
        raise RunError("Docker's Python package is missing", 'emu.backend = "docker"', mend) from error
    where = _local_address()
    try:
        environment = {"DOCKER_HOST": where}  # some versions of the SDK would otherwise choose another address
        client = docker.from_env(environment=environment, timeout=_API_TIMEOUT_S, max_pool_size=_CONNECTIONS)
        client.ping()
    except (docker.errors.DockerException, OSError) as error:
        if "PermissionError" in repr(error) or "Permission denied" in str(error):
            mend = f"add yourself to the group docker and log in again, {INSTEAD}"
            raise RunError("you do not have permission to use Docker", where, mend) from error
        mend = f"start it, as with `sudo systemctl start docker`, {INSTEAD}"
        raise RunError("no Docker daemon answers", where, mend) from error
    return client


def _local_address() -> str:
    """Return DOCKER_HOST, or else the address of the current context. Raises RunError unless it is a Unix socket."""
    from docker.context import ContextAPI

    if address := os.environ.get("DOCKER_HOST"):
        where, mend = f"DOCKER_HOST={address}", f"unset DOCKER_HOST, {INSTEAD}"
    else:
        name = os.environ.get("DOCKER_CONTEXT")
        mend = f"{'unset DOCKER_CONTEXT' if name else 'run `docker context use default`'}, {INSTEAD}"
        try:
            context = ContextAPI.get_context(name)
        except Exception as error:  # the SDK raises a bare Exception for a damaged file
            raise RunError(f"it cannot be read: {error}", "Docker's current context", mend) from error
        if context is None or not context.Host:
            raise RunError("it does not exist, or names no daemon", "Docker's current context", mend)
        address = str(context.Host).removeprefix("http+")
        where = f"Docker's context {context.name} ({address})"
    if not address.startswith("unix://"):
        what = "containers share sockets with this machine, so their daemon must run on it, behind a Unix socket"
        raise RunError(what, where, mend)
    return address


def confined(user: tuple[int, int], memory_mib: int, cpus: float) -> dict[str, Any]:
    """Return the settings of a container of this user and group, without a network and with limits."""
    return {
        "network_mode": "none",
        "ipc_mode": "none",
        "read_only": True,
        "cap_drop": ["ALL"],
        "security_opt": ["no-new-privileges"],
        "user": f"{user[0]}:{user[1]}",
        "mem_limit": f"{memory_mib}m",
        "memswap_limit": f"{memory_mib}m",
        "nano_cpus": round(cpus * 1e9),
        "log_config": {"type": "json-file", "config": {"max-size": "1m"}},
    }


def sweep(client: Any, failed: Callable[[str], object] = lambda why: None) -> list[str]:
    """Remove the containers of runs whose process is gone, and their folders; return the containers' names.

    Only those that this machine started from the same view of processes: whether others live cannot be seen from here.
    `failed` is told of each container that stays; the next sweep tries it again.
    """
    removed = []
    with explaining("list its containers"):
        containers = client.containers.list(all=True, filters={"label": OWNER_LABEL}, ignore_removed=True)
    for container in containers:
        label = container.labels.get(OWNER_LABEL, "")
        boot, _, process = label.partition(" ")
        pid = process.partition(" ")[0]
        if boot == machine() and pid.isdigit() and owner(int(pid)) != label:
            if refusal := remove(container):
                failed(refusal)
            else:
                removed.append(container.name)
            for mount in container.attrs["Mounts"]:
                folder = Path(mount["Source"]).parent
                if folder.parent in _places() and folder.name.startswith(RUN_FOLDER):
                    shutil.rmtree(folder, ignore_errors=True)
    return removed


def owner(pid: int) -> str:
    """Name a process for good: this start of the machine, the process's namespace, its number, and when it began."""
    try:
        state = Path(f"/proc/{pid}/stat").read_text("ascii", "replace").rsplit(")", 1)[1].split()
    except OSError:
        state = ["X"]
    began = "none" if state[0] in "XZ" else state[19]  # what nobody has waited for has ended all the same
    return f"{machine()} {pid} {began}"


def machine() -> str:
    """Name this start of the machine, and the space in which its processes have numbers."""
    boot = Path("/proc/sys/kernel/random/boot_id").read_text("ascii").strip()
    return f"{boot}/{os.stat('/proc/self/ns/pid').st_ino}"


class Guard:
    """Have another process sweep when this one ends without having dismissed it, even by SIGKILL."""

    def __init__(self) -> None:
        self._process = PythonChild(
            "-c",
            _GUARD,
            stdin=subprocess.PIPE,  # which the kernel closes, however we end
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            env=os.environ | {"PYTHONPATH": os.pathsep.join(path for path in sys.path if path)},
            start_new_session=True,  # Ctrl-C on the terminal is for us alone
        )

    def dismiss(self) -> None:
        """Call it off: nothing is left to end."""
        self._process.close()


def sweep_late() -> None:
    """Sweep twice: the daemon may be about to make a container for a process that has just ended. Raises RunError."""
    client = connect()
    sweep(client)
    time.sleep(_LATE_S)
    sweep(client)
    client.close()


def new_folder() -> Path:
    """Make a folder that only this user enters, in memory if possible: so that no run key reaches a disk."""
    # Short: the path of a socket has 107 bytes at most.
    return Path(tempfile.mkdtemp(prefix=RUN_FOLDER, dir=_places()[0]))


def _places() -> list[Path]:
    """List where folders of runs can be."""
    memory = [_MEMORY] if os.access(_MEMORY, os.W_OK | os.X_OK) else []
    return [*memory, Path(tempfile.gettempdir())]


def remove(container: Any) -> str | None:
    """End a container by force and remove it. Return why it stays; None if it is gone or is being removed."""
    try:
        container.remove(force=True)
    except errors() as error:
        why = explanation(error)
        if getattr(error, "status_code", None) != HTTPStatus.NOT_FOUND and "already in progress" not in why:
            return f"Docker cannot remove container {container.name}: {why}"
    return None


def words(container: Any) -> str:
    """Return the last words of a container, in one line."""
    with contextlib.suppress(*errors()):
        said = container.logs(tail=_WORDS).decode("utf-8", "replace").strip().splitlines()
        return " / ".join(said)
    return ""


def copy_words(line: Any, log: Path) -> None:
    """Write to a log what a container says over a line that is attached to it, until it ends."""
    from docker.utils.socket import frames_iter

    with log.open("ab", buffering=0) as file, contextlib.suppress(OSError, ValueError):
        for _, data in frames_iter(line, tty=False):
            file.write(data)


def explanation(error: Exception) -> str:
    """Return what the daemon says of an error."""
    return str(getattr(error, "explanation", None) or error)


@contextlib.contextmanager
def explaining(action: str) -> Iterator[None]:
    """Turn the client's errors into a RunError with the daemon's own words."""
    try:
        yield
    except errors() as error:
        raise RunError(f"Docker cannot {action}: {explanation(error)}", mend="see the daemon's log") from error


def list_images(client: Any, **selection: Any) -> list[dict[str, Any]]:
    """List images without inspecting them, which fails if another job has just removed one. Raises RunError."""
    with explaining("list its images"):
        return list(client.api.images(**selection))


def errors() -> tuple[type[Exception], ...]:
    """List what the client raises: the SDK is an extra, known only here."""
    import docker
    import requests

    return docker.errors.DockerException, requests.exceptions.RequestException
