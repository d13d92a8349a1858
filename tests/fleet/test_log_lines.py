"""`fleet try` prints a board's log with the names of classes, and says what a pin's level means."""

import pytest

from gossamer.fleet._trying.log_lines import in_plain_words


@pytest.mark.parametrize(
    ("line", "printed"),
    [
        ("I words: heard word 2", "I words: heard 'lights off'"),
        ("I words: say word 1 now", "I words: say 'lights on' now"),
        ("I camera: sees class 1", "I camera: sees 'lights on'"),
        ("I camera: show class 2 now", "I camera: show 'lights off' now"),
        ("I gpio: pin 21 is 1", "sets pin 21 high, which switches a XIAO's LED off"),
        ("I gpio: pin 21 is 0", "sets pin 21 low, which switches a XIAO's LED on"),
        ("I gpio: pin 4 is 0", "sets pin 4 low"),
    ],
)
def test_a_line_of_a_starter_is_explained(line: str, printed: str) -> None:
    assert in_plain_words(line, ["lights on", "lights off"]) == printed


@pytest.mark.parametrize("line", ["I words: say word 3 now", "I words: heard word 0", "I mine: class 1 of 2 is rare"])
def test_other_lines_and_numbers_without_a_class_stay(line: str) -> None:
    assert in_plain_words(line, ["lights on", "lights off"]) == line
