"""The front end `model` (SPEC.md 15.2)."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.constants import PICTURE_COPIES, SIGNATURE_BYTES, SIGNATURE_SIDE_MIN, PictureOption
from gossamer.spec.fronts import F32, I8, Backbone, FrontEnd, light, remove_mean, row_sums, to_int8
from gossamer.spec.fronts.region import is_region, region_units
from gossamer.spec.fronts.signature import signatures
from gossamer.spec.fronts.words import Words

_SIDE_MIN: Final = 8  # of a picture; [1, 128, 6, 1] is a window of six channels
_PICTURE_BYTES_MAX: Final = 1 << 18


@dataclass(frozen=True)
class Model(FrontEnd):
    """Use the outputs of an int8 model that reads a picture or a window of readings.

    A pixel p becomes the input p - 128. A reading is divided by `counts_per_unit` and quantized as the model states.
    """

    file: Backbone | None = None
    """The backbone: an int8 `.tflite` file, relative to the fleet file."""
    counts_per_unit: float = 1.0
    """Sensor counts per unit of the model's input."""
    low_light: bool = False
    """Level the brightness of pictures, teach two darker copies of each, and answer "unknown" when it is too dark.
    Only for pictures."""
    check_view: bool = False
    """Answer "unknown" for a picture that resembles no lesson, because its light is new or the view is blocked.
    Only for pictures of 24 x 24 or more. It is off by default for a network, unless that has `means` and no `layers`,
    `weights` or `ask`, and for anomalies."""
    region: tuple[float, ...] = ()
    """The part of the camera's frame to look at: its left, top, width and height, in percent."""

    @classmethod
    def defaults(cls, given: Mapping[str, object], is_event: bool) -> dict[str, object]:
        if not isinstance(backbone := given.get("file"), Backbone):
            return {}
        if _picture_of(backbone) and given.get("window", 1) == 1:
            return {"channels": math.prod(backbone.shape), "rate_hz": 1, "window": 1, "step": 1}
        sizes = _sizes(backbone)
        return {"window": sizes[0], "channels": sizes[1]} if len(sizes) == 2 else {}

    @classmethod
    def limits(cls, backbone: Backbone | None) -> Mapping[str, int]:
        is_picture = backbone is not None and _picture_of(backbone)
        return {**super().limits(backbone), **({"channels": _PICTURE_BYTES_MAX} if is_picture else {})}

    @classmethod
    def refuses(cls, backbone: Backbone) -> str | None:
        sizes, limits = _sizes(backbone), super().limits(backbone)
        if backbone.shape == Words.INPUT or backbone.speech:
            return 'that is a speech embedding: write kind = "words"'
        if _picture_of(backbone):
            fits = math.prod(sizes) <= _PICTURE_BYTES_MAX
            return None if fits else f"a board has no room for a picture of more than {_PICTURE_BYTES_MAX:,} bytes"
        if len(sizes) < 2 or (len(sizes) == 2 and sizes[0] <= limits["window"] and sizes[1] <= limits["channels"]):
            return None
        readings = f"[1, window, channels] up to {limits['window']} and {limits['channels']}"
        return f"`model` needs a picture [1, height, width, 1 or 3], or readings {readings}"

    @property
    def backbone(self) -> Backbone:
        """Return `file`, which a fleet file must name."""
        assert self.file is not None
        return self.file

    @property
    def features(self) -> int:
        return self.backbone.outputs + (SIGNATURE_BYTES if self.check_view else 0)

    @property
    def picture(self) -> tuple[int, int, int] | None:
        return _picture_of(self.backbone) if self.window == 1 else None

    def problems(self) -> Iterator[tuple[str, str]]:
        sizes, numbers = _sizes(self.backbone), math.prod(self.backbone.shape)
        because = f"as {self.backbone.name} has the input {list(self.backbone.shape)}"
        if self.picture:
            wanted = {"channels": numbers, "step": 1, "counts_per_unit": 1}
        elif len(sizes) == 2:
            wanted = {"window": sizes[0], "channels": sizes[1]}
        elif len(sizes) == 3:
            wanted = {"window": 1}
        else:
            wanted = {"channels": 1} if numbers % self.channels else {"window": numbers // self.channels}
        yield from ((name, f"{value}, {because}") for name, value in wanted.items() if getattr(self, name) != value)
        if not self.picture and self.channels > super().limits(None)["channels"]:
            yield "channels", f"1 .. {super().limits(None)['channels']}"
        for name in "low_light", "check_view", "region":
            if getattr(self, name) and not self.picture:
                yield name, f"only for pictures, {because}"
        if self.check_view and self.picture and min(self.picture[:2]) < SIGNATURE_SIDE_MIN:
            yield "check_view", f"only for pictures with sides of at least {SIGNATURE_SIDE_MIN}, {because}"
        if self.region and not is_region(self.region):
            inside = "left + width and top + height up to 100, and sides of at least 1"
            yield "region", f"[left, top, width, height] inside the picture, in percent: {inside}"
        if not 1e-6 <= self.counts_per_unit <= 1e6:
            yield "counts_per_unit", "0.000001 .. 1000000"

    def tables(self) -> list[F32]:
        """Return the factor and offset that turn a reading into an input, or a picture's shape and options."""
        if self.picture and (self.check_view or self.region):
            options = PictureOption.LOW_LIGHT * self.low_light | PictureOption.CHECK_VIEW * self.check_view
            return [np.array([*self.picture, options, *region_units(self.region or (0, 0, 0, 0))], np.float32)]
        if self.low_light:
            return [np.array(self.picture, np.float32)]
        factor = 1 / (self.counts_per_unit * self.backbone.scale)
        return [] if self.picture else [np.array([factor, self.backbone.zero_point], np.float32)]

    def inputs(self, readings: NDArray[np.int16]) -> I8:
        """Return the backbone's inputs [n, numbers] of readings [n, window, channels]."""
        if self.low_light:
            readings = light.level(self._pictures(readings)).astype(np.int16)
        factor, offset = np.array([1, -128], np.float32) if self.picture else self.tables()[0]
        return to_int8(readings.reshape(len(readings), -1).astype(np.float32) * factor + offset)

    def is_dark(self, readings: NDArray[np.int16]) -> NDArray[np.bool_]:
        """Tell which readings [n, window, channels] are pictures that are too dark to be a window."""
        return light.is_dark(self._pictures(readings)) if self.low_light else np.zeros(len(readings), np.bool_)

    def copies(self, readings: NDArray[np.int16]) -> list[NDArray[np.int16]]:
        """Return the darker copies of pictures, as readings of the same shape."""
        darker = (
            light.darken(self._pictures(readings), copy) for copy in range(PICTURE_COPIES if self.low_light else 0)
        )
        return [pictures.reshape(readings.shape).astype(np.int16) for pictures in darker]

    def lesson(self, readings: NDArray[np.int16]) -> list[F32]:
        """Return the features [n, features] of pictures, and then those of their copies, which keep the signature."""
        rows = [self.read(pictures)[0] for pictures in (readings, *self.copies(readings))]
        for features in rows[1:]:
            features[:, self.backbone.outputs :] = rows[0][:, self.backbone.outputs :]
        return rows

    def _pictures(self, readings: NDArray[np.int16]) -> NDArray[np.int16]:
        return readings.reshape(len(readings), *self.backbone.shape[1:])

    def read(self, readings: NDArray[np.int16]) -> tuple[F32, F32]:
        features = self.backbone(self.inputs(readings)[:, None])[:, 0].astype(np.float32)
        if self.check_view:
            features = np.hstack([features, signatures(self._pictures(readings))], dtype=np.float32)
        if self.picture:
            return features, np.zeros(len(readings), np.float32)
        energies = [remove_mean(readings[:, :, channel].astype(np.float32))[1] for channel in range(self.channels)]
        return features, row_sums(np.stack(energies, axis=1))


def _sizes(backbone: Backbone) -> list[int]:
    return [size for size in backbone.shape if size > 1]


def _picture_of(backbone: Backbone) -> tuple[int, int, int] | None:
    match backbone.shape:
        case (1, height, width, 1 | 3 as colours) if min(height, width) >= _SIDE_MIN:
            return height, width, colours
    return None
