"""Run Renode in a container: without a network, with limits, and what it needs of this machine only to read."""

from __future__ import annotations

import contextlib
import functools
import io
import os
import shutil
import tarfile
import threading
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from gossamer.errors import RunError
from gossamer.twin_emu.containers.containers import how_it_ended
from gossamer.twin_emu.containers.docker import (
    INSTEAD,
    OWNER_LABEL,
    Guard,
    confined,
    connect,
    copy_words,
    errors,
    explanation,
    list_images,
    owner,
    remove,
    sweep,
)
from gossamer.twin_emu.renode import OPTIONS
from gossamer.twin_emu.renode.monitor import CONFIG, SETTINGS, environment

_IMAGE: Final = "gossamer-empty"
_LABEL: Final = "gossamer.emulator=1"  # by which unused images are found
_SYSTEM: Final = ("/usr", "/lib", "/lib64")  # libraries, and the loader that programs name
_NOBODY: Final = 65534
_RENODE_MIB: Final = 1024  # besides its nodes
_RENODE_THREADS: Final = 64
_NODE_THREADS: Final = 8


class RenodeContainer:
    """Run Renode in a folder, in a container (`gossamer.twin_emu.renode.monitor.Engine`).

    Raises RunError: no Docker here, or not for us, or it does not start a container.
    """

    def __init__(
        self, renode: Sequence[str], folder: Path, log: Path, nodes: int, memory_mib: int, cpus: float
    ) -> None:
        client = connect()
        self._closing = contextlib.ExitStack()
        self._closing.callback(client.close)
        sweep(client)
        limit_mib = _RENODE_MIB + nodes * memory_mib
        self._limit = f"{_RENODE_MIB} MiB and emu.memory_mib = {memory_mib} a node"
        user = (os.getuid(), os.getgid()) if os.getuid() else (_NOBODY, _NOBODY)
        shared = environment(renode, folder)
        settings = folder / "settings"
        shutil.copytree(shared["XDG_CONFIG_HOME"], settings)
        (settings / CONFIG).write_text(SETTINGS, "utf-8", newline="\n")  # Renode's own names paths that are not there
        for path in (folder, *folder.rglob("*")):
            os.chown(path, *user)
        programs = [Path(word).resolve() for word in renode if word.startswith("/")]
        readable = {*_SYSTEM, *(str(program.parents[1]) for program in programs)}
        mounts = {path: {"bind": path, "mode": "ro"} for path in readable if Path(path).exists()}
        log.write_bytes(b"")
        self._closing.callback(Guard().dismiss)
        try:
            self._container = client.containers.create(
                _empty_image(client),
                [*OPTIONS, "--plain"],
                entrypoint=list(renode),
                name=f"gossamer-{os.getpid()}-renode-{folder.parent.name[3:]}",
                labels={OWNER_LABEL: owner(os.getpid())},
                environment=shared | {"XDG_CONFIG_HOME": str(settings), "HOME": str(folder)},
                working_dir=str(folder),
                stdin_open=True,
                pids_limit=_RENODE_THREADS + nodes * _NODE_THREADS,
                volumes={**mounts, str(folder): {"bind": str(folder), "mode": "rw"}},
                **confined(user, limit_mib, min(cpus * nodes, os.cpu_count() or 1)),
            )
            removal = functools.partial(remove, self._container)
            self._closing.callback(removal)
            wanted = {"stdin": 1, "stdout": 1, "stderr": 1, "stream": 1}
            line = self._container.attach_socket(params=wanted)
            self._input = line._sock
            listener = threading.Thread(target=copy_words, args=(line, log), daemon=True)
            listener.start()
            # Closing only the line would make its HTTP response print an error when it is collected.
            for call in (self._input.close, line._response.close, listener.join, removal):  # the last comes first
                self._closing.callback(call)
            self._container.start()
            self._container.reload()
        except errors() as error:
            self.close()
            why, mend = explanation(error), INSTEAD
            if "permission denied" in why and user[0] == _NOBODY:
                mend = (
                    "Renode runs as the user nobody in the container: make its folder readable for all (chmod -R a+rX)"
                )
            raise RunError(f"Renode's container does not start: {why}", "Docker", mend) from error
        self.pid = int(self._container.attrs["State"].get("Pid") or 0)

    def write(self, data: bytes) -> None:
        """Type something into its monitor."""
        self._input.sendall(data)

    def ending(self) -> str | None:
        """Say how it ended."""
        try:
            return how_it_ended(self._container, self._limit)
        except errors() as error:
            return f"cannot be seen: {explanation(error)}"

    def close(self) -> None:
        """End it, and leave nothing of it."""
        self._closing.close()


def check(renode: Sequence[str]) -> None:
    """Make sure that this Renode can run in a container. Raises RunError."""
    if renode[-1] == "--":
        raise RunError("it would have to download Renode, but the container has no network", renode[0], INSTEAD)
    connect().close()


def _empty_image(client: Any) -> str:
    """Return an image of nothing: all that Renode needs is of this machine."""
    if not list_images(client, name=_IMAGE):
        packed = io.BytesIO()
        with tarfile.open(fileobj=packed, mode="w") as archive:
            entry = tarfile.TarInfo("tmp")
            entry.type, entry.mode = tarfile.DIRTYPE, 0o755
            archive.addfile(entry)
        client.api.import_image_from_data(packed.getvalue(), repository=_IMAGE, changes=[f"LABEL {_LABEL}"])
    return _IMAGE
