"""Read a user's files as recordings, and decide whether that is what they are."""

from __future__ import annotations

import csv
import os
import re
import zlib
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

import numpy as np

from gossamer._new.signals.edge_impulse import FORMATS, read_export
from gossamer._new.signals.files import classes_of, find_files, is_test, person_of
from gossamer._new.signals.recordings import (
    CHANNELS_MAX,
    READINGS_MIN,
    Recording,
    Request,
    Signals,
    activity_by_class,
    spread_of,
)
from gossamer._new.signals.tables import read_table
from gossamer._new.tables import listed
from gossamer._util.text import counted
from gossamer.errors import RunError
from gossamer.fleet import split_name
from gossamer.models.files import FOLDERNAME, Findings, Remedies, UnreadableError, first_cells, folded, folder_classes

_MOTION_NAME: Final = re.compile(
    r"(a|g|.*acc[a-z]*|.*gyr[a-z]*)?[ _.-]?[xyz]( ?[(\[].*)?|[xyz][ _-]?(acc|gyr|axis).*", re.I
)
_REMEDIES: Final = replace(Remedies.for_classes(str), for_decimal_mark="save it with a point as its decimal mark")
_SLOW_HZ: Final = 8
_FAST_HZ: Final = 15  # Between the two rates, the readings decide.
_REPEATS_MIN: Final = 3  # recordings per class
_LOG_READINGS_MIN: Final = 128  # per class
_ACTIVE: Final = 0.5
_SMOOTH: Final = 0.5  # The correlation of consecutive readings is about 0 in a table of samples.
_TUTORIAL_READINGS: Final = 119  # Arduino's gesture tutorial records one second at this rate.


def read_signals(given: Sequence[Path], request: Request, say: Callable[[str], None]) -> Signals | None:
    """Return the recordings in files or folders, or None if each row is a sample. Raises RunError, OSError."""
    if request.kind == "rows":
        return None
    files = find_files(given)
    if request.kind or request.rate_hz or any(split_name(file)[1] in FORMATS for file in files):
        if not files:
            raise RunError("has no recordings", str(given[0]), "name CSV, JSON or CBOR files, or their folder")
        return _read_all(files, request)
    if not files:
        return None
    try:
        signals = _read_all(files, request)
    except RunError as error:
        if _names_motion(list(first_cells(files[0]))):
            say(f"note: each row is taken for a sample, because the files do not read as recordings: {error}")
        return None
    if _are_signals(signals):
        return signals
    if _names_motion(signals.channels) or _is_smooth(signals.recordings):
        say("note: each row is taken for a sample; for recordings of a fast signal, add --as events or --as states")
    return None


def _names_motion(names: Sequence[str]) -> bool:
    return sum(_MOTION_NAME.fullmatch(name) is not None for name in names) >= 3


def _is_smooth(recordings: Sequence[Recording]) -> bool:
    """Tell whether readings resemble their predecessors. The variance of a step is 2 (1 - correlation) times theirs."""
    steps = np.sum([np.diff(recording.readings, axis=0).var(axis=0) for recording in recordings], axis=0)
    variance = np.sum([recording.readings.var(axis=0) for recording in recordings], axis=0)
    return bool(np.mean(steps < 2 * (1 - _SMOOTH) * variance) > 0.5)


def _are_signals(signals: Signals) -> bool:
    """Decide by the clock if it is clear. Otherwise the readings must move, and look like a signal in two more ways."""
    recordings = signals.recordings
    activity = activity_by_class(recordings)
    rates = [recording.rate_hz for recording in recordings if recording.rate_hz]
    if sum(len(recording.readings) for recording in recordings) < _LOG_READINGS_MIN * len(activity):
        return False
    if rates and np.median(rates) < _SLOW_HZ:
        return False
    is_motion = _names_motion(signals.channels)
    if rates and np.median(rates) >= _FAST_HZ and (signals.is_rate_stated or is_motion):
        return True
    is_repeated = len(recordings) >= _REPEATS_MIN * len(activity)
    return max(activity.values()) > _ACTIVE and sum([is_motion, is_repeated, _is_smooth(recordings)]) >= 2


def _read_file(path: Path, request: Request) -> Signals:
    findings = Findings(str(path), remedies=_REMEDIES)
    try:
        return read_export(path) if split_name(path)[1] in FORMATS else read_table(path, request, findings)
    except UnreadableError as error:
        problem = findings.problems()[0]
        raise RunError(problem.what, str(path), problem.mend) from error
    except (OSError, EOFError, zlib.error, csv.Error) as error:
        raise RunError(f"cannot be read: {error}", str(path), "correct or remove it") from error


def _read_all(files: Sequence[Path], request: Request) -> Signals:
    """Read all files. A few unusable ones among many are left out, with a note. Raises RunError."""
    read: dict[Path, Signals] = {}
    errors = []
    for file in files:
        try:
            read[file] = _read_file(file, request)
        except RunError as error:
            errors.append(error)
            if 10 * len(errors) > len(files):
                raise
    dropped = {folded(text[1:]) for text in request.columns if text.startswith("-")}
    usual = Counter(signals.channels for signals in read.values()).most_common(1)[0][0]
    channels = [name for name in usual if folded(name) not in dropped]
    if not 0 < len(channels) <= CHANNELS_MAX:
        fix = f"keep 1 to {CHANNELS_MAX}; --column -NAME leaves one out"
        raise RunError(f"has {len(channels)} channels", str(files[0]), fix)
    notes = [f"left out {error}" for error in errors]
    notes += dict.fromkeys(note for signals in read.values() for note in signals.notes)
    recordings = _labelled(read, channels, request, notes)
    whole = [recording for recording in recordings if len(recording.readings) >= READINGS_MIN]
    if 2 * len(whole) <= len(recordings):
        what = f"most recordings have fewer than {READINGS_MIN} consecutive readings of one class"
        raise RunError(what, str(files[0]), "keep the readings in their order, or use --as rows")
    if short := [recording.label for recording in recordings if len(recording.readings) < READINGS_MIN]:
        what = f"{counted(len(short), 'recording')} of {listed(sorted(set(short)))}"
        notes.append(f"left out {what} with fewer than {READINGS_MIN} readings")
    labels = {recording.label for recording in whole}
    if len(labels) < 2 or "" in labels:
        fix = "name each file or folder after its class, or name the column of the classes with --label"
        raise RunError("the recordings do not name two classes", str(files[0]), fix)
    layout = Counter(signals.layout for signals in read.values()).most_common(1)[0][0]
    names = tuple(f"column_{name}" if name.isdecimal() else name for name in channels)
    is_stated = all(signals.is_rate_stated for signals in read.values())
    return _as_in_tutorial(_without_constants(Signals(whole, names, layout, is_stated, notes), request))


def _labelled(
    read: Mapping[Path, Signals], channels: Sequence[str], request: Request, notes: list[str]
) -> list[Recording]:
    """Join the files' recordings, with one order of the channels, and add what their paths say."""
    root = os.path.commonpath([file.parent for file in read])
    has_labels = len({recording.label for signals in read.values() for recording in signals.recordings} - {""}) > 1
    may_be_numbers = bool(request.label or request.kind) or _names_motion(channels)
    recordings = []
    names = classes_of(list(read), may_be_numbers)
    if request.label == FOLDERNAME:
        names = folder_classes(list(map(str, read))) or [""] * len(read)
    elif not has_labels and request.label is None:
        names = _names_or_folders(read, channels, names, notes)
    for (file, signals), named in zip(read.items(), names, strict=True):
        order = _order(signals.channels, channels, file)
        relative = file.relative_to(root)
        for recording in signals.recordings:
            label = recording.label if has_labels and recording.label else named
            person = recording.person or person_of(relative, label)
            readings = recording.readings[:, order]
            recordings.append(Recording(readings, label, person, recording.rate_hz, is_test(relative)))
    return recordings


def _names_or_folders(
    read: Mapping[Path, Signals], channels: Sequence[str], names: list[str], notes: list[str]
) -> list[str]:
    """Tell ann/wave_1.csv from wave/ann_1.csv: the classes are the grouping within which files are more alike."""
    folders = [file.parent.name for file in read]
    are_crossed = len(set(zip(folders, names, strict=True))) > max(len(set(folders)), len(set(names)))
    if not are_crossed or any(is_test(Path(folder)) for folder in folders):
        return names
    spreads = np.log([spread_of(one.recordings)[_order(one.channels, channels, file)] for file, one in read.items()])

    def variance_within(groups: list[str]) -> float:
        parts = [spreads[np.array(groups) == group] for group in sorted(set(groups))]
        return float(sum(len(part) * part.var(axis=0).sum() for part in parts) / (len(groups) - len(parts)))

    if variance_within(names) <= variance_within(folders):
        return names
    notes.append("the folders are taken for the classes, as their files are alike; --label filename takes the names")
    return folders


def _order(names: Sequence[str], channels: Sequence[str], file: Path) -> list[int]:
    """Return where a file has the channels. Columns without names are matched by position. Raises RunError."""
    positions = {folded(name): index for index, name in enumerate(names)}
    if all(folded(name) in positions for name in channels):
        return [positions[folded(name)] for name in channels]
    if len(names) == len(channels) and ("".join(names).isdecimal() or "".join(channels).isdecimal()):
        return list(range(len(names)))
    what = f"has the channels {listed(names)}, but other files have {listed(channels)}"
    raise RunError(what, str(file), "rename its columns, or remove it")


def _without_constants(signals: Signals, request: Request) -> Signals:
    """Leave out the columns that never change within a recording. They may give the class away."""
    kept = {folded(text.removeprefix("+")) for text in request.columns}
    ranges = np.max([np.ptp(recording.readings, axis=0) for recording in signals.recordings], axis=0)
    has_one_value = np.ptp([recording.readings[0] for recording in signals.recordings], axis=0) == 0
    stays = (ranges > 0) | has_one_value | [folded(name) in kept for name in signals.channels]
    if stays.all() or not stays.any():
        return signals
    names = np.array(signals.channels)
    note = f"left out what is constant in each recording: {listed(names[~stays].tolist())}; --column +NAME keeps it"
    recordings = [replace(recording, readings=recording.readings[:, stays]) for recording in signals.recordings]
    return replace(signals, recordings=recordings, channels=tuple(names[stays].tolist()), notes=[*signals.notes, note])


def _as_in_tutorial(signals: Signals) -> Signals:
    """Recognize the captures of Arduino's tutorial by their length, even if their blank lines are gone."""
    fits = [not one.rate_hz and len(one.readings) % _TUTORIAL_READINGS == 0 for one in signals.recordings]
    if np.mean(fits) <= 0.5:
        return signals
    recordings = [
        replace(recording, readings=part, rate_hz=_TUTORIAL_READINGS)
        for recording in signals.recordings
        for part in np.array_split(recording.readings, max(1, round(len(recording.readings) / _TUTORIAL_READINGS)))
    ]
    return replace(signals, recordings=recordings, layout="blocks as in Arduino's gesture tutorial")
