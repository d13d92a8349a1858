"""Models of float32, of int16 and of signal operators on the emulated chip: the same bits as on this machine."""

from __future__ import annotations

from pathlib import Path

import pytest

from gossamer.codegen import ir
from gossamer.codegen.formats.write import write
from gossamer.codegen.ir import DType, Graph, Tensor
from gossamer.codegen.program import Settings, Target
from gossamer.twin_emu.checks.model_check import check_on_chip
from tests.tflite.reals import small_net
from tests.tflite.signals import front_end
from tests.tflite.single import int8, one_operator, quantized

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]


def wide() -> Graph:
    x, y = (Tensor(name, (1, size), DType.INT16, quantized(0.01)) for name, size in (("x", 9), ("y", 5)))
    return one_operator("FULLY_CONNECTED", [x, int8("w", (5, 9), data=range(-20, 25))], y, ir.DenseOptions())


@pytest.mark.parametrize(
    ("graph", "judge"),
    [(small_net(3), "the C run here"), (wide(), "tflite-micro"), (front_end(), "tflite-micro")],
    ids=["float32", "int16", "signal"],
)
def test_the_same_bits_on_the_chip(graph: Graph, judge: str, tmp_path: Path) -> None:
    """The exponential function is our own, so that a softmax of floats has the same bits everywhere."""
    model = tmp_path / "m.tflite"
    model.write_bytes(write(graph))
    found = check_on_chip(model, Settings(target=Target.ESP32S3), 6)
    assert found.equal and judge in found.lines[0], found.lines
