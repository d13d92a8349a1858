"""A fleet that filled a chip's largest block in an earlier release still has room in that chip's other blocks."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest

from gossamer.experiment import load_fleet
from gossamer.fleet._image.memory import board_parts, board_sizes
from gossamer.fleet._weights.starting import image_of
from tests.compatibility.releases import RELEASED

pytestmark = pytest.mark.long

# What a board can add to the largest block: in all, and in one piece. Sketches, and with them the classic ESP32, came
# with 0.11.0. That chip has about 24 kB left beside Wi-Fi, and an S3 40 kB, of which gs_parts.h spares 8.
FIRST_WITH_SKETCHES = "5272d93a"
CLASSIC_BYTES = 16_000, 15_000
S3_BYTES = 32_000, 22_000


def rows(features: int, classes: int, keep: int, model: str = "") -> str:
    names = [f"c{label}" for label in range(classes)]
    fleet = f"[fleet]\nclasses = {names}\nfeatures = {features}\nranges = [[0, 1]]\nkeep = {keep}\n"
    return f"{fleet}[model]\n{model}" if model else fleet


def signal(keep: int, model: str, classes: str = '["a", "b", "c"]') -> str:
    front = '{ kind = "raw", channels = 3, rate_hz = 50, window = 32, step = 16 }'
    return f'[fleet]\nclasses = {classes}\nscaling = "data"\nkeep = {keep}\nfront = {front}\n[model]\n{model}'


# The bytes are those of each commit's own `board_sizes`, for its own image of the file, on a 64-bit PC. They are listed
# for the release that needed the fewest, and for the one that did among those with sketches.
FLEETS = {
    "rows": (rows(64, 4, 400), {"5272d93a": 102_512}),
    "short rows": (rows(4, 3, 2000), {"5272d93a": 60_976}),
    "long rows": (rows(200, 4, 20, "layers = [200, 12, 4]"), {"5272d93a": 87_504}),
    "mostly network": (rows(16, 3, 20, "layers = [16, 64, 32, 3]"), {"5272d93a": 100_800}),
    "many classes": (rows(40, 16, 300), {"5272d93a": 82_080}),
    "examples": (rows(64, 4, 800, 'kind = "examples"'), {"5272d93a": 89_872}),
    "periodic": (signal(200, "layers = [96, 24, 3]"), {"60d1fdc": 64_208, "5272d93a": 67_264}),
    "bursts": (signal(100, "layers = [96, 24, 3]\nbursts = true"), {"596696f8": 73_424, "5272d93a": 84_928}),
    "means": (signal(600, "means = true"), {"596696f8": 93_392, "5272d93a": 95_280}),
    "signal examples": (signal(400, 'kind = "examples"'), {"13c47dc": 64_064, "5272d93a": 65_648}),
    "anomaly": (signal(600, 'kind = "anomaly"', '["normal", "odd"]'), {"13c47dc": 70_976, "5272d93a": 71_136}),
}


@pytest.mark.parametrize("name", FLEETS)
def test_what_a_released_fleet_has_gained_fits_beside_its_block(name: str, tmp_path: Path) -> None:
    text, released = FLEETS[name]
    (tmp_path / "k.toml").write_text(f'name = "k"\n{text}\n')
    image = image_of(load_fleet(tmp_path / "k.toml"), {}, np.ones((2, 96), np.float32) if "front" in text else None)
    parts = board_parts(image)
    assert sum(parts) == board_sizes(image)[0] > 0
    for commit, block_bytes in released.items():
        has_sketches = RELEASED.index(commit) >= RELEASED.index(FIRST_WITH_SKETCHES)
        all_bytes, piece_bytes = CLASSIC_BYTES if has_sketches else S3_BYTES
        outside = []
        for part in sorted(parts, reverse=True):
            if part <= block_bytes:
                block_bytes -= part
            else:
                outside.append(part)
        assert sum(outside) <= all_bytes and max(outside, default=0) <= piece_bytes, (commit, outside)
