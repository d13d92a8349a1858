"""Run drivers against the simulated devices with device_bench.c, and judge the registers of a codec.

The registers' meanings are those of Everest Semiconductor's ES7210 and ES8311. M5Unified, which does not use
esp_codec_dev, sets the same format, clocks and power.
"""

from __future__ import annotations

import re
import subprocess
import tempfile
from collections.abc import Iterable
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np

from gossamer.fleet.config.device import DeviceSection
from gossamer.fleet.config.named_boards import DEFAULT_BOARD, named_boards
from gossamer.fleet.esp_idf.board_files import pins_folder
from gossamer.fleet.traces.board import trace_of
from gossamer.fleet.traces.rows import blank_rows
from gossamer.fleet.twin.devices.setup import pack_setup
from gossamer.native import FIRMWARE, executable, generated_file
from gossamer.native.flags import NODE_FOLDERS

COMPONENTS = FIRMWARE / "port/esp_idf/board"
STARTS = Path(__file__).parents[2] / "examples/start"
BENCH = Path(__file__).with_suffix(".c")
ES7210, ES8311 = 0x40, 0x18
MCLK_PER_SAMPLE = 256  # This is the default of ESP-IDF's I2S driver.
_SDKCONFIG = """#define CONFIG_CODEC_ES7210_SUPPORT 1
#define CONFIG_CODEC_ES8311_SUPPORT 1
#define CONFIG_FREERTOS_HZ 1000
"""
_IDF_VERSION = """#include "driver/i2c_master.h"
#define ESP_IDF_VERSION_VAL(major, minor, patch) ((major) << 16 | (minor) << 8 | (patch))
#define ESP_IDF_VERSION ESP_IDF_VERSION_VAL(5, 5, 0)
"""
_CODEC_SOURCES = (
    "device/es7210/es7210.c",
    "device/es8311/es8311.c",
    "platform/audio_codec_ctrl_i2c.c",
    "esp_codec_dev_vol.c",
)


@dataclass(frozen=True)
class Scene:
    """The options of a device, and the rows of its trace: readings, blocks of sound, or pictures."""

    options: dict[str, Any]
    rate_hz: int
    rows: np.ndarray
    region: tuple[float, ...] = ()

    def write(self, folder: Path) -> bytes:
        """Write the trace, and return the device's setup."""
        readings = self.rows.reshape(len(self.rows), -1)
        channels = 1 if self.options["kind"] == "microphone" else readings.shape[1]
        rows = blank_rows(*readings.shape)
        rows["ms"] = np.arange(len(rows)) * 1000 * (readings.shape[1] // channels) // self.rate_hz
        rows["readings"] = readings
        rows["is_read"] = True
        trace_of("scene", rows).write(folder / "trace.bin")
        picture = self.rows.shape[1:] if self.rows.ndim == 4 else None
        return pack_setup(DeviceSection.model_validate(self.options), self.rate_hz, channels, picture, self.region)


SILENCE = Scene({"kind": "microphone"}, 8000, np.zeros((1, 320)))


@cache
def _program(board: str, codec_dev: Path | None) -> Path:
    sources = [BENCH, FIRMWARE / "port/pc/gs_trace.c", COMPONENTS / "gossamer_board/gossamer_board.c"]
    sources.append(STARTS / "words/main/microphone.c")
    folders = [*sorted(COMPONENTS.glob("*/include")), pins_folder(named_boards()[board])]
    folders.append(generated_file("sdkconfig.h", _SDKCONFIG).parent)
    flags = ["-O0", "-DGS_HAS_CODEC=", "-Wno-unused-parameter", "-lm"]
    spied = re.findall(r"^SPY\((\w+)", BENCH.read_text(), re.MULTILINE)
    if board == DEFAULT_BOARD:
        sources += [STARTS / name for name in ("camera/main/camera.c", "machine/main/mpu6050.c", "meter/main/clamp.c")]
        flags.append("-DHAS_ALL_DRIVERS")
    if codec_dev is not None:
        sources += [COMPONENTS / "gossamer_codec/gs_codec.c", *(codec_dev / name for name in _CODEC_SOURCES)]
        folders += [codec_dev / name for name in ("include", "interface", "device/include", "device/priv_include")]
        folders.append(generated_file("esp_idf_version.h", _IDF_VERSION).parent)
        flags += ["-DGS_HAS_ESP_CODEC_DEV", "-include", "sdkconfig.h", "-w"]
        spied = [name for name in spied if not name.startswith("gs_codec")]
    folders += [
        FIRMWARE / name
        for name in (*NODE_FOLDERS, "fleet", "fleet/include", "port/bare", "port/devices", "port/pc/include")
    ]
    flags += [*(f"-Wl,--wrap={name}" for name in spied), *(f"-I{folder}" for folder in folders)]
    return executable("device_bench", sources, flags)


def drive(
    board: str, *steps: str, fill: int = 0, absent: int = -1, codec_dev: Path | None = None, scene: Scene = SILENCE
) -> list[list[str]]:
    """Return the lines of each step. `codec_dev` is the folder of esp_codec_dev, to be used instead of its stand-in."""
    command = [str(_program(board, codec_dev)), str(fill), str(absent), *steps]
    with tempfile.TemporaryDirectory() as folder:
        setup = scene.write(Path(folder))
        printed = subprocess.run(command, input=setup, cwd=folder, capture_output=True, check=True, timeout=60).stdout
    return [step.splitlines()[1:] for step in printed.decode().split("> ")[1:]]


def hear(board: str, sound: np.ndarray, rate_hz: int, *steps: str, **options: Any) -> np.ndarray:
    """Return what the starter's driver makes of a sound, after some steps."""
    scene = Scene({"kind": "microphone"}, rate_hz, np.rint(sound).reshape(-1, rate_hz // 25))
    blocks = drive(board, *steps, *["hear"] * len(scene.rows), scene=scene, **options)[len(steps) :]
    return np.array([line.split() for (line,) in blocks], int).ravel()


def tone_level(board: str, *steps: str, **options: Any) -> float:
    """Return the factor by which a tone of 1,100 Hz arrives."""
    tone = 3000 * np.sin(2 * np.pi * 1100 * np.arange(1600) / 8000)
    return float(hear(board, tone, 8000, *steps, **options)[640:1280].std() / tone.std())


def registers(lines: Iterable[str], address: int) -> dict[int, int]:
    """Return the last value of each register of a chip that was written."""
    rows = [list(map(int, line.split()[1:])) for line in lines if line.startswith("register ")]
    return {number: value for chip, number, value in rows if chip == address}


def check_codec(board: str, codec_dev: Path) -> None:
    """Assert that a board's codec is set up, whatever it held before, and also if it answers only at the second try."""
    microphone = named_boards()[board].microphone
    assert microphone is not None
    address, check = {"es7210": (ES7210, _check_es7210), "es8311": (ES8311, _check_es8311)}[microphone.kind]
    for fill in 0x00, 0x10, 0xFF:  # In the ES8311, 0x10 is what firmware with 32-bit words leaves.
        first, _, second = drive(board, "listen", "plug", "listen", fill=fill, absent=address, codec_dev=codec_dev)
        assert (first[-1], second[-1]) == ("failed", "ok")
        assert [*first, *second].count(f"attach {address}") == 1
        assert any(line.startswith("i2s 16000 Hz 16 bits left") for line in second)
        check(registers(second[second.index("clocks on") :], address))
        assert abs(tone_level(board, "listen", fill=fill, codec_dev=codec_dev) - 1) < 0.01


def _field(value: int, high: int, low: int) -> int:
    return value >> low & (1 << high - low + 1) - 1


def _check_es7210(held: dict[int, int]) -> None:
    assert held[0x00] == 0x41, "the state machine runs, and no block is in reset"
    assert _field(held[0x08], 0, 0) == 0, "the ESP32-S3 drives the clocks"
    assert held[0x01] & 0x0B == 0, "the clocks of the converters 1 and 2 are on"
    converter_clock = MCLK_PER_SAMPLE * (1 + _field(held[0x02], 6, 6)) / _field(held[0x02], 4, 0)
    assert converter_clock == 16 * _field(held[0x07], 5, 0), "the oversampling fits the sample rate"
    assert (_field(held[0x11], 7, 5), _field(held[0x11], 1, 0)) == (0b011, 0), "words have 16 bits, in I2S format"
    assert _field(held[0x12], 1, 0) == 0, "the channels 1 and 2 are on SDOUT1, without TDM"
    assert (held[0x06], _field(held[0x40], 7, 7), held[0x4B]) == (0, 0, 0), "the digital and analog parts have power"
    assert _field(held[0x41], 6, 4) == 7, "the microphones' bias is 2.87 V"
    assert (_field(held[0x43], 4, 4), 3 * _field(held[0x43], 3, 0)) == (1, 30), "input 1 is selected, with 30 dB"
    assert _field(held[0x15], 1, 0) == 0, "the channels 1 and 2 are not muted"


def _check_es8311(held: dict[int, int]) -> None:
    assert (_field(held[0x00], 7, 6), _field(held[0x00], 4, 0)) == (0b10, 0), "it runs, clocked by the ESP32-S3"
    assert held[0x01] == 0x3F, "all clocks are on, and come from the pin MCLK"
    inner_clock = MCLK_PER_SAMPLE * 2 ** _field(held[0x02], 4, 3) / (1 + _field(held[0x02], 7, 5))
    converter_clock = inner_clock / (1 + _field(held[0x05], 7, 4))
    assert converter_clock == 16 * _field(held[0x03], 5, 0), "the oversampling fits the sample rate"
    assert _field(held[0x03], 6, 6) == 0, "the converter runs at single speed"
    assert (_field(held[0x0A], 4, 2), _field(held[0x0A], 1, 0)) == (0b011, 0), "words have 16 bits, in I2S format"
    assert _field(held[0x0A], 6, 6) == 0, "the output is not muted"
    assert (_field(held[0x0D], 7, 2), _field(held[0x0E], 6, 4)) == (0, 0), "the amplifier and the converter have power"
    assert (_field(held[0x14], 6, 4), 3 * _field(held[0x14], 3, 0)) == (1, 30), "the analog input has 30 dB"
    assert (6 * _field(held[0x16], 2, 0), held[0x17]) == (24, 0xBF), "the scale is the default, and the volume 0 dB"
    assert _field(held[0x44], 7, 4) == 0, "both slots carry the microphone"
