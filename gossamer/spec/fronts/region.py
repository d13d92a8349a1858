"""The option `region` of the front end `model`: the part of a camera's frame that a picture shows (SPEC.md 15.2).

The ESPHome component loads this file by its path, so it imports only the standard library.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

REGION_UNITS: Final = 10_000  # An image states a region in hundredths of a percent.


def region_units(percents: Sequence[float]) -> list[int]:
    """Return left, top, width and height as an image states them."""
    return [round(percent * REGION_UNITS / 100) for percent in percents]


def is_region(percents: Sequence[float]) -> bool:
    """Tell whether left, top, width and height describe a part of a frame, with sides of at least 1 %."""
    if len(percents) != 4 or not all(0 <= percent <= 100 for percent in percents):
        return False
    left, top, width, height = region_units(percents)
    return min(width, height) >= REGION_UNITS // 100 and max(left + width, top + height) <= REGION_UNITS


def region_box(percents: Sequence[float], frame_width: int, frame_height: int) -> tuple[int, int, int, int]:
    """Return the left, top, right and bottom edge of all the pixels that a region touches."""
    left, top, width, height = region_units(percents)
    right = -(-(left + width) * frame_width // REGION_UNITS)
    bottom = -(-(top + height) * frame_height // REGION_UNITS)
    return left * frame_width // REGION_UNITS, top * frame_height // REGION_UNITS, right, bottom
