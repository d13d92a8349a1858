"""Recognize files that all show the same gesture, and name it. Made-up rest is then the second class."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.errors import RunError
from gossamer.fleet.new.signals.cutting import PAUSE_ADVICE, REPEATS_MIN, cuts_of_class
from gossamer.fleet.new.signals.pauses import EVENT_MAX_S
from gossamer.fleet.new.signals.recordings import DEFAULT_HZ, REST, NotRecordingsError, Request, Signals
from gossamer.fleet.new.tables import listed
from gossamer.models.files import FOLDERNAME, by_class

NAMING_ADVICE: Final = "name each file or folder after its class, or name the column of the classes with --label"
_TAKE: Final = re.compile(r"[-_ (]*\d[-_ ()\d]*$|[-_ ](test|train)(ing)?$")
_NUMBERED_CLASS: Final = re.compile(r"(?i).?|class|label|gesture|digit")
_CODES_MAX: Final = 20


def as_one_gesture(signals: Signals, request: Request) -> Signals:
    """Name the only gesture, or leave several classes as they are. Raises RunError for one class of another kind."""
    labels, files = list(by_class(signals.recordings)), signals.files
    rate_hz = request.rate_hz or signals.recordings[0].rate_hz or DEFAULT_HZ
    lengths = [len(recording.readings) for recording in signals.recordings]
    are_short = len(lengths) >= REPEATS_MIN and np.median(lengths) <= EVENT_MAX_S * rate_hz
    names = [file.name.partition(".")[0] for file in files]
    stems = {_TAKE.sub("", name) for name in names}
    stem = min(stems) if len(stems) == 1 else ""
    if len(labels) > 1:
        if request.label or request.kind == "states" or set(labels) != set(names) or len(stems) > 1:
            return signals
        if not (are_short and len(lengths) == len(labels)):  # Otherwise each numbered file is one take.
            fix = f"if they are one gesture, put them into a folder of its name, and add --label {FOLDERNAME}"
            doubts = [] if _NUMBERED_CLASS.fullmatch(stem) else [f"{listed(labels)} are taken for classes; {fix}"]
            return replace(signals, warnings=[*signals.warnings, *doubts])
        labels = [""]
    is_repeated = are_short or cuts_of_class(signals.recordings, rate_hz)
    if request.kind != "events" and (request.kind or not is_repeated or _may_hold_classes(signals)):
        fix = f"{NAMING_ADVICE}; for a single gesture, {PAUSE_ADVICE}"
        kind = NotRecordingsError if _may_hold_classes(signals) else RunError
        raise kind("the recordings do not name two classes", str(files[0]), fix)
    if len(files) == 1:
        stem = names[0] if _NUMBERED_CLASS.fullmatch(stem) else stem
    name = labels[0] or (stem if stem and request.label != FOLDERNAME else files[0].parent.name)
    note = f"all recordings are taken for one gesture, {name!r}; if they show several, {NAMING_ADVICE}"
    recordings = [replace(recording, label=name) for recording in signals.recordings]
    notes = [other for other in signals.notes if not other.startswith("the classes ")]
    return replace(signals, recordings=recordings, notes=[*notes, note])


def named_beside_rest(files: Sequence[Path], classes: list[str]) -> list[str]:
    """Correct the files' guessed classes where a file `rest.csv` has made all gestures look like one.

    That happens if it lies in another folder, or if the gestures' names differ only in a number, as g1 and g2 do.
    """
    names = [file.name.partition(".")[0] for file in files]
    stems = [_TAKE.sub("", name) for name in names]
    of_rest = {label for label, stem in zip(classes, stems, strict=True) if stem == REST}
    others = {label for label, stem in zip(classes, stems, strict=True) if stem != REST}
    if not of_rest or of_rest & others:
        return classes
    if len(others) > 1 or not all(stems) or (of_rest == {REST} and not others <= set(stems)):
        return [REST if label in of_rest else label for label in classes]
    are_numbered = len(set(stems)) == 2 and any(map(_NUMBERED_CLASS.fullmatch, stems))
    # Each of O_1 and O_2 is a take of the gesture O.
    return [
        name if are_numbered and stem != REST and name.isalnum() else stem
        for name, stem in zip(names, stems, strict=True)
    ]


def _may_hold_classes(signals: Signals) -> bool:
    """Tell whether short runs of rows have other labels, or the first or last column has a few whole numbers."""
    if any(scrap.label != signals.recordings[0].label for scrap in signals.scraps):
        return True
    ends = np.concatenate([recording.readings[:, [0, -1]] for recording in signals.recordings])
    return any(1 < len(np.unique(column)) <= _CODES_MAX and not (column % 1).any() for column in ends.T)
