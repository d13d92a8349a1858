"""Channels that never change are dropped, and tflite-micro computes the same with and without them."""

from __future__ import annotations

from typing import Any

import numpy as np
import pytest

from gossamer.codegen.esp32s3.channels import drop_constant_channels
from gossamer.codegen.formats.read import read_model
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import oracle
from gossamer.codegen.ir import Activation, DenseOptions, Graph, Operator, Padding, ReshapeOptions
from gossamer.codegen.passes import fold, shapes
from tests.outside import outside
from tests.tflite.chains import Chain
from tests.tflite.single import int8, random_inputs


def freeze(layer: Operator, channels: slice, bias: int) -> None:
    layer.constant(1)[channels] = 0
    layer.constant(2)[channels] = bias


def begun(bias: int = 9000, **options: Any) -> Chain:
    """Begin with a layer of 48 channels, of which the last 36 are constant."""
    chain = Chain((1, 8, 8, 4))
    freeze(chain.conv(48, 3, **options), slice(12, None), bias)
    return chain


def channels_left(graph: Graph, count: int = 6) -> list[int]:
    smaller = drop_constant_channels(fold.fold(shapes.infer(graph)))
    inputs = random_inputs(graph, count)
    inputs += [[np.full_like(x, end) for x in inputs[0]] for end in (-128, 127)]
    before, after = oracle.run_many([(write(one), inputs) for one in (graph, smaller)])
    assert isinstance(before, oracle.Answer) and isinstance(after, oracle.Answer), after
    assert len({outputs[0].tobytes() for outputs in before.outputs}) > 1
    np.testing.assert_equal(after.outputs, before.outputs)
    return [operator.output.shape[-1] for operator in smaller.operators]


def test_channels_go_from_the_layer_that_makes_them_to_the_one_that_mixes_them() -> None:
    chain = begun()
    chain.conv(None, 3, padding=Padding.VALID)
    chain.pool("AVERAGE_POOL_2D")
    chain.pool()
    chain.append("RESHAPE", [], int8("flat", (1, 48), 0.05, -20), ReshapeOptions((1, 48)))
    weights = int8("dense", (5, 48), 0.002, 0, chain.draw.integers(-127, 128, (5, 48)))
    chain.append("FULLY_CONNECTED", [weights], int8("y", (1, 5)), DenseOptions())
    assert channels_left(chain.graph()) == [16, 16, 16, 16, 16, 5]


def test_channels_that_relu_always_clamps_go_although_they_have_weights() -> None:
    chain = Chain((1, 8, 8, 4))
    chain.conv(48, 3).constant(2)[:20] = -36 * 127 * 131
    chain.conv(8, 3)
    assert channels_left(chain.graph()) == [32, 8]


@pytest.mark.parametrize("channels", [None, 48], ids=["depthwise", "mixing"])
def test_a_constant_differs_at_the_edge_of_a_padded_window(channels: int | None) -> None:
    chain = begun(activation=Activation.NONE)
    chain.conv(channels, 3, activation=Activation.NONE)
    chain.conv(8)
    assert channels_left(chain.graph()) == [48, 48, 8]


def test_channels_that_are_an_output_stay() -> None:
    chain = begun()
    inner = chain.last
    chain.conv(8)
    assert channels_left(chain.graph(inner)) == [48, 8]


def test_a_channel_that_only_an_extreme_input_changes_stays() -> None:
    chain = Chain((1, 2, 2, 4))
    layer = chain.conv(32)
    layer.constant(1)[:] = 127
    layer.constant(2)[:] = -4 * 127 * 130 + 300  # positive only where all four inputs are close to 127
    chain.conv(8, activation=Activation.NONE)
    assert channels_left(chain.graph()) == [32, 8]


@pytest.mark.long
def test_most_of_a_published_model_is_constant() -> None:
    graph = read_model(outside("models/vww96.tflite"))
    assert sum(channels_left(graph, 3)) < sum(operator.output.shape[-1] for operator in graph.operators) * 0.7
