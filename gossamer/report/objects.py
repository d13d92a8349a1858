"""Show some images of a data set for detection as the model gets them, with their boxes and cells."""

from __future__ import annotations

import base64
import struct
import zlib
from collections.abc import Sequence
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.report._assets import COLORS
from gossamer.report.markup import legend

IMAGES_SHOWN: Final = 12
_WIDTH_PX: Final = 170


def objects_card(
    images: NDArray[np.uint8], grids: NDArray[np.uint8], boxes: Sequence[NDArray[Any]], names: Sequence[str]
) -> str:
    """Return markup for images [n, height, width, 1 or 3] and their targets [n, rows, columns].

    `boxes` has an array [m, 5] for each image: the class, and left, top, right and bottom in fractions.
    """
    figures = "".join(map(_figure, images, grids, boxes, strict=True))
    return (
        f"<h2>Images as the model gets them</h2>{legend(names, 'Outlines are boxes; filled cells are the targets.')}"
        f'<div class="card" style="display:flex;flex-wrap:wrap;gap:8px">{figures}</div>'
    )


def _figure(image: NDArray[np.uint8], grid: NDArray[np.uint8], boxes: NDArray[Any]) -> str:
    (height, width, _), (rows, columns) = image.shape, grid.shape

    def rectangle(label: int, edges: NDArray[Any], paint: str) -> str:
        left, top, right, bottom = edges * (width, height, width, height)
        place = f'x="{left:.1f}" y="{top:.1f}" width="{right - left:.1f}" height="{bottom - top:.1f}"'
        return f'<rect class="c{label % COLORS}" {place} {paint}/>'

    filled = 'fill="currentColor" opacity=".6"'
    outline = 'fill="none" stroke="currentColor" stroke-width="1.5" vector-effect="non-scaling-stroke"'
    marks = [
        rectangle(int(grid[y, x]) - 1, np.array([x, y, x + 1, y + 1]) / (columns, rows, columns, rows), filled)
        for y, x in np.argwhere(grid)
    ]
    marks += [rectangle(int(box[0]), box[1:], outline) for box in boxes]
    source = f"data:image/png;base64,{base64.b64encode(_png(image)).decode()}"
    return (
        f'<svg viewBox="0 0 {width} {height}" style="width:{_WIDTH_PX}px" role="img" aria-label="an image with boxes">'
        f'<image href="{source}" width="{width}" height="{height}" style="image-rendering:pixelated"/>'
        f"{''.join(marks)}</svg>"
    )


def _png(image: NDArray[np.uint8]) -> bytes:
    height, width, channels = image.shape
    header = struct.pack(">IIBBBBB", width, height, 8, 0 if channels == 1 else 2, 0, 0, 0)
    lines = zlib.compress(np.pad(image.reshape(height, -1), ((0, 0), (1, 0))).tobytes())  # each begins with filter 0
    chunks = (b"IHDR" + header, b"IDAT" + lines, b"IEND")
    return b"\x89PNG\r\n\x1a\n" + b"".join(
        struct.pack(">I", len(chunk) - 4) + chunk + struct.pack(">I", zlib.crc32(chunk)) for chunk in chunks
    )
