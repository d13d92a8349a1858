"""Measure what a model takes with the compiler's planners and the cycle model, and compare that with the limits."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Final, NamedTuple

import numpy as np

from gossamer.codegen.formats.read import parse_model
from gossamer.codegen.formats.write import write
from gossamer.codegen.program import Program, Settings, Target, compile_graph
from gossamer.codegen.quantization.quantize import of_bytes, quantize_by_ranges
from gossamer.fitting import trainer
from gossamer.fitting.samples import Samples
from gossamer.fitting.space import Architecture
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.image.memory import board_sizes, check_backbone, check_fit
from gossamer.spec.nn import F32, Model, Network
from gossamer.twin_emu.cycles import DEFAULT, time_model

NAME: Final = "model"


class Size(NamedTuple):
    """Hold what a model takes on an ESP32-S3."""

    ram_bytes: int  # the arena with input and output; in a fleet, all that a board allocates to learn
    flash_bytes: int  # the constants, without code
    cycles: int | None  # None if they were not counted

    @property
    def ms(self) -> float | None:
        """The time of one inference."""
        return None if self.cycles is None else DEFAULT.ms(self.cycles)


@dataclass(frozen=True)
class Limits:
    """Hold what a model may take; None is no limit."""

    ram_bytes: int | None = None
    flash_bytes: int | None = None
    ms: float | None = None

    def broken_by(self, size: Size) -> dict[str, tuple[float, str]]:
        """Return for each option whose limit is broken how many times the limit is needed, and that need in words."""
        needs = {
            "--ram": (size.ram_bytes, self.ram_bytes, "{:,} bytes of RAM"),
            "--flash": (size.flash_bytes, self.flash_bytes, "{:,} bytes of flash"),
            "--ms": (size.ms or 0, self.ms, "{:.4g} ms"),
        }
        return {
            option: (need / limit, words.format(need))
            for option, (need, limit, words) in needs.items()
            if limit is not None and need > limit
        }


def ranges_of(model: Model, weights: F32, samples: Samples) -> F32:
    """Return the least and the greatest input, and output of each layer, [1 + layers, 2]."""
    real = samples.real()
    return np.vstack([[real.min(), real.max()], trainer.run(model, weights, samples)[1]])


def quantized(model: Model, weights: F32, ranges: F32, samples: Samples) -> bytes:
    """Return the int8 .tflite file. If the samples are bytes, its input is each byte less 128."""
    exact = of_bytes(samples.scale, samples.offset) if samples.x.dtype == np.uint8 else None
    return write(quantize_by_ranges(Network(model), weights, ranges, NAME, exact))


def compiled(tflite: bytes, target: Target = Target.ESP32S3) -> Program:
    """Compile as `gossamer codegen model.tflite --target esp32s3 --fast-bytes 0` does."""
    file = f"{NAME}.tflite"
    return compile_graph(parse_model(tflite, file), Settings(name=NAME, target=target), file)


def size_of(tflite: bytes, timed: bool) -> Size:
    """Plan a model's memory, and count its cycles if it is to be `timed`."""
    program = compiled(tflite)
    assert program.ends is not None
    return Size(program.ends.size_bytes, program.flash_bytes, time_model(program).counts.cycles if timed else None)


def learning_bytes(fleet: Fleet, architecture: Architecture) -> int:
    """Return the RAM that a fleet's boards need to learn a model. Raises RunError where `fleet build` would."""
    section = architecture.section.model_copy(update={"weights": "weights.npz"})
    fleet = replace(fleet, rules=fleet.rules.model_copy(update={"model": section}))
    scaling = np.ones((2, architecture.input.numbers), np.float32)
    image = build_fleet_image(fleet, scaling=scaling, given=np.zeros(architecture.model.parameters, np.float32))
    check_fit(fleet, image)
    return board_sizes(image)[0] + check_backbone(fleet)[0]
