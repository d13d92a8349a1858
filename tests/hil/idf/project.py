"""Build the ESP-IDF port for this machine: its own sources, and what stands for ESP-IDF here (`stubs`)."""

from __future__ import annotations

import re
import shutil
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

import pytest

from gossamer.native import CHECKED, FIRMWARE, core_sources, executable, shared_object
from gossamer.native._build import fleet_sources as native_fleet_sources
from gossamer.native.flags import NODE_FOLDERS

HERE: Final = Path(__file__).parent
STUBS: Final = HERE / "stubs"
# The PC port has the headers that applications use, and the stubs add those that only the port needs.
HEADERS: Final = (STUBS / "include", FIRMWARE / "port/pc/include")
PROJECT: Final = FIRMWARE / "port" / "esp_idf"
CORE: Final = core_sources()
NODE: Final = PROJECT / "components" / "gossamer_node"
PORTABLE: Final = NODE / "portable"
FLEET: Final = PROJECT / "components" / "gossamer_fleet"
# What ESP-IDF 5.3 to 5.5 compile components with (CMakeLists.txt there); its toolchain is a gcc as well.
IDF_FLAGS: Final = (
    *("-std=gnu17", "-ffunction-sections", "-fdata-sections", "-fno-jump-tables", "-fno-tree-switch-conversion"),
    *("-Wall", "-Werror=all", "-Wno-error=unused-function", "-Wno-error=unused-variable", "-Wwrite-strings"),
    *("-Wno-error=unused-but-set-variable", "-Wno-error=deprecated-declarations", "-Wextra", "-Wno-unused-parameter"),
    *("-Wno-sign-compare", "-Wno-enum-conversion"),
)
# ESP-IDF 6 has C23, which gcc before 14 knows only by this name, and makes every warning an error.
IDF_6_FLAGS: Final = (*IDF_FLAGS, "-std=gnu2x", "-Werror")
WARNINGS: Final = ("-std=gnu11", "-Wall", "-Wextra", "-Wconversion", "-Wshadow", "-Wpedantic", "-Werror")
FOLDERS: Final = tuple(
    f"-I{folder}"
    for folder in (
        *NODE_FOLDERS,
        FIRMWARE / "port" / "bare",
        PORTABLE,
        NODE / "src",
        NODE / "include",
        *HEADERS,
    )
)

SERIAL: Final = {"GOSSAMER_WAY_MQTT": "n", "GOSSAMER_NETWORK_WIFI": "n", "GOSSAMER_WAY_UART": "y"}
ETHERNET: Final = {"GOSSAMER_NETWORK_WIFI": "n", "GOSSAMER_NETWORK_OPENETH": "y"}
RADIO: Final = {"GOSSAMER_RADIO": "y", "GOSSAMER_RADIO_CHANNEL": "6", "GOSSAMER_POWER_DBM": "8"}


def kconfig() -> dict[str, str]:
    """Return the options that the project declares, each with its default; of a choice the default member is "y"."""
    options: dict[str, str] = {}
    chosen: set[str] = set()
    for name, body in re.findall(r"^ *(?:config|choice) (\w+)\n(.*?)(?=^ *(?:config|choice|endchoice|endmenu))",
                                 (NODE / "Kconfig").read_text("utf-8"), re.MULTILINE | re.DOTALL):  # fmt: skip
        default = re.search(r"^ *default (\S+)", body, re.MULTILINE)
        if default is not None and default[1].startswith("GOSSAMER_"):
            chosen.add(default[1])
        else:
            options[name] = "n" if default is None else default[1]
    return options | dict.fromkeys(chosen, "y")


def selected(options: Mapping[str, str]) -> dict[str, str]:
    """Return what the chosen options select of ESP-IDF's own."""
    text = (NODE / "Kconfig").read_text("utf-8")
    bodies = re.findall(r"^ *config (\w+)\n(.*?)(?=^ *(?:config|choice|endchoice|endmenu))", text, re.M | re.S)
    return {name: "y" for owner, body in bodies if options[owner] == "y" for name in re.findall(r"select (\w+)", body)}


def write_sdkconfig(folder: Path, changes: Mapping[str, str]) -> None:
    """Write the header that ESP-IDF makes of a project's configuration."""
    options = kconfig()
    assert changes.keys() <= options.keys()
    lines = ["#pragma once", "#define CONFIG_FREERTOS_HZ 1000"]
    options |= changes
    for name, value in (options | selected(options)).items():
        if value != "n":
            lines.append(f"#define CONFIG_{name} {1 if value == 'y' else value}")
    (folder / "sdkconfig.h").write_text("\n".join(lines) + "\n", "ascii")


def sources() -> list[Path]:
    """List what is built of the port, as its CMakeLists.txt does; the core is not among it."""
    return [*sorted(NODE.glob("*/*.c")), PROJECT / "main" / "main.c", FIRMWARE / "port" / "bare" / "gs_flash.c"]


def command(
    folder: Path, changes: Mapping[str, str], compiler: str, *flags: str, warnings: Sequence[str] = WARNINGS
) -> list[str]:
    """Return a compiler's command, without what it shall compile; writes the configuration into a folder."""
    write_sdkconfig(folder, changes)
    return [compiler, *warnings, *flags, "-D_GNU_SOURCE", f"-I{folder}", *FOLDERS]


def fleet_sources() -> list[Path]:
    """List what is built of the component for fleets, as its CMakeLists.txt does."""
    return [*native_fleet_sources(), *sorted(FLEET.glob("src/*.c"))]


FLEET_FOLDERS: Final = tuple(
    f"-I{folder}" for folder in (FLEET / "src", FIRMWARE / "fleet", FIRMWARE / "fleet/include")
)


def cipher_flags(changes: Mapping[str, str]) -> list[str]:
    """Return the linker's flags for Mbed TLS, which a node needs unless it has only a serial line."""
    if changes.get("GOSSAMER_WAY_UART") == "y" and changes.get("GOSSAMER_RADIO") != "y":
        return []
    if not Path("/usr/include/psa/crypto.h").exists():
        pytest.skip("libmbedtls-dev is missing")
    return ["-lmbedcrypto"]


def build(
    folder: Path, changes: Mapping[str, str], app: Path | None = None, *flags: str, main: Path | None = None
) -> Path:
    """Compile the port and the stubs under sanitizers, and link them with the core; returns the program.

    With `app`, a .c file, the program is a board of a fleet. `main` replaces the node's own main.c.
    `flags` may name further .c files.
    The objects are cached, so a file that does not include the configuration is compiled once for all of them.
    """
    core = shared_object("idf-core", core_sources())
    files = [*sources(), *sorted(STUBS.glob("*.c"))]
    files = [main if main and path.name == "main.c" else path for path in files]
    files += [Path(flag) for flag in flags if flag.endswith(".c")]
    _, *words = command(folder, changes, "cc", *CHECKED)
    if app is not None:
        files = [*(path for path in files if path.name != "main.c"), *fleet_sources(), HERE / "gpio.c", app]
        words += FLEET_FOLDERS
    if "-DGS_HAS_PSA" in flags:
        words += [f"-Wl,--wrap={name}" for name in re.findall(r"__wrap_(\w+)", (STUBS / "psa.c").read_text("utf-8"))]
    words += [*(flag for flag in flags if not flag.endswith(".c")), "-pthread", *cipher_flags(changes)]
    words += [f"-Wl,-L,{core.parent},-rpath,{core.parent}", f"-l:{core.name}"]
    return Path(shutil.copy(executable("idf-node", files, words), folder / "node"))
