"""The exporter against tflite-micro's list of operators; the rarer operators in depth; refusals."""

from __future__ import annotations

import importlib.util
import itertools
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.codegen import ir
from gossamer.codegen._tools import operator_tables
from gossamer.codegen.formats import custom, schema
from gossamer.codegen.formats import write as writing
from gossamer.codegen.formats.read import parse_model
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import oracle
from gossamer.codegen.inspection.check import FROM_C_LIBRARY, check
from gossamer.codegen.inspection.judge_limits import clear_unwritten
from gossamer.codegen.ir import DType, Graph, ModelError, Operator, Tensor
from gossamer.codegen.lower.catalog import catalog
from gossamer.codegen.passes.refusals import EXCEPTIONS, REFUSED_FORMS
from gossamer.codegen.program import Settings, compile_graph
from gossamer.native import FAST
from tests.messages import mentions
from tests.outside import outside
from tests.tflite.agree import agree, drawn_scale, drawn_zero_point, ours
from tests.tflite.conftest import Compared
from tests.tflite.operators import COMPARISONS, TYPES, every_operator, graph_of, harmless_inputs, typed
from tests.tflite.reals import detector
from tests.tflite.single import Array, int8, int32, of_operators, plain, random_inputs
from tests.tflite.together import both_ways

I8, I16, F32 = DType.INT8, DType.INT16, DType.FLOAT32
Case = tuple[Graph, list[list[Array]]]


def agree_together(cases: Sequence[Case], compared: Compared, size: int = 24) -> None:
    """Compare many graphs, a few dozen side by side in one model, which compiles much faster."""
    merged: dict[Graph, list[list[Array]]] = {}
    for first in range(0, len(cases), size):
        graphs = [parse_model(write(graph), "part") for graph, _ in cases[first : first + size]]
        members = (
            [each for graph in graphs for each in getattr(graph, name)] for name in ("operators", "inputs", "outputs")
        )
        rows = zip(*(sets for _, sets in cases[first : first + size]), strict=True)
        merged[Graph("merged", *members)] = [[array for arrays in row for array in arrays] for row in rows]
    agree(list(merged), merged.__getitem__, compared, "rarer operators", (*FAST, *FROM_C_LIBRARY))


def refusal(graph: Graph) -> str:
    with pytest.raises(ModelError) as caught:
        compile_graph(parse_model(write(graph), "m.tflite"))
    assert "\n" not in str(caught.value)
    return str(caught.value)


def test_every_operator_of_tflite_micro_is_supported_or_listed() -> None:
    def key(name: str) -> str:
        return re.sub("^(custom )?(signal|tflite_|tflm_)?|_(float|int16|int32)$|[-_]", "", name.lower())

    (library,) = Path(importlib.util.find_spec("tflite_micro").origin).parent.rglob("_runtime*.so")
    theirs = {key(name.decode()) for name in re.findall(rb"Register_([A-Z0-9_]+)Ev", library.read_bytes())}
    assert len(theirs) > 110
    assert theirs - {key(kind) for kind in catalog()} - {"l2normref"} == {key(kind) for kind in EXCEPTIONS}


def test_the_page_is_up_to_date() -> None:
    assert operator_tables.PAGE.read_text("utf-8") == operator_tables.page()


@pytest.mark.long
def test_every_type_that_tflite_micro_runs(compared: Compared) -> None:
    cases = [(dtype, graph, harmless_inputs(graph)) for dtype in TYPES for graph in every_operator(dtype)]
    answers = oracle.run_many([(write(graph), inputs) for _, graph, inputs in cases])
    run = [case for case, answer in zip(cases, answers, strict=True) if isinstance(answer, oracle.Answer)]
    listed = [case for case in run if is_listed(case[1].operators[0].kind, case[0])]
    assert len(run) > 250 and len(listed) == 3
    assert all(refusal(graph) for _, graph, _ in listed)
    agree_together([case[1:] for case in run if case[1] not in [one[1] for one in listed]], compared)


def is_listed(kind: str, dtype: DType) -> bool:
    return any(f"`{kind}`" in form and form.endswith(f"` of {dtype.value}") for form in REFUSED_FORMS)


def scaled_graphs(draw: np.random.Generator) -> Iterator[Graph]:
    """Yield operators whose roundings depend on their scales."""

    def tensor(name: str, shape: Sequence[int], least: float = 0.004, most: float = 0.5) -> Tensor:
        return int8(name, shape, drawn_scale(draw, least, most), drawn_zero_point(draw))

    def wide(name: str, shape: Sequence[int], least: float = 1e-4, most: float = 1e-3) -> Tensor:
        return typed(name, shape, I16, drawn_scale(draw, least, most))

    shape, flag = (4, 5, 16), plain("y", (4, 5, 16), DType.BOOL)
    yield graph_of(
        str(draw.choice(COMPARISONS)), [tensor("x", shape, 0.001, 0.01), tensor("w", (5, 1), 0.001, 0.01)], flag
    )
    rows = (40, int(draw.choice([1, 2, 10, 100])))
    yield graph_of("LOG_SOFTMAX", [tensor("x", rows, 0.001, 2)], int8("y", rows, 1 / 16, 127))
    x, axis = int8("x", shape, drawn_scale(draw, 0.01, 0.1)), int32("axis", draw.integers(-3, 3))
    flags = {"exclusive": draw.random() < 0.5, "reverse": draw.random() < 0.5}
    yield graph_of("CUMSUM", [x, axis], tensor("y", shape, 0.05), **flags)
    yield graph_of("CUMSUM", [plain("x", shape, F32), axis], plain("y", shape, F32), **flags)
    yield graph_of("ADD_N", [x, replace(x, name="w"), replace(x, name="v")], tensor("y", shape, 0.05))
    yield graph_of("ABS", [wide("x", shape)], wide("y", shape))
    yield graph_of("PRELU", [wide("x", shape), tensor("w", (16,), 0.001, 0.01)], wide("y", shape))
    yield graph_of("SQUARED_DIFFERENCE", [wide("x", shape), wide("w", (16,))], wide("y", shape, 0.01, 0.1))
    yield graph_of("BATCH_MATMUL", [wide("x", shape), wide("w", (16, 9))], wide("y", (4, 5, 9), 0.01, 0.1))
    weights = int8("w", (9, 16), drawn_scale(draw, 0.004, 0.05), drawn_zero_point(draw))
    yield graph_of("FULLY_CONNECTED", [tensor("x", shape, most=0.05), weights], tensor("y", (20, 9), 0.1))
    inputs = [plain("x", shape, F32), plain("w", (9, 16), F32), plain("b", (9,), F32)]
    yield graph_of(
        "FULLY_CONNECTED", inputs, plain("y", (4, 5, 9), F32), keep_dims=True, activation=ir.Activation.RELU6
    )
    table = int8("table", (7, 16), drawn_scale(draw, 0.01, 1))
    yield graph_of("EMBEDDING_LOOKUP", [int32("rows", draw.integers(0, 7, 5)), table], plain("y", (5, 16), F32))
    for index_type in (DType.INT32, DType.INT64):  # random starts are clamped
        yield graph_of(
            "DYNAMIC_UPDATE_SLICE",
            [x, replace(x, name="w", shape=(2, 3, 5)), plain("at", (3,), index_type)],
            replace(x, name="y"),
        )


def division(draw: np.random.Generator) -> Case:
    """Divide every int8 by others, at a factor from 64 on, where tflite-micro's result is defined for all of them."""
    scales = drawn_scale(draw, 0.01, 0.1), drawn_scale(draw, 0.01, 0.1)
    x, y = int8("x", (256,), scales[0], drawn_zero_point(draw)), int8("w", (32, 1), scales[1], drawn_zero_point(draw))
    output = int8(
        "y", (32, 256), float(f"{scales[0] / scales[1] / draw.uniform(100, 300):.0e}"), drawn_zero_point(draw)
    )
    divisors = [value for value in range(-128, 128) if value != y.zero_point]
    inputs = [[np.arange(256).astype(np.int8), draw.choice(divisors, y.shape).astype(np.int8)] for _ in range(4)]
    return graph_of("DIV", [x, y], output, activation=draw.choice([ir.Activation.NONE, ir.Activation.RELU])), inputs


def at_the_edges() -> Iterator[Case]:
    values = np.array([1e-42, 1e-30, 0.1, 0.3, 1, 3, 7.5, 2**24, 1e30, 3e38, np.inf], np.float32)
    values = np.concatenate([values, -values, np.array([np.nan], np.float32)])
    firsts = np.concatenate([values, np.array([0, -0.0], np.float32)]).reshape(-1, 1)
    for kind in ("FLOOR_DIV", "FLOOR_MOD", *COMPARISONS):
        output = plain("y", (firsts.size, values.size), DType.BOOL if kind in COMPARISONS else F32)
        inputs = [plain("x", firsts.shape, F32), plain("w", values.shape, F32)]
        yield graph_of(kind, inputs, output), [[firsts, values]] * 4
    roots = graph_of("RSQRT", [typed("x", (8192,), I16, 0.002)], typed("y", (8192,), I16, 0.0003))
    yield roots, [[part] for part in np.arange(32768).astype(np.int16).reshape(4, -1)]


@pytest.mark.long
def test_drawn_scales_and_extreme_values(compared: Compared) -> None:
    draw = np.random.default_rng(1)
    cases = [(graph, random_inputs(graph, 4)) for _ in range(10) for graph in scaled_graphs(draw)]
    agree_together([*cases, *(division(draw) for _ in range(10)), *at_the_edges()], compared)


@pytest.mark.long
def test_what_tflite_micro_leaves_undefined() -> None:
    divide = graph_of("DIV", [int8("x", (6,), 0.1), int8("w", (6,), 0.3)], int8("y", (6,), 0.3))
    gather = graph_of("GATHER_ND", [int8("x", (2, 3)), plain("at", (3, 2), DType.INT32)], int8("y", (3,)))
    pairs = np.array([[0, 1, -7, 5, -5, 0], [100, 100, 100, 0, 0, 0]], np.int8)
    places = [np.arange(6, dtype=np.int8), np.array([[-4, 1], [9, 0], [0, 3]], np.int32)]
    ((quotients,),), ((picked,),) = ours([divide, gather], [[list(pairs)], [places]])
    assert quotients.tolist() == [0, 0, 0, 127, -128, 0]
    assert picked.tolist() == [1, 3, 2]


@pytest.mark.long
def test_sine_and_cosine_err_by_less_than_an_ulp() -> None:
    draw = np.random.default_rng(0)
    anywhere = draw.integers(0, 0x7F800000, 100_000, np.uint32).view(np.float32)
    hardest = [*(np.arange(1, 2000) * np.pi / 2), float.fromhex("0x1.f37c8ap+95"), 0]  # nearest to multiples of pi/2
    x = np.concatenate([anywhere, -anywhere, draw.uniform(-10, 10, 100_000), hardest]).astype(np.float32)
    graphs = [graph_of(kind, [plain("x", x.shape, F32)], plain("y", x.shape, F32)) for kind in ("SIN", "COS")]
    for function, ((found,),) in zip((np.sin, np.cos), ours(graphs, [[[x]]] * 2), strict=True):
        exact = function(x.astype(np.float64))
        assert (np.abs(found - exact) < np.spacing(np.abs(exact).astype(np.float32))).all()


@both_ways
def test_detection() -> None:
    graphs = [
        detector(background=background, use_regular_nms=regular, detections_per_class=each, nms_score_threshold=least)
        for regular, (background, each, least) in itertools.product(
            (False, True), ((1, 100, -9.0), (0, 2, 1.0), (1, 5, 8.0))
        )
    ]
    inputs = [[[x / 2, np.round(scores)] for x, scores in random_inputs(graph, 20)] for graph in graphs]  # with ties
    answers = oracle.run_many([(write(graph), sets) for graph, sets in zip(graphs, inputs, strict=True)])
    counts = set()
    for graph, found, answer in zip(graphs, ours(graphs, inputs), answers, strict=True):
        clear_unwritten(graph, answer.outputs)
        counts |= {int(outputs[3].item()) for outputs in found}
        assert [[one.tobytes() for one in each] for each in found] == [
            [one.tobytes() for one in each] for each in answer.outputs
        ]
    assert {4, 6, 12} <= counts


@pytest.mark.long
def test_a_detector_with_empty_output_shapes_is_quantized_and_checked(tmp_path: Path) -> None:
    graph = detector(nms_score_threshold=2.0)
    for tensor in graph.outputs:
        tensor.shape = ()
    (tmp_path / "ssd.tflite").write_bytes(write(graph))
    assert check(tmp_path / "ssd.tflite", Settings(), samples=5).equal
    x, scores = (np.stack(values)[:, 0] for values in zip(*random_inputs(graph, 9), strict=True))
    np.savez(tmp_path / "data.npz", x0=x / 4, x1=scores)
    gs.export(
        tmp_path / "ssd.tflite", out=tmp_path / "c", quantize=tmp_path / "data.npz", check=True
    )  # raises if they differ


@pytest.mark.parametrize(
    ("graph", "words"),
    [
        (detector(max_classes_per_detection=2), "reports 2 classes for each box; export the detector with"),
        (detector(nms_iou_threshold=0.0), "its option nms_iou_threshold is 0.0"),
        (detector(max_detections=0), "its option max_detections is 0"),
        (detector(nms_score_threshold="high"), "its option nms_score_threshold is not a number"),
        (detector(background=2), "5 scores for 3 classes"),
        (graph_of("CUMSUM", [int8("x", (4,), 1, 3), int32("axis", 0)], int8("y", (4,))), "zero point is 3"),
        (graph_of("CUMSUM", [int8("x", (33,)), int32("axis", 0)], int8("y", (33,))), "it sums 33 terms"),
        (graph_of("DIV", [int8("x", (2,)), int8("w", (2,), data=[1, 0])], int8("y", (2,))), "is rounded to 0"),
        (graph_of("LESS", [int8("x", (2,), 1), int8("w", (2,))], plain("y", (2,), DType.BOOL)), "not below 1"),
        (graph_of("GATHER_ND", [int8("x", (2, 3)), int32("at", [[0, 3]])], int8("y", (1,))), "is out of range for 2x3"),
        (graph_of("LOG_SOFTMAX", [int8("x", (2,))], int8("y", (2,))), "not 1/16 and 127"),
        (
            graph_of("FULLY_CONNECTED", [int8("x", (1, 2)), int8("w", (1, 2)), int32("b", [5], 1)], int8("y", (1, 1))),
            "(w) are computed at run time; make them constant, or write the product as a matrix multiplication",
        ),
    ],
)
def test_refusals(graph: Graph, words: str) -> None:
    assert words in refusal(graph)


def chain(kinds: Sequence[str]) -> Graph:
    tensors = [int8(f"t{number}", (4,)) for number in range(len(kinds) + 1)]
    return of_operators(
        [Operator(kind, [tensors[at]], [tensors[at + 1]]) for at, kind in enumerate(kinds)], tensors[-1:]
    )


def test_one_message_names_all_unsupported_operators(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(writing, "CUSTOM_KINDS", {*custom.CUSTOM_KINDS, "ethos-u"})
    with monkeypatch.context() as patch:
        for kind in ("ethos-u", "GELU", "SIGN", "POW"):
            patch.setitem(schema.KINDS, kind, schema.Kind())
        data = write(chain(["ethos-u", "RELU", "GELU", "SIGN", "GELU", "POW"]))
    with pytest.raises(ModelError) as caught:
        parse_model(data, "m.tflite")
    first, rest = str(caught.value).split(". Also refused: ")
    assert mentions(first, "Ethos-U", "Vela")
    assert re.fullmatch(
        r"GELU at operators 2, 4 \(.*sigmoid.*\); SIGN at operator 3 \(.*--cut.*\); POW at operator 5", rest
    )
    assert refusal(chain(["SIN", "RELU", "EXP"])).endswith("in float32. Also refused: EXP at operator 2")


@pytest.mark.long
def test_a_published_model_with_less_and_div() -> None:
    assert check(outside("exporter/public/digits_v24.tflite"), Settings(), samples=8).equal
