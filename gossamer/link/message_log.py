"""Log what nodes are given in lockstep rounds, so that one that restarts can repeat them (SPEC.md 12).

A round is a function of a node's state and of the messages that it receives. With a log of those, a node catches up
alone. No other node has to go back, which one that is lost could not do.

Each round is one file, `messages-ROUND.bin`: an HMAC-SHA-256, a line of JSON with an entry per node, and the frames.
The HMAC's key derives from the format, the run key and the run id. A file that fails it counts as missing.

Source: Elnozahy et al., "A survey of rollback-recovery protocols in message-passing systems", ACM Computing Surveys 34
(2002), on pessimistic logging.
"""

from __future__ import annotations

import hmac
import io
import shutil
import tempfile
import weakref
from collections.abc import Container, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any, Final

import numpy as np
import orjson
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.link.exchange import Delivery

_FORMAT: Final = 1
_TAG_BYTES: Final = 32
_FILES: Final = "messages-*.bin"


@dataclass(frozen=True)
class LoggedRound:
    """What one node was given in a round that it committed, and the result."""

    peers: NDArray[np.uint16]
    round_payload: bytes
    deliveries: Sequence[Delivery]
    is_saved: bool
    weights_crc: int


def remove_log(folder: Path) -> None:
    """Delete the log in a folder, as far as possible."""
    for path in folder.glob(_FILES):
        with suppress(OSError):
            path.unlink()


class MessageLog:
    """The logged rounds of a run, in `folder` or else in a temporary one. No file stays open.

    By default, a round is kept until each of its nodes has two later checkpoints. With `limit_bytes`, the log is for
    nodes that may lose their disks: it keeps the newest rounds that fit.
    """

    def __init__(self, nodes: int, folder: Path | None, key: bytes, run_id: int, limit_bytes: int | None) -> None:
        self.limit_bytes = limit_bytes
        self._total_bytes = 0
        self._nodes = nodes
        self._given_folder = folder
        self._key = hmac.digest(key, f"message log {_FORMAT} of run {run_id}".encode(), "sha256")
        self._members: dict[int, NDArray[np.bool_]] = {}  # By round, ascending: the nodes that its file has.
        self._sizes_bytes: dict[int, int] = {}
        self._checkpoints = np.zeros((2, nodes), np.int64)  # The rounds in each node's older and newer one.

    @cached_property
    def _folder(self) -> Path:
        if self._given_folder is not None:
            return self._given_folder
        folder = tempfile.mkdtemp(prefix="gossamer-")
        weakref.finalize(self, shutil.rmtree, folder, ignore_errors=True)
        return Path(folder)

    def recover(self, committed: int) -> None:
        """Take over the intact files of committed rounds that an earlier coordinator has left, and delete the rest."""
        if self._given_folder is None:
            return
        left = set(self._folder.glob(_FILES))
        for number in range(committed):
            with suppress(RunError):
                entries, _ = self._open(number)
                self._index(number, [node for node, *_ in entries], self._path(number).stat().st_size)
                left.remove(self._path(number))
        for path in left:
            path.unlink()

    def truncate(self, rounds: int) -> None:
        """Drop the rounds that are run again."""
        for number in [number for number in self._members if number >= rounds]:
            self._drop(number)

    def logged(self, rounds: int) -> NDArray[np.bool_]:
        """Tell which of the first rounds each node can repeat, [rounds, N]."""
        nobody = np.zeros(self._nodes, np.bool_)
        rows = [self._members.get(number, nobody) for number in range(rounds)]
        return np.array(rows, np.bool_).reshape(rounds, self._nodes)

    def newest_checkpoint(self, node: int) -> int:
        """Return the rounds in the last checkpoint of a node that this coordinator has logged, or 0."""
        return int(self._checkpoints[1, node])

    def append(self, number: int, rounds: Mapping[int, LoggedRound]) -> int:
        """Write a round of some nodes, drop what is no longer kept, and return the round's bytes. Raises RunError."""
        entries = []
        frames: list[bytes] = []
        for node, logged in rounds.items():
            parts = [(list(map(len, delivery.frames)), delivery.counts) for delivery in logged.deliveries]
            given = logged.peers.tolist(), logged.round_payload.hex(), parts
            entries.append((node, *given, logged.is_saved, logged.weights_crc))
            for delivery in logged.deliveries:
                frames += delivery.frames
        content = b"".join([orjson.dumps(entries), b"\n", *frames])
        try:
            with self._path(number).open("wb") as file:
                file.writelines([hmac.digest(self._key, content, "sha256"), content])
        except OSError as error:
            what = f"the messages of round {number} cannot be logged: {error.strerror or error}"
            less = "set time.checkpoint_every = 1" if self.limit_bytes is None else "lower emu.log_mib"
            where = self._given_folder or tempfile.gettempdir()
            raise RunError(what, str(where), f"make room on the disk, or {less}") from error
        size_bytes = _TAG_BYTES + len(content)
        self._index(number, list(rounds), size_bytes)
        self._trim(number, [node for node, logged in rounds.items() if logged.is_saved])
        return size_bytes

    def read(self, number: int, nodes: Container[int]) -> dict[int, LoggedRound]:
        """Return a round of those of some nodes that it has. Raises RunError."""
        if number not in self._members:
            return {}
        entries, frames = self._open(number)
        found = {}
        for node, peers, payload, parts, is_saved, crc in entries:
            deliveries = [Delivery(list(map(frames.read, lengths)), counts) for lengths, counts in parts]
            if node in nodes:
                found[node] = LoggedRound(np.array(peers, np.uint16), bytes.fromhex(payload), deliveries, is_saved, crc)
        return found

    def _trim(self, number: int, savers: list[int]) -> None:
        self._checkpoints[0, savers] = self._checkpoints[1, savers]
        self._checkpoints[1, savers] = number + 1
        if self.limit_bytes is not None:
            while self._total_bytes > self.limit_bytes:
                self._drop(next(iter(self._members)))
        elif savers:
            for old, members in list(self._members.items()):
                if (self._checkpoints[0, members] > old).all():
                    self._drop(old)

    def _path(self, number: int) -> Path:
        return self._folder / _FILES.replace("*", f"{number:06}")

    def _open(self, number: int) -> tuple[list[Any], io.BytesIO]:
        with suppress(OSError), self._path(number).open("rb") as file:
            tag = file.read(_TAG_BYTES)
            content = file.read()
            if hmac.compare_digest(tag, hmac.digest(self._key, content, "sha256")):
                stream = io.BytesIO(content)
                return orjson.loads(stream.readline()), stream
        mend = "--resume continues from the newest round that all nodes can reach"
        raise RunError("is missing or damaged", str(self._path(number)), mend)

    def _index(self, number: int, nodes: list[int], size_bytes: int) -> None:
        self._members[number] = np.zeros(self._nodes, np.bool_)
        self._members[number][nodes] = True
        self._sizes_bytes[number] = size_bytes
        self._total_bytes += size_bytes

    def _drop(self, number: int) -> None:
        del self._members[number]
        self._total_bytes -= self._sizes_bytes.pop(number)
        self._path(number).unlink(missing_ok=True)
