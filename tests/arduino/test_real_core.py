"""The examples link with Espressif's own core, wherever arduino-cli has it. A sketch that is too big fails to."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from tests.arduino.building import run
from tests.arduino.fleets import WIDE, WORDS, write_library, write_light_library

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(not shutil.which("arduino-cli"), reason="arduino-cli is not installed"),
]


def compile_example(library: Path, board: str, folder: Path) -> None:
    with (library / "examples/Learn/Learn.ino").open("a") as sketch:
        sketch.write("int readButton() { return digitalRead(BOOT_PIN); }  // The tutorial's sketches use it.\n")
    run(
        *("arduino-cli", "compile", "--fqbn", f"esp32:esp32:{board}", "--build-path", folder / "build"),
        *("--library", library, library / "examples/Learn"),
    )


@pytest.mark.parametrize(
    ("text", "board"),
    [
        pytest.param(WIDE, "esp32s3", id="rows"),
        pytest.param(None, "esp32s3:CDCOnBoot=cdc", id="signal"),
        pytest.param(WORDS, "XIAO_ESP32S3", id="words"),
        pytest.param(WIDE, "esp32", id="classic-rows"),
        pytest.param(None, "esp32", id="classic-signal"),
        pytest.param(None, "esp32c3", id="c3"),
        pytest.param(None, "esp32c6:PartitionScheme=huge_app", id="c6"),  # Its Wi-Fi takes the most flash.
    ],
)
def test_an_example_fits_its_scheme(text: str | None, board: str, tmp_path: Path) -> None:
    library = write_library(tmp_path, text) if text else write_light_library(tmp_path)
    compile_example(library, board, tmp_path)


def test_a_chip_without_wifi_gets_one_error(tmp_path: Path) -> None:
    with pytest.raises(AssertionError, match="fatal error: Gossamer needs a chip with built-in Wi-Fi"):
        compile_example(write_library(tmp_path), "esp32h2", tmp_path)
