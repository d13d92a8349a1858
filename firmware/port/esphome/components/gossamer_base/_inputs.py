"""Validate the input of a block, which is sensors, a microphone or the camera, and generate its code."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

import esphome.codegen as cg
import esphome.config_validation as cv
import esphome.final_validate as fv
from esphome.components import microphone, sensor
from esphome.const import (
    CONF_FILTERS,
    CONF_ID,
    CONF_MICROPHONE,
    CONF_SAMPLE_RATE,
    CONF_SEND_EVERY,
    CONF_SENSORS,
    CONF_UPDATE_INTERVAL,
)
from esphome.core import CORE, ID, TimePeriod
from esphome.types import ConfigType

from ._bundle import Bundle
from ._sources import FIRMWARE, add_sources

CONF_CAMERA, CONF_INPUT_ID, CONF_RANGE = "camera", "input_id", "range"
SENSORS_MAX: Final = 64
_RATE_HZ: Final = 8000
_FASTEST_MS: Final = 20  # ESPHome's loop runs every 16 ms
_PACING_FILTERS: Final = {
    "debounce",
    "delta",
    "heartbeat",
    "or",
    "throttle",
    "throttle_average",
    "throttle_with_priority",
}

_namespace = cg.esphome_ns.namespace("gossamer_base")
Input = _namespace.class_("Input", cg.Component)
_Camera = cg.esphome_ns.namespace("esp32_camera").class_("ESP32Camera")


def _range(value: Any) -> list[float]:
    ends: list[float] = cv.ensure_list(cv.float_)(value)
    if len(ends) != 2 or not -1e30 < ends[0] < ends[1] < 1e30:
        raise cv.Invalid("A range is the lowest and the highest value, such as [0, 3000]")
    return ends


def sensors_schema(has_range: bool) -> Any:
    """Return the schema of a list of sensors, each an id or a mapping."""
    options = {cv.Required(CONF_ID): cv.use_id(sensor.Sensor)} | (
        {cv.Optional(CONF_RANGE): _range} if has_range else {}
    )
    return cv.All(cv.ensure_list(cv.maybe_simple_value(options, key=CONF_ID)), cv.Length(min=1, max=SENSORS_MAX))


INPUT_SCHEMA = cv.Schema(
    {
        cv.GenerateID(CONF_INPUT_ID): cv.declare_id(Input),
        cv.Optional(CONF_CAMERA): cv.All(cv.requires_component("esp32_camera"), cv.use_id(_Camera)),
    }
)


def declaration(id_: ID) -> list[ConfigType]:
    """Return the mapping that declares an id, and then those around it, such as that of a sensor's chip."""
    config = fv.full_config.get()
    path = config.get_path_for_id(id_)[:-1]
    found = (config.get_config_for_path(path[:end]) for end in range(len(path), 0, -1))
    return [part for part in found if isinstance(part, dict)]


def _pacing_filter(id_: ID) -> str | None:
    """Name a filter that keeps a sensor from publishing once per update_interval."""
    for entry in declaration(id_)[0].get(CONF_FILTERS, []):
        for name, options in entry.items():
            if name in _PACING_FILTERS or (isinstance(options, dict) and options.get(CONF_SEND_EVERY, 1) > 1):
                return str(name)
    return None


def intervals_ms(config: ConfigType) -> list[int]:
    """Return each sensor's update_interval; 0 for one that publishes whenever it or its filters have a value."""
    found = []
    for entry in config[CONF_SENSORS]:
        given = (part[CONF_UPDATE_INTERVAL] for part in declaration(entry[CONF_ID]) if CONF_UPDATE_INTERVAL in part)
        interval = next(given, None)
        ms = interval.total_milliseconds if isinstance(interval, TimePeriod) else 0
        found.append(ms if ms < 2**30 and not _pacing_filter(entry[CONF_ID]) else 0)  # `never` is a huge number
    return found


def check_one_pace(config: ConfigType, intervals: list[int]) -> None:
    """Raise cv.Invalid unless all sensors publish at one interval, as the rows of a window need."""
    fastest = min(filter(None, intervals), default=0)
    for number, (entry, interval) in enumerate(zip(config[CONF_SENSORS], intervals, strict=True)):
        name, path = f"Sensor '{entry[CONF_ID]}'", [CONF_SENSORS, number]
        if fastest and (pacing := _pacing_filter(entry[CONF_ID])):
            what = f"{name} must publish every {fastest} ms like the others, but its filter `{pacing}` drops values"
            raise cv.Invalid(f"{what}; move the filter to a sensor of the platform `copy`", path)
        if interval != fastest:
            has = f"updates every {interval} ms" if interval else "has no update_interval"
            fix = f"set its update_interval to {fastest}ms, or remove it here"
            raise cv.Invalid(f"{name} is too slow: it {has}, and another every {fastest} ms; {fix}", path)
        if 0 < interval < _FASTEST_MS:
            fix = f"set its update_interval to {_FASTEST_MS}ms or more"
            raise cv.Invalid(f"{name} updates every {interval} ms, which ESPHome's loop does not keep up; {fix}", path)


def microphone_halves(config: ConfigType) -> bool:
    """Tell whether the microphone's rate must be halved. Raises cv.Invalid for a rate that does not suit."""
    source = config[CONF_MICROPHONE]
    microphone.final_validate_microphone_source_schema("gossamer")(source)
    rate_hz: int = declaration(source[CONF_MICROPHONE])[0].get(CONF_SAMPLE_RATE, 2 * _RATE_HZ)
    if rate_hz not in (_RATE_HZ, 2 * _RATE_HZ):
        fix = f"set its sample_rate to {2 * _RATE_HZ} or {_RATE_HZ}"
        raise cv.Invalid(f"The microphone runs at {rate_hz} Hz; {fix}", [CONF_MICROPHONE])
    return rate_hz != _RATE_HZ


def check_camera(config: ConfigType, bundle: Bundle) -> None:
    """Raise cv.Invalid unless the camera's frames can become the model's input."""
    if bundle.picture is None:
        what = f"{bundle.name} has the input {list(bundle.shape)}"
        raise cv.Invalid(f"{what}; a camera needs a model with the input [1, height, width, 1 or 3]", [CONF_CAMERA])
    pixel_format = declaration(config[CONF_CAMERA])[0].get("pixel_format", "JPEG")
    if pixel_format not in ("JPEG", "RGB565", "YUV422", "GRAYSCALE"):
        raise cv.Invalid(f"The camera delivers {pixel_format}; set its pixel_format to JPEG", [CONF_CAMERA])


async def new_input(config: ConfigType, kind: str, *arguments: Any) -> cg.MockObj:
    """Generate the block's input, of the C++ class `kind`."""
    id_ = config[CONF_INPUT_ID]
    id_.type = _namespace.class_(kind, Input)
    variable = cg.new_Pvariable(id_, *arguments)
    await cg.register_component(variable, {})
    return variable


async def sensors_to_code(config: ConfigType, intervals: list[int], is_held: bool) -> cg.MockObj:
    """Generate a `SensorInput`."""
    variable = await new_input(config, "SensorInput", is_held)
    for entry, interval in zip(config[CONF_SENSORS], intervals, strict=True):
        cg.add(variable.add_sensor(await cg.get_variable(entry[CONF_ID]), str(entry[CONF_ID]), interval))
    return variable


async def microphone_to_code(config: ConfigType, halves: bool) -> cg.MockObj:
    """Generate a `MicrophoneInput`."""
    source = await microphone.microphone_source_to_code(config[CONF_MICROPHONE])
    return await new_input(config, "MicrophoneInput", source, halves)


async def camera_to_code(config: ConfigType, bundle: Bundle, region: Sequence[int] = ()) -> cg.MockObj:
    """Generate a `CameraInput` for the pictures that a model reads. `region` is in hundredths of a percent."""
    assert bundle.picture
    cg.add_define("USE_GOSSAMER_CAMERA")
    add_sources([FIRMWARE / "fleet" / "include" / "gs_picture.h", FIRMWARE / "fleet/sensing/gs_interest.h"])
    variable = await new_input(config, "CameraInput", await cg.get_variable(config[CONF_CAMERA]), *bundle.picture)
    if region:
        cg.add(variable.set_region(*region))
    return variable


def plans() -> dict[str, Any]:
    """Return where final validation leaves what it found out for code generation, by the id of a block."""
    found: dict[str, Any] = CORE.data.setdefault("gossamer_plans", {})
    return found
