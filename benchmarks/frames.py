"""Print the modelled milliseconds that the ESP32-S3 takes to read camera frames into a model's input.

Run: python benchmarks/frames.py MODEL.tflite [--camera 0..1] [--level Og]

Only the model's input matters. The caches start empty, and the input lies in internal RAM. A model's whole frame is
timed by `gossamer codegen --target esp32s3 --camera VALUES --check`. docs/models/camera.md has the results.

On that page, ESPDet-Pico is exported with `--psram --ram-limit 128k`, and takes 8.8 ms more without the preload. ESP-DL
(commit `12c0616d`) states neither its frame's size nor its RAM, and takes nearest pixels instead of means.
"""

from __future__ import annotations

import argparse
from pathlib import Path

import numpy as np

from gossamer.codegen.camera.text import camera_of
from gossamer.codegen.export import compile_file
from gossamer.codegen.program import Settings, Target
from gossamer.twin_emu.cycles import DEFAULT
from gossamer.twin_emu.cycles.frame import Source, time_frames

SOURCES = (
    *(Source(fit=fit) for fit in ("CROP", "LETTERBOX", "STRETCH")),
    *(Source(format=name) for name in ("YUV422", "GREY", "BGR888")),
    Source(640, 480),
)


def main() -> None:
    """Print a row for each kind of frame."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("model", type=Path)
    parser.add_argument("--camera", default="0..1", help="the values of pixels, as for gossamer codegen")
    parser.add_argument("--level", default="O2", choices=("O2", "Os", "Og"), help="the application's optimization")
    given = parser.parse_args()
    program = compile_file(given.model, Settings(name="model", target=Target.ESP32S3))
    camera = camera_of(program, given.camera)
    print(f"{camera.summary:<32}{'internal RAM':>14}{'octal PSRAM':>14}")
    for timing in time_frames(program, camera, np.zeros(0), DEFAULT, SOURCES, [f"-{given.level}"]):
        name = f"{timing.source}, {timing.source.fit.lower()}"
        print(f"{name:<32}{DEFAULT.ms(timing.read_cycles):>14.2f}{DEFAULT.ms(timing.read_cycles_from_psram):>14.2f}")


if __name__ == "__main__":
    main()
