"""`gossamer board bench` on the emulator, and at a port with a loader of ours behind it."""

from __future__ import annotations

import json
import runpy
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.codegen.export import compile_file
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection.check import random_inputs
from gossamer.codegen.program import Settings, Target
from gossamer.toolchain import ToolchainError, find, find_emulator
from gossamer.twin_emu.cycles import IN_RAM, run
from gossamer.twin_emu.cycles.bench import Bench
from gossamer.twin_emu.cycles.probes import PROBES
from tests.hil.rom import Rom
from tests.messages import mentions
from tests.tflite.chains import Chain

pytestmark = pytest.mark.long

pytest.importorskip("serial")
pytest.importorskip("esptool", reason="esptool is not installed")
try:
    find()
    find_emulator()
except ToolchainError as missing:
    pytest.skip(str(missing), allow_module_level=True)


@pytest.fixture(autouse=True)
def model(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr("gossamer.hil.locks._shared_folder", lambda: tmp_path / "locks")
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.chdir(tmp_path)
    chain = Chain((1, 8, 8, 16))
    chain.conv(16, 3)
    chain.pool()
    Path("m.tflite").write_bytes(write(chain.graph()))
    return Path("m.tflite")


def test_the_emulator_counts_fewer_cycles_than_a_board_would(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["board", "bench", "m.tflite"]) == 0
    assert "only a board (--port)" in capsys.readouterr().out
    found = json.loads(Path("bench.json").read_text())
    assert found["bench"] == "emulator" and found["equal"]
    convolution, _ = found["layers"]
    assert 8 * 8 * 16 * 9 < convolution["measured"] <= convolution["predicted"] < 1.5 * convolution["measured"]
    use = next(probe for probe in found["probes"] if probe["name"] == "load, use")
    assert (round(use["predicted"]), round(use["measured"])) == (3, 2)
    step = next(probe for probe in found["probes"] if probe["name"] == "convolution step, int8")
    assert round(step["predicted"]) == round(step["measured"]) == 1


def test_the_frequent_instructions_of_a_reference_model_have_probes() -> None:
    benchmark = runpy.run_path(str(Path(__file__).parents[2] / "benchmarks/instruction_forms.py"))
    frequent = {form for form, share in benchmark["shares"](benchmark["KEYWORDS"]).items() if share > 0.05}
    assert "ee.vsmulas.s8.qacc.ld.incp" in frequent
    assert frequent <= set(" ".join(PROBES.values()).split())


@pytest.mark.parametrize(("spoiled", "code"), [(b"", 0), (b"outputs ", 1), (b"marks ", 2)])
def test_a_board_is_measured_and_gets_its_flash_back(model: Path, tmp_path: Path, spoiled: bytes, code: int) -> None:
    program = compile_file(model, Settings(target=Target.ESP32S3))
    bench = Bench(program, random_inputs(program.graph, 2), tmp_path)
    said = run(bench._modelled, "main", IN_RAM, loop_jumps=True).written
    if spoiled:  # a wrong checksum, or a number that was lost
        at = said.index(spoiled) + len(spoiled)
        said = said[:at] + (b"00000000" + said[at + 8 :] if code == 1 else said[at + 9 :])
    with Rom(tmp_path / "port") as rom:
        rom.flash[:4096] = before = bytes(range(256)) * 16
        rom.program = b"ESP-ROM:esp32s3\r\n" + said
        assert main(["board", "bench", "m.tflite", "--port", str(rom.path)]) == code
        assert rom.flash[:4096] == before
    assert Path("bench.json").exists() == (code < 2)
    if code == 0:
        found = json.loads(Path("bench.json").read_text())
        assert found["bench"] == "board" and found["measured_cycles"] == found["predicted_cycles"]


def test_refusals(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["board", "bench", "m.tflite", "-o", "m.tflite"]) == 2
    assert "did not generate" in capsys.readouterr().err
    chain = Chain((1, 100, 100, 16))
    chain.pool()
    Path("large.tflite").write_bytes(write(chain.graph()))
    assert main(["board", "bench", "large.tflite", "--port", "no-such-port"]) == 2
    assert mentions(capsys.readouterr().err, "399,104 bytes", "RAM")
