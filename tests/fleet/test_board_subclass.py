"""A subclass of `Board` that overrides the released method `hear` still supplies the messages of a step."""

from unittest.mock import Mock

from gossamer.fleet._messages import Line
from gossamer.fleet.boards import Air, Board


def test_the_air_listens_through_an_overridden_hear():
    text = (Line.TEXT.code, bytes(4) + b"hello")
    messages = iter([text, Line.PAUSE.pack()])

    class Scripted(Board):
        def __init__(self):
            self.number = 3
            self.process = None

        def hear(self):
            return next(messages)

    assert Air._collect(Mock(), [Scripted()]) == {3: [text]}
