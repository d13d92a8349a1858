"""The front end `words` (SPEC.md 15.2)."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import ClassVar, Final

import numpy as np

from gossamer.spec.fronts import F32, Backbone, row_sums, to_int8
from gossamer.spec.fronts.mel import Mel
from gossamer.spec.fronts.sound import Sound
from gossamer.spec.fronts.tables import BANDS, HOP, POOLED_MAX, log_mel_quantization, mel_scaling, words_options

LEVELS: Final = (0.0, 13.0)  # that a speech model reads in a band, from silence to a full-scale tone
_FRAMES: Final = 8  # that the backbone takes at a time
_STEPS: Final = 16  # of a window, which the model and the mean of its outputs cover together


@dataclass(frozen=True)
class Words(Sound):
    """Use the outputs of a streaming speech model, which reads log10(power) + 2 of each mel band."""

    file: Backbone | None = None
    """The speech model: the built-in `english_3` (the default), `english_2` or `english_1`, or a `.tflite` file."""
    mel: bool = False
    """Append the features of the front end `mel`."""

    INPUT: ClassVar = (1, _FRAMES, BANDS, 1)

    @classmethod
    def refuses(cls, backbone: Backbone) -> str | None:
        if [size for size in backbone.shape if size > 1] == [_FRAMES, BANDS]:
            return None
        return f"`words` needs a streaming model of {list(cls.INPUT)}; without `file` it uses the built-in one"

    @property
    def backbone(self) -> Backbone:
        """Return `file`, which loading a fleet file fills in."""
        assert self.file is not None
        return self.file

    @property
    def features(self) -> int:
        return self.backbone.outputs + (self._statistics.features if self.mel else 0)

    def problems(self) -> Iterator[tuple[str, str]]:
        if self.step != _FRAMES * HOP:
            yield "step", str(_FRAMES * HOP)
        elif self.window != _STEPS * self.step:
            yield "window", str(_STEPS * self.step)
        else:
            yield from super().problems()

    def tables(self) -> list[F32]:
        options = words_options(self.mel, self._pooled)
        return [*super().tables(), np.array([*self._quantization(), *options], np.float32)]

    def scaling(self) -> F32 | None:
        if self.backbone.speech is None:
            return None
        own = [(self.backbone.output_zero_point, 1.0)] * self.backbone.outputs
        return np.array([*own, *(mel_scaling() if self.mel else ())], np.float32).T

    def features_of(self, levels: F32) -> F32:
        factor, offset = self._quantization()
        outputs = self.backbone(to_int8(levels * factor + offset).reshape(*levels.shape[:2], -1))
        pooled = self.pool(outputs.astype(np.float32))
        return np.concatenate([pooled, self._statistics.features_of(levels)], axis=2) if self.mel else pooled

    def pool(self, outputs: F32) -> F32:
        """Return the features [n, windows, features] of the backbone's outputs [n, steps, features]."""
        return row_sums(self.by_window(outputs)[..., -self._pooled :]) / np.float32(self._pooled)

    @property
    def _pooled(self) -> int:
        return self.backbone.speech.pooled if self.backbone.speech else POOLED_MAX

    @property
    def _statistics(self) -> Mel:
        return Mel(self.channels, self.window, step=self.step, rate_hz=self.rate_hz)

    def _quantization(self) -> F32:
        return np.array(log_mel_quantization(self.backbone.scale, self.backbone.zero_point), np.float32)
