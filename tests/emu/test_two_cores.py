"""Layers that are split over two cores: on real threads under the thread sanitizer, and half by half on emulators."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossamer import toolchain
from gossamer.codegen.emit import emit
from gossamer.codegen.esp32s3.cores import Split
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import oracle
from gossamer.codegen.ir import Graph, Padding
from gossamer.codegen.kernels import sources_of
from gossamer.codegen.program import Settings, Target, compile_graph
from gossamer.native import BuildError, executable
from gossamer.twin_emu.cycles import job
from gossamer.twin_emu.cycles.models import time_job
from tests.hil.idf.project import HEADERS, STUBS
from tests.tflite.chains import Chain
from tests.tflite.single import random_inputs

pytestmark = pytest.mark.long
CALLERS = Path(__file__).with_name("two_cores.c")


def awkward() -> Graph:
    """Make large layers of odd sizes, with every way in which a half can meet the padding."""
    chain = Chain((1, 37, 25, 3))
    chain.conv(16, 3)
    chain.conv(None, 5)
    chain.conv(20)
    chain.conv(None, 3, dilation=(2, 2))
    chain.conv(16, 3, padding=Padding.VALID)
    chain.conv(32, 4, stride=(2, 2))
    chain.conv(None, 3)
    chain.pool()
    return chain.graph()


def test_real_threads_compute_the_same_bits(tmp_path: Path) -> None:
    graph = awkward()
    program = compile_graph(graph, Settings(cores=2))
    assert sum(isinstance(call, Split) for call in program.calls) == 7
    for name, text in emit(program).items():
        (tmp_path / name).write_text(text)
    sources = [CALLERS, tmp_path / "model.c", *sources_of(call.kernel for call in program.calls)]
    with pytest.raises(BuildError, match="operating system.*--cores 1"):
        executable("bare", sources[1:2], ("-O0",))
    flags = ("-O1", "-fsanitize=thread", "-pthread", "-DESP_PLATFORM", "-Wall", "-Wextra", "-Werror")
    stubs = ("-D_GNU_SOURCE", *(f"-I{folder}" for folder in HEADERS))
    counting = "-Wl,--wrap=xTaskCreatePinnedToCore,--wrap=xQueueGenericSend"
    built = executable("two-cores", [*sources, STUBS / "freertos.c"], (*flags, *stubs, counting))
    (given,) = inputs = random_inputs(graph, 1)
    right = oracle.run(write(graph), inputs).outputs[0][0].tobytes()
    for arguments, tasks in (([], 2), (["no-memory"], 0)):
        done = subprocess.run([built, *arguments], input=given[0].tobytes(), capture_output=True, timeout=300)
        if b"unexpected memory mapping" in done.stderr:
            pytest.skip("the thread sanitizer does not run on this kernel")
        assert done.returncode == 0, done.stderr.decode()
        created, signals = map(int, done.stderr.split())
        assert done.stdout == right * 9 and created == tasks and (signals >= 4 * 14) == bool(tasks)


@pytest.mark.usefixtures("chain")
def test_the_vector_halves_give_the_same_bits_in_either_order(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A half that wrote into the other's outputs would spoil them in one of the two orders."""
    graph = awkward()
    inputs = random_inputs(graph, 1)
    right = oracle.run(write(graph), inputs).outputs
    program = compile_graph(graph, Settings(target=Target.ESP32S3, cores=2))
    assert sum(isinstance(call, Split) for call in program.calls) >= 6
    built = job.build_job(program, inputs, tmp_path)
    one_core = time_job(built)
    np.testing.assert_equal(one_core.outputs, right)
    assert 1.5 < one_core.counts.cycles / time_job(built, second_core=True).counts.cycles < 2

    def swapped(*given: Any) -> dict[str, str]:
        files = emit(*given)
        files["model.c"], swaps = re.subn(r"(    gs_helper_start\(.*\n)(.*\n)", r"\2\1", files["model.c"])
        assert swaps >= 6
        return files

    monkeypatch.setattr(job, "emit", swapped)
    np.testing.assert_equal(time_job(job.build_job(program, inputs, tmp_path)).outputs, right)


@pytest.mark.usefixtures("chain")
def test_the_halves_of_a_layer_on_qemu(tmp_path: Path) -> None:
    chain = Chain((1, 21, 20, 16))
    chain.conv(None, 3)
    chain.pool()
    graph = chain.graph()
    inputs = random_inputs(graph, 1)
    program = compile_graph(graph, Settings(target=Target.ESP32S3, cores=2))
    assert isinstance(program.calls[0], Split)
    built = job.build_job(program, inputs, tmp_path, toolchain.Target.QEMU)
    found = built.outputs(toolchain.run_image(built.image, timeout_s=600), 1)
    np.testing.assert_equal(found, oracle.run(write(graph), inputs).outputs)
