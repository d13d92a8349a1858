"""Hold out recordings for testing, so that no test window shares a reading with a training window."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from gossamer.fleet.new.tables import listed
from gossamer.models.files import Recording, by_class

_TEST_SHARE: Final = 4  # One in so many is held out.
_LONG_WINDOWS: Final = 8  # A rest of this length is no mere pause between two events.


@dataclass(frozen=True)
class Split:
    """`method` says which recordings are the tests."""

    training: list[Recording]
    tests: list[Recording]
    method: str


def hold_out(recordings: Sequence[Recording], window: int, divisible: Sequence[str]) -> Split:
    """Hold out the user's test files, or else whole persons, or else the last recordings of each class.

    The only recording of a class is cut in two if that class is `divisible`.
    """
    classes = by_class(recordings)
    persons = _test_persons(recordings)
    for method, held in (
        ("the files with `test` in their path", {one for one in recordings if one.is_test}),
        (f"all recordings of {listed(persons)}", {one for one in recordings if one.person in persons}),
    ):
        training = [one for one in recordings if one not in held]
        if held and by_class(training).keys() == classes.keys():
            return Split(training, [one for one in recordings if one in held], method)
    training = []
    tests = []
    method = "the last quarter of each class's recordings"
    for label, group in classes.items():
        readings = group[0].readings
        if len(group) > 1:
            count = max(1, len(group) // _TEST_SHARE)
            training += group[:-count]
            tests += group[-count:]
        elif label in divisible and len(readings) >= 2 * window:
            start, end = _divided(group[0], window)
            training.append(start)
            tests.append(end)
            method = "the last quarter of each class, even within its only recording, which flatters the result"
        else:
            training += group
    return Split(training, tests, method)


def hold_out_events(recordings: Sequence[Recording], window: int, rest: str | None) -> Split:
    """Hold out events likewise. Each long rest may show another activity, so it gives only its last quarter.

    Rest that is held out as a test file, or with its person, stays whole.
    """
    split = hold_out(recordings, window, [rest] if rest else [])
    long = [one for one in recordings if is_long_rest(one, rest, window)]
    persons = {one.person for one in split.tests} - {one.person for one in split.training} - {""}
    if not long or any(one in split.tests and (one.is_test or one.person in persons) for one in long):
        return split
    split = hold_out([one for one in recordings if one not in long], window, [])
    training, tests = zip(*(_divided(one, window) for one in long), strict=True)
    return Split([*split.training, *training], [*split.tests, *tests], f"{split.method}, and the end of each long rest")


def is_long_rest(recording: Recording, rest: str | None, window: int) -> bool:
    """Tell whether a recording shows rest for its own sake, such as a walk."""
    return recording.label == rest and len(recording.readings) >= _LONG_WINDOWS * window


def _divided(recording: Recording, window: int) -> tuple[Recording, Recording]:
    readings = recording.readings
    count = max(window, len(readings) // _TEST_SHARE)
    return replace(recording, readings=readings[:-count]), replace(recording, readings=readings[-count:])


def _test_persons(recordings: Sequence[Recording]) -> list[str]:
    """Return the last quarter of the persons. A name counts as a person's if it comes with most of the classes."""
    labels = defaultdict(set)
    for recording in recordings:
        labels[recording.person].add(recording.label)
    classes = len(by_class(recordings))
    persons = [person for person, recorded in labels.items() if person and 2 * len(recorded) > classes]
    return persons[-max(1, len(persons) // _TEST_SHARE) :] if len(persons) > 1 else []
