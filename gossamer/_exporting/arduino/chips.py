"""Describe how the chips that a sketch may run on differ: in their analog pins, and in their memory."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import Final

from gossamer.codegen import CLASSIC_BLOCK_BYTES
from gossamer.errors import GossamerError
from gossamer.experiment import Fleet, load_fleet
from gossamer.fleet import board_sizes, image_of
from gossamer.fleet.image import scaling_of
from gossamer.native import BuildError

_C3_BLOCK_BYTES: Final = 114_000  # Source: espressif/arduino-esp32, issue 10900.
# Wi-Fi takes ADC2. Source: ESP-IDF's soc/adc_channel.h and the core's variants. Most ESP32 modules lack 37 and 38.
_ADC1_PINS: Final = {
    "ESP32": (32, 33, 34, 35, 36, 39),
    "ESP32-S2": range(1, 11),
    "ESP32-S3": range(1, 11),
    "ESP32-C3": range(5),
    "ESP32-C5": range(1, 7),
    "ESP32-C6": range(7),
}


def pins_macro() -> str:
    """Return the C that defines GOSSAMER_ADC1_PINS for the chip that it is compiled for."""
    text = "// The analog pins that work beside Wi-Fi. Some boards, such as the Nano ESP32, renumber the GPIOs.\n"
    for chip, pins in _ADC1_PINS.items():
        listed = ", \\\n".join(f"  gpioNumberToDigitalPin({pin})" for pin in pins)
        text += f"#ifdef CONFIG_IDF_TARGET_{chip.replace('-', '')}\n#define GOSSAMER_ADC1_PINS \\\n{listed}\n#endif\n"
    return text


def pins_table() -> str:
    """Return the same pins as a table in Markdown."""
    rows = (f"| {chip} | {', '.join(map(str, pins))} |" for chip, pins in _ADC1_PINS.items())
    return "\n".join(["| chip | GPIO |", "|---|---|", *rows])


def check_classic_memory(fleet: Fleet, image: bytes) -> Iterator[str]:
    """Yield a note if a classic ESP32 without PSRAM, or a C3, cannot allocate a board's memory."""
    try:
        needed_bytes = board_sizes(image)[0]
    except BuildError:
        yield "note: without a C compiler, it is unknown whether the fleet fits the RAM of a classic ESP32"
        return
    if needed_bytes > CLASSIC_BLOCK_BYTES:
        yield (
            f"note: a board needs {needed_bytes:,} bytes of RAM in one block, and a classic ESP32 has about "
            f"{CLASSIC_BLOCK_BYTES:,}, a C3 {_C3_BLOCK_BYTES:,}; "
            f"use an S3 or a classic board with PSRAM, or {_remedy(fleet, image)}"
        )


def _remedy(fleet: Fleet, image: bytes) -> str:
    """Prefer storing fewer samples, which keeps the network and its starting weights."""
    for keep in fleet.own.keep * 3 // 4, fleet.own.keep // 2:
        with suppress(GossamerError):  # The fleet's other options may need more samples.
            smaller = load_fleet(fleet.path, [*fleet.overrides, f"fleet.keep={keep}"])
            if 0 < board_sizes(image_of(smaller, {}, scaling_of(image), lambda _: None))[0] <= CLASSIC_BLOCK_BYTES:
                return f"set keep = {keep} under [fleet]"
    if fleet.rules.model.weights is None:
        return "choose a smaller model and a lower fleet.keep"
    if fleet.own.features is None:
        return "run `gossamer new` again with --network narrow, or with fewer channels (--column -NAME)"
    return "run `gossamer new` again with fewer features (--column -NAME), or from a run with a smaller model"
