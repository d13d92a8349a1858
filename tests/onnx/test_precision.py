"""`--precision` and `--pin`: tflite-micro runs the result, which is compared with ONNX Runtime on other samples."""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import onnx
import onnxruntime
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.codegen.formats.channels import arranged_samples
from gossamer.codegen.formats.read import read_model
from gossamer.codegen.inspection import oracle, source
from gossamer.codegen.inspection.accuracy import quantize as quantize_input
from gossamer.codegen.ir import Array, Graph
from gossamer.codegen.program import compile_graph
from gossamer.codegen.quantization.calibration import Wanted as Quantizing
from gossamer.codegen.quantization.calibration import calibrate
from gossamer.codegen.quantization.pins import Pin
from gossamer.codegen.quantization.precision import candidates
from gossamer.codegen.quantization.samples import Samples
from gossamer.errors import GossamerError
from tests.messages import mentions
from tests.onnx.nets import Net


@dataclass
class Case:
    """Hold a model's file, and samples of which the first 100 are given to the quantizer."""

    file: Path
    x: Array

    def export(self, **options: Any) -> gs.Export:
        return gs.export(self.file, out=self.file.parent / "out", quantize=self.x[:100], **options)

    @property
    def made(self) -> Path:
        return self.file.parent / "out" / "model.tflite"

    def types(self) -> dict[str, str]:
        return types_of(read_model(self.made))

    def snr_db(self) -> float:
        exact = np.stack(outputs_of(self.file, self.x[100:]))
        found = np.stack(outputs_on_tflite_micro(self.made, self.x[100:])).reshape(exact.shape)
        return float(10 * np.log10(exact.var(0).mean() / np.square(found - exact).mean()))


def types_of(graph: Graph) -> dict[str, str]:
    """Return the types of the inputs and the computed tensors."""
    return {one.name: one.dtype.value for one in (*graph.inputs, *(each.output for each in graph.operators))}


def outputs_of(file: Path, x: Array) -> list[Array]:
    session = onnxruntime.InferenceSession(file)
    return [session.run(None, {"x": one[None]})[0] for one in x]


def outputs_on_tflite_micro(file: Path, x: Array) -> list[Array]:
    graph = read_model(file)
    (given,), (made,) = graph.inputs, graph.outputs
    answer = oracle.run(file.read_bytes(), [[quantize_input(one, given)] for one in arranged_samples(x, given)])
    return [source.real(values, made) for (values,) in answer.outputs]


def saved(net: Net, folder: Path, x: Array | None = None) -> Case:
    onnx.save(net.model(), folder / "net.onnx")
    x = np.random.default_rng(0).uniform(-2, 2, (140, 16)) if x is None else x
    return Case(folder / "net.onnx", x.astype(np.float32))


def dense(net: Net, outputs: int, inputs: int, bias: float = 0) -> Net:
    return net.then("Gemm", net.weights(outputs, inputs), np.full(outputs, bias, np.float32), transB=1)


def offset(folder: Path, by: float = 1000) -> Case:
    """Return a model whose gemm2 and abs3 are small variations of a large value; the other tensors are harmless."""
    net = dense(dense(Net([1, 16]), 64, 16).then("Relu"), 512, 64, by).then("Abs").then("Sub", float(by))
    return saved(dense(dense(net, 64, 512).then("Relu"), 4, 64), folder)


def logarithm(folder: Path) -> Case:
    energies = np.exp(np.random.default_rng(0).uniform(-12, 3, (140, 16)))
    return saved(dense(dense(Net([1, 16]).then("Log"), 32, 16).then("Relu"), 4, 32), folder, energies)


def test_a_pin_changes_its_layer_and_what_reads_it(tmp_path: Path) -> None:
    case = offset(tmp_path)
    graph = compile_graph(read_model(case.file)).graph
    wanted = Quantizing(pins=(Pin.parse("gemm2=int16"), Pin.parse("abs*=float32")))
    (made,) = candidates(calibrate(graph, Samples.of([case.x[:20, None]]), wanted), wanted, "net")
    types = types_of(made.graph)
    assert [types[name] for name in ("gemm2", "abs3", "sub4")] == ["int16", "float32", "int16"]
    assert {types[name] for name in ("x", "relu1", "relu6", "gemm7")} == {"int8"}


def test_auto_mends_a_small_model(tmp_path: Path) -> None:
    case = saved(dense(dense(Net([1, 16]), 8, 16, 300).then("Abs").then("Sub", 300.0), 4, 8), tmp_path)
    assert not case.export(precision="auto").warnings and case.snr_db() > 20
    assert case.types()["abs1"] == "int16"


@pytest.mark.long
def test_auto_raises_only_the_layers_that_need_it(tmp_path: Path) -> None:
    case = offset(tmp_path)
    assert mentions(case.export(precision="int8").warnings[0], "--precision auto") and case.snr_db() < 5
    assert not case.export(precision="auto", check=True).warnings and case.snr_db() > 20
    types = case.types()
    assert {types[name] for name in ("gemm2", "abs3", "sub4")} == {"int16"}
    assert types["relu6"] == "int8" and "float32" not in types.values()


@pytest.mark.long
def test_auto_takes_float32_where_int16_is_too_coarse(tmp_path: Path) -> None:
    case = offset(tmp_path, 1e5)
    assert mentions(case.export(precision="int16").warnings[0], "--precision auto")
    assert case.types()["sub4"] == "float32"  # whose scales no int16 kernel takes
    assert not case.export(precision="auto").warnings and case.snr_db() > 20
    assert case.types()["abs3"] == "float32" and case.types()["gemm7"] != "float32"


@pytest.mark.long
def test_auto_may_change_the_ends_and_plain_quantization_does_not(tmp_path: Path) -> None:
    case = logarithm(tmp_path)
    case.export(precision="int8")
    assert case.types()["x"] == "int8" and case.snr_db() < 5
    assert mentions(case.export(precision="auto").report, "input 0", "float32") and case.snr_db() > 20
    assert [case.types()[name] for name in ("x", "relu2", "gemm3")] == ["float32", "int8", "int8"]


@pytest.mark.long
def test_auto_leaves_a_sound_model_as_it_is_unless_more_is_asked_for(tmp_path: Path) -> None:
    case = offset(tmp_path, 5)
    case.export(precision="int8")
    plain = case.made.read_bytes()
    assert "mixed" not in case.export(precision="auto").report
    assert case.made.read_bytes() == plain and case.snr_db() < 45
    case.export(precision="auto", min_snr=45)
    assert case.snr_db() > 45


@pytest.mark.long
def test_int16_everywhere(tmp_path: Path) -> None:
    case = offset(tmp_path)
    case.export(precision="int16", check=True)
    assert set(case.types().values()) == {"int16"} and case.snr_db() > 25


@pytest.mark.long
def test_uneven_channels_are_equalized_through_a_hard_swish(tmp_path: Path) -> None:
    net, widths = Net([1, 4, 6, 6]), np.array([3000, *[0.1] * 7], np.float32).reshape(-1, 1, 1, 1)
    net.then("Conv", net.weights(8, 4, 1, 1) * widths).then("HardSwish")
    net.then("Conv", net.weights(8, 1, 3, 3) / widths, group=8).then("Flatten")
    case = saved(dense(net, 4, 128), tmp_path, np.random.default_rng(0).normal(size=(140, 4, 6, 6)))
    assert not case.export(precision="int16", check=True).warnings and case.snr_db() > 30
    case.export(precision="int16", pin={"hardswish1": "float32"})
    assert [dtype for name, dtype in case.types().items() if "hardswish1" in name][:2] == ["float32"] * 2


@pytest.mark.long
def test_auto_obeys_pins(tmp_path: Path) -> None:
    case = offset(tmp_path)
    case.export(precision="auto", pin={"gemm7": "float32", "x": "int8"})
    assert [case.types()[name] for name in ("x", "abs3", "gemm7")] == ["int8", "int16", "float32"]
    assert mentions(case.export(precision="auto", pin={"abs3": "int8"}).warnings[0], "--pin")


@pytest.mark.long
@pytest.mark.parametrize("option", ["ram_limit", "flash_limit"])
def test_limits_that_no_mix_meets_name_what_would_do(option: str, tmp_path: Path) -> None:
    case = offset(tmp_path, 1e5)
    plain = case.export(precision="int8")
    flag, size = ("--ram-limit", plain.arena_bytes) if option == "ram_limit" else ("--flash-limit", plain.flash_bytes)
    with pytest.raises(GossamerError, match=f"{size:,} bytes"):
        case.export(precision="auto", **{option: size - 1})
    with pytest.raises(GossamerError, match="nearest") as refused:
        case.export(precision="auto", **{option: size})
    (needed,) = map(int, re.findall(rf"{flag} (\d+)", str(refused.value)))
    done = case.export(precision="auto", **{option: needed})
    assert size < (done.arena_bytes if option == "ram_limit" else done.flash_bytes) <= needed and case.snr_db() > 20


@pytest.mark.long
def test_auto_goes_on_if_the_c_does_worse_than_its_simulation(tmp_path: Path) -> None:
    case = offset(tmp_path, 5500)  # where the kernels' multipliers of 16 bits add an error
    assert not case.export(precision="auto").warnings and case.snr_db() > 12


@pytest.mark.long
def test_auto_gives_up_accuracy_that_does_not_fit(tmp_path: Path) -> None:
    case = offset(tmp_path, 4500)  # int16 keeps about 15 dB, and the 512 values take 2,048 bytes in float32
    free, done = (case.export(precision="auto", min_snr=14, ram_limit=limit) for limit in (None, 2048))
    assert done.arena_bytes <= 2048 < free.arena_bytes
    assert mentions(done.report, "--ram-limit") and case.snr_db() > 12


@pytest.mark.long
def test_auto_does_without_the_vector_unit_only_if_nothing_else_fits(tmp_path: Path) -> None:
    net = Net([1, 3, 6, 6])
    net.then("Conv", net.weights(8, 3, 3, 3), np.full(8, 1000, np.float32)).then("Abs").then("Sub", 1000.0)
    case = saved(
        net.then("Conv", net.weights(4, 8, 3, 3)), tmp_path, np.random.default_rng(0).normal(size=(140, 3, 6, 6))
    )
    for limit in (2000, 800):
        done = case.export(precision="auto", target="esp32s3", ram_limit=limit)
        assert done.arena_bytes <= limit and not done.warnings
        assert mentions(done.report, "exceed a limit") == (limit == 800)


@pytest.mark.parametrize(
    ("options", "words"),
    [
        (["--pin", "gem2=int16"], ["gem2", "gemm2", "--cut list"]),
        (["--pin", "99=int16"], ["99"]),
        (["--pin", "gemm2"], ["LAYER=int16"]),
        (["--pin", "gemm2=int4"], ["LAYER=int16"]),
        (["--pin", "log0=int16"], ["LOG", "float32"]),
    ],
)
def test_wrong_pins(options: list[str], words: list[str], tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    case = logarithm(tmp_path) if "LOG" in words else offset(tmp_path)
    np.savez(tmp_path / "data.npz", x=case.x[:20])
    command = ["codegen", str(case.file), "-o", str(tmp_path / "out"), *options]
    for more, said in ([], ["--quantize"]), (["--quantize", str(tmp_path / "data.npz")], words):
        assert main([*command, *more]) == 2
        assert mentions(capsys.readouterr().err, "--pin", *said)
    assert not (tmp_path / "out").exists()


@pytest.mark.long
def test_scores_beside_coordinates(tmp_path: Path) -> None:
    net = dense(Net([1, 16]), 32, 16).then("Relu")
    features, boxes = net.last, dense(net, 4, 32).then("Sigmoid").then("Mul", 320.0).last
    net.last = features
    net.node("Concat", boxes, dense(net, 2, 32).then("Sigmoid").last, axis=1)
    case = saved(net, tmp_path)
    case.export(precision="auto")
    errors = np.abs(np.subtract(outputs_on_tflite_micro(case.made, case.x), outputs_of(case.file, case.x)))
    assert errors[..., 4:].max() < 0.02 and case.types()["relu1"] != "float32"
    assert case.types()[net.last] == "float32"  # int16 would leave the scores 50 steps
    assert "int8" not in {case.types()[name] for name in ("sigmoid3", boxes, "sigmoid6")}
