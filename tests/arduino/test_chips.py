"""A library has each chip's analog pins, and says when a chip lacks pins, Wi-Fi or memory."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

import pytest

from gossamer.fleet.image.memory import board_sizes
from gossamer.native import BuildError
from tests.arduino.building import HERE, chip_flags
from tests.arduino.fleets import PLANTS, WIDE, WORDS, write_library, write_light_library
from tests.hil.idf.project import HEADERS

pytestmark = pytest.mark.long

EXAMPLE = "examples/Learn/Learn.ino"


@pytest.fixture(scope="module")
def library(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return write_light_library(tmp_path_factory.mktemp("light"))


def errors_of(sketch: str, library: Path, chip: str) -> list[str]:
    includes = [f"-I{folder}" for folder in (HERE / "core", *HEADERS, library / "src")]
    words = ["g++", "-fsyntax-only", *chip_flags(chip), *includes, "-xc++", "-"]
    done = subprocess.run(words, input=sketch, capture_output=True, text=True, timeout=300)
    return re.findall("error: (.*)", done.stderr)


@pytest.mark.parametrize(
    ("chip", "count"), [("ESP32", 6), ("ESP32S2", 10), ("ESP32S3", 10), ("ESP32C3", 5), ("ESP32C5", 6), ("ESP32C6", 7)]
)
def test_the_pins_belong_to_adc1_and_a_further_channel_is_refused(library: Path, chip: str, count: int) -> None:
    example = (library / EXAMPLE).read_text()
    checks = f"""constexpr int all[] = {{GOSSAMER_ADC1_PINS}};
    static_assert(all[0] == STUB_ADC1_FIRST && all[{count - 1}] == STUB_ADC1_LAST);"""
    assert errors_of(example.replace("GOSSAMER_CHANNELS", str(count)) + checks, library, chip) == []
    (error,) = errors_of(example.replace("GOSSAMER_CHANNELS", str(count + 1)), library, chip)
    assert "too few analog pins" in error


def test_the_readme_lists_the_pins(library: Path) -> None:
    assert "| ESP32 | 32, 33, 34, 35, 36, 39 |" in (library / "README.md").read_text()


@pytest.mark.parametrize("chip", ["ESP32H2", "ESP32P4"])
def test_a_chip_without_wifi_gets_one_error(library: Path, chip: str) -> None:
    (error,) = errors_of((library / EXAMPLE).read_text() + "a later mistake", library, chip)
    assert error.startswith("Gossamer needs a chip with built-in Wi-Fi")


def test_the_microphones_pins_are_refused_on_another_chip(tmp_path: Path) -> None:
    library = write_library(tmp_path, WORDS)
    example = (library / EXAMPLE).read_text()
    assert errors_of(example, library, "ESP32S3") == []
    (error,) = errors_of(example, library, "ESP32")
    assert "Write those of your board" in error


@pytest.mark.parametrize(
    ("keep", "verdict"),
    [
        (800, "fits an ESP32-S3 and a C3, but is too much for a classic ESP32 beside"),
        (1600, "fits an ESP32-S3, but is too much for a C3 or a classic ESP32 beside"),
        (2400, "which is too much for an ESP32-S3 or a C3 or a classic ESP32 beside"),
    ],
)
def test_the_advised_number_of_samples_is_the_greatest_that_fits_a_classic_chip(
    keep: int, verdict: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    write_library(tmp_path, WIDE, "--set", f"fleet.keep={keep}")
    (advised,) = re.findall(rf"{verdict} .* with PSRAM, or set keep = (\d+) under \[fleet\]", capsys.readouterr().out)
    write_library(tmp_path, WIDE + f"keep = {advised}\n", "--replace")
    assert "classic" not in capsys.readouterr().out
    assert 115_000 < board_sizes((tmp_path / "out/experiment.bin").read_bytes())[0] <= 116_000


def test_fewer_samples_are_not_advised_in_vain(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    write_library(tmp_path, PLANTS + "keep = 6\n[model]\nlayers = [2, 64, 64, 3]\n")
    assert "with PSRAM, or choose a smaller model" in capsys.readouterr().out


def test_a_library_is_written_without_a_compiler(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail() -> None:
        raise BuildError("there is no compiler")

    monkeypatch.setattr("gossamer.fleet.image.memory._library", fail)
    write_library(tmp_path)
    assert "unknown whether the fleet fits" in capsys.readouterr().out
