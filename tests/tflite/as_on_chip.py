"""Run the emulator's tests of the vector unit on the interpreter, with fewer inputs."""

from __future__ import annotations

import sys
from collections import Counter
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import numpy as np
import pytest

from gossamer.codegen.inspection import host
from gossamer.codegen.ir import Array, Graph
from gossamer.codegen.program import Program
from tests.emu import on_chip
from tests.tflite.single import random_inputs


def name_of(case: partial[None]) -> str:
    return "-".join([case.func.__name__.removeprefix("test_"), *map(str, case.args)])


def interpret(test: partial[None], monkeypatch: pytest.MonkeyPatch, inputs: slice = slice(1)) -> None:
    """Run a test with a part of its sets of inputs. It needs the fixture `together`."""

    def agree(*given: Any, draw: Callable[[Graph], Any] | None = None, **options: Any) -> Counter[str]:
        draw = draw or partial(random_inputs, count=on_chip.INPUTS)
        return on_chip.agree(*given, draw=lambda graph: draw(graph)[inputs], **options)

    monkeypatch.setattr(on_chip, "run_together", run_together)
    monkeypatch.setattr(sys.modules[test.func.__module__], "agree", agree)
    test()


def run_together(programs: Sequence[Program], rows: Array, offset: int, _is_windowed: bool) -> Array:
    """Give each model its part of each row, so that inputs begin anywhere as they do on the chip."""
    models, found = host.build(programs), []
    for row in rows:
        rest, outputs = np.pad(row, (offset, 64))[offset:], []
        for model in models:
            given = []
            for tensor in model.program.graph.inputs:
                given.append(rest[: tensor.bytes].view(tensor.dtype.numpy))
                rest = rest[tensor.bytes :]
            outputs += [output.reshape(-1).view(np.int8) for output in model.invoke(given)]
        found.append(np.concatenate(outputs))
    return np.stack(found)
