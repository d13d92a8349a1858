"""Build sketches with Arduino's own builder for a stand-in core, and run them as boards.

The core in `core` has only what the library and its examples call. Below it are the stand-ins for ESP-IDF.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final, Self

import pytest

from tests.hil.idf.project import HEADERS, STUBS
from tests.link.test_mqtt import until

HERE: Final = Path(__file__).parent
FLASH_BYTES: Final = 4 << 20
FILES: Final = slice(0x290000, 0x3F0000)
# Arduino's default scheme for 4 MB.
DEFAULT_SCHEME: Final = """\
nvs, data, nvs, 0x9000, 0x5000,
otadata, data, ota, 0xe000, 0x2000,
app0, app, ota_0, 0x10000, 0x140000,
app1, app, ota_1, 0x150000, 0x140000,
spiffs, data, spiffs, 0x290000, 0x160000,
coredump, data, coredump, 0x3f0000, 0x10000,
"""
PATIENCE_S: Final = 180
_INCLUDES: Final = tuple(f"-I{folder}" for folder in HEADERS)
_WRAPPED: Final = "-Wl,--wrap=xTaskCreatePinnedToCore,--wrap=esp_partition_erase_range"
_LINKING: Final = ("-Wl,--gc-sections", _WRAPPED, "-pthread", "-lmbedcrypto")
_BUILDER_FILES: Final = "/usr/share/arduino-builder"

needs_builder = pytest.mark.skipif(
    not shutil.which("arduino-builder") or not Path("/usr/include/psa/crypto.h").is_file(),
    reason="arduino-builder or libmbedtls-dev is not installed",
)


def run(*words: object) -> None:
    """Run a build tool. It gives way to the boards of other tests, which may be running in real time."""
    done = subprocess.run(["nice", *map(str, words)], capture_output=True, text=True, timeout=900)
    assert done.returncode == 0, done.stdout + done.stderr


def chip_flags(chip: str) -> list[str]:
    """Return the options of a chip's sdkconfig.h that the library reads."""
    flags = [f'-DCONFIG_IDF_TARGET="{chip.lower()}"', f"-DCONFIG_IDF_TARGET_{chip}"]
    if chip not in ("ESP32H2", "ESP32P4"):
        flags.append("-DCONFIG_SOC_WIFI_SUPPORTED")
    if chip not in ("ESP32", "ESP32S3", "ESP32P4"):
        flags.append("-DCONFIG_FREERTOS_UNICORE")
    return flags


class Build:
    """A library's example, as Arduino's builder compiles it."""

    def __init__(self, library: Path, folder: Path) -> None:
        self.library = library
        self._folder = folder / "build"
        self._folder.mkdir()
        platform = folder / "hardware/standin/esp32"
        self._core = shutil.copytree(HERE / "core", platform / "cores/standin")
        for name in "air.c", "board.c", "freertos.c", "heap.c", "stub.h", "../gpio.c":
            shutil.copy(STUBS / name, self._core)
        shutil.move(self._core / "platform.txt", platform)
        (platform / "boards.txt").write_text("pc.name=PC\npc.build.core=standin\npc.build.board=PC\n")
        run(
            *("arduino-builder", "-compile", "-fqbn", "standin:esp32:pc", "-build-path", self._folder),
            *("-hardware", _BUILDER_FILES, "-hardware", folder / "hardware", "-tools", _BUILDER_FILES),
            *("-prefs", f"standin.includes={' '.join(_INCLUDES)}", "-prefs", f"standin.linking={' '.join(_LINKING)}"),
            *("-libraries", library.parent, library / "examples/Learn/Learn.ino"),
        )
        self.example = self._folder / "sketch.elf"

    def link(self, sketch: Path, program: Path, other: Path | None = None, chip: str = "ESP32S3") -> Path:
        """Link another sketch with the compiled library, or with the fleet of an `other` one, which saves a build."""
        library = other or self.library
        objects = [path for path in self._folder.glob("libraries/**/*.o") if path.name != "gs_sketch_fleet.c.o"]
        fleet = program.with_suffix(".o")
        flags = ["-Wall", "-Wextra", "-Werror", f"-I{self._core}", *_INCLUDES, f"-I{library / 'src'}"]
        run("gcc", *flags, "-c", library / "src/gossamer/gs_sketch_fleet.c", "-o", fleet)
        source = [*chip_flags(chip), "-include", next(library.glob("src/*.h")), "-x", "c++", sketch, "-x", "none"]
        flags += [f"-Wl,--wrap={name}" for name in re.findall(r"__wrap_(\w+)", sketch.read_text())]
        run("g++", *flags, *source, fleet, *objects, self._folder / "core/core.a", *_LINKING, "-o", program)
        return program


class Board:
    """A board with its flash, whose serial monitor the test types into. All boards in a folder hear each other."""

    def __init__(self, folder: Path, mac: str, scheme: str = DEFAULT_SCHEME) -> None:
        self.flash = folder / f"{mac}.bin"
        self.flash.write_bytes(b"\xff" * FLASH_BYTES)
        self.button = folder / f"{mac}.boot"  # BOOT is held down while this file exists.
        self._serial = folder / f"{mac}.log"
        (folder / f"{mac}.csv").write_text(scheme)
        (folder / "air").mkdir(exist_ok=True)
        self._folder = folder
        self._environment = {"STUB_FLASH": self.flash.name, "STUB_PARTITIONS": f"{mac}.csv", "STUB_MAC": mac}
        self._process: subprocess.Popen[bytes] | None = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        if self._process is not None:
            self._process.kill()
            self._process.communicate()
            self._process = None

    def upload(self, program: Path, environment: Mapping[str, str] | None = None) -> None:
        """Start a program with an empty serial monitor. The data in flash stays, as it does with the IDE's button."""
        self.__exit__()
        variables = {**os.environ, **self._environment, "STUB_AIR": "air", **(environment or {})}
        with self._serial.open("wb") as serial:
            self._process = subprocess.Popen(
                [program], cwd=self._folder, env=variables, stdin=subprocess.PIPE, stdout=serial, stderr=serial
            )

    def put(self, offset: int, data: bytes) -> None:
        """Write into the flash behind the program's back."""
        with self.flash.open("r+b") as flash:
            flash.seek(offset)
            flash.write(data)

    @property
    def said(self) -> str:
        return self._serial.read_text("utf-8", "replace")

    def wait_for(self, text: str) -> None:
        until(lambda: text in self.said or not self._runs(), PATIENCE_S)
        assert text in self.said

    def type(self, lines: Sequence[str]) -> None:
        assert self._process is not None and self._process.stdin is not None
        self._process.stdin.write("".join(f"{line}\r\n" for line in lines).encode())
        self._process.stdin.flush()

    def send(self, lines: Sequence[str]) -> list[str]:
        """Type lines, and return the sketch's answer to each. The library's own messages are left out."""
        before = len(self._answers())
        self.type(lines)
        until(lambda: len(self._answers()) >= before + len(lines) or not self._runs(), PATIENCE_S)
        assert self._runs(), self.said
        return self._answers()[before:]

    def _answers(self) -> list[str]:
        return [line for line in self.said.split("\n")[:-1] if not line.startswith(("Gossamer: ", "stub: "))]

    def _runs(self) -> bool:
        return self._process is not None and self._process.poll() is None
