"""The input `accelerometer`, with which a board follows a machine and reports "changed" and "louder"."""

from __future__ import annotations

from typing import Any, Final

import esphome.codegen as cg
import esphome.config_validation as cv
import esphome.final_validate as fv
from esphome.components import i2c, sensor, text_sensor
from esphome.const import CONF_ADDRESS, CONF_I2C_ID, CONF_NAME, CONF_PLATFORM
from esphome.types import ConfigType

from ..gossamer_base import _inputs
from ..gossamer_base._sources import FIRMWARE, add_sources
from . import _image

CONF_ACCELEROMETER: Final = "accelerometer"
CONF_SENSITIVITY: Final = "sensitivity"
CLASSES: Final = ["normal", "louder", "changed"]
HINT: Final = (
    "A machine that warms up raises alarms; with an MPU-6050, write `accelerometer:` in place of `sensors` "
    "to follow slow changes, and the board learns again"
)
_CONF_BAND: Final = "band"
_CONF_LEVEL: Final = "level"
_DEFAULTS: Final = {
    "learn_normal": "4min",
    "hold": "15s",
    _CONF_LEVEL: {CONF_NAME: "Level"},
    _CONF_BAND: {CONF_NAME: "Changed band"},
}


def _device(value: Any) -> ConfigType:
    device: ConfigType = i2c.i2c_device_schema(0x68)(value or {})
    return device


SCHEMA: Final = {
    cv.Optional(CONF_ACCELEROMETER): cv.All(cv.requires_component("i2c"), _device),
    cv.Optional(CONF_SENSITIVITY): cv.All(
        cv.unbounded_percentage,
        cv.Range(_image.constants.SENSITIVITY_PERCENT_MIN / 100, _image.constants.SENSITIVITY_PERCENT_MAX / 100),
    ),
    cv.Optional(_CONF_LEVEL): sensor.sensor_schema(
        unit_of_measurement="dB", icon="mdi:vibrate", state_class="measurement", accuracy_decimals=1
    ),
    cv.Optional(_CONF_BAND): text_sensor.text_sensor_schema(icon="mdi:sine-wave"),
}


def add_defaults(config: ConfigType) -> ConfigType:
    """Give a block with an accelerometer its times and entities, and refuse options that do not go with its input."""
    if not isinstance(config, dict):
        return config
    if CONF_ACCELEROMETER not in config:
        if key := next((key for key in (CONF_SENSITIVITY, _CONF_LEVEL, _CONF_BAND) if key in config), None):
            raise cv.Invalid("This is only for `accelerometer`; remove it", [key])
        return config
    if key := next((key for key in ("classes", "follow_drift") if key in config), None):
        raise cv.Invalid("An accelerometer learns what is normal, and follows slow changes by itself; remove it", [key])
    if isinstance(config.get("keep"), int) and config["keep"] < 8:
        raise cv.Invalid("An accelerometer needs room for 8 examples or more; raise this", ["keep"])
    config = config.copy()  # of ESPHome's own type, which knows the lines of the file
    config.update({key: value for key, value in _DEFAULTS.items() if key not in config})
    return config


def check_bus(config: ConfigType) -> None:
    """Raise cv.Invalid if the bus is too slow for 1,000 readings per second, or another driver has the sensor."""
    device = config[CONF_ACCELEROMETER]
    with cv.prepend_path(CONF_ACCELEROMETER):
        if _inputs.declaration(device[CONF_I2C_ID])[0].get("frequency", 400_000) < 200_000:
            raise cv.Invalid("The I2C bus is too slow for 1,000 readings per second; set its `frequency: 400kHz`")
        for other in fv.full_config.get().get("sensor", []):
            if all(str(other.get(key)) == str(device[key]) for key in (CONF_I2C_ID, CONF_ADDRESS)):
                raise cv.Invalid(f"The sensor platform `{other[CONF_PLATFORM]}` would set up the same chip; remove it")


async def input_to_code(config: ConfigType) -> cg.MockObj:
    """Generate an `AccelerometerInput`."""
    cg.add_define("USE_GOSSAMER_ACCELEROMETER")
    add_sources([FIRMWARE / "fleet" / "include" / "gs_mpu6050.h"])
    variable = await _inputs.new_input(config, "AccelerometerInput")
    await i2c.register_i2c_device(variable, config[CONF_ACCELEROMETER])
    return variable


async def entities_to_code(config: ConfigType, fleet: cg.MockObj) -> None:
    """Generate the level and the band, if the block has them."""
    if CONF_ACCELEROMETER in config:
        cg.add(fleet.set_level_sensor(await sensor.new_sensor(config[_CONF_LEVEL])))
        cg.add(fleet.set_band_text_sensor(await text_sensor.new_text_sensor(config[_CONF_BAND])))
