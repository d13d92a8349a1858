"""Mistakes in the starters' drivers fail a job, with a message that points to the cause.

Each starter is built once, with all its mistakes, of which the variable FAULT selects one.
"""

from __future__ import annotations

import json
import re
import runpy
import shutil
import wave
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import numpy as np
import pytest
from PIL import Image

from gossamer.cli import main
from gossamer.errors import GossamerError, RunError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.native import FIRMWARE

pytestmark = pytest.mark.long
ROOT = Path(__file__).parents[3]
STARTS = ROOT / "examples/start"
SWITCH = """#include <stdlib.h>
#include <string.h>
#include "esp_timer.h"
#define FAULT(name) (getenv("FAULT") && strcmp(getenv("FAULT"), name) == 0)
#ifndef SENSOR_HZ
#define SENSOR_HZ (getenv("SENSOR_HZ") ? atoi(getenv("SENSOR_HZ")) : 50)
static inline int has_new_reading(void)
{
    static int64_t given = -1;
    const int64_t previous = given;
    given = esp_timer_get_time() * SENSOR_HZ / 1000000;
    return given != previous;
}
#endif
"""

# For each mistake: the code with the right expression between two @, the wrong expression, and the message.
FAULTS: dict[str, dict[str, tuple[str, str, str]]] = {
    "words": {
        "rate": ("I2S_PDM_RX_CLK_DEFAULT_CONFIG(@RAW_HZ@)", "32000", "16000 readings per second.*needs 8000.*32000 Hz"),
        "pin": (".din = @BOARD_MICROPHONE_DATA@}", "40", "silence.*GPIO 40.*41"),
        "slot": ("@I2S_PDM_SLOT_LEFT@", "I2S_PDM_SLOT_RIGHT", "silence.*right slot"),
        "shift": ("(float)@raw[i]@", "raw[i] >> 2", "12 dB too quiet"),
        "unsigned": ("@(BOARD_MICROPHONE_GAIN / RAW_PER_COUNT)@", "raw[i] < 0 ? -16.0f : 16.0f", "distorted"),
        "disabled": ("(err = @i2s_channel_enable(channel)@)", "ESP_OK", "no readings.*i2s_channel_enable"),
        "no task": ('@xTaskCreatePinnedToCore(listen_task, "listen", 6144, NULL, 6, NULL, 1)@', "0", "no way.*feed"),
    },
    "camera": {
        "bytes": ("frame->height, @GS_RGB565@}", "GS_RGB565_LE", "byte order.*high byte first"),
        "kept": ("@esp_camera_fb_return(frame)@;\n    return", "(void)0", "no readings.*esp_camera_fb_return"),
        "flip": ("if (@(sensor->id.PID == OV3660_PID)@", "true", "upside down.*set_vflip"),
        "stale": ("if (@frame@) {", "NULL", "s old.*discard the first"),
        "pin": ("@BOARD_CAMERA_VSYNC@", "BOARD_CAMERA_HREF", "pin_vsync is 47.*38"),
    },
    "machine": {
        "range": ("0 : @GS_MPU6050_RANGE_16_G@", "0x10", "2 times.*range is 8 g"),
        "rate": ("is_6050 ? @8u@ : 1u", "16", r"(49\d|50\d) readings per second.*needs 1000"),
        "slow bus": ("scl_speed_hz = @400000@", "20000", "no readings.*timeout is 20 ms"),
        "fifo": ("FIFO_EN, @GS_MPU6050_ACCEL_TO_FIFO@", "0", "no readings.*FIFO is off"),
    },
    "meter": {
        "address": ("device_address = @ADDRESS@", "0x49", "no readings.*0x49.*0x48"),
        "range": ("#define SETTINGS @0x06e3@", "0x04e3", r"0\.5 times.*2048 mV"),
        "inputs": ("@0x06e3@", "0x36e3", "zeros.*MUX is 011"),
        "asleep": ("@0x06e3@", "0x07e3", "zeros.*single-shot"),
    },
    "sensor": {
        "asleep": ("{0x6b, @0@}", "0x40", "asleep.*PWR_MGMT_1"),
        "bytes": ("@raw[2 * i] << 8 | raw[2 * i + 1]@", "raw[2 * i + 1] << 8 | raw[2 * i]", "bytes swapped"),
        "axes": ("xyz[@i@]", "2 - i", "another order"),
        "register": ("first = @0x3b@", "0x3d", "register 0x3d"),
        "pin": ("@BOARD_SENSOR_SDA@", "10", "SDA on GPIO 10.*8"),
        "slow": (
            "    }\n    return @true@;",
            "has_new_reading()",
            r"(49\.\d|50(\.\d)?) readings per second.*needs 100",
        ),
    },
}
CASES = [(kind, fault) for kind in FAULTS for fault in FAULTS[kind]]
Projects = Callable[[str], Path]


def write_trace(kind: str, folder: Path) -> None:
    draw = np.random.default_rng(1)
    folder.mkdir()
    if kind == "words":
        with wave.open(str(folder / "0.wav"), "wb") as file:
            file.setparams((1, 2, 8000, 0, "NONE", ""))
            file.writeframes(draw.normal(0, 2000, 7 * 8000).astype("<i2").tobytes())
    elif kind == "camera":
        (folder / "0").mkdir()
        for number in range(4):
            Image.fromarray(draw.integers(0, 256, (6, 6, 3), np.uint8)).resize((96, 96)).save(
                folder / f"0/{number}.png"
            )
        rows = "".join(f"{1000 * second},{second % 4}.png\n" for second in range(32))
        (folder / "0/pictures.csv").write_text(f"ms,file\n{rows}")
    else:
        header, period_ms, readings = {
            "machine": ("ms,x,y,z", 1, draw.normal((0, 0, 2048), 50, (12_000, 3))),
            "sensor": ("ms,x,y,z", 10, draw.normal((3000, -5000, 15000), 50, (4000, 3))),
            "meter": ("ms,power", 10_000, np.pad(draw.uniform(100, 2000, (100, 1)), ((0, 70), (0, 0)))),
        }[kind]
        table = np.column_stack([period_ms * np.arange(len(readings)), readings])
        np.savetxt(folder / "0.csv", table, "%d", ",", header=header, comments="")


def write_project(kind: str, folder: Path) -> Path:
    for source in [ROOT / "examples/door"] if kind == "sensor" else [STARTS / "xiao", STARTS / kind]:
        shutil.copytree(source / "main", folder / "main", dirs_exist_ok=True)
    if kind == "machine":
        shutil.copy(FIRMWARE / "fleet/include/gs_mpu6050.h", folder / "main")
    texts = {path: path.read_text() for path in sorted((folder / "main").glob("*.[ch]"))}
    texts = {path: re.sub(r"enum { SETTINGS = (\w+) };", r"#define SETTINGS \1", text) for path, text in texts.items()}
    for name, (code, wrong, _) in FAULTS[kind].items():
        before, right, after = code.split("@")
        (path,) = (path for path, text in texts.items() if before + right + after in text)
        switched = f'{before}(FAULT("{name}") ? ({wrong}) : ({right})){after}'
        texts[path] = SWITCH + texts[path].replace(before + right + after, switched)
        path.write_text(texts[path])
    if kind == "camera":
        shutil.copy(STARTS / "camera/sdkconfig.defaults", folder)
        runpy.run_path(shutil.copy(STARTS / "camera/make_edges.py", folder), run_name="__main__")
    write_trace(kind, folder / "traces")
    return Path(shutil.copy(next((STARTS / kind).glob("*.toml")), folder))


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> Projects:
    return cache(lambda kind: write_project(kind, tmp_path_factory.mktemp(kind)))


def try_fleet(file: Path, tmp_path: Path, *options: str) -> tuple[int, ElementTree.Element]:
    junit = tmp_path / "junit.xml"
    code = main(["fleet", "try", str(file), "-o", str(tmp_path / "run"), "--junit", str(junit), *options])
    return code, ElementTree.parse(junit).getroot()


@pytest.mark.parametrize("kind", FAULTS)
def test_a_sound_driver_passes(
    kind: str, project: Projects, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    code, junit = try_fleet(project(kind), tmp_path, "--logs")
    assert "W i2c.master" not in capsys.readouterr().out
    assert code == 0 and junit.find(".//testcase[@name='driver']") is not None and junit.find(".//skipped") is None


def test_a_driver_may_give_only_new_readings(
    project: Projects, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("FAULT", "slow")
    monkeypatch.setenv("SENSOR_HZ", "99")
    assert try_fleet(project("sensor"), tmp_path)[0] == 0


@pytest.mark.parametrize(("kind", "fault"), CASES)
def test_a_faulty_driver_fails_with_its_cause(
    kind: str, fault: str, project: Projects, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("FAULT", fault)
    code, junit = try_fleet(project(kind), tmp_path)
    assert code == 2 and re.search(FAULTS[kind][fault][2], ElementTree.tostring(junit, "unicode"))


def test_without_a_device_every_report_says_that_the_driver_did_not_run(
    project: Projects, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("FAULT", "asleep")
    code, junit = try_fleet(project("sensor"), tmp_path, "--json", "--set=fleet.device.kind=none")
    printed = capfd.readouterr()
    (check,) = (check for check in json.loads(printed.out)["checks"] if check["name"] == "driver")
    assert code == 0 and "driver did not run" in check["message"] and check["message"] in printed.err
    assert junit.find(".//testcase[@name='driver']/skipped") is not None


@pytest.mark.parametrize(
    ("kind", "fault", "option", "code"),
    [
        ("words", "no task", "kind=none", 2),
        ("words", "pin", "kind=none", 0),
        ("sensor", "axes", "check=false", 0),
        ("sensor", "pin", "check=false", 2),
    ],
)
def test_no_option_excuses_an_application_without_readings(
    kind: str, fault: str, option: str, code: int, project: Projects, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("FAULT", fault)
    assert try_fleet(project(kind), tmp_path, f"--set=fleet.device.{option}")[0] == code


def test_an_owner_describes_the_sensor(project: Projects, tmp_path: Path) -> None:
    device = '--set=fleet.device={kind="i2c",address=0x68,data=0x3b,format="%s"}'
    assert try_fleet(project("sensor"), tmp_path, device % "int16be")[0] == 0
    assert try_fleet(project("sensor"), tmp_path, device % "int16le")[0] == 2


def test_a_sensor_is_opened_once_it_is_plugged_in_and_woken_after_each_loss(
    project: Projects, gossamer_fleet: Any
) -> None:
    fleet = gossamer_fleet(project("sensor"))
    (board,) = fleet.boards
    board.unplug()
    board.expect_log("the sensor cannot be opened", within_s=1)
    board.plug_in()
    fleet.run_until(12)
    board.unplug()
    fleet.run(1)
    board.plug_in()
    fleet.run_until(40)  # A driver that left the sensor asleep would fail here.


def test_a_stalled_accelerometer_recovers(project: Projects, gossamer_fleet: Any) -> None:
    fleet = gossamer_fleet(project("machine"))
    (board,) = fleet.boards
    board.stall()
    board.expect_log("the sensor cannot be opened", within_s=1)
    board.plug_in()
    fleet.run_until(10.5)
    board.stall()
    fleet.run(0.25)
    board.plug_in()
    fleet.run(1)
    assert sum("cannot be opened" in line for line in board.log) == 1


def test_a_faulty_driver_fails_a_test_too(
    project: Projects, gossamer_fleet: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("FAULT", "bytes")
    with pytest.raises(RunError, match="bytes swapped"):
        gossamer_fleet(project("sensor")).run(11)
    with pytest.raises(GossamerError, match="no simulated device"):
        gossamer_fleet(project("sensor"), set={"fleet.device.kind": "none"}).boards[0].unplug()


@pytest.mark.parametrize(
    ("device", "message"),
    [
        ('{kind="camera"}', "needs a sensor"),
        ('{kind="i2c"}', "no address"),
        ("{address=0x68}", "no kind"),
        ('{kind="ads1115"}', "3 different inputs"),
        ('{kind="mpu6050",mains_hz=50}', "does not apply"),
    ],
)
def test_a_device_must_suit_its_fleet(device: str, message: str) -> None:
    with pytest.raises(GossamerError, match=message):
        load_fleet(STARTS / "sensor/door.toml", [f"fleet.device={device}"])
