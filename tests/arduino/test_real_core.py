"""The examples link with Espressif's own core, wherever arduino-cli has it. A sketch that is too big fails to."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from tests.arduino.boards import run
from tests.arduino.fleets import WIDE, WORDS, write_library, write_light_library

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(not shutil.which("arduino-cli"), reason="arduino-cli is not installed"),
]


@pytest.mark.parametrize(
    ("text", "board"),
    [(WIDE, "esp32s3"), (WIDE, "esp32"), (None, "esp32s3:CDCOnBoot=cdc"), (WORDS, "XIAO_ESP32S3")],
    ids=["rows", "classic", "signal", "words"],
)
def test_an_example_fits_the_default_scheme(text: str | None, board: str, tmp_path: Path) -> None:
    library = write_library(tmp_path, text) if text else write_light_library(tmp_path)
    run(
        *("arduino-cli", "compile", "--fqbn", f"esp32:esp32:{board}", "--build-path", tmp_path / "build"),
        *("--library", library, library / "examples/Learn"),
    )
