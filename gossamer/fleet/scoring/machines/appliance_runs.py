"""Find an appliance's runs in a power meter's readings, and the tumbling that follows those of a dryer.

This needs hindsight, as a machine may soak for long. It only chooses lessons and judges notices; boards know nothing of
it. All functions take a trace's power with one value per second, and give times in seconds.

A run lasts from its first to its last reading above 30 counts, takes at least 15 minutes, and ends at a pause of over
15 minutes. A notice is right if it is its run's only one, and follows the end by at most the sum of the window,
`hold_s` and 15 minutes.
"""

from __future__ import annotations

from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.traces.trace import Trace

Power = NDArray[np.int32]
Span = tuple[int, int]  # The first and the last second.

RUNNING: Final = 30  # A machine that draws more counts is on.
RUN_MINUTES: Final = 15
_PAUSE_S: Final = 15 * 60  # A longer pause separates two runs.
# Work is steady while the machine is on for most of a few minutes. That bridges the pauses in which a drum reverses.
_STEADY_S: Final = 4 * 60
_STEADY_SHARE: Final = 0.75
_BUSY_SHARE: Final = 0.8
_DRYING_S: Final = 15 * 60  # Drying is steady for at least so long.
_HEAT_MIN: Final = 200  # Even a heat pump draws more for much of its last half hour, and a rinse does not.
_MOTOR_MAX: Final = 600  # Tumbling needs no heater.
_TUMBLES_MIN: Final = 4  # A dishwasher runs its drain pump fewer times.
_PUMP_MAX: Final = 80  # One tumble less is enough if they are evenly spaced, and draw more than such a pump.
_TUMBLING_S: Final = 6 * 60  # A washing machine loosens its load for up to five minutes.
_TUMBLING_SHARE: Final = 0.45  # The drum turns for at most this share of that time.
_TUMBLING_MAX: Final = 160  # The greatest mean power of two minutes; a gentle wash has more when it spins.
_RARE_REPORTS_S: Final = 30  # A meter that reports so rarely misses some tumbles, and makes others look long.
_ALIKE: Final = 1.25  # Two turns of the drum differ in their power, or their intervals, by at most this factor.


def power_of(trace: Trace) -> Power:
    """Return the size of the last reading of each second; it is 0 where there is none."""
    power = np.zeros(int(trace.ms[-1]) // 1000 + 1, np.int32)
    power[trace.ms[trace.is_read] // 1000] = np.abs(trace.readings[trace.is_read, 0].astype(np.int32))
    return power


def find_runs(power: Power) -> list[Span]:
    """Return the runs. Those of a machine that tumbles after drying end where the tumbling begins."""
    spans = [span for span in _join(power > RUNNING, _PAUSE_S) if span[1] - span[0] >= 60 * RUN_MINUTES]
    dryings = [_dryings(power, span) for span in spans]
    tails = [(found[-1][1] + 1, last) for found, (_, last) in zip(dryings, spans, strict=True) if found]
    if not any(_is_tumbling(power, tail) for tail in tails):
        return spans
    return [run for span, found in zip(spans, dryings, strict=True) for run in _without_tumbling(power, span, found)]


def tumbles_after(power: Power, ended_s: int, next_s: int) -> list[Span]:
    """Return each turn of the drum between a run's end and the next run; none unless they are a dryer's tumbling."""
    between = np.concatenate([[True], power[ended_s + 1 : next_s] > RUNNING])
    tail = ended_s + 1, ended_s + _join(between, _PAUSE_S)[0][1]
    return _bursts(power, tail) if _is_tumbling(power, tail) else []


def ends_with_drying(power: Power, run: Span) -> bool:
    """Tell a dryer's run from a wash in the same machine."""
    return any(last >= run[1] - 60 for _, last in _dryings(power, run))


def may_hide_tumbling(power: Power, run: Span) -> bool:
    """Tell whether a run ends like a dryer that tumbles, but is reported too rarely to be sure of that."""
    dryings = _dryings(power, run)
    changes_s = np.flatnonzero(np.diff(power[run[0] : run[1] + 1]))
    if not dryings or len(changes_s) < 2 or np.percentile(np.diff(changes_s), 10) < _RARE_REPORTS_S:
        return False
    tail = power[dryings[-1][1] + 1 : run[1] + 1]
    return bool(len(tail) >= _TUMBLING_S and _PUMP_MAX < tail.max() <= _MOTOR_MAX)


def _join(is_on: NDArray[np.bool_], pause_s: int, first_s: int = 0) -> list[Span]:
    """Return the stretches that are on, without a longer pause than `pause_s`. The values begin at `first_s`."""
    seconds = first_s + np.flatnonzero(is_on)
    parts = np.split(seconds, np.flatnonzero(np.diff(seconds) > pause_s) + 1)
    return [(int(part[0]), int(part[-1])) for part in parts if len(part)]


def _means(values: Power | NDArray[np.bool_], seconds: int) -> NDArray[np.float64]:
    """Return the mean of each window of so many seconds."""
    sums = np.concatenate([[0], np.cumsum(values, dtype=np.int64)])
    return np.asarray((sums[seconds:] - sums[:-seconds]) / seconds)


def _bursts(power: Power, span: Span) -> list[Span]:
    return _join(power[span[0] : span[1] + 1] > RUNNING, 5, span[0])


def _steady(power: Power, span: Span) -> list[Span]:
    """Return the stretches of steady work."""
    is_on = power[span[0] : span[1] + 1] > RUNNING
    if len(is_on) < _STEADY_S:
        return []
    is_steady = _means(is_on, _STEADY_S) >= _STEADY_SHARE
    is_covered = _means(np.pad(is_steady, _STEADY_S - 1), _STEADY_S) > 0
    return _join(is_on & is_covered, _STEADY_S // 2, span[0])


def _dryings(power: Power, span: Span) -> list[Span]:
    """Return the stretches that are long and hot enough to be drying."""
    found = []
    for first, last in _steady(power, span):
        # A steady stretch includes the first tumbles, so it is cut after the last minute without a real pause.
        busy = np.flatnonzero(_means(power[first : last + 1] > RUNNING, 60) >= _BUSY_SHARE)
        readings = power[first : first + busy.max(initial=0) + 60]
        if len(readings) >= _DRYING_S and np.percentile(readings[-2 * _DRYING_S :], 60) >= _HEAT_MIN:
            found.append((first, first + len(readings) - 1))
    return found


def _is_motor(power: Power, span: Span) -> bool:
    """Tell whether a stretch has nothing but turns of a motor.

    A meter that reports rarely makes some turns look steady. Unlike a spin, they draw no more than the others.
    """
    readings = power[span[0] : span[1] + 1]
    is_steady = np.zeros(len(readings), np.bool_)
    for first, last in _steady(power, span):
        is_steady[first - span[0] : last - span[0] + 1] = True
    turns, steady = (readings[(readings > RUNNING) & part] for part in (~is_steady, is_steady))
    if len(turns) <= len(steady):
        return False
    level = np.percentile(turns, 75)  # This leaves out the peaks at the starts.
    return bool(level <= _MOTOR_MAX and (not len(steady) or np.median(steady) <= _ALIKE * level))


def _has_tumbles(power: Power, span: Span) -> bool:
    bursts = _bursts(power, span)
    if len(bursts) != _TUMBLES_MIN - 1:
        return len(bursts) >= _TUMBLES_MIN
    intervals_s = np.diff([first for first, _ in bursts])
    is_drum = all(np.median(power[first : last + 1]) > _PUMP_MAX for first, last in bursts)
    return is_drum and bool(intervals_s.max() <= _ALIKE * intervals_s.min())


def _is_tumbling(power: Power, span: Span) -> bool:
    if span[1] - span[0] < _TUMBLING_S or not _has_tumbles(power, span):
        return False
    readings = power[span[0] : span[1] + 1]
    is_quiet = np.mean(readings > RUNNING) <= _TUMBLING_SHARE and _means(readings, 120).max() <= _TUMBLING_MAX
    return bool(is_quiet) and _is_motor(power, span)


def _without_tumbling(power: Power, span: Span, dryings: list[Span]) -> list[Span]:
    """Cut off a span's tumbling, however short, and divide the span where the next load interrupts it."""
    first, last = span
    runs = []
    for (_, ended), (next_began, _) in zip(dryings, dryings[1:], strict=False):
        if _is_tumbling(power, (ended + 1, next_began - 1)):
            runs.append((first, ended))
            first = next_began
    if dryings and _is_motor(power, (dryings[-1][1] + 1, last)):
        last = dryings[-1][1]
    return [*runs, (first, last)]
