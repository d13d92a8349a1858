"""What a node's log keeps, and how its line ends."""

import socket
from unittest.mock import Mock

from gossamer.link import lines
from tests.link.clock import Clock
from tests.messages import mentions


def test_a_log_keeps_the_whole_lines_of_the_first_mib_and_the_last_64_kib(tmp_path):
    log = lines.NodeLog(tmp_path / "log")
    said = [f"{number} ".ljust(9969, "~") for number in range(120)]  # 10,000 bytes with the time and the newline
    for at in range(0, 120, 3):
        log.note("\n".join(said[at : at + 3]).encode(), is_whole=True)
    kept = log.words()
    assert "omitted" in kept.pop(104)
    assert kept == said[:104] + said[-6:]


def test_a_node_is_heard_out_and_gets_its_time_to_end(tmp_path, monkeypatch):
    clock, body = Clock(monkeypatch, lines), Mock(ending=lambda: "ended with status 3")
    ours, theirs = socket.socketpair()
    line, all_lines = lines.Line(1, ours, body, lines.NodeLog(tmp_path / "log"), 64), lines.Lines()
    all_lines.add(line)
    with theirs:
        theirs.sendall(b"goodbye\n")
    all_lines.hear_out(5.0)
    all_lines.stop(7.0)
    assert mentions(line.death().what, "status 3", "goodbye")
    body.wait.assert_called_once_with(clock.monotonic() + 7)
