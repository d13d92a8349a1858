"""Small backbones, fleets that use them, and a board in C that is fed from Python."""

from __future__ import annotations

import math
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import oracle
from gossamer.codegen.ir import ConvOptions, DenseOptions, Graph
from gossamer.codegen.passes.streaming import stream
from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.image.front import front_sources
from gossamer.fleet.image.image import build_fleet_image
from gossamer.native import FAST, FIRMWARE, core_sources, shared_library
from gossamer.native._build import fleet_sources
from gossamer.spec.front import to_bytes
from gossamer.spec.fronts import F32, I8, FrontEnd
from tests.tflite.single import int8, int32, one_operator

I16 = NDArray[np.int16]
U8 = NDArray[np.uint8]
RATE_HZ, WINDOW, STEP, OUTPUTS = 8000, 10240, 640, 12
FLEET = """
name = "senses"
[model]
kind = "examples"
[fleet]
classes = ["low", "high"]
front = {{ {front} }}
scaling = "traces"
keep = 20
"""
_CDEF = """int probe_open(const uint8_t *, size_t); int probe_feed(const void *, size_t, uint8_t *, float *);
           int probe_label(uint8_t, uint32_t); int probe_sample(uint8_t *); uint32_t probe_trouble(void);
           uint32_t probe_lesson(void); extern uint32_t probe_runs[2], probe_rate_hz;
           uint32_t probe_learn(bool); uint8_t probe_guess(void);"""


def _convolution(shape: tuple[int, int, int, int], taps: tuple[int, int], stride: tuple[int, int], seed: int) -> Graph:
    sizes = [(size - tap) // hop + 1 for size, tap, hop in zip(shape[1:3], taps, stride, strict=True)]
    filters, terms = OUTPUTS // math.prod(sizes), math.prod(taps) * shape[3]
    values = np.random.default_rng(seed).integers(-127, 128, (filters, *taps, shape[3]))
    inputs = [int8("x", shape, 0.06, -128), int8("w", values.shape, 0.01, 0, values), int32("b", [0] * filters, 0.0006)]
    output = int8("y", (1, *sizes, filters), 0.18 * math.sqrt(terms))
    return one_operator("CONV_2D", inputs, output, ConvOptions(stride=stride))


def ear(seed: int = 0) -> bytes:
    """Return a streaming model that takes 8 frames at a time and remembers 16 more."""
    return write(stream(_convolution((1, 32, 32, 1), (24, 32), (8, 1), seed), 8, "ear").graph)


def eye(seed: int = 0, side: int = 16) -> bytes:
    """Return a model of the four quarters of an RGB picture."""
    return write(_convolution((1, side, side, 3), (side // 2, side // 2), (side // 2, side // 2), seed))


def dense(shape: tuple[int, ...], outputs: int = OUTPUTS) -> bytes:
    """Return a model of one dense layer, whose input has the scale 0.05 and the zero point 3."""
    values = np.random.default_rng(0).integers(-127, 128, (outputs, math.prod(shape)))
    inputs = [int8("x", shape, 0.05, 3), int8("w", values.shape, 0.01, 0, values), None]
    return write(one_operator("FULLY_CONNECTED", inputs, int8("y", (1, outputs), 0.6), DenseOptions()))


def write_file(folder: Path, front: str, backbone: bytes | None = None) -> Path:
    """Write the file of a fleet with these keys in `front`, and its backbone."""
    (folder / "traces").mkdir(parents=True, exist_ok=True)
    if backbone is not None:
        (folder / "net.tflite").write_bytes(backbone)
        front += ', file = "net.tflite"'
    (folder / "fleet.toml").write_text(FLEET.format(front=front))
    return folder / "fleet.toml"


def fleet_of(folder: Path, front: str, backbone: bytes | None = None, *overrides: str) -> Fleet:
    return load_fleet(write_file(folder, front, backbone), overrides)


def with_oracle(fleet: Fleet) -> FrontEnd:
    """Return the numpy front end, with tflite-micro running its backbone."""
    front = fleet.own.front
    if (backbone := front.file) is None:
        return front.definition

    def run(inputs: I8) -> I8:
        jobs = [(backbone.path.read_bytes(), [[one.reshape(backbone.shape)] for one in steps]) for steps in inputs]
        answers = [answer for answer in oracle.run_many(jobs) if isinstance(answer, oracle.Answer)]
        return np.array([answer.outputs for answer in answers], np.int8).reshape(*inputs.shape[:2], -1)

    return front.model_copy(update={"file": replace(backbone, run=run)}).definition


def scaling_for(features: F32) -> F32:
    return np.array([features.mean(axis=0), 32 / (features.std(axis=0) + 0.5)], np.float32)


def scaled(features: F32) -> U8:
    """Return the bytes of features under `scaling_for` them, which must vary for a comparison to mean anything."""
    found = to_bytes(features, *scaling_for(features))
    assert len(np.unique(found)) > 30
    return found


def hiss(seconds: float, spread: float = 20) -> I16:
    return np.random.default_rng(3).normal(0, spread, round(seconds * RATE_HZ)).astype(np.int16)


def beep(hz: float, seconds: float = 0.4, height: float = 6000) -> I16:
    """Return a tone that swells and fades, over hiss."""
    count = round(seconds * RATE_HZ)
    tone = height * np.hanning(count) * np.sin(2 * np.pi * hz / RATE_HZ * np.arange(count))
    return np.asarray(tone + hiss(seconds), np.int16)


@cache
def _library(backbone: tuple[Path, ...]) -> tuple[Any, Any]:
    own = [*fleet_sources(with_api=False), FIRMWARE / "port/bare/gs_flash.c"]
    sources = [*core_sources(), *own, Path(__file__).with_name("sense_probe.c"), *backbone]
    return shared_library("sensing", sources, _CDEF, (*FAST, f"-I{FIRMWARE / 'fleet/include'}"))


class Probe:
    """Run a fleet's board in C, without its learning task; there is one at a time."""

    def __init__(self, fleet: Fleet, scaling: F32 | None = None) -> None:
        self._front = fleet.own.front
        self._ffi, self.board = _library(front_sources(self._front))
        plain = np.outer(np.array([0, 4], np.float32), np.ones(self._front.features, np.float32))
        image = build_fleet_image(fleet, scaling=plain if scaling is None else scaling)
        self._image = self._ffi.new("uint8_t[]", image)
        assert self.board.probe_open(self._image, len(image)) == 0
        rows = 3 if self._front.low_light and fleet.learner.shares_samples else 1  # a picture and its copies
        self._features = self._ffi.new("uint8_t[]", rows * self._front.features)
        self.windows: list[list[int]] = []
        self.lively: list[float] = []

    def feed(self, readings: I16 | U8, block: int = 100) -> None:
        """Feed readings or pictures in blocks, and note the windows."""
        lively, at = self._ffi.new("float *"), 0
        while at < len(readings):
            part = np.ascontiguousarray(readings[at : at + (1 if self._front.picture else block)])
            taken = self.board.probe_feed(self._ffi.from_buffer(part), len(part), self._features, lively)
            at += abs(taken)
            if taken < 0:
                self.windows.append(list(self._features))
                self.lively.append(lively[0])

    def skip(self) -> None:
        """Report a gap."""
        self.board.probe_feed(self._ffi.NULL, 0, self._features, self._ffi.new("float *"))

    def samples(self) -> list[tuple[int, int]]:
        """Return the label and the number of the window of each sample since the last call."""
        labels = iter(lambda: self.board.probe_sample(self._features), -1)
        return [(label, self.windows.index(list(self._features))) for label in labels]
