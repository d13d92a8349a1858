"""Warn about an input that is too much work for the chip. docs/fleets/esphome.md has the table of chips."""

from __future__ import annotations

import logging
from typing import Final

import esphome.final_validate as fv
from esphome.components import esp32
from esphome.const import CONF_MICROPHONE
from esphome.core import CORE
from esphome.types import ConfigType

from ._inputs import CONF_CAMERA

_LOGGER: Final = logging.getLogger(__name__)
_WITHOUT_FLOATING_POINT: Final = {
    *("ESP32S2", "ESP32C2", "ESP32C3", "ESP32C5", "ESP32C6", "ESP32C61", "ESP32H2", "ESP32H21")
}
# Per second of sound, counted in an interpreter of RV32IM with the built-in speech model. Floating point in software
# is 70 % of it, so a microphone without a speech model is not much cheaper.
_LISTENING_MILLION_INSTRUCTIONS: Final = 121


def warn_of_slow_chip(config: ConfigType) -> None:
    """Warn if the chip may not keep up with the microphone or the camera of a block."""
    if not CORE.is_esp32:
        return
    variant = esp32.get_esp32_variant()
    chip = esp32.VARIANT_FRIENDLY[variant]
    if CONF_MICROPHONE in config and variant in _WITHOUT_FLOATING_POINT:
        clock_mhz = int(fv.full_config.get()["esp32"]["cpu_frequency"].upper().removesuffix("MHZ"))
        _LOGGER.warning(
            "The %s has no floating-point unit, so listening takes about %d %% of its only core at %d MHz, "
            "and sounds may be missed; use an ESP32-S3",
            chip,
            round(100 * _LISTENING_MILLION_INSTRUCTIONS / clock_mhz),
            clock_mhz,
        )
    if CONF_CAMERA in config and variant != "ESP32S3":
        _LOGGER.warning(
            "On the %s a model runs without a vector unit, so it may not manage a picture per second; use an ESP32-S3",
            chip,
        )
