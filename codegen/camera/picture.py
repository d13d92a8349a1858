"""Find how a model takes a picture, and work out the input element for each byte of a pixel."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.ir import Array, DType, Graph, ModelError, Tensor, shape_text
from gossamer.codegen.passes.refusals import check_one_scale

ELEMENTS: Final = (DType.INT8, DType.UINT8, DType.INT16, DType.FLOAT32)
_SIDES: Final = range(4, 16_385)  # up to GS_PICTURE_SIDE_MAX
_IMAGENET: Final = "0.485,0.456,0.406/0.229,0.224,0.225"
_FRACTION_MOST: Final = 2  # a greater mean or deviation is meant for bytes
_NUMBER: Final = r"-?\d{1,6}(?:\.\d{1,12})?"
_NUMBERS: Final = rf"{_NUMBER}(?:,{_NUMBER},{_NUMBER})?"
_FORMS: Final = "write the values of black and white, such as 0..1, -1..1 or 0..255, or imagenet, or MEAN/STD"


@dataclass(frozen=True, eq=False)
class Picture:
    """Describe the input of an image model."""

    tensor: Tensor
    height: int
    width: int
    is_planar: bool  # channels first
    is_bgr: bool
    reals: NDArray[np.float64]  # [channels, 256]: what each byte means to the model

    @property
    def table(self) -> Array:
        """Return the input elements [channels, 256]."""
        if self.tensor.dtype is DType.FLOAT32:
            return self.reals.astype(np.float32)
        limits = np.iinfo(self.tensor.dtype.numpy)
        return np.asarray(np.clip(self._steps, limits.min, limits.max), self.tensor.dtype.numpy)

    @property
    def _steps(self) -> NDArray[np.float64]:
        scale, zero_point = scale_of(self.tensor)
        return np.asarray(np.rint(self.reals / scale) + zero_point)

    def is_like(self, other: Picture) -> bool:
        """Tell whether two normalizations differ by at most two levels of a pixel, as 127.5 and 128 do."""
        level = np.ptp(other.reals) / 255
        return self.is_bgr == other.is_bgr and bool(np.abs(self.reals - other.reals).max() <= 2 * level)

    def mismatch(self) -> str | None:
        """Say so if the input's quantization was made for clearly other values than these."""
        if self.tensor.dtype is DType.FLOAT32:
            return None
        limits, table = np.iinfo(self.tensor.dtype.numpy), self.table.astype(np.int64)
        span = int(limits.max) - int(limits.min)
        is_clipped = (np.abs(self._steps - table) > 1).mean() > 0.2
        if not is_clipped and np.ptp(table) > span * (0.2 if self.tensor.dtype is DType.INT16 else 0.6):
            return None
        scale, zero_point = scale_of(self.tensor)
        least, greatest = ((end - zero_point) * scale for end in (int(limits.min), int(limits.max)))
        return (
            f"--camera gives values of {self.reals.min():.3g}..{self.reals.max():.3g}, but the input is quantized for "
            f"{least:.3g}..{greatest:.3g}; use the range that the model was trained with, also for --quantize"
        )


def scale_of(tensor: Tensor) -> tuple[float, int]:
    """Return a tensor's scale and zero point; 1 and 0 if it has none."""
    quantization = tensor.quantization
    return (1.0, 0) if quantization is None else (float(quantization.scale), quantization.zero_point)


def picture_of(graph: Graph, values: str, file: str) -> Picture:
    """Describe a graph's input, whose pixels have the `values` of --camera. Raises ModelError."""
    tensor = graph.inputs[0]
    batch, first, second, third = tensor.shape if len(tensor.shape) == 4 else (0, 0, 0, 0)
    is_planar = third not in (1, 3)
    channels, height, width = (first, second, third) if is_planar else (third, first, second)
    is_picture = batch == 1 and channels in (1, 3) and height in _SIDES and width in _SIDES
    if not is_picture or len(graph.inputs) > 1 or tensor.dtype not in ELEMENTS:
        found = " and ".join(f"{one.dtype.value} {shape_text(one.shape)}" for one in graph.inputs)
        fix = "--camera needs one picture of 1 x height x width x 1 or 3 channels, or with the channels first"
        raise ModelError(f"the model takes {found}", file, fix)
    check_one_scale(graph, "--camera", file)
    is_bgr = values.startswith("bgr:")
    reals = _reals(values.removeprefix("bgr:"))[:: -1 if is_bgr else 1]
    if len(reals) > channels:
        raise ModelError(f"{values} is for three channels, and the model takes one", "--camera", _FORMS)
    return Picture(tensor, height, width, is_planar, is_bgr, np.broadcast_to(reals, (channels, 256)))


def stated_values(graph: Graph) -> str | None:
    """Return the value of --camera that the model's metadata asks for, or None if it describes no picture."""
    stated = graph.description(graph.inputs[0]).normalization
    if stated is None:
        return None

    def number(value: float) -> str:
        return np.format_float_positional(value, precision=6, trim="-")

    if len(set(stated.mean)) == len(set(stated.deviation)) == 1:
        values = "..".join(number((pixel - stated.mean[0]) / stated.deviation[0]) for pixel in (0, 255))
    else:
        values = "/".join(",".join(number(one / 255) for one in part) for part in (stated.mean, stated.deviation))
    values = f"bgr:{values}" if stated.is_bgr else values
    try:
        picture_of(graph, values, graph.name)
    except ModelError:
        return None
    return values


def _reals(values: str) -> NDArray[np.float64]:
    """Return the value of each byte, for one channel or for three."""
    levels = np.arange(256.0).reshape(1, -1) / 255
    if ends := re.fullmatch(rf"({_NUMBER})\.\.({_NUMBER})", values):
        black, white = map(float, ends.groups())
        if black != white:
            reals: NDArray[np.float64] = black + levels * (white - black)
            return reals
    elif parts := re.fullmatch(rf"({_NUMBERS})/({_NUMBERS})", _IMAGENET if values == "imagenet" else values):
        mean, deviation = (np.array(part.split(","), np.float64).reshape(-1, 1) for part in parts.groups())
        if max(mean.max(), deviation.max()) > _FRACTION_MOST:
            scaled = "/".join(",".join(f"{one / 255:.8f}" for one in part.flat) for part in (mean, deviation))
            raise ModelError("MEAN/STD apply to pixels of 0..1", "--camera", f"divide both by 255: {scaled}")
        if (deviation > 0).all():
            return np.asarray((levels - mean) / deviation)
    raise ModelError(f"{values!r} is not a range of pixel values", "--camera", _FORMS)
