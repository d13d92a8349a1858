"""Constants in internal RAM or preloaded, and what `codegen --target esp32s3 --check` says about time."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import oracle
from gossamer.codegen.ir import FusedOptions, ModelError, Operator, Padding, PoolOptions, SoftmaxOptions
from gossamer.codegen.program import Program, Settings, Target, compile_graph
from gossamer.errors import GossamerError
from gossamer.native import FIRMWARE
from gossamer.twin_emu.checks.inference import run_model
from gossamer.twin_emu.cycles import DEFAULT, Board, job
from gossamer.twin_emu.cycles.models import time_job
from gossamer.twin_emu.cycles.report import report
from gossamer.twin_emu.cycles.sdkconfig import read_board
from tests.messages import mentions
from tests.tflite.chains import Chain, streaming_weights
from tests.tflite.single import int8, of_operators, random_inputs

on_the_model = pytest.mark.usefixtures("chain")


def small(**settings: Any) -> Program:
    chain = Chain((1, 8, 8, 16))
    chain.conv(16)
    chain.pool()
    chain.conv(64)
    return compile_graph(chain.graph(), Settings(target=Target.ESP32S3, **settings))


@pytest.mark.long
def test_a_small_model_takes_ram_only_within_the_limit() -> None:
    whole = small(fast_bytes=None)
    both = whole.arena.peak_bytes + whole.placement.fast_bytes
    assert whole.flash_bytes <= whole.placement.fast_bytes < whole.flash_bytes + 200
    assert small(fast_bytes=None, ram_limit_bytes=both).placement == whole.placement
    assert small(fast_bytes=None, ram_limit_bytes=both - 1).placement.fast_bytes == small().placement.fast_bytes == 0
    with pytest.raises(ModelError, match="exceed the --ram-limit"):
        small(fast_bytes=30_000, ram_limit_bytes=whole.placement.fast_bytes + 16)
    for limit in (both - 256, whole.placement.fast_bytes + 16):
        moved = small(fast_bytes=30_000, ram_limit_bytes=limit, psram=True)
        assert moved.placement.fast_bytes and moved.arena.peak_bytes + moved.placement.fast_bytes <= limit


@pytest.mark.long(after=3)
@pytest.mark.parametrize(
    ("words", "said"),
    [
        ("--target esp32s3 --fast-bytes 1M", "the ESP32-S3 has 524,288 bytes of internal RAM"),
        ("--target esp32s3 --fast-bytes 8k", "do not fit into the ESP32-S3's internal RAM"),
        ("--target esp32s3 --fast-bytes -1", "not a number of bytes"),
        ("--fast-bytes 8k", "add --target esp32s3"),
        ("--cores 2", "two cores need an operating system"),
        ("--target esp32s3 --cores 3", "--cores: 3 is not allowed"),
        ("--target esp32s3 --sdkconfig sdkconfig", "add --target esp32s3 --check"),
    ],
)
def test_refusals(words: str, said: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    chain = Chain((1, 170, 170, 16))  # an arena of 462 KB
    chain.conv(16)
    chain.pool()
    (tmp_path / "m.tflite").write_bytes(write(chain.graph()))
    assert main(["codegen", str(tmp_path / "m.tflite"), "-o", str(tmp_path / "out"), *words.split()]) == 2
    assert said in capsys.readouterr().err and not (tmp_path / "out").exists()


def test_a_projects_settings_are_read(tmp_path: Path) -> None:
    def read(*names: str, **needs: Any) -> Board:
        lines = ["# CONFIG_ESPTOOLPY_FLASHMODE_QOUT is not set", *(f"CONFIG_{name}=y" for name in names)]
        (tmp_path / "sdkconfig").write_text("\r\n".join(lines))
        return read_board(tmp_path / "sdkconfig", **needs)

    assert read() == Board(flash="dio", psram="quad", clock_mhz=160)
    octal = "SPIRAM", "SPIRAM_MODE_OCT", "SPIRAM_SPEED_80M", "SPIRAM_RODATA", "ESP32S3_DATA_CACHE_64KB"
    assert read(*octal) == Board("dio", 64, constants="psram", clock_mhz=160)
    assert read_board(FIRMWARE / "port/esp_idf/sdkconfig.defaults") == Board(line_bytes=64, psram="quad")
    for names, needs, said in (
        (["ESPTOOLPY_FLASHFREQ_40M"], {}, "FLASHFREQ_40M"),
        (["ESPTOOLPY_OCT_FLASH"], {}, "FLASHMODE_OPI"),
        (["SPIRAM"], {"uses_psram": True}, "SPIRAM_SPEED_40M, the default"),
        ([], {"uses_psram": True}, "has no PSRAM"),
        (["FREERTOS_UNICORE"], {"cores": 2}, "needs both"),
    ):
        with pytest.raises(GossamerError, match=said):
            read(*names, **needs)


@pytest.mark.long
@on_the_model
def test_placing_saves_cycles_and_takes_the_ram_that_is_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    graph = streaming_weights()
    inputs = random_inputs(graph, 2)
    right = oracle.run(write(graph), inputs).outputs

    def measured(program: Program) -> tuple[int, int]:
        built = job.build_job(program, inputs, tmp_path)
        timing = time_job(built)
        np.testing.assert_equal(timing.outputs, right)
        return timing.counts.cycles, built.image.data_bytes

    flash, fast = (compile_graph(graph, Settings(target=Target.ESP32S3, fast_bytes=n)) for n in (None, 30_000))
    assert flash.placement.fast_bytes == 0 and 20_000 < fast.placement.fast_bytes <= 30_000
    (preloaded, data_bytes), (in_ram, more_bytes) = measured(flash), measured(fast)
    assert more_bytes - data_bytes == pytest.approx(fast.placement.fast_bytes, abs=16)
    said = report(job.build_job(flash, inputs, tmp_path), DEFAULT, 2)
    emit = job.emit
    monkeypatch.setattr(job, "emit", lambda *given: {k: f"#define GS_PRELOAD 0\n{v}" for k, v in emit(*given).items()})
    plain, _ = measured(flash)
    assert in_ram < preloaded < 0.9 * plain
    assert said.values()["cycles_without_preload"] == pytest.approx(plain, rel=0.01)
    shown = re.search(r"([\d.]+) ms without the preload", "\n".join(said.lines()))
    assert shown and float(shown[1]) == pytest.approx(plain / 240_000, rel=0.02)
    # Without ESP-IDF nothing is preloaded: QEMU has neither the ROM's functions nor the registers.
    np.testing.assert_equal(run_model(flash, inputs[0][0]).outputs, right[0][0])


@pytest.mark.long
@on_the_model
def test_the_check_times_a_model_of_several_ends(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    chain = Chain((1, 6, 6, 3))
    chain.conv(5, 3)
    total, soft = int8("total", chain.last.shape, 0.1), int8("soft", chain.last.shape, 1 / 256, -128)
    operators = [
        *chain.operators,
        Operator("ADD", [chain.last, int8("other", chain.last.shape)], [total], FusedOptions()),
        Operator("SOFTMAX", [total], [soft], SoftmaxOptions()),
    ]
    model = tmp_path / "m.tflite"
    model.write_bytes(write(of_operators(operators, [total, soft])))
    (tmp_path / "sdkconfig").write_text("CONFIG_ESP32S3_DATA_CACHE_64KB=y\n")
    words = ["--target", "esp32s3", "--check", "--samples", "2", "--json", "--sdkconfig", str(tmp_path / "sdkconfig")]
    assert main(["codegen", str(model), "-o", str(tmp_path), "--name", "job", *words]) == 0
    said = capsys.readouterr()
    found = json.loads(said.out)
    assert mentions(said.err, "tflite-micro", "emulated", "2 inputs, 720 elements")
    (timing,) = found["timings"]
    own, default = timing["boards"][:2]
    assert (default["flash"], default["cache_kb"], default["cycles"]) == ("qio", 32, found["cycles"])
    shown = re.search(r"time +([\d.]+) ms at 160 MHz, modelled: DIO flash, 64 KB", said.err)
    assert shown and float(shown[1]) == pytest.approx(own["cycles"] / 160_000, abs=0.006)
    assert [row["kind"] for row in timing["operators"]] == ["CONV_2D", "ADD", "SOFTMAX"]
    assert 0 <= own["cycles"] - sum(row["cycles"] for row in timing["operators"]) < 200
    done = gs.export(model, out=tmp_path, target="esp32s3", check=True, samples=1, weights=2, fast_bytes=0)
    assert done.cycles and done.fast_bytes == 0 and re.search(r"CONV_2D +1x6x6x5 +portable C", done.report)


@pytest.mark.long
@on_the_model
def test_the_check_says_where_the_input_lies_and_times_it_in_psram(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """An input of twice the cache is read once: 2,048 lines of 122 cycles, and up to 1,024 that are written back."""
    x, y = int8("x", (1, 64, 64, 16)), int8("y", (1, 8, 8, 16))
    pool = Operator("MAX_POOL_2D", [x], [y], PoolOptions(Padding.VALID, (8, 8), (8, 8)))
    (tmp_path / "m.tflite").write_bytes(write(of_operators([pool], [y])))
    words = ["--target", "esp32s3", "--check", "--samples", "1", "--json", "--psram", "--ram-limit", "16k"]
    assert main(["codegen", str(tmp_path / "m.tflite"), "-o", str(tmp_path), *words]) == 0
    said = capsys.readouterr()
    found = json.loads(said.out)
    (timing,) = found["timings"]
    assert timing["input_bytes"] == 65_536 and timing["cycles_without_preload"] is None
    assert 2048 * 100 < timing["cycles_with_input_in_psram"] - found["cycles"] < 3072 * 122
    assert mentions(said.err, "input in octal PSRAM", "input of 65,536 bytes", "internal RAM")


@pytest.mark.long
@on_the_model
def test_the_check_finds_a_wrong_output(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    emit = job.emit
    spoiled = "out[3] ^= 1; return 0;"
    monkeypatch.setattr(
        job, "emit", lambda *given: {k: v.replace("return 0;", spoiled) for k, v in emit(*given).items()}
    )
    with pytest.raises(GossamerError, match="2 of 2,048 elements differ"):
        gs.export(write(small().graph), out=tmp_path, target="esp32s3", check=True, samples=2)
