"""How models and forests are checked on the chip, with stand-ins for the compiler and for what the chip computes."""

import struct
from unittest.mock import Mock

import numpy as np
import pytest

from gossamer.codegen.forests.check import Answers
from gossamer.codegen.forests.program import ForestSettings
from gossamer.codegen.forests.trees import ForestError, Link
from gossamer.codegen.formats.write import write
from gossamer.codegen.program import Settings, compile_graph
from gossamer.toolchain import ToolchainError
from gossamer.twin_emu.checks import forest_check, inference, model_check
from gossamer.twin_emu.cycles import DEFAULT, Counts
from tests.emu.stand_ins import image, replace_in
from tests.messages import mentions
from tests.tflite.chains import Chain


@pytest.fixture
def chip(monkeypatch):
    """Return a stand-in for QEMU's run of a program. It notes the program's job.h and the names of its sources."""

    def build_image(chain, sources, script, output, **_):
        run.header, run.sources = (output.parent / "job.h").read_text(), {path.name for path in sources}
        return image()

    replace_in(monkeypatch, inference, "toolchain", find=Mock())
    monkeypatch.setattr(inference, "build_image", build_image)
    monkeypatch.setattr(inference, "run_image", run := Mock())
    return run


def pooling():
    chain = Chain((1, 2, 2, 3))
    chain.pool()
    return chain.graph()


def test_each_input_gives_its_cycles_and_its_output(chip):
    """The mean of 64 and 192 cycles is 100 instructions."""
    program, inputs = compile_graph(pooling(), Settings()), np.zeros((2, 2, 2, 3), np.int8)
    chip.return_value = struct.pack("<I3bI3b", 64, 1, -2, 3, 192, 4, 5, -6)
    found = inference.run_model(program, inputs)
    assert (found.outputs.tolist(), found.instructions) == ([[[[1, -2, 3]]], [[[4, 5, -6]]]], 100)
    assert "JOB_INVOKE model_invoke\n" in chip.header and "model.c" in chip.sources
    assert chip.call_args.kwargs["timeout_s"] == 2 * 900
    chip.return_value = b"fault\x09\0\0\0"
    with pytest.raises(ToolchainError, match="did not finish.*fault"):
        inference.run_model(program, inputs)


def test_a_model_with_a_state_is_reset_before_its_first_input(chip, monkeypatch):
    program = compile_graph(pooling(), Settings())
    monkeypatch.setattr(inference, "emit", lambda _: {})
    chip.return_value = bytes(7)
    inference.run_model(Mock(settings=Settings(), graph=program.graph, calls=[]), np.zeros((1, 12), np.int8))
    assert mentions(chip.header, "JOB_INVOKE job_invoke", "model_reset(arena)", "return model_invoke(")


def forest(classes, link, paths=None):
    return Mock(forest=Mock(classes=classes, link=link, features=16_384), settings=ForestSettings(), paths=paths)


@pytest.mark.parametrize(("second", "share", "different"), [(1, 0.5, 0), (0, 0.5, 1), (1, 0.25, 4)])
def test_a_forests_classes_and_shares_are_compared(chip, monkeypatch, second, share, different):
    """Four samples of 64 KiB fit the room for them."""
    monkeypatch.setattr(forest_check, "emit_forest", lambda _: {})
    monkeypatch.setattr(forest_check, "run_forest", lambda *_: Answers(np.full((4, 2), 0.5), np.array([0, 1, 1, 0])))
    chip.side_effect = [struct.pack("<8i", 32, 0, 32, second, 32, 1, 32, 0), struct.pack("<I2f", 32, 0.5, share) * 4]
    found = forest_check.check_on_chip(forest(2, Link.SIGMOID, paths=Mock()), np.zeros((5, 1)))
    assert (found.equal, found.elements) == (not different, 4)
    assert mentions(found.lines, f"{different} of 4" if different else "25 a prediction")
    assert mentions(chip.header, '#include "model.h"', "JOB_INVOKE", "model_proba(") and "_predict" not in chip.header


def test_a_regression_that_needs_expf_is_refused():
    with pytest.raises(ForestError, match="expf"):
        forest_check.refuse_expf(forest(0, Link.EXP))


@pytest.fixture
def check(tmp_path, monkeypatch):
    """Return what checks a model whose outputs are [1, 2, 3] by the portable C and by tflite-micro."""
    right = [np.array([1, 2, 3], np.int8)]
    (model := tmp_path / "m.tflite").write_bytes(write(pooling()))
    replace_in(monkeypatch, model_check, "host", build=lambda _: [Mock(invoke=lambda _: right)])
    replace_in(monkeypatch, model_check, "oracle", run=lambda _, inputs: Mock(outputs=[right] * len(inputs)))
    monkeypatch.setattr(model_check, "importlib", Mock())
    monkeypatch.setattr(model_check, "build_job", build_job := Mock())
    monkeypatch.setattr(model_check, "time_model", lambda *_: Mock(counts=Counts(3_000_000)))
    times = Mock(board=DEFAULT, timings={DEFAULT: Mock(counts=Counts(2_000_000))}, lines=lambda: ["time", "more"])
    monkeypatch.setattr(model_check, "report", report := Mock(return_value=times))

    def check(samples, instructions, output=(1, 2, 3), **settings):
        def time_job(job, board, invocations):
            return Mock(counts=Counts(instructions), outputs=[[np.array(output, np.int8)]] * invocations)

        monkeypatch.setattr(model_check, "time_job", time_job)
        found = model_check.check_on_chip(model, Settings(**settings), samples)
        return found, len(build_job.call_args.args[1]), report.call_args and report.call_args.args[2]

    return check


@pytest.mark.parametrize(
    ("samples", "instructions", "linked", "compared", "timed"),
    [(1, 1_000_000, 3, 1, 3), (50, 20_000_000, 10, 10, 3), (5, 20_000_001, 5, 2, 2)],
)
def test_a_large_model_gets_fewer_inputs(check, samples, instructions, linked, compared, timed):
    found, *counts = check(samples, instructions)
    assert (found.equal, found.elements, counts) == (True, 3 * compared, [linked, timed])
    assert mentions(found.lines[0], "portable C and tflite-micro", f"{compared} inputs")
    assert mentions(found.lines[1], f"{instructions:,} with vectors", "3.0 times") == (instructions == 1_000_000)
    assert found.lines[2:] == ("time", "more")


def test_differing_elements_are_counted_for_each_judge(check):
    found, *_ = check(2, 1000, output=(1, 2, 4))
    assert not found.equal and all(mentions(found.lines, "2 of 6", judge) for judge in ("portable C", "tflite-micro"))
    assert not mentions(check(2, 1000, output=(1, 2, 4), weight_bits=4)[0].lines, "tflite-micro")
