"""Programs may rely on these traits of the fleet's released classes, which their signatures do not show."""

import dataclasses
import struct
from unittest.mock import Mock

import pytest

from gossamer.fleet.broker.status import Status
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.twin.boards import Air, Board


@pytest.mark.parametrize("place", ["class", "subclass", "instance"])
def test_the_air_listens_through_a_replaced_hear(place, monkeypatch, tmp_path):
    class Scripted(Board):
        pass

    board = Scripted(3, tmp_path, Mock())
    text = (Line.TEXT.code, bytes(4) + b"hello")
    owner = {"class": Board, "subclass": Scripted, "instance": board}[place]
    monkeypatch.setattr(owner, "hear", Mock(side_effect=[text, Line.PAUSE.pack()]))
    assert Air._collect(Mock(), [board]) == {3: [text]}


def test_a_status_is_a_dataclass_of_which_an_answer_changes_three_fields():
    """`Watcher.statuses.last` exposes these."""
    before = Status.parse(struct.pack("<17I", *range(17)))
    assert before.with_answer(50, 60, 70) == dataclasses.replace(before, guess=50, samples=60, distance=70)
    assert dataclasses.astuple(before) == tuple(range(17))
