"""Cut logs of repeated gestures into single ones, and keep track of the order in which everything was recorded.

Movements of a very different length are left out. Rest is never cut, and no log is if one class moves without pauses.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import groupby
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.new.signals.pauses import EVENT_MAX_S, Movement, find_movements
from gossamer.fleet.new.signals.recordings import REST, Piece
from gossamer.fleet.new.tables import listed
from gossamer.models.files import Recording, by_class
from gossamer.util.text import counted

REPEATS_MIN: Final = 3
PAUSE_ADVICE: Final = (
    f"repeat a gesture at least {REPEATS_MIN} times and hold still for a second in between, "
    f"and name other movement `{REST}`"
)
Cuts = Mapping[Recording, Sequence[Movement]]


def find_cuts(moving: Sequence[Recording], rate_hz: float, kind: str | None, warnings: list[str]) -> Cuts:
    """Return the movements in each uncut log, or nothing if a class is a lasting state. Raises RunError."""
    if kind == "states":
        return {}
    cuts: dict[Recording, Sequence[Movement]] = {}
    hurried: dict[Recording, Sequence[Movement]] = {}
    lasting = []
    for label, group in by_class(moving).items():
        are_long = 2 * sum(len(one.readings) > EVENT_MAX_S * rate_hz for one in group) > len(group)
        if found := cuts_of_class(group, rate_hz):
            cuts |= found
        elif found := cuts_of_class(group, rate_hz, is_hurried=True):
            hurried |= found
        elif are_long and (kind != "events" or len(group) == 1):
            lasting.append(label)
    if cuts or kind == "events":
        cuts |= hurried
    elif hurried and not lasting:  # The steps of a foot look the same.
        warnings.append("the logs have very short pauses; if each movement is a gesture, add --as events")
    what = f"found no gestures between pauses in {listed(lasting)}"
    if lasting and kind == "events" and (cuts or len(lasting) == len(moving)):
        raise RunError(what, "--as events", PAUSE_ADVICE)
    if lasting and cuts:
        repeated = listed(list(by_class(cuts)))
        warnings.append(f"{what}, so the movements of {repeated} are not cut out either; for events, {PAUSE_ADVICE}")
        return {}
    if unused := [log.label for log, movements in cuts.items() if not movements]:
        what = f"{counted(len(unused), 'recording')} of {listed(sorted(set(unused)))}"
        warnings.append(f"left out {what} without clear pauses; {PAUSE_ADVICE}")
    return cuts


def cuts_of_class(group: Sequence[Recording], rate_hz: float, is_hurried: bool = False) -> Cuts:
    """Return the movements in the logs of one class, if most of their time is spent on repeating a gesture."""
    # Among several recordings, a slightly longer one is more likely a slow gesture than a log.
    longest = rate_hz * (EVENT_MAX_S if len(group) == 1 else 2 * EVENT_MAX_S)
    files = defaultdict(list)
    for recording in group:
        files[recording.file if isinstance(recording, Piece) else recording].append(recording)
    logs: dict[Recording, Sequence[Movement]] = {}
    for pieces in files.values():
        # Lost lines break a log into pieces, and a short one of those is not a gesture either.
        if 2 * _length(one for one in pieces if len(one.readings) > longest) > _length(pieces):
            logs |= {one: find_movements(one.readings, rate_hz, is_hurried) for one in pieces}
    counts = {log: sum(movement.is_usual for movement in movements) for log, movements in logs.items()}
    repeating = _length(log for log, count in counts.items() if count > 1)
    return logs if sum(counts.values()) >= REPEATS_MIN and 2 * repeating >= _length(logs) else {}


def _length(recordings: Iterable[Recording]) -> int:
    return sum(len(recording.readings) for recording in recordings)


def cut(recordings: Sequence[Recording], cuts: Cuts, rest: str) -> tuple[list[Recording], list[list[Recording]]]:
    """Replace each log by its gestures. Also return the logs as gestures and pauses; an unusual movement ends one."""
    singles = []
    logs: list[list[Recording]] = []
    for recording in recordings:
        if recording not in cuts:
            singles.append(recording)
        elif cuts[recording]:
            logs.append([])
            start = 0
            for movement in cuts[recording]:
                logs[-1].append(replace(recording, readings=recording.readings[start : movement.first], label=rest))
                start = movement.end
                if movement.is_usual:
                    singles.append(replace(recording, readings=recording.readings[movement.first : movement.end]))
                    logs[-1].append(singles[-1])
                else:
                    logs.append([])
            logs[-1].append(replace(recording, readings=recording.readings[start:], label=rest))
    return singles, [[piece for piece in log if len(piece.readings)] for log in logs if len(log) > 1]


def describe_cuts(cuts: Cuts, rate_hz: float) -> list[str]:
    """Say for each class how many gestures were found, so that the user can check the count."""
    notes = []
    for label, logs in by_class(cuts).items():
        movements = [movement for log in logs for movement in cuts[log]]
        lengths_s = [(movement.end - movement.first) / rate_hz for movement in movements if movement.is_usual]
        note = f"{label} is cut at its pauses into {len(lengths_s)} gestures"
        note += f" of {min(lengths_s):.1f} to {max(lengths_s):.1f} s"
        if unusual := len(movements) - len(lengths_s):
            note += f", without {counted(unusual, 'movement')} of another length"
        notes.append(note)
    return notes


def labelled_logs(recordings: Sequence[Recording]) -> list[list[Recording]]:
    """Return the runs of recordings that only a change of their label separated. A missing piece ends a run."""
    files = defaultdict(list)
    for recording in recordings:
        if isinstance(recording, Piece):
            files[recording.file].append(recording)
    logs: list[list[Recording]] = []
    for pieces in files.values():
        ordered = enumerate(sorted(pieces, key=lambda piece: piece.place))
        logs += [[piece for _, piece in run] for _, run in groupby(ordered, lambda pair: pair[1].place - pair[0])]
    return [log for log in logs if len(log) > 1]
