"""Decode pictures as viewers show them, and turn the images of Hugging Face's data sets into one array of bytes."""

from __future__ import annotations

import io
import warnings
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.models.files.bytes import BYTES_MAX
from gossamer.util.memory import check_memory

if TYPE_CHECKING:
    from PIL.Image import Image

PIXELS_MAX: Final = 178_956_970  # Pillow opens no larger picture.
_DECODED_BYTES: Final = 11  # A pixel takes 4 bytes in Pillow, as many in its converted copy, and 3 in the array.
_FORMATS: Final = ("JPEG", "PNG", "BMP", "GIF", "WEBP", "TIFF", "PPM")
_GREY: Final = ("1", "L", "LA")
_DEEP: Final = ("I", "F")  # how Pillow's modes of more than 8 bits begin


class PictureError(Exception):
    """Report a picture that cannot be decoded."""


class _TooLargeError(PictureError):
    """Report a picture with too many pixels."""


@contextmanager
def opened_picture(source: bytes | Path, more_formats: tuple[str, ...] = ()) -> Iterator[Image]:
    """Open a picture. Pillow decodes it when its pixels are first used, so use them within the block.

    Raises PictureError.
    """
    from PIL import Image, UnidentifiedImageError

    try:
        with (
            warnings.catch_warnings(action="ignore"),  # about damaged metadata, and about large pictures
            Image.open(
                io.BytesIO(source) if isinstance(source, bytes) else source, formats=_FORMATS + more_formats
            ) as opened,
        ):
            yield opened
    except UnidentifiedImageError as error:
        raise PictureError("is not a picture, or its header is damaged") from error
    except Image.DecompressionBombError as error:
        raise _TooLargeError(f"has more pixels than the limit of {PIXELS_MAX:,}") from error
    except (OSError, ValueError, SyntaxError, TypeError, EOFError, RuntimeError) as error:
        raise PictureError(f"is a damaged picture: {str(error).strip()}") from error


def as_shown(picture: Image, colours: int, changes: list[str]) -> Image:
    """Return a picture with 1 or 3 colours of 8 bits, on white where it is transparent. Add notes to `changes`."""
    from PIL.Image import alpha_composite, fromarray, new

    if picture.mode.startswith(_DEEP):  # Pillow's own conversion would clip these at 255
        levels = np.nan_to_num(np.asarray(picture, np.float64))
        white = 65535 if picture.mode != "F" else 1 if levels.max() <= 1 else 255
        changes.append("has more than 8 bits per pixel: scaled to 8")
        if levels.max() < white / 16:
            changes.append(f"is almost black, as white is taken to be {white:,}; export it with 8 bits per pixel")
        clear = picture.info.get("transparency")  # a level of all 16 bits
        picture = fromarray(np.rint(levels * 255 / white).clip(0, 255).astype(np.uint8))
        if isinstance(clear, int):
            picture.putalpha(fromarray(np.where(levels == clear, 0, 255).astype(np.uint8)))
    if picture.has_transparency_data and np.asarray((layer := picture.convert("RGBA")).getchannel("A")).min() < 255:
        changes.append("has transparent parts: they become white")
        picture = alpha_composite(new("RGBA", picture.size, "white"), layer)
    with warnings.catch_warnings(action="ignore"):  # about a palette's transparency, which is dealt with
        return picture.convert("RGB" if colours == 3 else "L")


def is_picture(value: Any) -> bool:
    """Tell whether a value is an image of Pillow's, or one that is still encoded: `{"bytes": ..., "path": ...}`."""
    return "bytes" in value if isinstance(value, Mapping) else hasattr(value, "getbands")


def pixels_of(pictures: Iterable[Any], changes: list[str], features_max: int | None = None) -> NDArray[np.uint8]:
    """Return images of one size as [n, height, width, channels]: grey if all are, else RGB. See `as_shown`.

    An encoded image with more pixels than `features_max` is not decoded.
    Raises: ValueError with what is wrong and the fix.
    """
    arrays: list[NDArray[np.uint8]] = []
    for row, picture in enumerate(pictures):
        arrays.append(_pixels(picture, row, changes, features_max))
        (height, width, _), (first_height, first_width, _) = arrays[-1].shape, arrays[0].shape
        if (height, width) != (first_height, first_width):
            what = f"row {row} has {width} x {height} pixels, and row 0 has {first_width} x {first_height}"
            raise ValueError(what, "resize all images to one size")
        if len(arrays) * arrays[-1].size > BYTES_MAX:
            raise ValueError(f"the images have over {BYTES_MAX:,} bytes", "use fewer or smaller images")
    channels = max((array.shape[2] for array in arrays), default=1)
    full = [np.broadcast_to(array, (*array.shape[:2], channels)) for array in arrays]
    return np.stack(full) if full else np.zeros((0, 1, 1, 1), np.uint8)


def _pixels(picture: Any, row: int, changes: list[str], features_max: int | None) -> NDArray[np.uint8]:
    from PIL import ImageOps

    if picture is None:
        raise ValueError(f"row {row} has no image", "leave out this sample")
    if isinstance(picture, Mapping):
        if picture["bytes"] is None:
            mend = "load the data set in Python and give it as data.x, or embed the images with push_to_hub"
            raise ValueError(f"row {row} has only the path of its image", mend)
        try:
            with opened_picture(picture["bytes"]) as opened:
                width, height = opened.size
                if features_max is not None and width * height > features_max:
                    raise _TooLargeError(f"has {width} x {height} pixels, but the limit is {features_max:,} features")
                check_memory(_DECODED_BYTES * width * height)
                picture = ImageOps.exif_transpose(opened)
        except _TooLargeError as error:
            raise ValueError(f"the image in row {row} {error}", "scale the images down") from error
        except PictureError as error:
            raise ValueError(f"row {row} has no image that can be decoded", "leave out this sample") from error
    colours = 1 if picture.mode in _GREY or picture.mode.startswith(_DEEP) else 3
    array = np.asarray(as_shown(picture, colours, changes), np.uint8)
    return array.reshape(*array.shape[:2], -1)
