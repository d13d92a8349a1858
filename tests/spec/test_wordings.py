"""Typed commands, their verdicts and their lessons, worked out by hand from SPEC-fleets.md 15.19 and 15.22."""

import numpy as np
import pytest
from pytest import approx

from gossamer.spec.given import CommandRules
from gossamer.spec.lessons import lesson_window
from gossamer.spec.verdicts import Listener, Verdict, heard_awake
from gossamer.spec.wordings import Further, Guess, decide, further_wordings, refine


def sound(*values):
    return bytes(128 + value for value in (*values, 0, 0, 0)[:4])


def directions(wordings):
    return [(wording.label, *wording.direction) for wording in wordings]


ON, OFF = sound(80, 60), sound(80, 0, 60)  # Their cosine is 0.64.
X, Y, Z, W = sound(64), sound(0, 96), sound(0, 0, 64), sound(0, 0, 0, 64)
AXES = [(0, X), (1, Y)]  # The distances of ON are 0.2 and 0.4.


def test_lessons_move_their_wording_and_those_close_to_it():
    wordings, alike, unlike = [(0, Z), (0, ON), (1, OFF)], (0, sound(80, 0, 0, 60)), (0, sound(60, 0, 0, 80))
    assert directions(refine(wordings, [unlike])) == [(0, 0, 0, 127, 0), (0, 102, 76, 0, 0), (1, 102, 0, 76, 0)]
    assert directions(refine(wordings, [alike]))[1] == (0, 111, 55, 0, 28)  # (2.4, 1.2, 0, 0.6)
    taught = [(0, 0, 0, 127, 0), (0, 112, 42, 0, 42), (1, 100, -20, 71, 25)]  # (1.6, 0.6, 0, 0.6), (0.85, -0.17, ...)
    assert directions(refine(wordings, [alike] * 5)) == taught


@pytest.mark.parametrize(
    ("label", "lessons", "expected"),
    [
        (0, [W, sound(-64)], []),
        (0, [sound(0, 0, 0, 100), sound(0, -60, 0, 80), sound(-64)], [(0, 0, -40, 0, 120)]),
        (0, [W] * 4 + [sound(-64)] * 3 + [sound(0, -64)] * 2, [(0, 0, 0, 0, 127), (0, -127, 0, 0, 0)]),
        (0, [OFF] * 2, []),
        (0, [sound(0, 0, 92, -39)] * 2, [(0, 0, 0, 117, -50)]),  # Its cosine with OFF is 0.55.
        (1, [sound(0, 0, 92, -39)] * 2, []),
    ],
)
def test_stray_lessons_that_agree_become_wordings(label, lessons, expected):
    assert directions(further_wordings([(0, ON), (1, OFF)], [(label, lesson) for lesson in lessons])) == expected


@pytest.mark.parametrize(
    ("windows", "taught", "further", "expected"),
    [
        ([X], None, [], (0, 1, 0)),
        ([ON], None, [], (0, 0.4 / 0.6, 0.2)),
        ([X, ON], None, [], (0, 0.7 / 0.8, 0.2 * 64 / 256)),
        ([ON], Guess(2, 0.9, 0.3), [], (0, 0.3 / 0.5, 0.2)),
        ([ON], Guess(2, 0.9, 0.1), [], (2, 0.9, 0.1)),
        ([ON], Guess(1, 0.9, 0.1), [], (0, 0.4 / 0.6, 0.2)),
        ([ON], None, [(1, [0, 0, 9, 0]), (2, [60, 80, 0, 0])], (2, 0.2 / 0.24, 0.04)),
        ([ON], None, [(2, [80, 60, 0, 50])], (2, 0.2 / 0.30557, 0.10557)),
        ([ON], None, [(0, [80, 60, 0, 50])], (0, 0.4 / 0.6, 0.10557)),
    ],
)
def test_a_guess(windows, taught, further, expected):
    further = [Further(label, np.array(direction)) for label, direction in further]
    assert decide(refine(AXES, []), windows, taught, further) == approx(expected, abs=1e-4)


@pytest.mark.parametrize(
    ("windows", "margin", "lessons", "distance", "verdict"),
    [
        ([ON], 0.15, [], 0.2, Verdict.CLEAR),
        ([ON], 0.25, [], 0.2, Verdict.UNSURE),
        ([sound(60, 0, 80)], 0.9, [], 0.4, Verdict.RIVAL),
        ([Z], 0.9, [(1, Z)] * 2, 0, Verdict.CLEAR),
        ([sound(60, 0, 0, 80)], 0, [], 0.2, Verdict.WAKE),
        ([W, sound(60, 0, 0, 80)], 0, [], 0.2 * 64 / 256, Verdict.WAKE),
    ],
)
def test_a_verdict(windows, margin, lessons, distance, verdict):
    guess, found = Listener(AXES, lessons, CommandRules(margin, [Z], [W])).guess(windows, None)
    assert (guess.distance, found) == (approx(distance, abs=1e-4), verdict)


def test_the_wake_word_admits_one_clear_command_for_five_seconds_and_a_span():
    clear, unsure, wake = Verdict.CLEAR, Verdict.UNSURE, Verdict.WAKE
    ms, verdicts = [0, 1000, 6009, 11018, 11019, 20000, 25010], [clear, wake, unsure, clear, clear, wake, clear]
    assert heard_awake(np.array(ms), np.array(verdicts), 10).tolist() == [0, 1, 1, 1, 0, 1, 0]


@pytest.mark.parametrize(
    ("lively", "reach", "is_speech", "texts", "expected"),
    [
        ([2, 2.8, 2.8, 2.8], 4, False, [], None),
        ([2, 9, 3, 2.9], 2, False, [], 2),
        ([2, 5.9, 2.1, 2.1], 4, True, [], None),
        ([2, 6.1, 2.3, 2], 4, True, [], 1),
        ([2, 5.9, 2.3, 2], 4, True, [], 2),
        ([2, 2, 9, 3], 4, False, [Z, X], 3),
        ([2, 2, 9, 3], 4, False, [sound(0, 55, 84)], 2),  # The liveliest is alike.
        ([2, 2, 9, 3], 4, False, [sound(0, 0, 55, 84)], 2),  # The other does not fit well enough.
    ],
)
def test_the_window_of_a_lesson(lively, reach, is_speech, texts, expected):
    features = np.array([list(window) for window in (X, ON, Y, Z)], np.uint8)
    assert lesson_window(features, np.float32(lively), reach, is_speech=is_speech, texts=texts) == expected
