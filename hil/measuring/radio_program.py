"""Build the ESP-IDF program that measures the radio and the heap (firmware/port/esp_idf/measure)."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from gossamer.hil.idf.idf import Idf
from gossamer.hil.idf.node_program import build_cached, users_options
from gossamer.hil.idf.program import Program
from gossamer.native import FIRMWARE

_PORT: Final = FIRMWARE / "port/esp_idf"


def build_radio_program(idf: Idf, on_step: Callable[[int, int], None], *, over_usb: bool) -> Program:
    """Build it with the node's options, for the chip's own USB port or for UART 0. Raises RunError, OSError."""
    return build_cached(project_files(over_usb=over_usb), idf, on_step, uses_psram=False, prefix="measure-")


def project_files(*, over_usb: bool) -> dict[str, bytes]:
    """Return the files of the project. The user's options may choose the channel and the transmit power."""
    nodes = [_PORT / "sdkconfig.defaults", _PORT / ("sdkconfig.usb" if over_usb else "sdkconfig.serial")]
    options = [*(path.read_bytes() for path in nodes), *users_options()]
    lines = [
        "cmake_minimum_required(VERSION 3.16)",
        f'set(EXTRA_COMPONENT_DIRS "{_PORT.as_posix()}/components/gossamer_node" "{_PORT.as_posix()}/measure/main")',
        "set(SDKCONFIG_DEFAULTS sdkconfig.defaults)",
        "include($ENV{IDF_PATH}/tools/cmake/project.cmake)",
        "set(COMPONENTS main)",
        "project(gossamer_measure)",
    ]
    return {
        "CMakeLists.txt": "\n".join([*lines, ""]).encode(),
        "sdkconfig.defaults": b"\n".join([*options, (_PORT / "measure/sdkconfig.measure").read_bytes()]),
        "partitions.measure.csv": (_PORT / "measure/partitions.measure.csv").read_bytes(),
    }
