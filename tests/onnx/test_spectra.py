"""STFT and DFT run on the FFT kernels, one frame at a time, and stay float32 when a model is quantized."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import onnx
import pytest

import gossamer as gs
from gossamer.codegen.formats.read import parse_model
from gossamer.codegen.inspection import host
from gossamer.codegen.ir import DType, ModelError
from gossamer.codegen.program import compile_graph
from gossamer.codegen.quantization.front_end import find_front_end
from tests.messages import mentions
from tests.onnx.nets import Net, converted, errors, kinds


def hann(length: int) -> np.ndarray:
    return np.hanning(length + 1)[:-1].astype(np.float32)


def stft(samples: int, length: int, hop: int, batch: int = 1, onesided: int = 1) -> onnx.ModelProto:
    return Net([batch, samples, 1]).then("STFT", np.int64(hop), hann(length), onesided=onesided).model()


def triangles(bins: int, filters: int) -> np.ndarray:
    edges = np.geomspace(2, bins + 1, filters + 2) - 2
    rows = [np.interp(np.arange(bins), edges[at : at + 3], [0, 1, 0]) for at in range(filters)]
    return np.float32(rows).T


def log_mel(samples: int, length: int = 128, filters: int = 16) -> Net:
    """Return the nodes that PyTorch writes for torchaudio's MelSpectrogram and AmplitudeToDB with top_db."""
    net = Net([1, samples])
    net.then("Pad", [0, length // 2, 0, length // 2], mode="reflect").then("Unsqueeze", [2])
    net.then("STFT", np.int64(length // 2), hann(length), np.int64(length)).then("Transpose", perm=[0, 2, 1, 3])
    net.then("ReduceL2", [-1], keepdims=0).then("Pow", 2.0).then("Transpose", perm=[0, 2, 1])
    net.then("MatMul", triangles(length // 2 + 1, filters)).then("Transpose", perm=[0, 2, 1])
    levels = net.then("Clip", 1e-10).then("Log").then("Mul", 4.343).last
    net.node("Clip", levels, net.then("ReduceMax", keepdims=0).then("Sub", 30.0).last)
    return net


@pytest.mark.long(after=1)
@pytest.mark.parametrize(("samples", "length", "hop", "batch"), [(500, 100, 40, 1), (300, 32, 50, 2), (70, 22, 22, 1)])
def test_the_c_transforms_frames_as_numpy_does(samples: int, length: int, hop: int, batch: int) -> None:
    (model,) = host.build([compile_graph(converted(stft(samples, length, hop, batch)))])
    x = np.random.default_rng(0).normal(size=(batch, samples)).astype(np.float32)
    frames = np.lib.stride_tricks.sliding_window_view(x, length, axis=1)[:, ::hop]
    spectra = np.fft.rfft(frames * hann(length))
    np.testing.assert_allclose(model.invoke([x[..., None]])[0], np.stack([spectra.real, spectra.imag], -1), atol=1e-5)


def test_they_compute_what_onnx_runtime_does() -> None:
    models = [
        stft(64, 64, 8),
        stft(100, 16, 8, onesided=0),
        Net([2, 12, 3, 1]).then("DFT", np.int64(16), np.int64(1), onesided=1).model(),
        Net([1, 32, 1], opset=17).then("DFT").model(),
        log_mel(2000).model(),
    ]
    assert max(errors(models)) < 1e-3


def test_only_one_frame_has_a_spectrum_at_a_time() -> None:
    graph = converted(log_mel(16000).model())
    assert "SignalRfft" in [operator.kind for operator in graph.all_operators()]
    assert "FULLY_CONNECTED" not in kinds(graph)
    assert max(tensor.size for tensor in graph.tensors()) < 251 * 65 * 2


def test_complex_arithmetic_moves_into_the_loop_too() -> None:
    net = Net([1, 500, 1])
    spectra = net.then("STFT", np.int64(50), hann(100)).last
    parts = [net.node("Mul", net.node("Slice", spectra, [at], [at + 1], [3]), 0.1) for at in (0, 1)]
    net.node("ReduceL2", net.node("Concat", *parts, axis=3), [3])
    assert "CONCATENATION" not in kinds(converted(net.model()))


@pytest.mark.parametrize(
    ("model", "words"),
    [
        (stft(2000, 1022, 100), ["1,022", "1024"]),
        (Net([1, 64, 2]).then("STFT", np.int64(8), hann(16), onesided=0).model(), ["complex"]),
        (Net([1, 16, 1]).then("DFT", inverse=1).model(), ["inverse"]),
    ],
    ids=["length", "complex", "inverse"],
)
def test_other_transforms_are_refused(model: onnx.ModelProto, words: list[str]) -> None:
    with pytest.raises(ModelError) as refusal:
        converted(model)
    assert mentions(str(refusal.value), *words)


def classifier() -> onnx.ModelProto:
    """Return a log-mel front end, a DCT and a convolution."""
    net = log_mel(640)
    dct = np.cos(np.pi / 16 * np.outer(np.arange(16) + 0.5, np.arange(6))).astype(np.float32)
    net.then("Transpose", perm=[0, 2, 1]).then("MatMul", dct).then("Transpose", perm=[0, 2, 1])
    return net.then("Conv", net.weights(4, 6, 3)).then("Relu").then("Flatten").model()


def test_the_front_end_ends_at_the_first_trained_layer() -> None:
    graph = compile_graph(converted(classifier())).graph
    found = find_front_end(graph)
    inside = {operator.kind for operator in graph.operators if operator.output in found}
    assert graph.inputs[0] in found and {"LOG", "FULLY_CONNECTED"} <= inside and "CONV_2D" not in inside


@pytest.mark.long
def test_quantizing_keeps_quiet_sounds_apart(tmp_path: Path) -> None:
    draw = np.random.default_rng(0)
    sounds = (draw.normal(size=(80, 640)) * np.geomspace(1e-4, 1, 80)[:, None]).astype(np.float32)
    onnx.save(classifier(), tmp_path / "net.onnx")
    done = gs.export(tmp_path / "net.onnx", out=tmp_path / "out", quantize=sounds, check=True, samples=2)
    assert "equal to tflite-micro" in done.report and done.snr_db > 25 and not done.warnings
    graph = parse_model((tmp_path / "out" / "model.tflite").read_bytes(), "model")
    assert graph.inputs[0].dtype is DType.FLOAT32
    assert [one.output.dtype for one in graph.operators if one.kind == "CONV_2D"] == [DType.INT8]
