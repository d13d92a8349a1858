"""PAD is folded into the windows that read it, only where that keeps every bit."""

from __future__ import annotations

import numpy as np

from gossamer.codegen.ir import Graph, Padding
from gossamer.codegen.lower.padding import fold_padding
from gossamer.codegen.program import compile_graph
from tests.tflite.agree import agree
from tests.tflite.cameras import Net, Sides
from tests.tflite.conftest import Compared
from tests.tflite.single import random_inputs
from tests.tflite.together import both_ways

SIDES = ((2, 0), (1, 2))


def padded(kind: str, value: float | None = None, sides: Sides = SIDES, *, is_real: bool = False) -> Graph:
    net = Net((2, 7, 6, 4), is_real=is_real)
    x = net.pad(net.source, sides, value)
    if "POOL" in kind:
        return net.graph(net.pool(x, kind, (3, 3), (2, 1), Padding.VALID))
    return net.graph(net.conv(x, 5 if kind == "CONV_2D" else None, (3, 3), stride=(2, 1), padding=Padding.VALID))


def folded() -> list[Graph]:
    kinds = ("CONV_2D", "DEPTHWISE_CONV_2D")
    return [
        *(padded(kind, is_real=is_real) for kind in kinds for is_real in (False, True)),
        padded("CONV_2D", -3),  # the zero point
        padded("MAX_POOL_2D", -128),
        *(padded("MAX_POOL_2D", value, is_real=True) for value in (-np.inf, np.finfo(np.float32).min)),
    ]


def kept() -> list[Graph]:
    shown, infinite = padded("CONV_2D"), padded("CONV_2D", is_real=True)
    shown.outputs.append(shown.operators[0].output)
    infinite.operators[1].constant(1)[0, 0, 0, 0] = np.inf  # times the padding's zero, it is NaN
    return [
        *(padded(kind, is_real=is_real) for kind in ("AVERAGE_POOL_2D", "MAX_POOL_2D") for is_real in (False, True)),
        padded("CONV_2D", 0),
        padded("CONV_2D", sides=((3, 0), (0, 0))),  # the first windows see only padding
        shown,
        infinite,
    ]


def test_a_folded_pad_takes_no_memory() -> None:
    for graph in folded():
        program = compile_graph(graph)
        assert len(program.calls) == 1 and not program.layout.has(program.graph.operators[0].output)
        assert [operator.kind for operator in program.graph.operators] == [each.kind for each in graph.operators]


def test_a_pad_that_counts_is_kept() -> None:
    for graph in kept():
        assert fold_padding(graph).operators == graph.operators


@both_ways
def test_both_agree_with_tflite_micro(compared: Compared) -> None:
    agree([*folded(), *kept()], lambda graph: random_inputs(graph, 3), compared, "padding")
