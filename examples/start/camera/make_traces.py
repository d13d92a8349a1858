"""Draw what four cameras see, and import it as traces: an empty scene, and a shape for each other class.

Run: python make_traces.py
"""

from __future__ import annotations

import sys
import tempfile
import tomllib
from pathlib import Path

import numpy as np
from PIL import Image, ImageDraw

from gossamer.cli import main

HERE = Path(__file__).parent
SIDE, CAMERAS, TIMES = 96, 4, 12


def scene(index: int, draw: np.random.Generator) -> Image.Image:
    """Return a picture of the class with this index. Light, clutter and position vary, as they do for real cameras."""
    clutter = Image.fromarray(draw.integers(0, 256, (10, 10, 3), np.uint8)).resize(
        (SIDE, SIDE), Image.Resampling.NEAREST
    )
    wall = Image.new("RGB", (SIDE, SIDE), tuple(draw.integers(110, 230) + draw.integers(-25, 25, 3)))
    picture = Image.blend(wall, clutter.rotate(draw.uniform(-8, 8), fillcolor="gray"), draw.uniform(0.05, 0.35))
    if index > 0:
        colour = np.random.default_rng([9, index]).integers(0, 130, 3) + draw.integers(0, 30, 3)
        circle = (*(SIDE / 2 + draw.uniform(-6, 6, 2)), draw.uniform(26, 34))
        corners = (4, 24, 3, 5, 6)[(index - 1) % 5]
        ImageDraw.Draw(picture).regular_polygon(circle, corners, draw.uniform(-8, 8), tuple(colour.tolist()))
    pixels = np.asarray(picture) * draw.uniform(0.6, 1.1) + draw.normal(0, 3, (SIDE, SIDE, 3))
    return Image.fromarray(pixels.clip(0, 255).astype(np.uint8))


if __name__ == "__main__":
    names = tomllib.loads((HERE / "camera.toml").read_text("utf-8"))["fleet"]["classes"]
    generator = np.random.default_rng(4)
    with tempfile.TemporaryDirectory() as folder:
        for camera, (number, name) in ((camera, pair) for camera in range(CAMERAS) for pair in enumerate(names)):
            (own := Path(folder, f"camera{camera}", name)).mkdir(parents=True)
            for turn in range(TIMES):
                scene(number, generator).save(own / f"{turn}.bmp")
        sys.exit(main(["fleet", "traces", folder, "--fleet", str(HERE / "camera.toml"), "-o", str(HERE / "traces")]))
