"""The block `gossamer_model:`, which runs an exported model on sensors or the camera (docs/fleets/esphome.md)."""

from __future__ import annotations

import logging
from pathlib import Path
from typing import Final

import esphome.codegen as cg
import esphome.config_validation as cv
from esphome import automation, loader
from esphome.components import sensor, text_sensor
from esphome.const import CONF_ID, CONF_INDEX, CONF_MODEL, CONF_OUTPUTS, CONF_SENSORS, CONF_STEP
from esphome.types import ConfigType

# `components:` under external_components need not name gossamer_base.
# ruff: noqa: E402
loader.install_meta_finder(Path(__file__).parents[1], allowed_components=["gossamer_base"])

from ..gossamer_base import _inputs, check_platform
from ..gossamer_base._bundle import Bundle, Encoding, backbone_to_code, check_fit, read_bundle
from ..gossamer_base._chips import warn_of_slow_chip
from ..gossamer_base._inputs import CONF_CAMERA

AUTO_LOAD = ["gossamer_base", "sensor", "text_sensor"]
MULTI_CONF = True

CONF_CLASSES, CONF_CONFIDENCE, CONF_GUESS, CONF_ON_RESULT = "classes", "confidence", "guess", "on_result"
CONF_PIXEL_RANGE = "pixel_range"
_namespace = cg.esphome_ns.namespace("gossamer_model")
Model = _namespace.class_("Model", cg.Component)
_PIXEL_RANGES: Final = ((0, 1), (-1, 1), (0, 255), (-128, 127))
_LOGGER: Final = logging.getLogger(__name__)
_OUTPUT: Final = sensor.sensor_schema(accuracy_decimals=2, state_class="measurement")

CONFIG_SCHEMA = cv.All(
    check_platform,
    cv.COMPONENT_SCHEMA.extend(
        _inputs.INPUT_SCHEMA,
        {
            cv.GenerateID(): cv.declare_id(Model),
            cv.Required(CONF_MODEL): cv.string_strict,
            cv.Optional(CONF_SENSORS): _inputs.sensors_schema(has_range=False),
            cv.Optional(CONF_STEP): cv.positive_not_null_int,
            cv.Optional(CONF_PIXEL_RANGE): cv.All([cv.float_], cv.Length(min=2, max=2)),
            cv.Optional(CONF_CLASSES): cv.ensure_list(cv.string),
            cv.Optional(CONF_GUESS): text_sensor.text_sensor_schema(icon="mdi:brain"),
            cv.Optional(CONF_CONFIDENCE): sensor.sensor_schema(unit_of_measurement="%", accuracy_decimals=0),
            cv.Optional(CONF_OUTPUTS, default=[]): cv.ensure_list(
                _OUTPUT.extend({cv.Optional(CONF_INDEX, default=0): cv.positive_int})
            ),
            cv.Optional(CONF_ON_RESULT): automation.validate_automation({}),
        },
    ),
    cv.has_exactly_one_key(CONF_SENSORS, CONF_CAMERA),
    cv.has_at_most_one_key(CONF_STEP, CONF_CAMERA),
    cv.has_at_most_one_key(CONF_PIXEL_RANGE, CONF_SENSORS),
    cv.has_none_or_all_keys(CONF_CLASSES, CONF_GUESS),
)


def _check_sensors(config: ConfigType, bundle: Bundle, intervals_ms: list[int]) -> None:
    """Raise cv.Invalid unless the input is rows with one number per sensor."""
    count, sizes = len(config[CONF_SENSORS]), [size for size in bundle.shape if size > 1]
    if bundle.inputs % count or (len(sizes) > 1 and sizes != [bundle.inputs // count, count]):
        what = f"{bundle.name} has the input {list(bundle.shape)}, which is not rows of {count} sensors"
        raise cv.Invalid(f"{what}; list one sensor per column of the input", [CONF_SENSORS])
    rows = bundle.inputs // count
    if config.get(CONF_STEP, 1) > rows:
        raise cv.Invalid(f"The model reads {rows} rows at once; choose a step up to that", [CONF_STEP])
    if rows > 1:
        _inputs.check_one_pace(config, intervals_ms)


def _check_pixel_range(config: ConfigType, bundle: Bundle) -> None:
    """Without `pixel_range`, the pixels cover the whole int8 input; warn unless that is one of the usual ranges."""
    if CONF_PIXEL_RANGE in config:
        return
    if not bundle.encodings[0].is_plain:
        what = f"The {bundle.encodings[0].type} input of {bundle.name} does not tell the values of black and white"
        raise cv.Invalid(f"{what}; give those that it was trained with, as in `pixel_range: [0, 1]`", [CONF_CAMERA])
    scale, zero_point = bundle.input_quantization
    low, high = (-128 - zero_point) * scale, (127 - zero_point) * scale
    if all(abs(low - black) + abs(high - white) > 0.05 * (white - black) for black, white in _PIXEL_RANGES):
        fix = "if it was trained otherwise, set `pixel_range`, or move the normalization into the model"
        _LOGGER.warning("%s will get black as %.3g and white as %.3g; %s", bundle.name, low, high, fix)


def _check_outputs(config: ConfigType, bundle: Bundle) -> None:
    has = f"{bundle.name} has {bundle.outputs} outputs"
    if CONF_CLASSES in config and len(config[CONF_CLASSES]) != bundle.outputs:
        raise cv.Invalid(f"{has}; name one class for each", [CONF_CLASSES])
    for number, output in enumerate(config[CONF_OUTPUTS]):
        if output[CONF_INDEX] >= bundle.outputs:
            raise cv.Invalid(f"{has}; choose an index up to {bundle.outputs - 1}", [CONF_OUTPUTS, number, CONF_INDEX])
    if CONF_CONFIDENCE in config and not bundle.has_probabilities:
        fix = "end the model with a softmax or a sigmoid, or use `outputs`"
        raise cv.Invalid(f"The outputs of {bundle.name} are not probabilities; {fix}", [CONF_CONFIDENCE])


def _final_validate(config: ConfigType) -> None:
    with cv.prepend_path(CONF_MODEL):
        bundle = read_bundle(config[CONF_MODEL], is_backbone=False)
    intervals_ms = _inputs.intervals_ms(config) if CONF_SENSORS in config else []
    if CONF_SENSORS in config:
        _check_sensors(config, bundle, intervals_ms)
    else:
        _inputs.check_camera(config, bundle)
        _check_pixel_range(config, bundle)
    _check_outputs(config, bundle)
    warn_of_slow_chip(config)
    check_fit(bundle)
    _inputs.plans()[str(config[CONF_ID])] = bundle, intervals_ms


FINAL_VALIDATE_SCHEMA = _final_validate


def _encoding_to_code(encoding: Encoding) -> cg.RawExpression:
    pairs = zip(encoding.scales, encoding.zero_points, strict=True)
    channels = ", ".join(f"{{{scale.hex()}f, {zero_point}}}" for scale, zero_point in pairs)  # ty: ignore[missing-union-attribute]
    kind = f"gossamer_model::Encoding::{encoding.type.upper()}"
    return cg.RawExpression(f"gossamer_model::Encoding{{{kind}, {{{channels}}}, {encoding.stride}}}")


async def to_code(config: ConfigType) -> None:
    """Generate the model and its entities."""
    bundle, intervals_ms = _inputs.plans()[str(config[CONF_ID])]
    if CONF_SENSORS in config:
        source = await _inputs.sensors_to_code(config, intervals_ms, is_held=False)
    else:
        source = await _inputs.camera_to_code(config, bundle)
    network = backbone_to_code(bundle, f"gossamer_network_{config[CONF_ID]}")
    model = cg.new_Pvariable(config[CONF_ID], network, *map(_encoding_to_code, bundle.encodings), source)
    await cg.register_component(model, config)
    if CONF_PIXEL_RANGE in config:
        cg.add(model.set_pixel_range(*config[CONF_PIXEL_RANGE]))
    if channels := len(config.get(CONF_SENSORS, [])):
        cg.add(model.set_rows(channels, config.get(CONF_STEP, bundle.inputs // channels)))
    for name in config.get(CONF_CLASSES, []):
        cg.add(model.add_class(name))
    if CONF_GUESS in config:
        cg.add(model.set_guess_text_sensor(await text_sensor.new_text_sensor(config[CONF_GUESS])))
    if CONF_CONFIDENCE in config:
        cg.add(model.set_confidence_sensor(await sensor.new_sensor(config[CONF_CONFIDENCE])))
    for output in config[CONF_OUTPUTS]:
        cg.add(model.add_output(output[CONF_INDEX], await sensor.new_sensor(output)))
    for entry in config.get(CONF_ON_RESULT, []):
        arguments = [(cg.std_vector.template(cg.float_), "x")]
        await automation.build_callback_automation(model, "add_on_result_callback", arguments, entry)
