"""Cut and split models, against tflite-micro running the original file."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.codegen.formats import schema
from gossamer.codegen.formats.read import parse_model, read_model
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import oracle
from gossamer.codegen.ir import DType, FusedOptions, Graph, ModelError, Operator, Options, ReshapeOptions, Tensor
from gossamer.codegen.passes import cutting, shapes
from gossamer.codegen.program import compile_graph
from tests.outside import outside
from tests.tflite.agree import ours
from tests.tflite.random_graphs import inputs_of, random_graph
from tests.tflite.single import Array, int8, of_operators, random_inputs
from tests.tflite.test_random_graphs import kinds_to_draw


def answers(jobs: list[tuple[bytes, list[list[Array]]]]) -> list[list[list[Array]]]:
    """Return what tflite-micro computes for each model and its inputs."""
    found = oracle.run_many(jobs)
    assert all(isinstance(answer, oracle.Answer) for answer in found), found
    return [answer.outputs for answer in found if isinstance(answer, oracle.Answer)]


def bits(outputs: list[list[Array]]) -> list[list[bytes]]:
    return [[array.tobytes() for array in arrays] for arrays in outputs]


def residual() -> Graph:
    """Return x -> a -> b -> c = b + a -> y = c + x."""
    x, a, b, c, y = (int8(name, (1, 6), 0.05 + 0.01 * at) for at, name in enumerate(["x", "a;fused", "b", "c", "y"]))
    links = [("MUL", x, x, a), ("SUB", a, x, b), ("ADD", b, a, c), ("ADD", c, x, y)]
    return of_operators([Operator(kind, [p, q], [out], FusedOptions()) for kind, p, q, out in links], [y])


@pytest.fixture
def model(tmp_path: Path) -> Path:
    (tmp_path / "net.tflite").write_bytes(write(residual()))
    return tmp_path / "net.tflite"


@pytest.mark.long
def test_head_and_tail_of_random_models_give_the_original_bits() -> None:
    cases, skips = [], 0
    for seed in range(160):
        original = write(random_graph(seed, kinds_to_draw()))
        graph = shapes.infer(parse_model(original, "random"))
        places = cutting.candidates(graph)
        try:
            head, tail = cutting.split(graph, places[seed % len(places)].outputs)
        except ModelError:
            continue
        skips += len(head.outputs) > 1
        cases.append((original, write(head), write(tail), inputs_of(graph, seed)))
    assert len(cases) > 100 and skips > 30
    whole = answers([(original, inputs) for original, _, _, inputs in cases])
    middle = answers([(head, inputs) for _, head, _, inputs in cases])
    ends = answers([(tail, inputs) for (_, _, tail, _), inputs in zip(cases, middle, strict=True)])
    assert [bits(one) for one in ends] == [bits(one) for one in whole]
    for _, head_file, tail_file, _ in cases:
        compile_graph(parse_model(head_file, "head"))
        compile_graph(parse_model(tail_file, "tail"))


@pytest.mark.long
@pytest.mark.parametrize(("name", "place"), [("kws", 4), ("wake_hey_jarvis", 12), ("lstm_uint8_ends", 1)])
def test_the_c_of_a_public_model_in_two_parts(name: str, place: int, tmp_path: Path) -> None:
    path = outside(f"models/{name}.tflite")
    graph = read_model(path)
    operator = cutting.candidates(graph)[place]
    gs.export(path, out=tmp_path, cut=operator.index, split=True)
    inputs = random_inputs(graph, 6)
    (middle,) = ours([read_model(tmp_path / "model_head.tflite")], [inputs])
    (end,) = ours([read_model(tmp_path / "model_tail.tflite")], [middle])
    assert bits(end) == bits(oracle.run(path.read_bytes(), inputs).outputs)


@pytest.mark.long
def test_a_cut_returns_the_inner_tensor_of_the_original(tmp_path: Path) -> None:
    path = outside("models/vww96.tflite")
    graph = read_model(path)
    inner, inputs = graph.operators[9].output, random_inputs(graph, 2)
    gs.export(path, out=tmp_path, cut=inner.name)
    expected = [[tensors[inner.index]] for tensors in oracle.run(path.read_bytes(), inputs, layers=True).tensors]
    assert bits(ours([read_model(tmp_path / "model.tflite")], [inputs])[0]) == bits(expected)


def test_skip_connections_cross_the_cut(model: Path, tmp_path: Path) -> None:
    done = gs.export(model, out=tmp_path / "out", cut=1, split=True, with_core=True, plan=tmp_path / "plan.html")
    head, tail = (read_model(tmp_path / "out" / f"model_{part}.tflite") for part in ("head", "tail"))
    assert [tensor.name for tensor in head.outputs] == ["b", "a;fused", "x/copy"]
    assert [tensor.name for tensor in tail.inputs] == ["b", "a;fused", "x"]
    assert {"model_head.c", "model_tail.c", "plan_head.html", "plan_tail.html"} <= {path.name for path in done.files}
    assert all(path.is_file() for path in done.files)


@pytest.mark.parametrize(("cut", "ends"), [(0, ["a;fused"]), ("a", ["a;fused"]), (["c", 1], ["c", "b"])])
def test_places_are_numbers_or_names(cut: int | str | list[int | str], ends: list[str], model: Path) -> None:
    gs.export(model, out=model.parent, cut=2)  # a later export replaces this one
    gs.export(model, out=model.parent, cut=cut)
    assert [tensor.name for tensor in read_model(model.parent / "model.tflite").outputs] == ends


@pytest.mark.parametrize("split", [False, True])
def test_a_cut_after_a_computed_shape(split: bool, tmp_path: Path) -> None:
    """Keras 3 computes the shape of every Flatten at run time."""
    x, like, flat, square, y = (int8(name, (2, 3) if name == "x" else (1, 6)) for name in ("x", "l", "f", "s", "y"))
    shape = Tensor("shape", (2,), DType.INT32)
    operators = [
        Operator("SHAPE", [like], [shape], Options()),
        Operator("RESHAPE", [x, shape], [flat], ReshapeOptions((1, 6))),
        Operator("MUL", [flat, like], [square], FusedOptions()),
        Operator("RELU", [square], [y], Options()),
    ]
    (tmp_path / "net.tflite").write_bytes(write(Graph("net", operators, [x, like], [y])))
    gs.export(tmp_path / "net.tflite", out=tmp_path, cut=2, split=split)
    head = read_model(tmp_path / ("model_head.tflite" if split else "model.tflite"))
    assert [operator.kind for operator in head.operators] == ["RESHAPE", "MUL"]


def test_a_cut_removes_an_unsupported_operator(model: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    graph = residual()
    graph.operators[3] = replace(graph.operators[3], kind="POW")
    with monkeypatch.context() as patch:
        patch.setitem(schema.KINDS, "POW", schema.Kind())
        model.write_bytes(write(graph))
    gs.export(model, out=model.parent, cut=2)
    for options in ({}, {"cut": 3}, {"cut": 2, "split": True}):
        with pytest.raises(ModelError, match=r"operator 3 \(POW\) y.*not supported"):
            gs.export(model, out=model.parent, **options)


def test_a_split_model_is_quantized_as_a_whole(tmp_path: Path) -> None:
    graph = residual()
    for tensor in graph.tensors():
        tensor.dtype, tensor.quantization = DType.FLOAT32, None
    x = np.random.default_rng(0).normal(size=(20, 6))
    gs.export(write(graph), out=tmp_path, quantize=x, cut="b", split=True)
    head, tail = (read_model(tmp_path / f"model_{part}.tflite") for part in ("head", "tail"))
    assert [(one.scale, one.zero_point) for one in head.outputs] == [(one.scale, one.zero_point) for one in tail.inputs]


def test_the_candidates_are_listed(model: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["codegen", str(model), "--cut", "list"]) == 0
    table = capsys.readouterr().out
    assert table.splitlines()[2].split() == ["1", "SUB", "1x6", "int8", "b"]
    assert main(["codegen", str(model), "--cut", "x", "-o", str(model.parent / "out")]) == 2
    assert table in capsys.readouterr().err


@pytest.mark.long(after=3)
@pytest.mark.parametrize(
    ("options", "said"),
    [
        ("--cut 4", "neither an operator's number"),
        ("--cut 3 --split", "no operator is left"),
        ("--split", "add --cut"),
        ("--stream-rows 2", "add --stream"),
        ("--cut 1 --name net", "written over this one"),
        ("--cut 1 --split --ram-limit 1", "--ram-limit"),
        ("--cut 1 --weights 4 --data x.npz", "whole model"),
    ],
)
def test_bad_options_write_nothing(options: str, said: str, model: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["codegen", str(model), "-o", str(model.parent), *options.split()]) == 2
    (error,) = [line for line in capsys.readouterr().err.splitlines() if line.startswith("error:")]
    assert said in error and list(model.parent.iterdir()) == [model]


def test_a_file_in_the_way_of_the_tail_stops_the_head_too(model: Path) -> None:
    (model.parent / "model_tail.h").write_text("mine")
    with pytest.raises(gs.GossamerError, match="did not generate"):
        gs.export(model, out=model.parent, cut=1, split=True)
    assert len(list(model.parent.iterdir())) == 2
