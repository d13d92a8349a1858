"""Convert readings to the 16-bit counts that a board's driver returns."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.fleet.traces.cells import Page
from gossamer.fleet.traces.columns import Column
from gossamer.models.files import Findings

_LOW, _HIGH = -32768, 32767
_WRAPPED: Final = 45_000  # from here on, a 16-bit reading is likely a negative one that was printed unsigned
_OPTION: Final = "fleet.traces.counts_per_unit"
_PER_G: Final = {"g": 1.0, "m/s2": 9.80665}
_CLIPPED_MAX: Final = 0.05  # of all readings; more is no saturation but a wrong factor
_LEVELS_MIN: Final = 16  # counts from the least reading to the greatest, below which rounding has spoiled them


class Counts:
    """Scale and round the channels of one file block by block."""

    def __init__(self, channels: Sequence[Column], factors: Sequence[float], may_round: bool) -> None:
        """Without `factors` the readings are counts, and fractions are an error unless `may_round`."""
        self._channels, self._factors, self._may_round = channels, np.array(factors), may_round
        self._rows = self._clipped = 0
        self._is_rounded, self._fix = False, ""
        self._least, self._greatest = np.full(len(channels), np.inf), np.full(len(channels), -np.inf)

    def read(self, page: Page) -> tuple[NDArray[np.int16], NDArray[np.bool_]]:
        """Return the counts [n, channels], 0 where a cell is empty, and which rows have all. Raises RunError."""
        values = np.stack([page.numbers(column) for column in self._channels])  # [channels, n]
        is_given = ~np.isnan(values)
        is_read = np.asarray(is_given.all(axis=0))
        values = np.where(is_given, values, 0)
        scaled = values * self._factors[:, None] if len(self._factors) else values
        counts = np.rint(scaled)
        outside = (counts < _LOW) | (counts > _HIGH)
        refused = np.isinf(values) if len(self._factors) else outside
        if refused.any():
            row, name, value = self._first(refused, values)
            fix = f"allowed {_LOW} .. {_HIGH}, or scale it by {_OPTION}"
            if _WRAPPED <= value < 1 << 16:
                fix = f"if the logger printed {value - (1 << 16):g} without its sign, subtract 65536; otherwise {fix}"
            raise page.wrong(row, f"{name} is {value}", fix)
        if (fractions := counts != scaled).any():
            self._is_rounded = True
            if not len(self._factors) and not self._fix:
                self._fix = f"set {_OPTION} to what its sensor returns per unit: {self._suggest(values[:, is_read])}"
                if not self._may_round:
                    row, name, value = self._first(fractions, values)
                    raise page.wrong(row, f"{name} is {value:g}, but a board reads whole counts", self._fix)
        self._rows += int(is_read.sum())
        self._clipped += int((outside.any(axis=0) & is_read).sum())
        self._least = np.minimum(self._least, counts.min(axis=1, where=is_read, initial=np.inf))
        self._greatest = np.maximum(self._greatest, counts.max(axis=1, where=is_read, initial=-np.inf))
        return counts.clip(_LOW, _HIGH).astype(np.int16).T, is_read

    def finish(self, findings: Findings) -> None:
        """Note what the conversion has lost. Raises RunError where the factor cannot be right."""
        if self._clipped:
            peaks = np.maximum(-self._least, self._greatest)
            at = int(peaks.argmax())
            factor = self._factors[at % len(self._factors)]
            if self._clipped > _CLIPPED_MAX * self._rows:
                what = f"{self._clipped / self._rows:.0%} of its readings exceed 16 bits with {_OPTION} = {factor:g}"
                fix = f"{self._channels[at]} reaches {peaks[at] / factor:.6g}, so allowed"
                raise RunError(what, findings.where, f"{fix} {_HIGH * factor / peaks[at]:.4g} at most")
            findings.note(f"some readings exceed 16 bits: clipped, as they would be by a sensor with this {_OPTION}")
        is_spoiled = self._rows >= _LEVELS_MIN and (self._greatest - self._least).max() < _LEVELS_MIN
        if self._is_rounded and not len(self._factors):
            loss = ", and little of the signal is left" if is_spoiled else ""
            findings.note(f"has fractions, which were rounded to whole counts{loss}; {self._fix}")
        elif self._is_rounded and is_spoiled:
            findings.note(f"its readings vary by under {_LEVELS_MIN} counts after rounding; is {_OPTION} too small?")

    def _first(self, found: NDArray[np.bool_], values: NDArray[np.float64]) -> tuple[int, str, float]:
        row = int(found.any(axis=0).argmax())
        channel = int(found[:, row].argmax())
        return row, str(self._channels[channel]), float(values[channel, row])

    def _suggest(self, values: NDArray[np.float64]) -> str:
        """Suggest a factor for readings [channels, n]: an accelerometer's if they look like one, else one that fits."""
        peak = float(np.abs(values).max(initial=1e-9))
        size = float(np.median(np.linalg.norm(values, axis=0))) if values.size else 0.0
        stated = {column.unit for column in self._channels} - {""}
        for unit, per_g in _PER_G.items():
            is_like = stated == {unit} if stated else len(values) == 3 and 0.8 < size / per_g < 1.25
            if is_like and (range_g := next((g for g in (2, 4, 8, 16) if peak < g * per_g), None)):
                return f"{32768 / range_g / per_g:.5g} for readings in {unit} and 16 bits over +-{range_g} g"
        fitting = 2.0 ** math.floor(math.log2(_HIGH / peak))
        each = ", or a list with one factor per channel" if len(values) > 1 else ""
        return f"{fitting:g} would fit these readings into 16 bits, 1 if they are counts already{each}"
