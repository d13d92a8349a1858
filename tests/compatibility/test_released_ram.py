"""A rebuild does not give momentum, and so more RAM, to a fleet that barely fits its chip."""

from __future__ import annotations

import zlib
from pathlib import Path

import numpy as np
import pytest

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.image import build_fleet_image, data_key, scaling_of
from gossamer.fleet.image.memory import board_parts, board_sizes
from gossamer.fleet.replay.fetch import Fetcher
from gossamer.fleet.weights.starting import image_of
from gossamer.spec.constants import Note
from gossamer.spec.image import parse_image
from tests.fleet.runtime.test_mixed_firmware import Mixed, build_released
from tests.fleet.sensors import APP, KEY, notes_of, write_fleet

pytestmark = pytest.mark.long

# Beside its largest block, an S3 with Wi-Fi has 40 kB left, of which gs_parts.h spares 8.
SMALLER_BLOCKS_BYTES = 32_000
SECOND_BLOCK_BYTES = 22_000


def rows(features: int, classes: int, keep: int, model: str = "") -> str:
    names = [f"c{label}" for label in range(classes)]
    fleet = f"[fleet]\nclasses = {names}\nfeatures = {features}\nranges = [[0, 1]]\nkeep = {keep}\n"
    return f"{fleet}[model]\n{model}" if model else fleet


def signal(keep: int, model: str) -> str:
    front = '{ kind = "raw", channels = 3, rate_hz = 50, window = 32, step = 16 }'
    return f'[fleet]\nclasses = ["a", "b", "c"]\nscaling = "data"\nkeep = {keep}\nfront = {front}\n[model]\n{model}'


# Fleets that released boards run without momentum, each with the largest block that it needed when it was released.
FULL_FLEETS = {
    "signal": (signal(263, "layers = [96, 64, 3]\nbursts = true"), 179_904),
    "long rows": (rows(200, 4, 79), 179_936),
    "long rows, with room to spare": (rows(200, 4, 42), 171_936),
    "many rows": (rows(16, 3, 700, "layers = [16, 96, 48, 3]\nbursts = true"), 180_000),
    "fewer rows": (rows(16, 3, 607, "layers = [16, 96, 48, 3]\nbursts = true"), 180_000),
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


@pytest.mark.parametrize("name", FULL_FLEETS)
def test_a_fleet_that_filled_an_s3_gains_no_momentum(name: str, tmp_path: Path) -> None:
    text, block_bytes = FULL_FLEETS[name]
    image = image_for(text, tmp_path)
    outside = parts_outside(image, block_bytes)
    assert parse_image(image).config["merge_momentum"] == 0
    assert sum(outside) <= SMALLER_BLOCKS_BYTES and max(outside, default=0) <= SECOND_BLOCK_BYTES, outside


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
