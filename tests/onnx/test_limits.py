"""`--precision auto` within limits of memory, with a noise for each type that is made up."""

from __future__ import annotations

import math
from typing import Any

import numpy as np
import pytest

from gossamer.codegen.ir import Array, ModelError
from gossamer.codegen.program import Settings
from gossamer.codegen.quantization import precision
from gossamer.codegen.quantization.calibration import Precision, Wanted, calibrate
from gossamer.codegen.quantization.fidelity import Fidelity, OutputFidelity
from gossamer.codegen.quantization.samples import Samples
from gossamer.codegen.quantization.search import Search
from tests.messages import mentions
from tests.onnx.nets import Net
from tests.onnx.test_precision import dense
from tests.onnx.test_quantization_by_hand import folded


def chosen(least_db: float | None = None, **limits: Any) -> str:
    """The layers have 512 and 4,096 weights. Only both in float32 reach 20 dB; one of them gives 17 dB."""

    def simulate(levels: Array) -> Fidelity:
        noise = 1e-3 + sum((1, 0.019, 0)[level] for level in levels)
        return Fidelity((OutputFidelity("y", -10 * math.log10(noise), "", 0),))

    graph = folded(dense(dense(Net([1, 8]), 64, 8), 64, 64))
    wanted = Wanted(min_snr_db=least_db, precision=Precision.AUTO, limits=Settings(**limits))
    samples = Samples.of([np.random.default_rng(0).normal(size=(4, 1, 8)).astype(np.float32)])
    mixes = precision._Mixes(calibrate(graph, samples, wanted), wanted)
    found, notes = precision._within_limits(mixes, Search(graph, simulate), 20, wanted, "net")
    return "\n".join(mixes.candidate(found.levels, notes).lines)


def test_the_largest_layer_gives_way() -> None:
    assert mentions(chosen(flash_limit_bytes=30_000), "operators: 2 in float32")
    text = chosen(flash_limit_bytes=10_000)
    assert mentions(text, "1 in int16, 1 in float32", "  int16: 1\n", "exceeds --flash-limit", "17.0 dB", "30.0 dB")
    assert "--psram" not in text and "..." not in text
    assert mentions(chosen(ram_limit_bytes=200), "exceeds --ram-limit", "--psram")


def test_limits_that_leave_too_little() -> None:
    with pytest.raises(ModelError, match=r"17\.0 dB, below 18 dB"):
        chosen(18, flash_limit_bytes=10_000)
    with pytest.raises(ModelError, match="no mix of types fits --flash-limit"):
        chosen(flash_limit_bytes=4000)
