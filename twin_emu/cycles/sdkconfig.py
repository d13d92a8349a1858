"""Read a board's flash, cache and PSRAM settings from the configuration of an ESP-IDF project."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

from gossamer.errors import GossamerError
from gossamer.twin_emu.cycles.board import Board


def read_board(path: Path, *, uses_psram: bool = False, cores: int = 1) -> Board:
    """Read an sdkconfig or sdkconfig.defaults file; what it leaves out has ESP-IDF's default.

    Raises GossamerError for a setting that the cycle model does not cover; OSError.
    """
    text = path.read_text("utf-8-sig", "replace")
    if not re.search(r"^(# )?CONFIG_", text, re.MULTILINE):
        raise GossamerError("has no CONFIG_ setting", str(path), "give the sdkconfig file of an ESP-IDF project")
    target = re.search(r'^CONFIG_IDF_TARGET="(\w+)"', text, re.MULTILINE)
    if target and target[1] != "esp32s3":
        raise GossamerError(f"is for the {target[1]}", str(path), "run idf.py set-target esp32s3")
    chosen = re.findall(r"^CONFIG_(\w+)=y\s*$", text, re.MULTILINE)

    def choice[T](prefix: str, pattern: str, default: str, known: Mapping[str, T]) -> T:
        given = [found[1] for name in chosen if (found := re.fullmatch(f"{prefix}_({pattern})", name))]
        word = given[-1] if given else default
        if word not in known:
            what = f"the cycle model does not cover CONFIG_{prefix}_{word}{'' if given else ', the default'}"
            raise GossamerError(what, str(path), f"it covers {' and '.join(f'CONFIG_{prefix}_{one}' for one in known)}")
        return known[word]

    in_psram = "SPIRAM" in chosen and ("SPIRAM_RODATA" in chosen or "SPIRAM_XIP_FROM_PSRAM" in chosen)
    if uses_psram and "SPIRAM" not in chosen:
        raise GossamerError("has no PSRAM, which --psram needs", str(path), "set CONFIG_SPIRAM=y")
    if cores == 2 and "FREERTOS_UNICORE" in chosen:
        raise GossamerError("runs on one core, and --cores 2 needs both", str(path), "turn CONFIG_FREERTOS_UNICORE off")
    if uses_psram or in_psram:
        choice("SPIRAM_SPEED", r"\d+M", "40M", {"80M": True})
    choice("ESPTOOLPY_FLASHFREQ", r"\d+M", "80M", {"80M": True})
    mode = "OPI" if "ESPTOOLPY_OCT_FLASH" in chosen else "DIO"
    return Board(
        flash=choice("ESPTOOLPY_FLASHMODE", "[A-Z]+", mode, {"QIO": "qio", "DIO": "dio"}),
        cache_kb=choice("ESP32S3_DATA_CACHE", r"\d+KB", "32KB", {"32KB": 32, "64KB": 64}),
        line_bytes=choice("ESP32S3_DATA_CACHE_LINE", r"\d+B", "32B", {"32B": 32, "64B": 64}),
        code_cache_kb=choice("ESP32S3_INSTRUCTION_CACHE", r"\d+KB", "16KB", {"16KB": 16, "32KB": 32}),
        psram=choice("SPIRAM_MODE", "[A-Z]+", "QUAD", {"QUAD": "quad", "OCT": "octal"}),
        constants="psram" if in_psram else "flash",
        clock_mhz=choice("ESP_DEFAULT_CPU_FREQ_MHZ", r"\d+", "160", {"160": 160, "240": 240}),
    )
