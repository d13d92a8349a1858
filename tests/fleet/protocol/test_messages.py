"""The messages between a board and the twin. The bytes are written out, because released programs send them too."""

import pytest

from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.twin.boards import event_of

AT_258_MS = "02010000"


@pytest.mark.parametrize(
    ("letter", "data", "fields"),
    [
        (
            "W",
            "01 0000003f 07000000 0000803e 02 03",
            {"label": 1, "probability": 0.5, "rounds": 7, "distance": 0.25, "likeliest": 2, "reported": 3},
        ),
        ("A", "01 0000003f 2c010000 04 02", {"label": 1, "waited_ms": 300, "answers": 4, "likeliest": 2}),
        ("R", "09000000 0000403f", {"rounds": 9, "accuracy": 0.75}),
        ("L", "02 06 b80b0000", {"label": 2, "error": 6, "reach_ms": 3000}),
        ("O", "04 01 00 02 05", {"pin": 4, "is_on": True, "is_high": False, "cause": 2, "label": 5}),
        ("V", "15 00 01", {"pin": 21, "is_output": False, "is_high": True}),
        ("T", "6869", {"text": "hi"}),
    ],
)
def test_an_event_has_its_fields_by_name(letter, data, fields):
    event = event_of(0, letter, bytes.fromhex(AT_258_MS + data))
    assert (event.kind, event.ms) == (letter, 258)
    assert {name: getattr(event, name) for name in fields} == fields


def test_an_event_lacks_the_fields_of_other_kinds():
    assert not hasattr(event_of(0, "R", bytes(12)), "label")


def test_a_message_to_a_board_is_packed_by_name():
    assert Line.HOLD.pack(is_high=False, pin=9, is_held=True) == (b"H", b"\x09\x01\x00")
    assert Line.GO.pack(until_ms=258) == (b"G", bytes.fromhex(AT_258_MS))
