"""`--quantize` on models with states, attention masks and tokens, against ONNX Runtime and tflite-micro."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path

import numpy as np
import onnx
import pytest

from gossamer.codegen.formats.read import parse_model
from gossamer.codegen.formats.write import write as write_tflite
from gossamer.codegen.inspection import onnx_runtime, oracle, source
from gossamer.codegen.inspection.accuracy import quantize
from gossamer.codegen.ir import Array, DType, Graph, ModelError, Tensor
from gossamer.codegen.quantization.calibration import Precision
from gossamer.codegen.quantization.calibration import Wanted as Quantizing
from gossamer.codegen.quantization.long_runs import _Repeated, _skip_ahead
from gossamer.codegen.quantization.masks import limit_masks
from gossamer.codegen.quantization.quantize_file import quantize_on
from gossamer.codegen.quantization.states import Stream, find_states
from gossamer.codegen.quantization.verdict import Verdict
from tests.messages import mentions
from tests.onnx.nets import Net, converted


def quantized(model: onnx.ModelProto, folder: Path, **samples: Array) -> Graph:
    np.savez(folder / "samples.npz", **samples)
    return quantize_on(converted(model), folder / "samples.npz", "net.onnx", Quantizing())[0]


def both(model: onnx.ModelProto, graph: Graph, *samples: Array, output: int = 0) -> tuple[Array, Array]:
    """Return an output of ONNX Runtime on the file, and of tflite-micro on the quantized graph."""
    run, rows = onnx_runtime.runner(model.SerializeToString(), converted(model)), list(zip(*samples, strict=True))
    answer = oracle.run(write_tflite(graph), [list(map(quantize, row, graph.inputs, strict=True)) for row in rows])
    ours = [source.real(outputs[output], graph.outputs[output]) for outputs in answer.outputs]
    return np.array([run(row)[output] for row in rows]), np.array(ours)


def noise(*shape: int, seed: int = 0) -> Array:
    return np.random.default_rng(seed).normal(size=shape).astype(np.float32)


def grid(tensor: Tensor) -> tuple[DType, float, int]:
    return tensor.dtype, float(tensor.scale), tensor.zero_point


def ends(inputs: str, outputs: str) -> Graph:
    """Return a graph with inputs and outputs that are written as name/length."""

    def tensors(text: str) -> list[Tensor]:
        return [Tensor(name, (1, int(n)), DType.FLOAT32) for name, n in (word.split("/") for word in text.split())]

    return Graph("", [], tensors(inputs), tensors(outputs))


@pytest.mark.parametrize(
    ("inputs", "outputs", "pairs"),
    [
        ("input/9 state/4", "output/1 stateN/4", [(1, 1)]),
        ("x/4 h0/4 c0/4", "cn/4 hn/4 y/4", [(1, 1), (2, 0)]),
        ("mix/4 conv_cache/4 tra_cache/4", "tra_cache_out/4 conv_cache_out/4 enh/4", [(1, 1), (2, 0)]),
        ("audio_in/4 a/4 b/4", "audio_out/4 add_1/4 mul_2/4", [(1, 1), (2, 2)]),
        ("serving_default_state:0/4 serving_default_x:0/3", "call:1/4 call:0/2", [(0, 0)]),
        ("x/3 hx/4", "tanh/4", [(1, 0)]),
        ("x/4 y/4", "sum/4", []),
        ("tgt/4 memory/4", "layer_norm/4", []),
        ("hidden_states/4 mask/2", "layer_norm/4", []),
        ("x_in/4", "x_out/4 y/1", []),
        ("state/4", "next_state/4", []),
    ],
)
def test_which_inputs_are_states(inputs: str, outputs: str, pairs: list[tuple[int, int]]) -> None:
    assert list(find_states(ends(inputs, outputs))) == pairs


def leaky_sum(name: str, last: Sequence[str] = (), kept: float = 0.9) -> onnx.ModelProto:
    """Return a model whose state is kept * state + x."""
    net = Net([1, 4])
    net.node("Add", net.node("Mul", net.input(name, [1, 4]), kept), "x")
    for kind in last:
        net.then(kind)
    state = net.last
    return net.model(net.node("MatMul", state, net.weights(4, 2)), state)


@pytest.mark.long
@pytest.mark.parametrize("given", [{}, {"x1": np.zeros((100, 4))}])
def test_a_state_is_calibrated_by_running_the_samples_in_order(tmp_path: Path, given: dict[str, Array]) -> None:
    graph = quantized(leaky_sum("s"), tmp_path, x=1 + noise(100, 4) / 100, **given)
    assert grid(graph.inputs[1]) == grid(graph.outputs[1])
    assert 10 <= graph.inputs[1].scale * 255 <= 13  # the sum tends to 1 / (1 - 0.9)
    assert "QUANTIZE" not in [operator.kind for operator in graph.operators]


@pytest.mark.long
@pytest.mark.parametrize("last", [[], ["Tanh"], ["Relu"]])
def test_a_given_state_has_one_scale(tmp_path: Path, last: list[str]) -> None:
    graph = quantized(leaky_sum("state", last), tmp_path, x0=noise(40, 4), x1=noise(40, 4, seed=1) / 9)
    assert grid(graph.inputs[1]) == grid(graph.outputs[1])
    assert parse_model(write_tflite(graph), "net").outputs[1].name == leaky_sum("state", last).graph.output[1].name


@pytest.mark.long
def test_an_input_of_another_magnitude_is_no_state(tmp_path: Path) -> None:
    graph = quantized(leaky_sum("offset"), tmp_path, x0=noise(40, 4), x1=noise(40, 4, seed=1) / 50)
    assert graph.inputs[1].scale < graph.outputs[1].scale / 20


@pytest.mark.long
def test_errors_that_add_up_in_a_state_get_a_warning(tmp_path: Path) -> None:
    """Each term of this sum is less than half a step of the total, so the int8 state never leaves 0."""
    np.savez(tmp_path / "x.npz", x=1 + noise(1000, 4) / 10)
    _, verdict = quantize_on(converted(leaky_sum("total", kept=1.0)), tmp_path / "x.npz", "net.onnx", Quantizing())
    assert verdict.snr_db < 0 and mentions(verdict.warnings[0], "--precision auto")
    assert mentions(verdict.warnings[1], "total", "still grows", "1,000 frames")
    assert mentions(verdict.lines[-1], "output 1", "input 1 (total)", "same type and scale")


def judged(model: onnx.ModelProto, folder: Path, precision: str = "int8", **samples: Array) -> tuple[Graph, Verdict]:
    np.savez(folder / "x.npz", **samples)
    return quantize_on(converted(model), folder / "x.npz", "net.onnx", Quantizing(precision=Precision(precision)))


def creeping() -> onnx.ModelProto:
    """Return a model whose state has three lively elements, and one that gains 0.00001 in each frame."""
    net = Net([1, 4])
    kept = net.node("Mul", net.input("state", [1, 4]), np.float32([0.5, 0.5, 0.5, 1]))
    state = net.node("Add", kept, net.node("Mul", "x", np.float32([1, 1, 1, 1e-5])))
    return net.model(net.then("MatMul", net.weights(4, 2)).last, state)


@pytest.mark.long
def test_a_state_that_grows_too_slowly_to_show_in_the_samples(tmp_path: Path) -> None:
    x = noise(40, 4) + np.float32([0, 0, 0, 1])
    _, verdict = judged(creeping(), tmp_path, x=x)
    (warning,) = verdict.warnings
    assert mentions(warning, "long run", "state", "still grows", "40 frames", "--precision auto")
    assert verdict.shortfall(12)
    graph, verdict = judged(creeping(), tmp_path, "auto", x=x)
    assert not verdict.warnings
    exact, ours = both(creeping(), graph, x[:, None], np.tile(np.float32([0, 0, 0, 10]), (40, 1, 1)))
    assert np.abs(ours - exact).max() < 0.1


@pytest.mark.long
def test_the_growth_of_an_output_does_not_count_as_its_signal(tmp_path: Path) -> None:
    """After a million frames, the output is in the hundreds but varies by about 1. So the terms must be exact."""
    net = Net([1, 4])
    terms = net.node("Relu", net.node("MatMul", "x", net.weights(4, 8)))
    total = net.node("Add", net.input("total", [1, 8]), net.node("Mul", terms, 0.001))
    model = net.model(net.node("Sub", terms, total), total)
    x = noise(100, 4)
    graph, verdict = judged(model, tmp_path, "auto", x=x)
    exact, ours = both(model, graph, x[:, None], np.zeros((100, 1, 8), np.float32), output=1)
    assert not verdict.warnings and 1_000_000 * np.abs((ours - exact).mean(0)).max() < 0.05


@pytest.mark.long
def test_a_state_that_grows_without_harm_gets_no_warning(tmp_path: Path) -> None:
    net = Net([1, 4])
    kept = net.node("Mul", net.input("state", [1, 4]), np.float32([0.5, 0.5, 0.5, 1]))
    state = net.node("Add", kept, "x")
    model = net.model(net.then("Tanh").then("MatMul", net.weights(4, 2)).last, state)
    x = noise(20, 4) * np.float32([1, 1, 1, 0.01]) + np.float32([0, 0, 0, 0.3])
    assert not judged(model, tmp_path, x=x)[1].warnings


@pytest.mark.long
@pytest.mark.parametrize(("frames", "is_sound"), [(30, False), (300, True)])
def test_a_state_that_settles_needs_enough_frames(tmp_path: Path, frames: int, is_sound: bool) -> None:
    _, verdict = judged(leaky_sum("state", kept=0.97), tmp_path, x=1 + noise(frames, 4))
    assert not verdict.warnings if is_sound else mentions(verdict.warnings[0], "long run", "more frames")


@pytest.mark.long
@pytest.mark.parametrize(
    ("runs", "words"), [((2, 600), ["most is lost"]), ((1, 20), ["long run"]), ((3, 20), []), ((60, 1), [])]
)
def test_given_states_are_fed_back_up_to_each_reset(tmp_path: Path, runs: tuple[int, int], words: list[str]) -> None:
    x = 1 + noise(*runs, 4) / 10
    states = np.cumsum(x, 1) - x + (runs[1] == 1) * noise(*runs, 4, seed=1)
    _, verdict = judged(leaky_sum("total", kept=1.0), tmp_path, x0=x.reshape(-1, 4), x1=states.reshape(-1, 4))
    assert mentions(verdict.warnings[0], *words) if words else not verdict.warnings
    assert ("not checked" in verdict.lines[-1]) == (runs[1] == 1)


@pytest.mark.parametrize(
    ("rule", "least", "most"),
    [
        (lambda state: 0.5 * state + 1, 1.999, 2.001),
        (lambda state: 0.999 * state + 1, 999, 1001),
        (lambda state: state + 1, 0.999e6, 1.001e6),
        (lambda state: state + 0.01 * (0.01 + state) * (1 - state), 0, 1),  # speeds up at first
        (lambda state: np.where(state < 1, state + 0.001, state), 0, 1.01),  # a gate closes
    ],
    ids=["settled", "settling", "endless", "bounded", "gated"],
)
def test_where_a_state_is_after_a_million_frames(rule: Callable[[Array], Array], least: float, most: float) -> None:
    class Ruled(Stream):
        def held(self, number: int, values: Array) -> Array:
            return values

        def step(self, sample: Sequence[Array]) -> list[Array]:
            self.kept = {0: rule(self.kept[0])}
            return [self.kept[0]]

    with np.errstate(all="ignore"):
        true, ours = (_Repeated(Ruled(None, ((0, 0),)), [np.zeros((20, 1))]) for _ in range(2))
        _skip_ahead(true, ours)
    assert least < true.outputs()[0][0] == ours.outputs()[0][0] < most


@pytest.mark.long
def test_errors_that_nothing_damps_get_a_warning(tmp_path: Path) -> None:
    """These frames add up to 0. But the terms of 0.3 steps round to 0, and the one that cancels them does not."""
    swings = np.linspace(0.5, 1, 12)[:, None, None] * np.outer([1, -1, -1, 1], [1, 0.5, 0.5, 0.5])
    x = np.concatenate([swings.reshape(-1, 4), np.outer([-0.3, -0.3, -0.3, 0.9], np.ones(4)) * 2 / 255])
    _, verdict = judged(leaky_sum("total", kept=1.0), tmp_path, x=x)
    (warning,) = verdict.warnings
    assert mentions(warning, "long run", "errors add up")


@pytest.mark.long
def test_a_saturated_unit_of_a_state_gets_no_warning(tmp_path: Path) -> None:
    net = Net([1, 4])
    net.node("Add", net.node("Mul", net.input("state", [1, 4]), 0.3), "x")
    state = net.then("Add", np.float32([0, 0, 0, 5])).then("Tanh").last
    model = net.model(net.node("MatMul", state, net.weights(4, 2)), state)
    np.savez(tmp_path / "x.npz", x=noise(100, 4) / 2)
    assert not quantize_on(converted(model), tmp_path / "x.npz", "net.onnx", Quantizing())[1].warnings


@pytest.mark.long
def test_a_state_that_overflows_is_refused(tmp_path: Path) -> None:
    with pytest.raises(ModelError) as refused:
        quantized(leaky_sum("state", ["Exp"]), tmp_path, x=1 + abs(noise(20, 4)))
    assert mentions(str(refused.value), "state", "infinite", "x1")


CAUSAL = np.triu(np.ones((6, 6), np.bool_), 1)


def attention(form: str, masked: float) -> tuple[onnx.ModelProto, list[Array]]:
    """Return the probabilities of causal attention, and the samples of a mask that is an input."""
    net, additive = Net([6, 4]), np.where(CAUSAL, masked, 0).astype(np.float32)
    scores, others = net.node("MatMul", "x", net.node("Transpose", "x")), []
    if form == "constant":
        net.node("Add", scores, additive)
    elif form == "filled before scaling":
        net.node("Mul", net.node("Where", CAUSAL, masked, scores), 0.5)
    elif form == "input":
        net.node("Add", scores, net.input("mask", [6, 6]))
        others = [additive]
    else:
        kept = net.node("Cast", net.input("mask", [6, 6], np.int64), to=onnx.TensorProto.FLOAT)
        net.node("Add", scores, net.node("Mul", net.node("Sub", 1.0, kept), masked))
        others = [(~CAUSAL).astype(np.int32)]
    return net.then("Softmax").model(), [np.stack([one] * 40) for one in others]


@pytest.mark.long
@pytest.mark.parametrize(
    ("form", "masked"),
    [
        ("constant", float(np.finfo(np.float32).min)),
        ("constant", -np.inf),
        ("constant", -100.0),
        ("filled before scaling", -np.inf),
        ("input", -np.inf),
        ("ones and zeros", -10000.0),
    ],
)
def test_a_mask_still_masks(tmp_path: Path, form: str, masked: float) -> None:
    model, others = attention(form, masked)
    x, new = (np.tanh(noise(40, 6, 4, seed=seed)) for seed in (0, 1))
    graph = quantized(model, tmp_path, x=x, x0=x, **dict(zip(["x1"], others, strict=False)))
    exact, ours = both(model, graph, new, *others)
    assert not ours[:, CAUSAL].any()
    assert np.abs(ours - exact).max() < 0.035


@pytest.mark.parametrize(("gain", "limit"), [(1, 12), (30, 1.5 * 8 * 2**2.5), (9000, 1e4)])
def test_a_mask_is_limited_by_the_spread_of_the_scores(gain: float, limit: float) -> None:
    """The masked score leads by `gain`, so its probability stays below 0.001 if the limit exceeds gain + ln(999)."""
    graph = converted(Net([1, 2]).then("Add", np.float32([0, -1e4])).then("Softmax").model())
    limited, _ = limit_masks(graph, [np.float32([[[0, gain]]])], np.arange(1))
    assert limited.operators[0].constant(1).min() == pytest.approx(-limit)


def embedding() -> onnx.ModelProto:
    net = Net([1, 6], dtype=np.int64)
    net.node("Gather", net.weights(50, 8), "x")
    return net.then("Flatten").then("MatMul", net.weights(3, 48).T).model()


@pytest.mark.long
def test_tokens_stay_integers_and_their_table_becomes_int8(tmp_path: Path) -> None:
    tokens = np.random.default_rng(0).integers(50, size=(100, 1, 6), dtype=np.int32)
    graph = quantized(embedding(), tmp_path, x=tokens.astype(np.int64))
    assert graph.inputs[0].dtype is DType.INT32
    assert DType.FLOAT32 not in {tensor.dtype for tensor in graph.tensors()}
    exact, ours = both(embedding(), graph, tokens)
    assert np.abs(ours - exact).mean() < 0.02 * exact.std()


@pytest.mark.parametrize("wrong", [0.5, 2.0**40])
def test_tokens_must_be_whole_numbers(tmp_path: Path, wrong: float) -> None:
    with pytest.raises(ModelError) as refused:
        quantized(embedding(), tmp_path, x=np.full((20, 6), wrong))
    assert mentions(str(refused.value), f"{wrong:g}", "int32")
