"""Describe the analog pins of the chips that a sketch may run on."""

from __future__ import annotations

from typing import Final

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
