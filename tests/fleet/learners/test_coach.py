"""The arithmetic of training from means (SPEC.md 16.3), and of adaptive training (16.14)."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossamer.native import FAST, FIRMWARE, core_sources, shared_library
from gossamer.spec.means import Means

_CDEF = """float coach_run(const uint32_t *, uint32_t *, uint8_t *, const float *, const uint8_t *, float,
                           const float *, float *, float *, float *, float *);
           void coach_adapt(float, float, const float *, uint32_t, float *);"""


def load_coach() -> tuple[Any, Any]:
    flags = (*FAST, *(f"-I{FIRMWARE / name}" for name in ("fleet", "fleet/include", "port/bare")))
    return shared_library("coach", [*core_sources(), Path(__file__).with_name("coach.c")], _CDEF, flags)


@pytest.mark.parametrize(("given", "clipped"), [([1.5, -2], [1.2, -1.6]), ([1, -1.5], [1, -1.5]), ([0, 0], [0, 0])])
def test_a_gradient_is_clipped_to_a_norm_of_two_before_the_decay_and_the_gain(
    given: list[float], clipped: list[float]
) -> None:
    ffi, lib = load_coach()
    gradient = ffi.new("float[]", given)
    lib.coach_adapt(3, 0.01, [100, 10], 2, gradient)
    assert list(gradient) == pytest.approx([3 * (clipped[0] + 1), 3 * (clipped[1] + 0.1)])


@pytest.mark.parametrize("counts", [[3, 200, 7, 1], [0, 5, 9, 0], [0, 0, 0, 0]])
def test_the_gradient_and_the_answering_layer_have_the_bits_of_numpy(counts: list[int]) -> None:
    ffi, lib = load_coach()
    draw = np.random.default_rng(1)
    classes, features, batch = shape = 4, 37, 9
    means = Means(np.array(counts, np.uint32), draw.integers(256, size=(classes, features), dtype=np.uint8))
    rows, x = (draw.normal(size=(count, features)).astype(np.float32) for count in (classes, batch))
    labels = draw.integers(classes, size=batch, dtype=np.uint8)
    memory, gradient, trained, nearest = np.empty((4, classes * (features + 1)), np.float32)

    def pointer(array: np.ndarray) -> object:
        return ffi.cast("void *", array.ctypes.data)

    inputs, outputs = (means.counts, means.means, x, labels), (rows, memory, gradient, trained, nearest)
    loss = lib.coach_run(shape, *map(pointer, inputs), 0.7, *map(pointer, outputs))
    wanted_loss, wanted_gradient = means.gradient(rows, x, labels, 0.7)
    assert loss == wanted_loss and gradient.tobytes() == wanted_gradient.tobytes() + bytes(4 * classes)
    for layer, given in (trained, rows), (nearest, None):
        assert layer.tobytes() == b"".join(part.tobytes() for part in means.classifier(given))
