"""Models that keep variables between invocations, as streaming ones do: against tflite-micro, one after the other."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import flatbuffers
import numpy as np
import pytest

from gossamer.codegen.emit import emit
from gossamer.codegen.formats.read import parse_model
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection.host import build
from gossamer.codegen.ir import AxisOptions, FusedOptions, Graph, ModelError, Operator, Options, Tensor, Variable
from gossamer.codegen.program import Settings, compile_graph
from tests.tflite.agree import agree
from tests.tflite.conftest import Compared
from tests.tflite.single import int8, int32, random_inputs
from tests.tflite.together import both_ways

schema = pytest.importorskip(
    "tflite_micro.tensorflow.lite.micro.python.schema_py_generated",
    reason="tflite_micro is not installed; pip install -e '.[check]'",
)

ROW = (1, 1, 4)


def kept(name: str, before: Tensor, after: Tensor, seed: int | None = None) -> Variable:
    """Make a variable that starts from random numbers, or from -3."""
    draw = np.random.default_rng(seed)
    drawn = np.full(before.shape, -3) if seed is None else draw.integers(-128, 128, before.shape)
    return Variable(name, before, after, drawn.astype(np.int8))


def window(length: int = 3) -> Graph:
    """Keep the last rows of the input, and add up what leaves the window and what enters it."""
    x, before = int8("x", ROW), int8("rows", (1, length, 4))
    joined, after = int8("joined", (1, length + 1, 4)), int8("after", (1, length, 4))
    oldest, y = int8("oldest", ROW), int8("y", ROW, 0.07, 3)
    size = int32("size", [1, length, 4])
    operators = [
        Operator("CONCATENATION", [before, x], [joined], AxisOptions(1)),
        Operator("SLICE", [joined, int32("second", [0, 1, 0]), size], [after], Options()),
        Operator("SLICE", [joined, int32("first", [0, 0, 0]), int32("row", list(ROW))], [oldest], Options()),
        Operator("ADD", [oldest, x], [y], FusedOptions()),
    ]
    return Graph("window", operators, [x], [y], variables=[kept("stream/rows", before, after, 1)])


def total() -> Graph:
    """Add to a variable, and return both what it was and what it is."""
    x, before, after = int8("x", ROW, 0.01), int8("before", ROW), int8("after", ROW)
    operators = [Operator("ADD", [before, x], [after], FusedOptions())]
    return Graph("total", operators, [x], [before, after], variables=[kept("total", before, after)])


def delays() -> Graph:
    """Hand the input from variable to variable: what each takes is the old value of the one before it."""
    x, one, two, three = (int8(name, ROW) for name in ("x", "one", "two", "three"))
    y = int8("y", ROW, 0.1)
    variables = [kept("one", one, x, 1), kept("two", two, one, 2), kept("three", three, two, 3)]
    return Graph("delays", [Operator("ADD", [three, x], [y], FusedOptions())], [x], [y], variables=variables)


def shared() -> Graph:
    """Let two variables become one new value, of which one is still read after that."""
    x, one, two = (int8(name, ROW) for name in ("x", "one", "two"))
    after, y = int8("after", ROW, 0.05), int8("y", ROW, 0.1)
    operators = [
        Operator("ADD", [one, x], [after], FusedOptions()),
        Operator("SUB", [after, two], [y], FusedOptions()),
    ]
    return Graph("shared", operators, [x], [y], variables=[kept("one", one, after, 4), kept("two", two, after, 5)])


def joined(shape: tuple[int, int], begin: int, *, is_last: bool = True) -> Graph:
    """Join a column to a variable and keep as many as it had, from one on; only one row can shift in place."""
    x, before, after = int8("x", (shape[0], 1)), int8("before", shape), int8("after", shape)
    whole, y = (int8(name, (shape[0], shape[1] + 1)) for name in ("whole", "y"))
    operators = [
        Operator("CONCATENATION", [before, x] if is_last else [x, before], [whole], AxisOptions(-1)),
        Operator("SLICE", [whole, int32("begin", [0, begin]), int32("size", shape)], [after], Options()),
        Operator("ADD", [whole, x], [y], FusedOptions()),
    ]
    return Graph("joined", operators, [x], [y], variables=[kept("kept", before, after, 6)])


GRAPHS = (window, total, delays, shared)


@both_ways
def test_equal_to_tflite_micro(compared: Compared) -> None:
    agree([make() for make in GRAPHS], lambda graph: random_inputs(graph, 25), compared, "variables")


@pytest.mark.parametrize("make", GRAPHS)
def test_reset_brings_back_the_initial_values(make: Callable[[], Graph]) -> None:
    graph = make()
    (model,) = build([compile_graph(graph, Settings(graph.name))])
    inputs = random_inputs(graph, 5)
    first = [model.invoke(values)[0] for values in inputs]
    again = model.invoke(inputs[0])[0]
    model.reset()
    assert not np.array_equal(first[0], again)
    np.testing.assert_array_equal(first, [model.invoke(values)[0] for values in inputs])


def test_new_values_are_written_where_old_ones_were() -> None:
    """Nothing is copied after the last call where the old value has no reader left."""
    text = emit(compile_graph(window()))["model.c"]
    assert "memcpy" not in text.split("int model_invoke")[1].split("void model_reset")[0]


@pytest.mark.long
def test_only_what_shifts_is_shifted_in_place(compared: Compared) -> None:
    shown = joined((1, 63), 1)
    shown.outputs.append(shown.operators[0].output)
    graphs = [joined((1, 63), 1), shown, joined((2, 5), 1), joined((1, 5), 0), joined((1, 1), 1, is_last=False)]
    agree(graphs, lambda graph: random_inputs(graph, 9), compared, "variables")
    programs = [compile_graph(graph) for graph in graphs]
    assert [program.calls[0].kernel for program in programs] == ["gs_q8_shift"] * 2 + ["gs_q8_join"] * 3
    assert programs[0].arena.peak_bytes == 64


def test_what_is_read_back_is_what_was_written() -> None:
    (found,) = parse_model(write(window()), "m").variables
    (meant,) = window().variables
    assert (found.name, found.before.name, found.after.name) == ("stream/rows", "rows", "after")
    np.testing.assert_array_equal(found.initial, meant.initial)


def test_values_that_change_places_are_refused() -> None:
    graph = delays()
    one, two, _ = graph.variables
    one.after = two.before
    with pytest.raises(ModelError, match="one and two exchange"):
        compile_graph(graph)


def changed(change: Callable[[Any, Any], object]) -> bytes:
    """Write `window`, its main and its other subgraph changed with the classes of another package."""
    model = schema.ModelT.InitFromPackedBuf(write(window()), 0)
    change(*model.subgraphs)
    builder = flatbuffers.Builder(0)
    builder.Finish(model.Pack(builder), file_identifier=b"TFL3")
    return bytes(builder.Output())


def set_(target: Any, **values: Any) -> None:
    for name, value in values.items():
        assert hasattr(target, name)
        setattr(target, name, value)


def test_a_variable_that_is_never_assigned_is_a_constant() -> None:
    graph = parse_model(changed(lambda main, _: main.operators.pop()), "m")
    assert graph.variables == []
    np.testing.assert_array_equal(graph.operators[0].constant(0), window().variables[0].initial)


# The main subgraph has CALL_ONCE, VAR_HANDLE, READ_VARIABLE, four operators, ASSIGN_VARIABLE; the other one VAR_HANDLE
# and ASSIGN_VARIABLE.
REFUSALS: list[tuple[Callable[[Any, Any], object], str]] = [
    (lambda m, _: set_(m.operators[0].builtinOptions, initSubgraphIndex=7), "(CALL_ONCE): it calls subgraph 7, which"),
    (lambda m, _: set_(m.operators[0].builtinOptions, initSubgraphIndex=0), "(CALL_ONCE): it calls subgraph 0, which"),
    (lambda m, _: set_(m.operators[0].builtinOptions, initSubgraphIndex=-1), "it calls subgraph -1, which does not"),
    (lambda m, _: m.operators.insert(1, m.operators[0]), "operator 1 (CALL_ONCE): it calls subgraph 1, which does not"),
    (lambda m, _: m.operators.insert(3, m.operators.pop(0)), "it sets variables that were used before"),
    (lambda m, _: m.operators.pop(0), "2 subgraphs, not one; control flow and several signatures are not supported"),
    (lambda m, _: m.operators.pop(1), "operator 1 (READ_VARIABLE): its inputs [10] do not begin with a variable"),
    (
        lambda m, _: set_(m.operators[1], builtinOptionsType=0, builtinOptions=None),
        "options are number 0, not VarHandle",
    ),
    (lambda m, _: set_(m.operators[1].builtinOptions, sharedName=b"a\nb"), "the name of a variable holds control char"),
    (lambda m, _: set_(m.operators[1].builtinOptions, sharedName=b"b"), "the variable b has no initial value; initial"),
    (lambda m, _: set_(m.operators[2], outputs=[99]), "operator 2 (READ_VARIABLE): tensor 99 does not exist"),
    (lambda m, _: set_(m.operators[2], outputs=[0]), "tensor 0 (x) is written although it has a value"),
    (lambda m, _: set_(m.operators[2], outputs=[]), "it has 0 outputs, not one"),
    (lambda m, _: set_(m.operators[-1], inputs=[10]), "it has 1 inputs and 0 outputs, not 2 and 0"),
    (lambda m, _: set_(m.operators[-1], inputs=[10, 0]), "stream/rows is read as int8 of 1x3x4, and assigned int8 of"),
    (
        lambda m, _: m.operators.insert(3, m.operators.pop()),
        "(ASSIGN_VARIABLE): tensor 5 (after) is read before anything",
    ),
    (lambda _, i: i.operators.pop(), "the variable stream/rows has no initial value"),
    (lambda _, i: i.operators.pop(0), "(CALL_ONCE): its inputs [0] do not begin with a variable"),
    (lambda _, i: set_(i.operators[1], inputs=[0, 5]), "tensor 5 of subgraph 1 does not exist"),
    (lambda _, i: set_(i.tensors[1], buffer=0), "tensor 1 of subgraph 1, which is not a constant"),
    (lambda _, i: set_(i.tensors[1], shape=[12]), "is read as int8 of 1x3x4, and assigned int8 of 12"),
    (lambda _, i: set_(i.operators[0], opcodeIndex=0), "which does more than set variables: ADD; initialise variables"),
    (lambda _, i: set_(i.operators[0], opcodeIndex=77), "which does more than set variables: code 77"),
]


@pytest.mark.parametrize(("change", "message"), REFUSALS)
def test_wrong_files(change: Callable[[Any, Any], object], message: str) -> None:
    with pytest.raises(ModelError) as caught:
        parse_model(changed(change), "m.tflite")
    found = str(caught.value)
    assert found.startswith("m.tflite: ") and message in found and "\n" not in found
