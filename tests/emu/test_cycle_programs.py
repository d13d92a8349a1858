"""What the cycle model is given and how its counts are read, with stand-ins for the linker and for the model."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import numpy as np
import pytest

from gossamer.codegen.program import Settings, compile_graph
from gossamer.errors import GossamerError
from gossamer.toolchain import Target, ToolchainError
from gossamer.twin_emu.cycles import Board, Counts, Invocation, Run, chip, job, training
from gossamer.twin_emu.cycles.models import time_job
from tests.emu.stand_ins import image, replace_in
from tests.link_fakes import small_job
from tests.tflite.chains import Chain

INPUTS = [[np.full((1, 2, 2, 5), value, np.int8)] for value in (1, 2)]


def two_layers():
    """Compile a model with an input of 20 bytes, and outputs of 6 and 24."""
    chain = Chain((1, 2, 2, 5))
    inner = chain.conv(6).output
    chain.pool()
    return compile_graph(chain.graph(inner), Settings())


@pytest.fixture
def model(monkeypatch):
    """Return the stand-in for running the model's program."""
    monkeypatch.setattr(chip, "simulator", lambda sanitize: "cycles")
    replace_in(monkeypatch, chip, "subprocess", run=(run := Mock()))
    return run


def test_a_slower_processor_waits_fewer_cycles_for_its_memory():
    """At 240 MHz, DIO flash fills 32 bytes in 470 cycles, and octal PSRAM 64 in 170. Their words take 48 and 6."""
    board = Board("dio", 64, 64, 32, constants="psram", clock_mhz=160)
    caches = {"data_cache": 65536, "data_line": 64, "code_cache": 32768}
    octal = {"psram_fill": 113, "psram_word": 4, "flash_fill": 113, "flash_word": 4}
    assert board.options() == caches | octal | {"code_fill": 313, "code_word": 32} and board.ms(400_000) == 2.5
    assert Board(constants="ram").options().keys() == {*caches, "psram_fill", "psram_word"}
    assert str(board) == "constants in octal PSRAM, 64 KB data cache with 64-byte lines, 32 KB instruction cache"
    assert str(Board()) == "QIO flash, 32 KB data cache"


def test_counts_add_up():
    counts = Counts(100_000, 15_000, 4000, 700, 300, 9, 8)
    assert (counts.waits, counts.cycles, counts.ms) == (1000, 120_000, 0.5)
    assert counts - Counts(1, 2) == Counts(99_999, 14_998, 4000, 700, 300, 9, 8)


def test_a_job_is_linked_and_its_counts_go_to_the_layers_and_functions(model, tmp_path, monkeypatch):
    marks = {"gs_job_call0": 100, "gs_job_call1": 110, "gs_job_call2": 120}
    monkeypatch.setattr(job, "link", lambda *_, **__: image(model_invoke=90, conv=200, pool=300, **marks))
    for target in Target.QEMU, Target.ESP32S3:
        built = job.build_job(two_layers(), INPUTS, tmp_path, target)
        assert ("#define GS_ON_CYCLE_MODEL" in (tmp_path / "model.c").read_text()) == (target is Target.ESP32S3)
    assert (tmp_path / "job_inputs.bin").read_bytes() == b"\1" * 20 + bytes(12) + b"\2" * 20 + bytes(12)
    assert "JOB_OUT_BYTES 48u" in (tmp_path / "job.h").read_text()
    report = "total 0 900\ncall 99 1\ncall 100 20\ncall 109 30 4\ncall 110 7\ncall 120 1\n"
    report += "pc 200 5\npc 300 40\npc 299 6\ntotal 0 70 4\n"
    model.return_value = Mock(returncode=0, stdout=bytes(range(104)), stderr=report.encode())
    timing = time_job(built)
    assert {"root=90", "flash_fill=266", "ignores_preloads=0"} <= {*model.call_args.args[0]}
    assert (timing.cold, timing.counts) == (Counts(900), Counts(70, 4))
    assert [layer.counts for layer in timing.layers] == [Counts(50, 4), Counts(7)]
    assert list(timing.routines.items()) == [("pool", Counts(40)), ("conv", Counts(11))]
    # Each invocation writes a counter of 4 bytes, and outputs that are padded to 16 and 32.
    expected = [[[*range(at + 4, at + 10)], [*range(at + 20, at + 44)]] for at in (0, 52)]
    assert [[array.ravel().tolist() for array in arrays] for arrays in timing.outputs] == expected
    with pytest.raises(ToolchainError, match="did not finish"):
        time_job(built, invocations=1)


@pytest.mark.parametrize(
    ("words", "said"), [(b"error: no such opcode\n", "stopped: no such opcode"), (b"", "status 3")]
)
def test_a_model_that_stops_is_quoted(model, words, said):
    model.return_value = Mock(returncode=3, stderr=words)
    with pytest.raises(ToolchainError, match=said):
        chip.run(image(main=0), "main")


def test_training_is_timed_by_its_last_two_invocations(tmp_path, monkeypatch):
    def link(sources, output, include, flags):
        linked.append((flags, (output.parent / "training_job.h").read_text()))

    linked, calls = [], [Invocation(Counts(cycles), [], {}) for cycles in (9, 500, 30)]
    monkeypatch.setattr(training, "link", link)
    monkeypatch.setattr(training, "run", lambda *_, **__: Run(b"\0\1\0\0weights", calls))
    plain = small_job(tmp_path)
    private = SimpleNamespace(**vars(plain) | {"privacy": Mock(), "config": {**plain.config, "shard_max": 100}})
    assert training.time_training(private, ["-O2"]) == training.TrainingCycles(500, 30, b"weights", {}, 256)
    # gs_private.c keeps two lists of the samples, a batch of 4, and a secret of 32 bytes, in words of two bytes.
    assert linked[0][0] == ["-O2"] and "PRIVATE_LISTS 220\n" in linked[0][1] and "PARAMETERS 650\n" in linked[0][1]
    with pytest.raises(GossamerError, match="the 4 of them are no more than one batch"):
        training.time_training(replace(plain, test_y=plain.test_y[:4]))
