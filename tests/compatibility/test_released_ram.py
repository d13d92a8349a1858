"""A fleet that filled a chip's largest block in an earlier release still has room in that chip's other blocks."""

from __future__ import annotations

import zlib
from pathlib import Path

import numpy as np
import pytest

from gossamer.fleet._config.fleet import load_fleet
from gossamer.fleet._image.image import build_fleet_image, data_key, scaling_of
from gossamer.fleet._image.memory import board_parts, board_sizes
from gossamer.fleet._replay.fetch import Fetcher
from gossamer.fleet._weights.starting import image_of
from gossamer.spec.constants import Note
from gossamer.spec.image import parse_image
from tests.compatibility.releases import RELEASED
from tests.fleet.runtime.test_mixed_firmware import Mixed, build_released
from tests.fleet.sensors import APP, KEY, notes_of, write_fleet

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
# These came close to an S3's block of 180,000 bytes, so their releases gave them no momentum.
FULL_FLEETS = {
    "0.9.0": (signal(263, "layers = [96, 64, 3]\nbursts = true"), 179_904),
    "0.11.0": (rows(200, 4, 79), 179_936),
    "0.11.0, with room to spare": (rows(200, 4, 42), 171_936),
    "0.14.0": (rows(16, 3, 700, "layers = [16, 96, 48, 3]\nbursts = true"), 180_000),
    "0.19.0": (rows(16, 3, 607, "layers = [16, 96, 48, 3]\nbursts = true"), 180_000),
}


def image_for(text: str, folder: Path) -> bytes:
    (folder / "k.toml").write_text(f'name = "k"\n{text}\n')
    return image_of(load_fleet(folder / "k.toml"), {}, np.ones((2, 96), np.float32) if "front" in text else None)


def parts_outside(image: bytes, block_bytes: int) -> list[int]:
    parts = board_parts(image)
    assert sum(parts) == board_sizes(image)[0] > 0
    outside = []
    for part in sorted(parts, reverse=True):
        if part <= block_bytes:
            block_bytes -= part
        else:
            outside.append(part)
    return outside


@pytest.mark.parametrize("name", FLEETS)
def test_what_a_released_fleet_has_gained_fits_beside_its_block(name: str, tmp_path: Path) -> None:
    text, released = FLEETS[name]
    image = image_for(text, tmp_path)
    for commit, block_bytes in released.items():
        has_sketches = RELEASED.index(commit) >= RELEASED.index(FIRST_WITH_SKETCHES)
        all_bytes, piece_bytes = CLASSIC_BYTES if has_sketches else S3_BYTES
        outside = parts_outside(image, block_bytes)
        assert sum(outside) <= all_bytes and max(outside, default=0) <= piece_bytes, (commit, outside)


@pytest.mark.parametrize("name", FULL_FLEETS)
def test_a_fleet_that_filled_an_s3_gains_no_momentum(name: str, tmp_path: Path) -> None:
    text, block_bytes = FULL_FLEETS[name]
    image = image_for(text, tmp_path)
    outside = parts_outside(image, block_bytes)
    assert parse_image(image).config["merge_momentum"] == 0
    assert sum(outside) <= S3_BYTES[0] and max(outside, default=0) <= S3_BYTES[1], outside


def test_a_board_that_had_momentum_with_0_23_keeps_its_weights_and_samples_without_it(tmp_path: Path) -> None:
    released = build_released("52be21fd", tmp_path, APP)
    file = write_fleet(tmp_path / "fleet", 40, (0, 1), lessons=4)
    with Mixed(released, {0, 1}, file, tmp_path / "run", "model.bursts=true") as air:
        air.step_ms = 100
        air.wait(100)
        assert parse_image(air.image).config["merge_momentum"] > 0 and air.merged(0) > 0
        before, (weights_crc,) = air.heres[0], air.solutions()
        plain = load_fleet(file, ["model.bursts=true", "policy.merge_momentum=0"])
        air.stop(air.boards[1])  # It could return the weights.
        air.old.clear()
        (air.boards[0].folder / "journal.bin").unlink()
        air.restart(0, image=(image := build_fleet_image(plain, scaling=scaling_of(air.image))))
        fetcher = Fetcher(data_key(image, KEY), {0})
        air.owner = fetcher.hear
        for _ in range(2):
            air.wait(1)
            air.boards[0].coming += [frame for _, frame in fetcher.tick(air.ms)]
        air.wait(1)
    assert zlib.crc32(fetcher.answers[0].weights.tobytes()) == weights_crc
    assert len(notes_of(air.boards[0].folder, Note.SAMPLE)) >= before.samples > 0
