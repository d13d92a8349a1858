"""`--weights-file`: the code loads exactly the files that were exported with it, and then equals tflite-micro."""

from __future__ import annotations

import re
import subprocess
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.codegen.emit import emit, weights_file
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import host, oracle
from gossamer.codegen.ir import DType, FusedOptions, Graph, Operator
from gossamer.codegen.kernels import Q8
from gossamer.codegen.program import Program, Settings, compile_graph
from gossamer.codegen.weights_file import _CHANNELS
from tests.pages import read_section
from tests.tflite.chains import Chain
from tests.tflite.single import int8, random_inputs
from tests.tflite.test_emit import WARNINGS
from tests.tflite.test_recurrent import lstm
from tests.tflite.test_variables import delays, total

PAGE = read_section("models/codegen.md", "Weights in a file or a flash partition")


def trained(seed: int, channels: int = 4) -> Graph:
    """Make the same layers with other weights, scales and zero points for each seed."""
    chain = Chain((1, 6, 6, 3), seed)
    first = chain.conv(channels, 3).output
    chain.conv(None, 3)
    chain.append("ADD", [first], int8("sum", first.shape, 0.05 + seed / 100, seed), FusedOptions())
    return chain.graph()


def compiled(graph: Graph, name: str = "net") -> Program:
    return compile_graph(graph, Settings(name=name, weights_file=True))


@pytest.fixture(scope="module")
def model() -> host.HostModel:
    return host.build([compiled(trained(1))])[0]


@pytest.mark.long
def test_retrained_weights_run_in_the_old_build(model: host.HostModel) -> None:
    graphs = [trained(seed) for seed in (1, 2, 3)]
    inputs = random_inputs(graphs[0], 6)
    for graph, answer in zip(graphs, oracle.run_many([(write(graph), inputs) for graph in graphs]), strict=True):
        assert model.load(weights_file(compiled(graph)) + b"\xff" * 100) == 0  # as in a partition
        np.testing.assert_equal([model.invoke(given) for given in inputs], answer.outputs)


def test_a_stored_file_is_intact_and_runs_unless_the_code_has_changed(model: host.HostModel) -> None:
    status = model.load((Path(__file__).parents[1] / "stored/weights-gsw1.bin").read_bytes())
    assert status in (0, -4)
    if status == 0:
        inputs = random_inputs(graph := trained(2), 2)
        (answer,) = oracle.run_many([(write(graph), inputs)])
        np.testing.assert_equal([model.invoke(given) for given in inputs], answer.outputs)
    assert model.load(weights_file(model.program)) == 0


def test_models_that_share_their_code_keep_their_weights(model: host.HostModel) -> None:
    (given,) = random_inputs(model.program.graph, 1)
    before = model.invoke(given)
    (other,) = host.build([compiled(trained(4))])
    assert not np.array_equal(other.invoke(given), before) and np.array_equal(model.invoke(given), before)


def test_wrong_and_damaged_files_are_refused(model: host.HostModel) -> None:
    good = weights_file(model.program)
    for bit in range(0, 8 * len(good), 3):
        damaged = bytearray(good)
        damaged[bit // 8] ^= 1 << bit % 8
        assert model.load(bytes(damaged)) == (-2 if bit < 32 else -3)
    assert [model.load(good[:length]) for length in (1, 31, 32, len(good) - 1)] == [-2, -2, -3, -3]
    assert model.load(b"\xff" * 4096) == -2
    assert model.load(weights_file(compiled(trained(1, channels=5)))) == -4
    assert model.load(good) == 0
    assert model.load(weights_file(compiled(trained(1), "other"))) == -4
    with pytest.raises(MemoryError, match="net_invoke returned -2"):
        model.invoke(random_inputs(model.program.graph, 1)[0])


def test_the_loader_of_a_deep_model_has_no_long_function() -> None:
    """With -O3, gcc takes minutes for one function with the 3,300 assignments of a small YOLO."""
    chain = Chain((1, 6, 6, 3), 0)
    for _ in range(20):
        chain.conv(4, 1)
    functions = emit(compiled(chain.graph()))["net.c"].split("\n}\n")
    counts = [function.count("= gs_weights_") for function in functions]
    assert sum(counts) > 300 and max(counts) < 100


def test_the_loader_knows_every_member_of_the_channels() -> None:
    struct = re.search(r"typedef struct \{(.*?)\} gs_q8_channels_t", (Q8 / "gs_q8_channels.h").read_text(), re.DOTALL)
    members = re.findall(r"^    [\w ]+ (\*?)(\w+);", struct[1], re.MULTILINE)
    assert {name: None if star else 0 for star, name in members} == _CHANNELS


@pytest.mark.long
def test_states_constants_and_floats_come_from_the_file() -> None:
    chain = Chain((1, 2, 2, 3))
    real = replace(chain.last, name="real", dtype=DType.FLOAT32, quantization=None)
    chain.operators.append(Operator("DEQUANTIZE", [chain.last], [real]))
    chain.last = real
    graphs = [total(), delays(), lstm(3), chain.graph()]
    inputs = [random_inputs(graph, 4) for graph in graphs]
    models = host.build([compiled(graph, f"net{number}") for number, graph in enumerate(graphs)])
    answers = oracle.run_many([(write(graph), given) for graph, given in zip(graphs, inputs, strict=True)])
    for built, samples, answer in zip(models, inputs, answers, strict=True):
        np.testing.assert_equal([built.invoke(given) for given in samples], answer.outputs)


def test_the_program_of_the_page_reads_new_scales(tmp_path: Path) -> None:
    (tmp_path / "main.c").write_text(re.findall(r"```c\n(.*?)```", PAGE, re.DOTALL)[0])
    options = {"out": tmp_path, "name": "kws", "weights_file": True, "with_core": True}
    gs.export(write(trained(1)), **options)
    subprocess.run(["cc", *WARNINGS, "-no-pie", *tmp_path.glob("*.c"), "-o", tmp_path / "main"], check=True)
    gs.export(write(trained(5)), **options)
    done = subprocess.run([tmp_path / "main"], cwd=tmp_path, check=True, capture_output=True, text=True)
    ((expected,),) = oracle.run(write(trained(5)), [[np.zeros((1, 6, 6, 3), np.int8)]]).outputs
    assert float(done.stdout) == pytest.approx((int(expected.flat[0]) - 5) * 0.1, abs=1e-5)


def test_the_code_of_a_camera_fixes_the_scales_of_the_ends(tmp_path: Path) -> None:
    def fingerprint(seed: int, camera: str | None) -> bytes:
        gs.export(write(trained(seed)), out=tmp_path, weights_file=True, camera=camera)
        return (tmp_path / "model_weights.bin").read_bytes()[16:32]

    assert fingerprint(1, None) == fingerprint(2, None) and fingerprint(1, "0..1") != fingerprint(2, "0..1")


def test_refusals(tmp_path: Path) -> None:
    with pytest.raises(gs.GossamerError, match="constants.*--weights-file"):
        gs.export(write(trained(1)), out=tmp_path, target="esp32s3", weights_file=True, fast_bytes="1k")
    (tmp_path / "model_weights.bin").write_bytes(b"mine")
    with pytest.raises(gs.GossamerError, match="did not generate it"):
        gs.export(write(trained(1)), out=tmp_path, weights_file=True)
