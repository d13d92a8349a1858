"""`gossamer fleet backbone`: finding and checking the source, and the features against the originals'."""

from __future__ import annotations

import hashlib
import wave
import zipfile
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.codegen.formats.read import read_model
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import oracle
from gossamer.codegen.ir import ConvOptions, DType, Graph, LeakyOptions, Options, PoolOptions, Tensor
from gossamer.codegen.program import Settings, Target, compile_graph
from gossamer.codegen.quantization.quantizer import quantize_weights
from gossamer.errors import GossamerError
from gossamer.extras.backbones import sources, timm
from gossamer.extras.backbones.layers import Layers
from tests.outside import outside
from tests.tflite.single import Array, int8, tflite_micro
from tests.tflite.timm_weights import mobilenet_v3_weights, picture

# Every 51st feature of `picture()`, computed by timm 1.0.29 on torch 2.13; for MobileNetV3 with the drawn weights.
TIMM_V3 = [-0.03626, 0.23091, 0.92628, -0.16853, 0.09513, 0.52303, -0.22575, -0.26702, -0.02565, 0.77836, -0.33626]
TIMM_RESNET = [1.22684, 0.27787, 1.32735, 0.03628, 0.22789, 3.65153, 0.31564, 0.77807, 0.83661, 3.29218, 6.4609]
IN_WHEEL = "openwakeword/resources/models/embedding_model.tflite"
Capture = pytest.CaptureFixture[str]


def small_embedding() -> bytes:
    """Return a float32 model with the speech embedding's input, activation and total stride."""
    net, draw = Layers(Tensor("bands", (1, 76, 32, 1), DType.FLOAT32)), np.random.default_rng(0)

    def conv(x: Tensor, *shape: int) -> Tensor:
        weights = draw.normal(0, np.prod(shape[1:]) ** -0.5, shape)
        weights -= weights.mean(axis=(1, 2, 3), keepdims=True)
        return net.add("CONV_2D", [x, *(net.constant(v, DType.FLOAT32) for v in (weights, [0] * 4))], ConvOptions())

    y = net.add("LEAKY_RELU", [conv(net.source, 4, 5, 3, 1)], LeakyOptions(0.2))
    y = net.add("MAXIMUM", [y, net.constant(-0.4, DType.FLOAT32)], Options())
    y = net.add("AVERAGE_POOL_2D", [y], PoolOptions(stride=(8, 15), window=(8, 15)))
    return write(net.graph(conv(y, 4, 9, 2, 4)))


@pytest.fixture
def embedding(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Let a small model count as the published one, in a current folder of its own."""
    path = tmp_path / "package" / IN_WHEEL
    path.parent.mkdir(parents=True)
    path.write_bytes(small_embedding())
    speech = replace(sources.SPEECH, sha256=hashlib.sha256(path.read_bytes()).hexdigest())
    monkeypatch.setattr(sources, "SPEECH", speech)
    monkeypatch.setattr(sources, "SOURCES", (speech, *sources.SOURCES[1:]))
    monkeypatch.chdir(tmp_path)
    return path


def write_wav(path: Path, samples: Array) -> None:
    with wave.open(str(path), "wb") as file:
        file.setparams((1, 2, 8000, 0, "NONE", ""))
        file.writeframes(samples.astype("<i2").tobytes())


def streaming_error(original: Path, built: Path) -> float:
    """Return the error of a built backbone against the float32 original, as a share of the features' spread."""
    rows, bands = np.mgrid[:240, :32]
    levels = (6 + 2.5 * np.sin(rows / 5 + bands / 4 + np.sin(rows / 17) * 4) * np.sin(rows / 11)).astype(np.float32)
    windows = [[levels[end - 76 : end].reshape(1, 76, 32, 1)] for end in range(80, 241, 8)]
    expected = np.array(oracle.run(original.read_bytes(), windows).outputs).reshape(len(windows), -1)
    graph = read_model(built)
    (x,), (y,) = graph.inputs, graph.outputs
    chunks = (np.rint(levels / x.scale) + x.zero_point).astype(np.int8).reshape(-1, 1, 1, 8, 32, 1)
    found = np.array(oracle.run(built.read_bytes(), list(chunks)).outputs, float)[9:].reshape(expected.shape)
    return float(np.sqrt(np.mean(((found - y.zero_point) * y.scale - expected) ** 2) / expected.var(axis=0).mean()))


def features(graph: Graph) -> Array:
    """Return the real features of `picture()`, given to the model as a board gives it."""
    (x,), (y,), centred = graph.inputs, graph.outputs, picture()[None] - np.float32(128)
    found = tflite_micro(graph, [[centred / 128 if x.quantization is None else centred.astype(np.int8)]])[0][0]
    return found.ravel() if y.quantization is None else (found.ravel().astype(float) - y.zero_point) * y.scale


def arena_bytes(path: Path) -> int:
    ends = compile_graph(read_model(path), Settings(target=Target.ESP32S3)).ends
    assert ends is not None
    return ends.size_bytes


def test_a_source_is_a_file_a_folder_a_wheel_or_a_package(embedding: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    wheel = Path("openwakeword-0.5.1-py3-none-any.whl")
    with zipfile.ZipFile(wheel, "w") as archive:
        archive.write(embedding, IN_WHEEL)
    Path("package/embedding_model.tflite").write_bytes(b"another release")
    for given in (str(embedding), "package", str(wheel), None):
        assert sources.find("words", given).content == embedding.read_bytes()
    wheel.unlink()
    Path("package/openwakeword-0.5.1.dist-info").mkdir()
    monkeypatch.syspath_prepend("package")
    assert sources.find("words", None).content == embedding.read_bytes()


@pytest.mark.long
@pytest.mark.parametrize("options", [[], ["--calibrate", "own.wav"]])
def test_words_stream_like_the_original(options: list[str], embedding: Path, capsys: Capture) -> None:
    time = np.arange(80_000) / 8000
    write_wav(Path("own.wav"), 9000 * np.sin(2000 * time + 300 * np.sin(5 * time)) * np.sin(7 * time) ** 8)
    for _ in range(2):  # the second build replaces the first
        assert main(["fleet", "backbone", "words", "package", "-o", "speech.tflite", *options]) == 0
    report = capsys.readouterr().out
    assert "as expected" in report and "unclear" in report and ("generated" in report) == (not options)
    assert streaming_error(embedding, Path("speech.tflite")) < 0.15


@pytest.mark.long(after=3)
@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        ("words bad.whl", "is damaged"),
        ("words empty.whl", "has no embedding_model.tflite; run `pip download"),
        ("words quiet.wav", "which no known model for words has"),
        ("words nowhere", "neither a file, a folder nor a known model"),
        ("words timm/resnet18.a1_in1k", "nor a known model for words"),
        ("pictures", "have no mobilenet_v1_0.25_128_quant.tflite"),
        ("pictures package", "has no mobilenet_v1"),
        (f"pictures package/{IN_WHEEL}", "run `gossamer fleet backbone words`"),
        ("words package -o speech.bin", "does not end in .tflite"),
        (f"words package -o package/{IN_WHEEL}", "will not replace it"),
        ("words package --calibrate nowhere", "no such file or folder"),
        ("words package --calibrate package", "has no .wav"),
        ("words package --calibrate bad.whl", "cannot be read as audio"),
        ("words package --calibrate quiet.wav", "has 0 stretches"),
    ],
)
def test_bad_input_writes_nothing(arguments: str, said: str, embedding: Path, capsys: Capture) -> None:
    Path("bad.whl").write_bytes(b"PK")
    zipfile.ZipFile("empty.whl", "w").close()
    write_wav(Path("quiet.wav"), np.zeros(80_000))
    before = {path: path.read_bytes() for path in Path().rglob("*") if path.is_file()}
    assert main(["fleet", "backbone", "-o", "out/b.tflite", *arguments.split()]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert said in line and not Path("out").exists()
    assert before == {path: path.read_bytes() for path in Path().rglob("*") if path.is_file()}


def test_a_download_is_checked_and_a_failure_is_one_line(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    hub = pytest.importorskip("huggingface_hub")
    (tmp_path / "model.safetensors").write_bytes(b"abc")
    monkeypatch.setattr(hub, "hf_hub_download", lambda _, file: str(tmp_path / file))
    with pytest.raises(GossamerError, match="has the SHA-256 ba7816bf8f01cfea"):  # FIPS 180-2, appendix B.1
        sources.find("pictures", "timm/resnet18.a1_in1k")

    def fail(*_: str) -> str:
        raise ConnectionError("No route.\nDetails")

    monkeypatch.setattr(hub, "hf_hub_download", fail)
    with pytest.raises(GossamerError, match="No route.*model.safetensors"):
        sources.find("pictures", "timm/resnet18.a1_in1k")


def test_mobilenet_v3_equals_timm() -> None:
    save = pytest.importorskip("safetensors.numpy").save
    weights = mobilenet_v3_weights()
    assert features(timm.mobilenet_v3(save(weights), "v3"))[::51] == pytest.approx(TIMM_V3, abs=2e-5)
    with pytest.raises(GossamerError, match="cannot be read as safetensors"):
        timm.is_mobilenet_v3(save(weights)[:-9], "v3")
    del weights["blocks.2.1.bn2.bias"]
    with pytest.raises(GossamerError, match="blocks.2.1.bn2.bias is missing"):
        timm.mobilenet_v3(save(weights), "v3")


@pytest.mark.long
def test_mobilenet_v3_is_built_with_a_warning(tmp_path: Path, capsys: Capture) -> None:
    content = pytest.importorskip("safetensors.numpy").save(mobilenet_v3_weights())
    (tmp_path / "model.safetensors").write_bytes(content)
    assert main(["fleet", "backbone", "pictures", str(tmp_path), "-o", str(tmp_path / "eye.tflite")]) == 0
    said = capsys.readouterr()
    assert "NOT VERIFIED" in said.out and "no SHA-256 and no accuracy on record" in said.err
    exact, rounded = features(timm.mobilenet_v3(content, "v3")), features(read_model(tmp_path / "eye.tflite"))
    assert np.std(rounded - exact) < 0.1 * exact.std() and arena_bytes(tmp_path / "eye.tflite") < 100_000


@pytest.mark.long
def test_resnet_equals_timm() -> None:
    pytest.importorskip("safetensors")
    name = "timm/resnet18.a1_in1k"
    path = pytest.importorskip("huggingface_hub").try_to_load_from_cache(name, "model.safetensors")
    if not isinstance(path, str):
        pytest.skip(f"{name} is not in the Hugging Face cache: hf download {name} model.safetensors")
    found = sources.find("pictures", path)
    assert features(timm.resnet(found.content, path))[::51] == pytest.approx(TIMM_RESNET, abs=1e-4)


@pytest.mark.long
def test_the_published_speech_embedding(tmp_path: Path) -> None:
    original, out = outside("backbones/embedding_model.tflite"), tmp_path / "speech.tflite"
    assert main(["fleet", "backbone", "words", str(original), "-o", str(out)]) == 0
    assert streaming_error(original, out) < 0.25 and arena_bytes(out) < 50_000


@pytest.mark.long
def test_the_published_mobilenet_v1(tmp_path: Path) -> None:
    litert = pytest.importorskip("ai_edge_litert.interpreter")
    original, out = outside("backbones/mobilenet_v1_0.25_128_quant.tflite"), tmp_path / "eye.tflite"
    assert main(["fleet", "backbone", "pictures", str(original), "-o", str(out)]) == 0
    graph = read_model(original)
    inner, last = graph.operators[18].output, graph.operators[26].output
    head = write(replace(graph, operators=graph.operators[:27], outputs=[inner, last]))
    judge = litert.Interpreter(model_content=head, experimental_op_resolver_type=litert.OpResolverType.BUILTIN_REF)
    judge.resize_tensor_input(0, [1, 96, 96, 3])
    judge.allocate_tensors()
    judge.set_tensor(0, picture()[None])
    judge.invoke()
    a, b = (judge.get_tensor(one["index"])[0] * last.scale for one in judge.get_output_details())
    expected = np.concatenate([b.mean(axis=(0, 1)), a.reshape(2, 3, 2, 3, 128).mean(axis=(1, 3))[..., :64].ravel()])
    assert np.std(features(read_model(out)) - expected) < 0.15 * expected.std() and arena_bytes(out) < 100_000


def test_a_channel_without_weights_keeps_its_bias() -> None:
    """Batch normalization leaves such channels in trained models, such as the first layer of timm's ResNet-18."""
    weights, bias = np.float32([[1e-9, -1e-9], [0.5, 1]]), np.float32([3, -2])
    _, stored = quantize_weights("layer", int8("x", (1, 2), 0.01), weights, bias, 0)
    assert stored.data is not None and stored.quantization is not None
    assert stored.data * stored.quantization.scales == pytest.approx(bias, rel=1e-4)
    assert np.abs(stored.data).max() < 2**31 - 2 * 127 * 255
