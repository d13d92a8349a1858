"""Write the boards' traces: first the taught examples, then a pause, and the judged ones in the second half."""

from __future__ import annotations

import csv
import wave
from collections.abc import Sequence
from itertools import zip_longest
from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.fleet.traces.audio import deviation, in_frames
from gossamer.fleet.traces.formats import IMPORTED
from gossamer.fleet.traces.importing.dealing import Lessons
from gossamer.fleet.traces.importing.target import Example, Sense, Target
from gossamer.fleet.traces.lessons import SAID_MS, SETTLE_MS
from gossamer.fleet.traces.pictures import COLUMNS, INDEX, write_picture
from gossamer.fleet.traces.sounds import TOLD, TRUTH
from gossamer.fleet.traces.tracks import Span, format_track
from gossamer.util.text import as_cell

_SPARE_S: Final = 0.25  # on each side of a sound, beyond half a window
_FILLER_BELOW: Final = 56  # the noise around a clip is at least 35 dB below it
_WAV_BYTES_MAX: Final = 2**31
_GAP_PERIODS: Final = 4
_PAUSE_MAX_S: Final = 30  # After a minute without readings, a board reports a silent sensor.


class _Writer:
    """Write one board's trace. Times are in ticks: samples for sound, and otherwise milliseconds."""

    ticks_per_s = 1000

    def __init__(self, target: Target) -> None:
        self.target = target

    def length(self, example: Example, is_taught: bool) -> int:
        """Return the ticks from the start of an example to the start of the next."""
        raise NotImplementedError

    def write(self, path: Path, placed: Sequence[tuple[int, Example, bool]]) -> None:
        """Write examples with their starts, and whether they are taught. `path` has no extension yet."""
        raise NotImplementedError


class _Sound(_Writer):
    def __init__(self, target: Target) -> None:
        super().__init__(target)
        self.ticks_per_s = target.rate_hz

    def _padding(self, example: Example) -> tuple[int, int]:
        """Return the samples to add before and after an example, so that no window has parts of two."""
        margin = 0 if self.target.learn_s else self.target.window // 2 + round(_SPARE_S * self.target.rate_hz)
        return max(0, margin - example.first), max(0, margin - (len(example.values) - example.end))

    def length(self, example: Example, is_taught: bool) -> int:
        return len(example.values) + sum(self._padding(example))

    def write(self, path: Path, placed: Sequence[tuple[int, Example, bool]]) -> None:
        rate_hz, channels, draw = self.target.rate_hz, self.target.channels, np.random.default_rng(0)
        true, told = list[Span](), list[Span]()
        if 2 * channels * (placed[-1][0] + len(placed[-1][1].values)) > _WAV_BYTES_MAX:
            raise RunError("would have over 2 GiB of audio", f"{path.name}.wav", "import fewer recordings")
        with wave.open(f"{path}.wav", "wb") as file:
            file.setparams((channels, 2, rate_hz, 0, "NONE", ""))
            for start, example, is_taught in placed:
                while pause := min(start - file.tell(), 1 << 20):
                    file.writeframesraw(bytes(2 * channels * pause))
                before, after = self._padding(example)
                filler = quiet_noise(example.values, before + after, rate_hz, draw)
                for batch in (filler[:before], *in_frames(example.values, 1), filler[before:]):
                    file.writeframesraw(batch.tobytes())
                if example.name:
                    begin_s, end_s = ((start + before + at) / rate_hz for at in (example.first, example.end))
                    true.append(Span(begin_s, end_s, example.name))
                    told += true[-1:] * (is_taught and not self.target.learn_s)
        Path(f"{path}{TRUTH}").write_text(format_track(true), "utf-8", newline="\n")
        Path(f"{path}{TOLD}").write_text(format_track(told), "utf-8", newline="\n")


def quiet_noise(samples: NDArray[np.int16], count: int, rate_hz: int, draw: np.random.Generator) -> NDArray[np.int16]:
    """Return noise to put around a clip: far below it, no louder than its quietest part, and with its offset."""
    frame = min(len(samples), max(2, rate_hz // 50))
    quietest = min(frames.std(axis=1).min() for frames in in_frames(samples, frame))
    level = max(1.0, min(float(quietest), deviation(samples) / _FILLER_BELOW))
    noise = np.rint(draw.normal(samples.mean(axis=0), level, (count, samples.shape[1])))
    return np.asarray(noise.clip(-32768, 32767), np.int16)


class _Pictures(_Writer):
    def length(self, example: Example, is_taught: bool) -> int:
        return max(20, -(-1000 // self.target.rate_hz))

    def write(self, path: Path, placed: Sequence[tuple[int, Example, bool]]) -> None:
        path.mkdir()
        with (path / INDEX).open("w", encoding="utf-8", newline="") as file:
            index = csv.writer(file, lineterminator="\n")
            index.writerow(COLUMNS)
            for number, (ms, example, is_taught) in enumerate(placed):
                write_picture(path / f"{number:04}.png", example.values[0].astype(np.uint8))
                label = example.name if is_taught and not self.target.learn_s else ""
                index.writerow((ms, f"{number:04}.png", as_cell(label or ""), as_cell(example.name or "")))


class _Readings(_Writer):
    def _played(self, example: Example, is_taught: bool) -> tuple[NDArray[np.int16], range]:
        """Return the readings to play, and which are of the class. Before and after an event the sensor rests."""
        window, step = self.target.window, self.target.step
        if self.target.is_state or example.name is None:
            return example.values[example.first : example.end], range(example.end - example.first)
        margin = window // 2 + step
        before, after = max(0, margin - example.first), max(0, margin - len(example.values) + example.end)
        values = np.pad(example.values, ((before, after), (0, 0)), "edge")
        first, end = before + example.first, before + example.end
        if not is_taught:
            return values, range(first, end)
        # A table's label cannot name a span, so only the window that a board would choose is played.
        starts = range(first - window // 2, end - window // 2, max(1, step // 4))
        weights = np.hanning(window + 2)[1:-1]

        def energy(at: int) -> float:
            own = values[at : at + window]
            centred = own - own.mean(0)
            squares = np.square(centred).sum(1)
            return float(weights @ squares)

        at = max(starts, key=energy)
        return values[at : at + window], range(first - at, end - at)

    def length(self, example: Example, is_taught: bool) -> int:
        rate_hz = self.target.rate_hz
        ms = 1000 * (len(self._played(example, is_taught)[0]) + _GAP_PERIODS) / rate_hz
        if is_taught and not self.target.learn_s:  # the next label must not reach back to this example
            ms += max(0, SAID_MS - 1000 * self.target.window // rate_hz)
        tick_ms = 1000 // np.gcd(1000, rate_hz)  # boards take a reading at its multiples
        return int(-(-ms // tick_ms) * tick_ms)

    def write(self, path: Path, placed: Sequence[tuple[int, Example, bool]]) -> None:
        rate_hz, channels = self.target.rate_hz, self.target.channels
        blank = [""] * channels
        with Path(f"{path}.csv").open("w", encoding="utf-8", newline="") as file:
            file.write(IMPORTED)
            table = csv.writer(file, lineterminator="\n")
            table.writerow(
                ("ms", *("xyz" if channels == 3 else (f"c{at}" for at in range(channels))), "label", "truth")
            )
            if placed[0][0]:
                table.writerow((0, *blank, "", ""))  # a trace begins at its first row
            for (start, example, is_taught), following in zip_longest(placed, placed[1:]):
                values, own = self._played(example, is_taught)
                times_ms = (start + 1000 * np.arange(len(values), dtype=np.int64) // rate_hz).tolist()
                name = as_cell(example.name or "")
                truths = [name if at in own else "" for at in range(len(values))]
                table.writerows(zip(times_ms, *values.T.tolist(), [""] * len(values), truths, strict=True))
                label = name if is_taught and not self.target.learn_s else ""
                # One answer may be about several short recordings of a state, so its truth goes on through their gaps.
                is_short = len(values) < self.target.window + (self.target.mean_of - 1) * self.target.step
                goes_on = is_short and following and (following[1].name, following[2]) == (example.name, is_taught)
                table.writerow((start + 1000 * len(values) // rate_hz, *blank, label, name if goes_on else ""))


_WRITERS: Final = {Sense.SOUND: _Sound, Sense.PICTURES: _Pictures, Sense.READINGS: _Readings}


def write_traces(folder: Path, boards: Sequence[Lessons], target: Target) -> float:
    """Write a trace per board into an empty folder; return the length of the longest in seconds. Raises RunError."""
    writer = _WRITERS[target.sense](target)
    second = writer.ticks_per_s
    taught = [[writer.length(one, True) for one in board.taught] for board in boards]
    judged = [[writer.length(one, False) for one in board.judged] for board in boards]
    taught_until, longest = max(map(sum, taught)) + SETTLE_MS * second // 1000, max(map(sum, judged))
    # `fleet try` judges the second half. Its start lies between the two parts, whichever of them is longer.
    judged_from = (max(longest, 2 * taught_until - longest) // second + SETTLE_MS // 1000) * second
    if target.learn_s:  # These boards are judged from the end of their learning time on.
        judged_from = min(judged_from, (taught_until // second + _PAUSE_MAX_S) * second)
    for board, first_part, second_part in zip(boards, taught, judged, strict=True):
        starts = [*np.cumsum([0, *first_part])[:-1].tolist(), *np.cumsum([judged_from, *second_part])[:-1].tolist()]
        examples = [*board.taught, *board.judged]
        writer.write(folder / board.name, [(starts[at], one, at < len(first_part)) for at, one in enumerate(examples)])
    return (judged_from + longest) / second
