"""Links that take time, over a carrier that takes none."""

from __future__ import annotations

import socket
import threading
from collections.abc import Sequence
from pathlib import Path
from unittest.mock import Mock

from gossamer.link.delayed import DelayedCarrier
from gossamer.link.lines import Line, Lines, NodeLog


class Clock:
    """Be a clock, and a carrier that waits by moving it on."""

    def __init__(self) -> None:
        self.now_s = 100.0
        self.sent: list[tuple[float, int, bytes]] = []
        self.coming: list[tuple[float, int, bytes]] = []

    def __call__(self) -> float:
        return self.now_s

    def send(self, node: int, frames: Sequence[bytes]) -> None:
        self.sent += [(round(self.now_s - 100, 3), node, frame) for frame in frames]

    def receive(self, timeout_s: float) -> Sequence[tuple[int, bytes]]:
        end_s = self.now_s + timeout_s
        if self.coming and self.coming[0][0] <= end_s:
            self.now_s, node, frame = self.coming.pop(0)
            return [(node, frame)]
        self.now_s = end_s
        return []

    def hear_out(self, timeout_s: float) -> None:
        self.sent.append((-1.0, -1, b"heard out"))


class Delays:
    """Be a link model: the frame's first byte is its delay in tenths of a second, 0 loses it."""

    def offer(self, frame: bytes, now_s: float) -> list[tuple[float, bytes]]:
        return [(now_s + frame[0] / 10, frame)] if frame[0] else []


def shaped(clock: Clock) -> DelayedCarrier:
    return DelayedCarrier(clock, Delays(), clock)  # type: ignore[arg-type]


def test_frames_arrive_when_their_links_say() -> None:
    clock = Clock()
    links = shaped(clock)
    links.send(1, [b"\x05late", b"\x02soon", b"\x00lost"])
    assert clock.sent == []
    assert links.receive(1.0) == ()
    assert clock.sent == [(0.2, 1, b"\x02soon"), (0.5, 1, b"\x05late")]
    assert clock.now_s == 101.0


def test_nothing_is_said_to_have_come_while_frames_are_under_way() -> None:
    clock = Clock()
    links = shaped(clock)
    links.send(2, [b"\x14slow"])
    clock.coming.append((102.5, 7, b"answer"))
    assert links.receive(0.5) == ()  # after the frame has arrived, and not before
    assert clock.sent == [(2.0, 2, b"\x14slow")]
    assert links.receive(1.0) == [(7, b"answer")]


def test_what_comes_meanwhile_is_not_kept_waiting() -> None:
    clock = Clock()
    links = shaped(clock)
    links.send(2, [b"\x14slow"])
    clock.coming.append((100.1, 7, b"answer"))
    assert links.receive(1.0) == [(7, b"answer")]
    assert clock.sent == []
    links.hear_out(1.0)
    assert clock.sent == [(0.1, 2, b"\x14slow"), (-1.0, -1, b"heard out")]


def test_a_bell_ends_the_wait_for_lines() -> None:
    lines = Lines()
    ring = lines.waker()
    threading.Timer(0.05, ring).start()
    assert lines.receive(30.0) == []  # else this test takes half a minute, and the next line fails
    ring()
    ring()
    assert lines.receive(30.0) == []
    assert lines.receive(0.01) == []
    lines.stop(0.1)
    ring()  # nobody listens any more


def test_silent_lines_are_nudged_only_on_request(tmp_path: Path) -> None:
    lines = Lines()
    ours, theirs = socket.socketpair()
    with theirs:
        lines.add(Line(0, ours, Mock(), NodeLog.of(tmp_path, 0), mtu=250, greeting=b"hi"))
        assert lines.receive(0.1) == []
        assert theirs.recv(100) == b"hi"
        lines.nudge_after(0.05)
        for _ in range(2):
            assert lines.receive(0.12) == []
        lines.stop(0.1)
        assert theirs.recv(100) in [bytes(count) for count in range(1, 20)]
