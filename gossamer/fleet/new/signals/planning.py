"""Choose a fleet's rate, window and resting class for some recordings. These are rules; nothing is searched."""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from typing import Final

import numpy as np

from gossamer.errors import RunError
from gossamer.fleet.new.signals.cutting import cut, describe_cuts, find_cuts, labelled_logs
from gossamer.fleet.new.signals.pauses import EVENT_MAX_S
from gossamer.fleet.new.signals.recordings import DEFAULT_HZ, REST, Request, Signals
from gossamer.fleet.new.signals.sensor import Sensor
from gossamer.fleet.new.signals.spares import check_spares
from gossamer.fleet.new.signals.splitting import Split, hold_out, hold_out_events, is_long_rest
from gossamer.fleet.new.tables import listed
from gossamer.models.files import Recording, activity_by_class, by_class
from gossamer.util.details import Detail
from gossamer.util.text import counted

_REST_NAME: Final = re.compile(
    r"rest(ing)?|idle|still|static|stationary|none|nothing|neutral|background|noise|negative|unknown|other"
    r"|no[-_ ]?(gesture|motion|move(ment)?|action)",
    re.I,
)
_RATE_MAX_HZ: Final = 1000
_RATE_TOLERANCE: Final = 0.05
_STATE_WINDOW_S: Final = 2.0
_WINDOW_MIN: Final = 32
_WINDOW_MAX: Final = 1024
_COVERED: Final = 0.8  # A window holds at least this share of a long event.
_STILL: Final = 0.12  # A class with less activity does not move.
_CLASSES_MAX: Final = 255


@dataclass(frozen=True, eq=False)
class Plan:
    """All that a project is made from. `rest` is the class that made-up rest belongs to, if there is one."""

    split: Split
    channels: tuple[str, ...]
    classes: tuple[str, ...]
    rest: str | None
    has_events: bool
    rate_hz: int
    window: int
    sensor: Sensor
    origin: str
    notes: Sequence[str]
    warnings: Sequence[str]
    is_still: bool  # No class moves.
    # The consecutive pieces of each continuous log. The split holds the same objects, except for pauses and scraps.
    logs: Sequence[Sequence[Recording]] = ()
    spares: Sequence[str] = ()  # These classes follow the others in the fleet file, and are not trained.

    @property
    def step(self) -> int:
        """The readings from one window to the next."""
        return self.window // (8 if self.has_events else 4)


def make_plan(signals: Signals, request: Request) -> Plan:
    """Decide how boards learn the recordings. Raises RunError."""
    notes = list(signals.notes)
    warnings = list(signals.warnings)
    rate_hz, recordings, scraps = _at_one_rate(signals, request, notes)
    recordings = _without_test_only_classes(_without_copies(recordings, notes), notes)
    activity = activity_by_class(recordings)
    if len(activity) + len(request.spares) >= _CLASSES_MAX:
        raise RunError(f"the recordings have {len(activity)} classes", "--label", "name the column of the classes")
    still = [label for label, value in activity.items() if value < _STILL]
    named = sorted(filter(_REST_NAME.fullmatch, activity), key=activity.__getitem__)
    rest = next(iter(named or (still if len(still) == 1 else [])), None)
    if set(activity) == {rest}:
        raise RunError(f"the only class, {rest!r}, is taken for rest", None, "add the recordings of a gesture")
    cuts = find_cuts([one for one in recordings if one.label not in (rest, *named)], rate_hz, request.kind, warnings)
    if cuts and named[1:]:  # Such a log would otherwise be learned as one long gesture.
        notes.append(f"the recordings of {listed(named[1:])} count as {rest!r}")
        recordings = [replace(one, label=named[0]) if one.label in named else one for one in recordings]
        activity = activity_by_class(recordings)
    logs = labelled_logs([one for one in (*recordings, *scraps) if one not in cuts and one.label in (*activity, REST)])
    recordings, cut_logs = cut(recordings, cuts, rest or REST)
    notes += describe_cuts(cuts, rate_hz)
    lengths = [len(recording.readings) for recording in recordings if recording.label != rest]
    has_postures = bool(set(still) - {rest}) and not cuts
    is_short = np.median(lengths) <= min(EVENT_MAX_S * rate_hz, _WINDOW_MAX / _COVERED)
    is_repeated = len(lengths) > len(activity)
    has_events = request.kind == "events" if request.kind else bool(is_short and is_repeated and not has_postures)
    if has_postures and not has_events:
        rest = None
        notes.append(f"no rest is made up, because it would resemble {listed(still)}")
    elif rest:
        notes.append(f"the class {rest!r} is taken for rest, and made-up rest in other orientations is added to it")
    else:
        rest = REST
        notes.append(
            f"no recording shows rest, so the class {REST!r} is synthetic; real recordings of rest work better"
        )
    classes = tuple(dict.fromkeys([*activity, *filter(None, [rest])]))
    check_spares(request.spares, classes)
    if request.spares:
        notes.append(f"boards also get {listed(request.spares)}, without recordings; teach each at least five times")
    window = _window(lengths, rate_hz, has_events, is_repeated)
    if not has_events:
        recordings = _at_least(window, recordings, notes)
    split = hold_out_events(recordings, window, rest) if has_events else hold_out(recordings, window, classes)
    if any(recording.is_test for recording in split.training):
        notes.append("some test files are taught, because the others lack their classes; record those too")
    tested = by_class(split.tests).keys()
    if not tested - {rest}:
        raise RunError("there are too few recordings to test on", None, "record each class twice, or use --as rows")
    if untested := sorted(activity.keys() - tested):
        notes.append(f"no recording of {listed(untested)} is held out, so the scores say nothing about that")
    meaning = "events, such as gestures" if has_events else "lasting states"
    layout = "logs that are cut at their pauses" if cuts else signals.layout
    taken = f"The files are read as {counted(len(recordings), 'recording')} of {meaning}"
    origin = Detail(f"{taken} ({layout}).", f"{taken}.")
    sensor = Sensor.of([one for one in split.training if not (has_events and is_long_rest(one, rest, window))])
    report = origin, notes, warnings, len(still) == len(activity) and not cuts, [*logs, *cut_logs], request.spares
    return Plan(split, signals.channels, classes, rest, has_events, rate_hz, window, sensor, *report)


def _at_one_rate(signals: Signals, request: Request, notes: list[str]) -> tuple[int, list[Recording], list[Recording]]:
    """Return the fleet's rate, and the recordings and the scraps at that rate."""
    rates = sorted(recording.rate_hz for recording in signals.recordings if recording.rate_hz) or [DEFAULT_HZ]
    usual_hz = request.rate_hz or rates[len(rates) // 2]
    if not (request.rate_hz or signals.is_rate_stated):
        notes.append(f"the rate of {usual_hz:.0f} Hz is a guess, as the files state no unit of time; --rate sets it")
    rate_hz = min(max(1, round(usual_hz)), _RATE_MAX_HZ)
    recordings = []
    for recording in *signals.recordings, *signals.scraps:
        ratio = Fraction(rate_hz / (request.rate_hz or recording.rate_hz or usual_hz)).limit_denominator(1000)
        if abs(ratio - 1) <= _RATE_TOLERANCE:
            recordings.append(recording)
            continue
        if not 1 / 100 <= ratio <= 100:
            what = f"a recording of {recording.label!r} is too far from a rate of {rate_hz} Hz"
            raise RunError(what, None, "state the true rate with --rate, or use --as rows")
        from scipy.signal import resample_poly  # This import takes a second.

        mean = recording.readings.mean(axis=0)
        centred = resample_poly(recording.readings - mean, ratio.numerator, ratio.denominator, padtype="edge")
        recordings.append(replace(recording, readings=centred + mean))
    count = len(signals.recordings)
    if changed := len(set(recordings[:count]) - set(signals.recordings)):
        notes.append(f"resampled {counted(changed, 'recording')} to {rate_hz} Hz")
    return rate_hz, recordings[:count], recordings[count:]


def _without_copies(recordings: Sequence[Recording], notes: list[str]) -> list[Recording]:
    """Drop exact copies, which could end up on both sides of the split."""
    distinct = {(recording.label, recording.readings.tobytes()): recording for recording in recordings}
    if copies := len(recordings) - len(distinct):
        notes.append(f"left out {counted(copies, 'duplicate recording')}")
    return list(distinct.values())


def _without_test_only_classes(recordings: list[Recording], notes: list[str]) -> list[Recording]:
    """Drop the test recordings whose class has no others, such as Edge Impulse's unlabelled `testing`."""
    taught = {recording.label for recording in recordings if not recording.is_test}
    if len(taught) < 2:
        return recordings
    if others := sorted(by_class(recordings).keys() - taught):
        notes.append(f"left out the classes that only test files have: {listed(others)}")
    return [recording for recording in recordings if recording.label in taught]


def _window(lengths: Sequence[int], rate_hz: int, has_events: bool, is_repeated: bool) -> int:
    """Return a power of two that covers an event, or that fits into the recordings of a state."""
    if has_events:
        exponent = math.ceil(math.log2(_COVERED * np.quantile(lengths, 0.75)))
    else:
        longest = np.quantile(lengths, 0.1, method="lower") / (1 if is_repeated else 4)
        exponent = min(round(math.log2(_STATE_WINDOW_S * rate_hz)), math.floor(math.log2(longest)))
    return int(np.clip(2**exponent, _WINDOW_MIN, _WINDOW_MAX))


def _at_least(window: int, recordings: Sequence[Recording], notes: list[str]) -> list[Recording]:
    """Mirror the recordings of states that are shorter than a window."""
    missing = [max(0, window - len(recording.readings)) for recording in recordings]
    if short := int(np.count_nonzero(missing)):
        notes.append(f"extended {counted(short, 'recording')} to a window of {window} readings by mirroring")
    return [
        replace(recording, readings=np.pad(recording.readings, ((0, count), (0, 0)), "reflect"))
        for recording, count in zip(recordings, missing, strict=True)
    ]
