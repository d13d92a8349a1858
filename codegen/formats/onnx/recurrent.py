"""Write one step of LSTM, GRU and RNN with dense layers, and repeat it with a SCAN.

TensorFlow Lite's LSTM keeps its state from one invocation to the next, while ONNX starts each from a given state, and
it has no GRU.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, cast

import numpy as np

from gossamer.codegen.formats.onnx.builder import Builder, converts
from gossamer.codegen.formats.onnx.movement import join
from gossamer.codegen.formats.onnx.network import Node, NodeError, require
from gossamer.codegen.formats.onnx.products import dense
from gossamer.codegen.formats.onnx.views import View
from gossamer.codegen.ir import SCAN, DType, Graph, Operator, ScanOptions, Tensor

_GATES: Final = {"LSTM": 4, "GRU": 3, "RNN": 1}
_ACTIVATIONS: Final = {"LSTM": ["Sigmoid", "Tanh", "Tanh"], "GRU": ["Sigmoid", "Tanh"], "RNN": ["Tanh"]}
_DIRECTIONS: Final = {"forward": (1,), "reverse": (-1,), "bidirectional": (1, -1)}
_INITIAL: Final = 5  # the first input that is a state

_Layer = Callable[[View], View]
_Step = Callable[[View, list[View]], list[View]]  # from an input and the state to the next state


@converts("LSTM GRU RNN")
def _recurrent(builder: Builder, node: Node) -> list[View]:
    x, is_batch_first = builder.real(node), node.attributes.get("layout", 0)
    require(x.rank == 3 and node.attributes["direction"] in _DIRECTIONS, "its input or direction is wrong")
    time, directions = (1 if is_batch_first else 0), _DIRECTIONS[node.attributes["direction"]]
    steps, batch, units = x.shape[time], x.shape[1 - time], _checked_units(node, len(directions), x.shape[time])
    x = builder.transposed(x, (1, 0, 2)) if is_batch_first else x
    sequences, finals = [], []
    for number, direction in enumerate(directions):
        state = [_initial(builder, node, at, number, (batch, units)) for at in range(1 + (node.kind == "LSTM"))]
        if steps == 1:
            hidden, *others = _STEPS[node.kind](builder, node, number, units)(x.reshaped(x.shape[1:]), state)
        else:
            hidden, *others = _scan(builder, node, number, [x, *state], is_reversed=direction < 0)
        rows = hidden.tensor.size // (batch * units)
        sequences.append(hidden.reshaped((rows, 1, batch, units)))
        last = builder.slice(sequences[-1], 0, rows - 1 if direction > 0 else 0, 1)
        finals.append([one.reshaped((1, batch, units)) for one in (last, *others)])
    outputs = [join(builder, sequences, 1), *(join(builder, states, 0) for states in zip(*finals, strict=True))]
    if is_batch_first:
        return [builder.transposed(one, (2, 0, 1, 3) if one.rank == 4 else (1, 0, 2)) for one in outputs]
    return outputs


def _scan(builder: Builder, node: Node, direction: int, inputs: list[View], *, is_reversed: bool) -> list[View]:
    """Append the SCAN of one direction. It keeps the hidden state of every step only if something reads that."""
    sequence, *initial = map(builder.arranged, inputs)
    inner, shape = Builder(), initial[0].shape
    inner.name = f"{builder.name}/step"
    row, *state = (Tensor(inner.name, one, DType.FLOAT32) for one in (sequence.shape[1:], *[shape] * len(initial)))
    new = _STEPS[node.kind](inner, node, direction, shape[1])(View.of(row), list(map(View.of, state)))
    body = Graph(inner.name, inner.operators, [row, *state], list(map(inner.arranged, new)))
    rows = sequence.shape[0] if node.outputs[0] in builder.needed else 1
    outputs = [Tensor(builder.name, one, DType.FLOAT32) for one in ((rows, *shape), *[shape] * (len(initial) - 1))]
    builder.operators.append(Operator(SCAN, [sequence, *initial], outputs, ScanOptions(body, is_reversed)))
    return list(map(View.of, outputs))


def _checked_units(node: Node, directions: int, steps: int) -> int:
    """Refuse the variants that frameworks do not export, and return the size of the state."""
    attributes, usual = node.attributes, _ACTIVATIONS[node.kind] * directions
    allowed = [usual, ["Relu"] * directions] if node.kind == "RNN" else [usual]
    if attributes.get("activations", usual)[: len(usual)] not in allowed:
        raise NodeError("its activations are not the usual ones")
    if "clip" in attributes or attributes.get("input_forget") or (node.optional(7) and node.constant(7).any()):
        raise NodeError("it clips, couples its gates or has peepholes")
    if node.optional(4) and (node.constant(4) != steps).any():
        raise NodeError("its sequences are shorter than its input", "export it without packed sequences or masks")
    units = node.input(2).shape[-1] if node.input(2).shape else 0
    rows = _GATES[node.kind] * units
    shapes = {1: (rows, node.input(0).shape[2]), 2: (rows, units), 3: (2 * rows,)}
    for position, shape in shapes.items():
        given = node.optional(position)
        require(units and (not given or given.shape == (directions, *shape)), f"input {position} has the wrong shape")
    return units


def _initial(builder: Builder, node: Node, which: int, direction: int, shape: tuple[int, int]) -> View:
    if node.optional(_INITIAL + which) is None:
        return View.of(builder.constant(np.zeros(shape)))
    given, axis = builder.real(node, _INITIAL + which), 1 if node.attributes.get("layout") else 0
    require(given.rank == 3 and given.shape[:axis] + given.shape[axis + 1 :] == shape, "its state has the wrong shape")
    return builder.slice(given, axis, direction, 1).reshaped(shape)


def _layers(builder: Builder, node: Node, direction: int, rows: slice) -> list[_Layer]:
    """Return the dense layers of the input and of the hidden state, for some rows of the weights."""
    count = node.input(1).shape[1]
    biases = node.constant(3)[direction].reshape(2, count) if node.optional(3) else np.zeros((2, count))

    def layer(position: int) -> _Layer:
        weights, bias = node.constant(position)[direction, rows], biases[position - 1, rows]
        constants = builder.constant(weights), builder.constant(bias)

        def apply(x: View) -> View:
            if x.tensor.data is None:
                return dense(builder, x, *constants)
            state = cast(np.ndarray, builder.arranged(x).data)  # a constant state
            return View.of(builder.constant(state @ weights.T + bias))

        return apply

    return [layer(1), layer(2)]


def _lstm(builder: Builder, node: Node, direction: int, units: int) -> _Step:
    of_input, of_hidden = _layers(builder, node, direction, slice(None))

    def step(x: View, state: list[View]) -> list[View]:
        sums = builder.combine("ADD", of_input(x), of_hidden(state[0]))
        gates = builder.map("LOGISTIC", builder.slice(sums, 1, 0, 3 * units))
        input_gate, output_gate, forget_gate = (builder.slice(gates, 1, at * units, units) for at in range(3))
        new = builder.combine("MUL", input_gate, builder.map("TANH", builder.slice(sums, 1, 3 * units, units)))
        cell = builder.combine("ADD", new, builder.combine("MUL", forget_gate, state[1]))
        return [builder.combine("MUL", output_gate, builder.map("TANH", cell)), cell]

    return step


def _gru(builder: Builder, node: Node, direction: int, units: int) -> _Step:
    gates_of_input, gates_of_hidden = _layers(builder, node, direction, slice(2 * units))
    of_input, of_hidden = _layers(builder, node, direction, slice(2 * units, None))

    def step(x: View, state: list[View]) -> list[View]:
        (hidden,) = state
        gates = builder.map("LOGISTIC", builder.combine("ADD", gates_of_input(x), gates_of_hidden(hidden)))
        update, reset = (builder.slice(gates, 1, at * units, units) for at in range(2))
        if node.attributes["linear_before_reset"]:
            recalled = builder.combine("MUL", reset, of_hidden(hidden))
        else:
            recalled = of_hidden(builder.combine("MUL", reset, hidden))
        new = builder.map("TANH", builder.combine("ADD", of_input(x), recalled))
        return [builder.combine("ADD", new, builder.combine("MUL", update, builder.combine("SUB", hidden, new)))]

    return step


def _rnn(builder: Builder, node: Node, direction: int, units: int) -> _Step:
    of_input, of_hidden = _layers(builder, node, direction, slice(units))
    kind = node.attributes["activations"][0].upper()
    return lambda x, state: [builder.map(kind, builder.combine("ADD", of_input(x), of_hidden(state[0])))]


_STEPS: Final = {"LSTM": _lstm, "GRU": _gru, "RNN": _rnn}
