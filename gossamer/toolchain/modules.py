"""Write the partition table and the sdkconfig options that ESP-IDF needs for a module (docs/hardware/profiles.md)."""

from __future__ import annotations

from typing import Final

from gossamer.experiment import MIB, Profile
from gossamer.experiment.placement import Partitions

_KINDS: Final = {  # type and subtype; 0x40 is the first type that ESP-IDF leaves to applications
    "nvs": "data, nvs",
    "phy_init": "data, phy",
    "otadata": "data, ota",
    "identity": "0x40, 0x00",
    "experiment": "0x40, 0x01",
    "checkpoints": "0x40, 0x02",
    "samples": "0x40, 0x03",
    "journal": "0x40, 0x04",
    "shard": "0x40, 0x05",
    "factory": "app,  factory",
    "ota_0": "app,  ota_0",
    "ota_1": "app,  ota_1",
}
_SYSTEM: Final = {"nvs": (0x9000, 0x6000), "phy_init": (0xF000, 0x1000)}


def module_file_names(profile: Profile) -> tuple[str, str]:
    """Return the names of a module's partition table and of its sdkconfig options."""
    return f"partitions.{profile.hardware}.csv", f"sdkconfig.{profile.hardware}"


def module_files(profile: Profile, partitions: Partitions) -> dict[str, bytes]:
    """Return `partitions.NAME.csv` and `sdkconfig.NAME` by file name, where NAME is the profile's hardware."""
    name = profile.hardware
    table_file, options_file = module_file_names(profile)
    rows = [
        f"{label + ',':<13}{_KINDS[label] + ',':<15}{f'{at:#x},':<10}{size_bytes:#x},"
        for label, (at, size_bytes) in sorted((_SYSTEM | partitions).items(), key=lambda item: item[1])
    ]
    options = [
        f"# For {name}, on top of sdkconfig.defaults.",
        f"CONFIG_ESPTOOLPY_FLASHSIZE_{profile.flash_bytes // MIB}MB=y",
        f'CONFIG_PARTITION_TABLE_CUSTOM_FILENAME="{table_file}"',
    ]
    if profile.psram_bytes:
        options += [
            "CONFIG_SPIRAM=y",
            f"CONFIG_SPIRAM_MODE_{'OCT' if profile.psram_mode == 'octal' else 'QUAD'}=y",
            "CONFIG_SPIRAM_SPEED_80M=y",
            "# A board without PSRAM still starts, and reports what it lacks.",
            "CONFIG_SPIRAM_IGNORE_NOTFOUND=y",
        ]
    texts = {
        table_file: ["# Name,      Type, SubType,  Offset,   Size", *rows],
        options_file: options,
    }
    return {file: "\n".join([*lines, ""]).encode() for file, lines in texts.items()}


def build_options(profile: Profile) -> str:
    """Return the options of idf.py that give a module a build folder and a configuration of its own."""
    return f"-B build-{profile.hardware} -D SDKCONFIG=build-{profile.hardware}/sdkconfig"
