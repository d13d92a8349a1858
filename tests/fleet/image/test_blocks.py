"""Each option about answers has its block in the image, and none displaces another (SPEC.md 15.1)."""

import struct

import numpy as np
import pytest

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.image import build_fleet_image
from gossamer.spec.constants import Block
from gossamer.spec.image import parse_image

FLEET = """
name = "level"
[model]
kind = "examples"
[fleet]
classes = ["low", "high"]
front = { kind = "raw", channels = 1, rate_hz = 1, window = 1, step = 1 }
unknown_below = 0.5
"""


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ('labels = "state"', {}),
        ('labels = "state"\nhold_s = 5', {Block.HOLD: 5000}),
        ('labels = "event"\nbackground = "low"\ndebounce_s = 0.25', {Block.HOLD: 250}),
        ('labels = "event"\nbackground = "low"\nspacing_s = 1.5', {Block.SPACING: 1500}),
    ],
)
def test_times_are_stored_in_milliseconds_beside_the_learner(options, expected, tmp_path):
    (tmp_path / "level.toml").write_text(FLEET + options)
    image = build_fleet_image(load_fleet(tmp_path / "level.toml"), scaling=np.array([[0], [1]], np.float32))
    blocks = parse_image(image).blocks
    times = {tag: int.from_bytes(blocks[tag], "little") for tag in (Block.HOLD, Block.SPACING) if tag in blocks}
    assert times == expected
    assert struct.unpack_from("<f", blocks[Block.LEARNER], 4) == (0.5,)
