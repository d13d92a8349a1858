"""`gossamer board calibrate --on hil` without an experiment, on mock boards whose hardware the tests choose."""

import json
import os
import re
import tomllib
from dataclasses import replace

import pytest

from gossamer import __version__
from gossamer.cli import main
from gossamer.experiment.measurements import read_measurements
from gossamer.runs.measuring import Survey, _merged
from gossamer.toolchain import ToolchainError, find, find_emulator
from tests.fleet.flashing import STATIC_BYTES, install_idf
from tests.hil.measured_boards import Hardware, cycle_model_output, firmware, radio_program
from tests.hil.rom import MEM_DATA
from tests.hil.usb_desk import Desk
from tests.messages import mentions

pytestmark = [pytest.mark.long, pytest.mark.realtime]

pytest.importorskip("serial")
pytest.importorskip("esptool", reason="esptool is not installed")
try:
    find()
    find_emulator()
except ToolchainError as missing:
    pytest.skip(str(missing), allow_module_level=True)

COMMAND = ["board", "calibrate", "--on", "hil"]
ACTIVITIES = ("training", "sharing", "merging", "inference", "int8_inference")


@pytest.fixture
def desk(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("IDF_PATH", str(install_idf(tmp_path / "idf")))
    monkeypatch.delenv("IDF_PYTHON_ENV_PATH", raising=False)
    with Desk() as desk:
        desk.attach(monkeypatch)
        yield desk


def connect(desk, hardware, kind="jtag"):
    """Plug in a board that holds somebody's data; return a function that tells whether it still does."""
    radio_program(kind == "jtag")
    board = desk.add(kind)
    board.firmware = firmware(hardware)
    board.flash[:] = before = b"\0" + os.urandom(4093) * 1024 + bytes(len(board.flash) - 1 - 4093 * 1024)
    board.plug()
    return lambda: board.flash[:] == before


def table_of(text):
    rows = re.findall(r"^(\S.{27}) *([\d,.]+) +([\d,.]+) +(\S+) +(.+)$", text, re.MULTILINE)
    return {name.strip(): words for name, *words in rows}


def test_boards_that_equal_the_model_have_ratios_of_one(desk, tmp_path, capsys):
    are_restored = [connect(desk, Hardware()), connect(desk, Hardware(), "ch340")]
    assert main([*COMMAND, "--json"]) == 0
    out, err = capsys.readouterr()
    report = json.loads(out)
    assert all(is_restored() for is_restored in are_restored)
    assert report["left_out"] == {} and report["faults"] == [] and report["source"] == "boards"
    assert len(report["figures"]) == len(table_of(err)) == 13
    for key, row in report["figures"].items():
        assert row["boards"] == 2
        if key.endswith("_loss_percent"):
            assert row["predicted"] == row["measured"] == 0 and row["ratio"] is None
        else:
            assert 0.95 <= row["ratio"] <= 1.05, key
    assert re.findall(r"^\[(\d)/4\]", err, re.MULTILINE) == list("1234") and "warning" not in err
    assert err.count("ttyACM1: ") == 7 and "MAC" not in err

    text = (tmp_path / "measured.toml").read_text()
    file = read_measurements(tmp_path / "measured.toml")
    assert (file.chip, file.clock_mhz, file.firmware, file.boards) == ("esp32s3", 240, __version__, 2)
    assert (file.heap_free_bytes, file.heap_block_bytes, file.heap_program_bytes) == (270_000, 208_000, STATIC_BYTES)
    assert not re.search("34.?85.?18|tty|1-2", text) and not file.is_emulated


def test_planted_differences_are_recovered(desk, tmp_path, capsys):
    slow = Hardware(slowness=1.3, erase_us=140_000, unicast=(60_000, 15), broadcast=(40_000, 30))
    for hardware in (slow, replace(slow, erase_us=70_000, program_us=400), replace(slow, erase_us=154_000)):
        connect(desk, hardware)
    assert main([*COMMAND, "-o", "slow.toml"]) == 0
    file = read_measurements(tmp_path / "slow.toml")
    assert [file.cycle_ratio(activity) for activity in ACTIVITIES] == pytest.approx([1.3] * 5, rel=0.05)
    assert (file.sector_erase_us, file.page_program_us) == pytest.approx((140_000, 800), rel=1e-3)
    assert (file.unicast_kbps, file.unicast_loss_percent) == pytest.approx((8 * 60, 15), rel=0.01)
    assert (file.broadcast_kbps, file.broadcast_loss_percent) == pytest.approx((8 * 40, 30), rel=0.01)

    out = capsys.readouterr().out
    table = table_of(out)
    assert table["erasing a sector, us"] == ["70,000", "139,999", "2.00", "60.0%"]  # at 240,001 kHz; 70 to 154 ms
    assert table["ESP-NOW to one peer, % lost"] == ["0.0", "14.9", "-", "0.0 points"]  # 99 of 666 packets
    assert mentions(out, "median of 3 boards", "differ in sector_erase_us", "wrote slow.toml", "time.measured")


def test_one_board_is_measured_without_the_radio_and_an_adapter_is_left_alone(desk, tmp_path, capsys):
    connect(desk, Hardware(clock_khz=160_002), "cp2102n")
    desk.add("ftdi", is_chip=False).plug()
    assert main([*COMMAND, "--clock-mhz", "160"]) == 0
    assert mentions(capsys.readouterr().out, "left out: the radio and the heap", "2 to 128 boards")
    file = read_measurements(tmp_path / "measured.toml")
    assert (file.boards, file.clock_mhz, file.unicast_kbps, file.heap_free_bytes) == (1, 160, None, None)
    assert file.sector_erase_us == pytest.approx(70_000, rel=1e-3)
    assert file.cycle_ratio("training") == pytest.approx(1, rel=0.05)


def test_a_board_that_fails_spoils_no_other_figure(desk, tmp_path, capsys, monkeypatch):
    monkeypatch.setenv("IDF_PATH", str(tmp_path / "nowhere"))
    connect(desk, Hardware(slowness=1.5, program_us=1))
    is_restored = connect(desk, Hardware(clock_khz=160_000))
    assert main([*COMMAND, "--json"]) == 1
    report = json.loads(capsys.readouterr().out)
    assert is_restored() and "not an ESP-IDF" in report["left_out"]["the radio and the heap"]
    assert sum("160,000 kHz instead of 240 MHz" in fault and "ttyACM1" in fault for fault in report["faults"]) == 2
    assert sum("page_program_us is 1," in fault and "ttyACM0" in fault for fault in report["faults"]) == 1
    assert [report["figures"][key]["boards"] for key in ("training_cycles", "sector_erase_us")] == [1, 2]
    file = read_measurements(tmp_path / "measured.toml")
    assert file.cycle_ratio("int8_inference") == pytest.approx(1.5, rel=0.01) and file.page_program_us == 800


def test_a_bench_of_bad_boards_is_reported(desk, tmp_path, capsys):
    board = desk.add("ch340").plug()
    board.spoil = lambda command, times, data: desk.later(0, board.unplug) or b"" if command == MEM_DATA else data
    assert main([*COMMAND, "--json"]) == 1
    report = json.loads(capsys.readouterr().out)
    assert report["file"] is None and mentions(*report["faults"], "ttyACM0", "went away")
    assert not (tmp_path / "measured.toml").exists()


def test_a_board_that_browns_out_and_one_without_an_antenna_are_named(desk, tmp_path, capsys, monkeypatch):
    def brown_out_with_the_radio(board):
        if board.flash[:12] == b"bootloader.." and board.commands[-1:] == [None]:
            return desk.later(0, board.unplug)
        board.commands.append(None)  # The next start, unless the loader is used before it, is that of the measurement.
        return usual(board)

    monkeypatch.setattr("gossamer.hil.flash.RETURN_S", 0.2)
    connect(desk, Hardware())
    usual, desk.boards[0].firmware = desk.boards[0].firmware, brown_out_with_the_radio
    are_restored = [connect(desk, Hardware(has_antenna=has, unicast=(30_000, 10))) for has in (True, False, True)]
    assert main([*COMMAND, "--json"]) == 1
    report = json.loads(capsys.readouterr().out)
    *antenna, radio, restoring = report["faults"]
    assert mentions(radio, "radio", "ttyACM0") and mentions(restoring, "ttyACM0", "not been restored")
    assert all(is_restored() for is_restored in are_restored)
    assert report["figures"]["training_cycles"]["boards"] == read_measurements(tmp_path / "measured.toml").boards == 3
    assert len(antenna) == 2 and all("ttyACM2" in fault and "antenna" in fault for fault in antenna)
    assert report["figures"]["unicast_loss_percent"]["boards"] == 2
    assert report["figures"]["unicast_loss_percent"]["measured"] == pytest.approx(10, rel=0.02)
    assert report["figures"]["broadcast_loss_percent"]["measured"] == 0


def test_figures_of_emulated_boards_are_marked(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    assert main([*COMMAND, "--virtual", "3"]) == 0
    out = capsys.readouterr().out
    assert mentions(out, "EMULATED", "left out: the flash", "left out: the radio") and "time.measured" not in out
    assert out.split()[:2] == ["predicted", "emulated"] and len(table_of(out)) == 5
    file = read_measurements(tmp_path / "measured.toml")
    assert file.is_emulated and file.boards == 1 and file.sector_erase_us is None
    assert all(0.5 < file.cycle_ratio(activity) < 1.1 for activity in ACTIVITIES)  # Instructions have no stalls.

    real = (tmp_path / "measured.toml").read_text().replace('source = "emulator"', 'source = "boards"')
    (tmp_path / "measured.toml").write_text(real)
    assert main([*COMMAND, "--virtual", "3"]) == 2
    assert "figures of real boards" in capsys.readouterr().err
    assert tomllib.loads((tmp_path / "measured.toml").read_text())["source"] == "boards"


@pytest.mark.parametrize(
    ("options", "text"),
    [
        (["-o", "mine.toml"], "did not generate"),
        (["-o", "."], "did not generate"),
        (["-o", "nowhere/measured.toml"], "its folder does not exist"),
        (["--clock-mhz", "80"], "160 or 240"),
        (["--set", "train.batch=2"], "need an experiment"),
        (["--rounds", "5"], "need an experiment"),
        (["mine.toml", "--json"], "without an experiment"),
    ],
)
def test_mistakes_are_refused_before_a_board_is_touched(desk, tmp_path, capsys, options, text):
    (tmp_path / "mine.toml").write_text("[experiment]\n")
    board = desk.add().plug()
    assert main([*COMMAND, *options]) == 2
    assert text in capsys.readouterr().err
    assert board.opens == 0 and (tmp_path / "mine.toml").read_text() == "[experiment]\n"


def test_wrong_outputs_and_a_failed_build_are_faults(desk, tmp_path, capsys, monkeypatch):
    rounds, inference = cycle_model_output()
    wrong = re.sub(rb"outputs \w{8}", b"outputs 00000000", inference)
    monkeypatch.setattr("tests.hil.measured_boards.cycle_model_output", lambda: (rounds, wrong))
    monkeypatch.setenv("IDF_SAYS", "main.c:1: error: no such header")
    connect(desk, Hardware())
    connect(desk, Hardware())
    assert main(COMMAND) == 1
    out = capsys.readouterr().out
    assert out.count("outputs are wrong") == 2 and mentions(out, "the radio and the heap failed", "no such header")
    file = read_measurements(tmp_path / "measured.toml")
    assert (file.int8_inference_cycles, file.unicast_kbps) == (None, None) and file.training_cycles


def test_no_file_is_written_if_nothing_was_measured(tmp_path, capsys, monkeypatch):
    survey = Survey({"sector_erase_us": 70_000}, {"a": {"sector_erase_us": 3.0}, "b": {}}, faults=["b: it is silent"])
    monkeypatch.setattr("gossamer.cli.measure.measure_boards", lambda *_: survey)
    assert main([*COMMAND, "-o", str(tmp_path / "m.toml")]) != 0
    assert mentions(capsys.readouterr().err, "a: sector_erase_us is 3", "b: it is silent", "Nothing was measured")
    assert not (tmp_path / "m.toml").exists()


def test_the_file_counts_only_boards_with_figures_and_drops_a_whole_heap(tmp_path, capsys, monkeypatch):
    predicted = {"unicast_kbps": 200, "heap_free_bytes": 200_000, "heap_block_bytes": 160_000}
    boards = {
        "a": {"unicast_kbps": 100.04, "heap_free_bytes": 220_000, "heap_block_bytes": 170_000},
        "b": {"unicast_kbps": 120.44, "heap_free_bytes": 100_000, "heap_block_bytes": 170_000},
        "c": {},
    }
    survey = Survey(predicted, boards, heap_program_bytes=100_000)
    monkeypatch.setattr("gossamer.cli.measure.measure_boards", lambda *_: survey)
    assert main([*COMMAND, "-o", str(tmp_path / "m.toml")]) == 1
    file, out = read_measurements(tmp_path / "m.toml"), capsys.readouterr().out
    assert (file.boards, file.unicast_kbps, file.heap_free_bytes) == (2, 110.2, 220_000)
    assert table_of(out)["ESP-NOW to one peer, kbit/s"] == ["200.0", "110.2", "0.55", "18.5%"]
    assert table_of(out)["heap beside Wi-Fi, bytes"] == ["200,000", "220,000", "1.10", "-"] and "warning" not in out


def test_regions_that_overlap_are_backed_up_once():
    regions = [(0x300000, 0x1000), (0, 0x9000), (0, 0x2000), (0x8000, 0x2000), (0xA000, 0x1000), (0xC000, 0x1000)]
    assert _merged(regions) == [(0, 0xB000), (0xC000, 0x1000), (0x300000, 0x1000)]
