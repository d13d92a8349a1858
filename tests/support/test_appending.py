"""Logs and journals get every byte, in order."""

import os

from gossamer.util.appending import append_bytes


def test_a_short_write_is_continued(tmp_path, monkeypatch):
    path = tmp_path / "log"
    append_bytes(path, b"one\n")
    write = os.write
    with monkeypatch.context() as patch:
        patch.setattr(os, "write", lambda descriptor, data: write(descriptor, data[:2]))
        append_bytes(path, b"three\r\n")
    assert path.read_bytes() == b"one\nthree\r\n"
