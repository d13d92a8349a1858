"""What the components `gossamer` and `gossamer_model` share; ESPHome loads it for them."""

from __future__ import annotations

import logging
from typing import Final

import esphome.config_validation as cv
from esphome.const import __version__ as esphome_version
from esphome.core import CORE
from esphome.types import ConfigType

AUTO_LOAD = ["sensor"]
CONFIG_SCHEMA = cv.Schema({})

_OLDEST, _NEWEST_TESTED = (2026, 6), (2026, 12)  # scripts/setup installs these two
_LOGGER: Final = logging.getLogger(__name__)


def check_platform(config: ConfigType) -> ConfigType:
    """Refuse a chip or a version of ESPHome that the components do not support."""
    version = tuple(map(int, esphome_version.split(".")[:2]))
    if version < _OLDEST:
        oldest = ".".join(map(str, _OLDEST))
        raise cv.Invalid(f"Gossamer needs ESPHome {oldest} or newer, and this is {esphome_version}; update ESPHome")
    if version > _NEWEST_TESTED and not CORE.data.get("gossamer_warned"):
        CORE.data["gossamer_warned"] = True
        fix = "if it does not compile, update the component with `refresh: 0s` under external_components"
        _LOGGER.warning("Gossamer was tested with ESPHome %d.%d, not %s; %s", *_NEWEST_TESTED, esphome_version, fix)
    if not (CORE.is_esp32 or CORE.is_host):
        raise cv.Invalid("Gossamer runs on the ESP32 family and on the platform `host`; use an ESP32-S3")
    return config
