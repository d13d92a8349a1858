"""Speak with nodes over byte streams, as over boards' serial lines, whatever the nodes run in."""

from __future__ import annotations

import contextlib
import math
import re
import selectors
import socket
import time
import weakref
from collections.abc import Callable, Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Final, Protocol

from gossamer.crashes.explaining import CrashWatcher
from gossamer.errors import NodeLostError
from gossamer.spec.wire import CobsStream, cobs_encode
from gossamer.util.appending import append_bytes

_READ_BYTES: Final = 1 << 16
_NOISE_BYTES_MAX: Final = 1 << 20  # of what one node says besides frames, in its log
_TAIL_BYTES: Final = 1 << 16  # of what it says after that
_TEXT: Final = re.compile(rb"\xff?[\t\n\r\x1b\x20-\x7e]+")
_STAMPED: Final = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}\+00:00) (.*)")
_LOG_LINES: Final = 5  # of a dead node's words, in the error


class Stream(Protocol):
    """Be a line's end: a socket that never waits, or a serial port that behaves as one."""

    def fileno(self) -> int:
        """Return the open file."""
        ...

    def setblocking(self, wanted: bool, /) -> None:
        """Choose whether it waits; it is not asked to."""
        ...

    def send(self, data: bytearray, /) -> int:
        """Write what there is room for; return how much. Raises BlockingIOError, ConnectionError."""
        ...

    def recv(self, most: int, /) -> bytes:
        """Read what is there; nothing: the other end is closed. Raises BlockingIOError, ConnectionError."""
        ...

    def close(self) -> None:
        """Close it."""
        ...


class Body(Protocol):
    """Be what a node runs in: a process, a container."""

    @property
    def pid(self) -> int:
        """Return the number of its process on this machine; 0 if it has none here."""
        ...

    def ending(self) -> str | None:
        """Say how it ended, such as `ended with status 1`; None while it runs. May wait a moment for the end."""
        ...

    def end(self) -> None:
        """Ask it to end; its line is closed already."""
        ...

    def wait(self, deadline_s: float) -> None:
        """Give it until then (by `time.monotonic`) to end."""
        ...

    def kill(self) -> None:
        """End it by force, if it has not ended, and leave nothing of it."""
        ...

    def pause(self) -> None:
        """Stop it where it stands, until `resume`."""
        ...

    def resume(self) -> None:
        """Let it go on."""
        ...


def stamped(text: str, when: datetime | None = None) -> str:
    """Put the time ahead of every line: `2026-12-09T08:20:01.123+00:00 text`."""
    time_text = (when or datetime.now(UTC)).isoformat(timespec="milliseconds")
    return "".join(f"{time_text} {line}\n" for line in text.splitlines())


def parse_stamped(line: str) -> tuple[str, str]:
    """Return the time and the text of a line; the time is empty where a program wrote it by itself."""
    found = _STAMPED.fullmatch(line)
    return (found[1], found[2]) if found else ("", line)


def _move_to_file(text: bytearray, path: Path) -> None:
    if text:
        with contextlib.suppress(OSError):
            append_bytes(path, bytes(text))
        text.clear()


class NodeLog:
    """Keep what a node says to people: from here on, behind the words of older bodies in the same file."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._from = path.stat().st_size if path.exists() else 0
        self._noise_bytes = 0
        self._crashes = CrashWatcher()
        self._tail = bytearray()  # The end of a flood, which `flush` writes.
        weakref.finalize(self, _move_to_file, self._tail, path)
        self.on_words: Callable[[str], None] = lambda words: None  # is given a copy of what `note` keeps

    @classmethod
    def of(cls, folder: Path, node: int) -> NodeLog:
        """Return a node's log in a folder of logs, under the name by which `gossamer.results.logs` finds it."""
        return cls(folder / f"node-{node:05}.log")

    def note(self, garbage: bytes, *, is_whole: bool = False) -> None:
        """Keep what came over the line and is no frame: a boot log, or words of the node. A flood loses its middle.

        Unless it `is_whole`, it may end within a line. A crash is explained here, so that the log still names its
        functions when the program has left the cache.
        """
        words = garbage.strip(b"\xff\r\n").decode("utf-8", "replace")
        is_whole = is_whole or garbage.startswith(b"\xff")  # The firmware begins its own lines so.
        output = self._crashes.annotate(f"{words}\n" if is_whole else garbage.decode("utf-8", "replace"))
        text = stamped(output.strip("\ufffd\r\n")).encode()
        if (room_bytes := _NOISE_BYTES_MAX - self._noise_bytes) >= 0:
            self.on_words(words)
            self._noise_bytes += len(text)
            if len(text) <= room_bytes:
                _move_to_file(bytearray(text), self.path)
                return
            cut = text.rfind(b"\n", 0, room_bytes) + 1
            omission = stamped("(further output of this kind is omitted, except for its end)").encode()
            _move_to_file(bytearray(text[:cut] + omission), self.path)
            text = text[cut:]
        self._tail += text
        if len(self._tail) > _TAIL_BYTES:
            del self._tail[: self._tail.find(b"\n", -_TAIL_BYTES, -1) + 1 or -_TAIL_BYTES]

    def flush(self) -> None:
        """Write the end of a flood."""
        _move_to_file(self._tail, self.path)

    def words(self) -> list[str]:
        """Return the lines of this body, without their times."""
        self.flush()
        with contextlib.suppress(OSError), self.path.open("rb") as log:
            log.seek(self._from)
            lines = log.read().decode("utf-8", "replace").strip().splitlines()
            return [parse_stamped(line)[1] for line in lines]
        return []


class Line:
    """Own one node's end of the line, what it runs in, and its log.

    `greeting` is what the node reads ahead of all frames; `mtu` bounds the bytes of a frame.
    """

    def __init__(self, node: int, line: Stream, body: Body, log: NodeLog, mtu: int, greeting: bytes = b"") -> None:
        line.setblocking(False)
        self.node = node
        self.stream = line
        self.body = body
        self.log = log
        self.frames = CobsStream(mtu, on_garbage=log.note)
        self.unsent = bytearray(greeting)

    def send(self, frame: bytes) -> None:
        """Queue a frame; `write` sends it."""
        self.unsent += b"\0" + cobs_encode(frame) + b"\0"

    def write(self) -> None:
        """Send what the line takes."""
        with contextlib.suppress(BlockingIOError):
            while self.unsent:
                del self.unsent[: self.stream.send(self.unsent)]

    def read(self) -> list[bytes]:
        """Return the frames that came. Raises NodeLostError: the other end is closed."""
        try:
            data = self.stream.recv(_READ_BYTES)
        except BlockingIOError:
            return []
        if not data:
            raise self.death()
        return self.frames.feed(data)

    def death(self) -> NodeLostError:
        """Describe how the node ended."""
        how = self.body.ending() or "closed its line"
        self.finish_log()
        said = self.log.words()[-_LOG_LINES:]
        return NodeLostError(
            [self.node],
            f"it {how}" + (f"; it said: {' / '.join(said)}" if said else ""),
            mend=f"see {self.log.path}; --resume continues from the last committed round",
        )

    def finish_log(self) -> None:
        """Write the node's last text, which no delimiter may have followed. Half a frame is no text."""
        self.frames.on_garbage = lambda rest: self.log.note(rest) if _TEXT.fullmatch(rest) else None
        self.frames.feed(b"\0")
        self.log.flush()

    def hang_up(self) -> None:
        """Close the line and ask the node to end."""
        self.finish_log()
        self.stream.close()
        self.body.end()


class Lines:
    """Carry frames over the nodes' lines (`gossamer.link.Transport`); what is for a node without one is lost."""

    def __init__(self) -> None:
        self._lines: dict[int, Line] = {}
        self._selector = selectors.DefaultSelector()
        self._wake: tuple[socket.socket, socket.socket] | None = None
        self._nudge_after_s = math.inf
        self._active_s = time.monotonic()  # The last time at which a line was ready, or all were nudged.

    def __iter__(self) -> Iterator[Line]:
        return iter([self._lines[node] for node in sorted(self._lines)])

    def __getitem__(self, node: int) -> Line:
        return self._lines[node]

    def __contains__(self, node: int) -> bool:
        return node in self._lines

    def waker(self) -> Callable[[], None]:
        """Return what makes `receive` return at once, with nothing; any thread may call it."""
        if self._wake is None:
            self._wake = ours, theirs = socket.socketpair()
            for end in self._wake:
                end.setblocking(False)
            self._selector.register(ours, selectors.EVENT_READ)
        sender = self._wake[1]

        def wake() -> None:
            with contextlib.suppress(OSError):  # it is awake already, or nobody listens any more
                sender.send(b"!")

        return wake

    def nudge_after(self, silence_s: float) -> None:
        """Send every node a lone delimiter, which it ignores, whenever all lines have been silent for so long."""
        self._nudge_after_s = silence_s

    def add(self, line: Line) -> None:
        """Take the line of a node that has none."""
        self._lines[line.node] = line
        self._selector.register(line.stream, selectors.EVENT_READ | selectors.EVENT_WRITE, line)

    def cut(self, node: int) -> None:
        """End a node by force; nothing happens if it has no line."""
        line = self._lines.pop(node, None)
        if line is not None:
            self._forget(line)
            line.body.kill()
            line.hang_up()

    def send(self, node: int, frames: Sequence[bytes]) -> None:
        """Queue frames; they leave when the line takes them."""
        line = self._lines.get(node)
        if line is not None:
            for frame in frames:
                line.send(frame)
            self._watch(line)

    def receive(self, timeout_s: float) -> Sequence[tuple[int, bytes]]:
        """Return frames that came, waiting for the first. Raises NodeLostError: once a node; it has no line then."""
        deadline_s = time.monotonic() + timeout_s
        came: list[tuple[int, bytes]] = []
        while not came and time.monotonic() < deadline_s:
            ready = self._ready(deadline_s)
            if self._heed_waker(ready):
                return came
            for line, events in ready:
                try:
                    came += self._serve(line, events)
                except NodeLostError:
                    if came:
                        break  # the line stays ready: it is told next time
                    self.cut(line.node)
                    raise
        return came

    def hear_out(self, timeout_s: float) -> None:
        """Send what waits, and listen to what nodes have to say until they close their lines."""
        deadline_s = time.monotonic() + timeout_s
        if self._wake is not None:
            self._selector.unregister(self._wake[0])
        while self._selector.get_map() and time.monotonic() < deadline_s:
            for line, events in self._ready(deadline_s):
                try:
                    self._serve(line, events)
                except NodeLostError:
                    self._forget(line)

    def stop(self, timeout_s: float) -> None:
        """End all nodes, whatever they do and whatever happens meanwhile."""
        lines = list(self)
        try:
            self._selector.close()
            for end in self._wake or ():
                end.close()
            for line in lines:
                line.hang_up()
            deadline_s = time.monotonic() + timeout_s
            for line in lines:
                line.body.wait(deadline_s)
        finally:
            for line in lines:
                line.body.kill()
            self._lines = {}

    def _ready(self, deadline_s: float) -> list[tuple[Line, int]]:
        """Return the lines that can be read or written; None stands for the waker."""
        nudge_s = self._active_s + self._nudge_after_s
        ready = self._selector.select(max(0.0, min(deadline_s, nudge_s) - time.monotonic()))
        if ready:
            self._active_s = time.monotonic()
        elif time.monotonic() >= nudge_s:
            self._nudge()
        return [(key.data, events) for key, events in ready]

    def _nudge(self) -> None:
        self._active_s = time.monotonic()
        for key in list(self._selector.get_map().values()):
            if key.data is not None and not key.data.unsent:
                key.data.unsent += b"\0"
                self._watch(key.data)

    def _heed_waker(self, ready: list[tuple[Line, int]]) -> bool:
        """Tell whether somebody woke us, and forget it; the lines that are ready stay so."""
        if self._wake is None or all(line is not None for line, _ in ready):
            return False
        with contextlib.suppress(BlockingIOError):
            self._wake[0].recv(_READ_BYTES)
        return True

    def _serve(self, line: Line, events: int) -> list[tuple[int, bytes]]:
        try:
            if events & selectors.EVENT_WRITE:
                line.write()
                self._watch(line)
            return [(line.node, frame) for frame in line.read()] if events & selectors.EVENT_READ else []
        except ConnectionError as error:
            raise line.death() from error

    def _watch(self, line: Line) -> None:
        wanted = selectors.EVENT_READ | (selectors.EVENT_WRITE if line.unsent else 0)
        if self._selector.get_key(line.stream).events != wanted:
            self._selector.modify(line.stream, wanted, line)

    def _forget(self, line: Line) -> None:
        with contextlib.suppress(KeyError):
            self._selector.unregister(line.stream)
