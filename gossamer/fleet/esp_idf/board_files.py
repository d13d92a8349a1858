"""Write what a program needs to know about each kind of board: a C header, and options for ESP-IDF."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from gossamer.fleet.config.board import CODECS, BoardKind, RegisterValue
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.config.named_boards import DEFAULT_BOARD, named_boards
from gossamer.native import generated_file

_Macros = Iterator[tuple[str, object]]


def board_files(fleet: Fleet) -> dict[str, bytes]:
    """Return the header and the sdkconfig options of each kind of board, by the file names that fleet.cmake expects."""
    files = {}
    for kind in fleet.own.board:
        options = [f"# For {kind.name}. The mode takes effect where sdkconfig.defaults enables PSRAM."]
        options += [f"CONFIG_{option}=y" for option in psram_options(kind)]
        files[f"board.{kind.name}.h"] = pins_header(kind).encode()
        files[f"board.{kind.name}.sdkconfig"] = "\n".join([*options, ""]).encode()
    return files


def psram_options(kind: BoardKind) -> list[str]:
    """Return the option that selects the mode of a board's PSRAM, if it has any."""
    if not kind.profile.psram_bytes:
        return []
    return ["SPIRAM_MODE_OCT" if kind.has_octal_psram else "SPIRAM_MODE_QUAD"]


def board_variables(fleet: Fleet) -> dict[str, list[str]]:
    """Return the CMake lists of the kinds of board, and of the optional components that any of them needs.

    All kinds get the same components, because their builds share the project's folder of downloaded ones.
    """
    kinds = fleet.own.board
    if not kinds:
        return {}
    components = []
    if any(kind.light and kind.light.kind == "ws2812" for kind in kinds):
        components.append("gossamer_strip")
    if fleet.own.sense == "microphone" and any(kind.microphone and kind.microphone.kind in CODECS for kind in kinds):
        components.append("gossamer_codec")
    return {"GOSSAMER_BOARDS": [kind.name for kind in kinds], "GOSSAMER_BOARD_COMPONENTS": components}


def pins_folder(kind: BoardKind | None = None) -> Path:
    """Return a folder in the cache with the header of a board, or of the default one, for builds on this PC."""
    return generated_file("gossamer_pins.h", pins_header(kind or named_boards()[DEFAULT_BOARD])).parent


def pins_header(kind: BoardKind) -> str:
    """Return the C header of a kind of board; gossamer_board.h explains its macros."""
    macros = [("NAME", f'"{kind.name}"'), *_general(kind), *_controls(kind), *_microphone(kind), *_camera(kind)]
    lines = [f"#define BOARD_{name} {_c_value(value)}".rstrip() for name, value in macros]
    return "\n".join(["/* Written by Gossamer from `board` in the fleet file. */", "#pragma once", *lines, ""])


def _c_value(value: object) -> str:
    if value is None:
        return "(-1)"
    return str(int(value)) if isinstance(value, bool) else str(value)


def _registers(values: Sequence[RegisterValue]) -> str:
    return _rows((value.address, value.register_, value.value, value.mask) for value in values)


def _rows(rows: Iterable[Sequence[int]]) -> str:
    return " ".join(f"{{{_bytes(row)}}}," for row in rows)


def _bytes(values: Sequence[int]) -> str:
    return ", ".join(f"{byte:#04x}" for byte in values)


def _general(kind: BoardKind) -> _Macros:
    if kind.profile.psram_bytes:
        yield "PSRAM_IS_OCTAL", kind.has_octal_psram
    for name, pins in ("BUS", kind.bus), ("SENSOR", kind.sensor):
        if pins is not None:
            yield f"{name}_SDA", pins.sda
            yield f"{name}_SCL", pins.scl
    yield "HIGH_PINS", f"{sum(1 << pin for pin in kind.high):#x}ull"
    yield "LOW_PINS", f"{sum(1 << pin for pin in kind.low):#x}ull"
    if kind.power:
        yield "POWER", _registers(kind.power)
    conditions = [
        (at, condition.address, condition.register_, condition.mask, *sorted(condition.between))
        for at, step in enumerate(kind.power)
        for condition in step.unless
    ]
    if conditions:
        yield "POWER_UNLESS", _rows(conditions)


def _controls(kind: BoardKind) -> _Macros:
    button = kind.button
    if button is not None and button.flag is not None:
        yield "BUTTON_FLAG", _registers([button.flag])
    elif button is not None:
        yield "BUTTON_PIN", button.pin
    light = kind.light
    if light is None:
        yield "LIGHT", "BOARD_LIGHT_NONE"
    elif light.kind == "ws2812":
        yield "LIGHT", "BOARD_LIGHT_COLOUR"
        yield "STRIP_PIN", light.pin
        yield "STRIP_COUNT", light.count
    elif light.kind == "i2c":
        yield "LIGHT", "BOARD_LIGHT_PLAIN"
        yield "LIGHT_ON", _registers(light.on)
        yield "LIGHT_OFF", _registers(light.off)
    else:
        yield "LIGHT", "BOARD_LIGHT_PLAIN"
        yield "LED_PIN", light.pin
        yield "LED_LIT_LEVEL", light.lit != "low"
        yield "LED_IS_OPEN_DRAIN", light.lit == "open"


def _microphone(kind: BoardKind) -> _Macros:
    if (microphone := kind.microphone) is None:
        return
    yield f"MICROPHONE_{microphone.kind.upper()}", True
    for option in "clock", "data", "word_select", "master_clock":
        yield f"MICROPHONE_{option.upper()}", getattr(microphone, option)
    yield "MICROPHONE_IS_RIGHT", microphone.channel == "right"
    yield "MICROPHONE_IS_SECONDARY", microphone.secondary
    yield "MICROPHONE_GAIN", f"{microphone.factor}f"
    if (setup := microphone.setup) is not None:
        yield "MICROPHONE_SETUP_ADDRESS", f"{setup.address:#04x}"
        yield "MICROPHONE_SETUP_SEND", _bytes(setup.send)
        yield "MICROPHONE_SETUP_AFTER_MS", setup.after_ms


def _camera(kind: BoardKind) -> _Macros:
    if (camera := kind.camera) is None:
        return
    for option, value in camera:
        if option != "data":
            yield f"CAMERA_{option.upper()}", value
    for bit, pin in enumerate(camera.data):
        yield f"CAMERA_D{bit}", pin
