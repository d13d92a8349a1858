"""A package that exceeds the RAM or the flash of a usual board says so."""

import re
from pathlib import Path

import pytest

import gossamer as gs
from gossamer.codegen.package import free_memory
from gossamer.codegen.package.kinds import Package
from gossamer.models import zoo
from tests.messages import mentions


@pytest.mark.parametrize(
    ("package", "app_bytes", "parts"),
    [
        ("arduino", 1_310_720, []),  # The Arduino IDE prints these maximums.
        ("arduino", 1_310_721, ["Partition Scheme > Huge APP"]),
        ("arduino", 3_145_728, ["3.0 MB", "Partition Scheme > Huge APP"]),
        ("arduino", 3_145_729, ["Flash Size", "--quantize"]),
        ("esp-idf", 1_048_576, []),
        ("esp-idf", 1_048_577, ["1 MB", "partitions.csv"]),
        ("esp-idf", 4_200_000, ["more than 4 MB", "--quantize"]),
        ("esp-idf", 17_000_000, ["16 MB", "--quantize"]),
    ],
)
def test_flash(package: str, app_bytes: int, parts: list[str]) -> None:
    warnings = list(free_memory.flash_warnings(Package(package), 900_000, app_bytes))
    assert mentions(warnings, "900,000", *parts) if parts else not warnings


@pytest.mark.parametrize(
    ("package", "ram_bytes", "parts"),
    [
        ("arduino", 280_000, []),
        ("arduino", 707_000, ["707,000", "--ram-limit", "Tools > PSRAM"]),
        ("esp-idf", 280_001, ["--ram-limit", "CONFIG_SPIRAM"]),
        ("arduino", 9_000_000, ["--ram-limit", "smaller input"]),
    ],
)
def test_ram(package: str, ram_bytes: int, parts: list[str]) -> None:
    warnings = list(free_memory.ram_warnings(Package(package), ram_bytes))
    assert mentions(warnings, *parts) if parts else not warnings


def test_an_export_warns_only_if_the_chip_is_too_small(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def export() -> gs.Export:
        return gs.export(zoo.get("digits_mlp").tflite, out=tmp_path / "digits", package="arduino")

    fitting = export()
    assert not fitting.warnings and "PSRAM" not in fitting.report
    monkeypatch.setattr(free_memory, "CLASSIC_BLOCK_BYTES", 63)  # The input alone has 64 bytes.
    # Only the vector code needs more than this, since it copies over 2,000 weights to RAM.
    monkeypatch.setattr(free_memory, "FREE_RAM_BYTES", 2000)
    monkeypatch.setattr(free_memory, "_DEFAULT_SCHEME_BYTES", 402_000)
    tight = export()
    assert mentions(tight.report, "classic ESP32", "PSRAM", "--ram-limit")
    assert mentions(tight.warnings, "--ram-limit") and mentions(tight.warnings, "Huge APP")
    padded = re.findall(r"([\d,]+) of constants", tight.report)  # The vector code has the larger constants.
    assert mentions(tight.warnings, f"with {padded[0]} bytes of constants")
