"""Slow work says how far it is, and quick work says nothing."""

from types import SimpleNamespace

import pytest

from gossamer.util import progress
from gossamer.util.progress import report_progress, showing_progress, with_progress


@pytest.fixture
def clock(monkeypatch):
    clock = SimpleNamespace(now_s=100.0)
    monkeypatch.setattr(progress, "time", SimpleNamespace(monotonic=lambda: clock.now_s))
    return clock


def test_a_line_comes_every_five_seconds_from_the_first_report_on(clock, capsys):
    with showing_progress():
        clock.now_s += 60
        for _ in with_progress(range(9), "read", "files"):
            clock.now_s += 2
        for _ in with_progress(range(2000), "made", "windows"):
            clock.now_s += 1 / 512
    assert capsys.readouterr() == ("", "read 4 of 9 files\nread 7 of 9 files\nmade 512 of 2,000 windows\n")


def test_nothing_is_said_of_a_single_part_or_outside_the_block(clock, capsys):
    with showing_progress(every_s=0):
        assert list(with_progress(["a"], "read", "files")) == ["a"]
        report_progress("read", 1, 2, "files")
    report_progress("read", 2, 2, "files")
    assert capsys.readouterr().err == "read 1 of 2 files\n"
