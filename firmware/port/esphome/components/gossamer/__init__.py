"""The block `gossamer:`: boards that learn from their own sensors, and teach each other (docs/fleets/esphome.md)."""

from __future__ import annotations

import base64
import binascii
import logging
import re
import struct
import zlib
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

import esphome.codegen as cg
import esphome.config_validation as cv
import esphome.final_validate as fv
from esphome import automation, loader
from esphome.components import button, esp32, event, microphone, sensor, text_sensor
from esphome.const import CONF_ID, CONF_KEY, CONF_MICROPHONE, CONF_NAME, CONF_SENSORS, CONF_UNIT_OF_MEASUREMENT
from esphome.core import CORE
from esphome.helpers import sanitize, snake_case
from esphome.types import ConfigType

# `components:` under external_components need not name gossamer_base.
# ruff: noqa: E402
loader.install_meta_finder(Path(__file__).parents[1], allowed_components=["gossamer_base"])

from ..gossamer_base import _inputs, check_platform
from ..gossamer_base._bundle import Bundle, backbone_to_code, check_fit, read_bundle
from ..gossamer_base._chips import warn_of_slow_chip
from ..gossamer_base._inputs import CONF_CAMERA, CONF_RANGE
from ..gossamer_base._sources import FIRMWARE, add_sources, fleet_sources
from . import _actions, _camera, _commands, _defaults, _image, _losses, _machine, _plan
from ._actions import BOARD_NUMBER, CONF_BOARD, CONF_CLASS, Fleet, class_name, namespace
from ._builds import Build
from ._machine import CONF_ACCELEROMETER

AUTO_LOAD = ["gossamer_base", "sensor", "text_sensor", "button", "event"]

CONF_BACKBONE = "backbone"
CONF_BUTTONS = "buttons"
CONF_CLASSES = "classes"
CONF_EVENT = "event"
CONF_GUESS = "guess"
CONF_JOURNAL = "journal"
CONF_KEEP = "keep"
CONF_ON_GUESS = "on_guess"
CONF_PRESS_FIRST = "press_first"
CONF_LEARN_NORMAL, CONF_TRANSPORT, CONF_UNKNOWN_BELOW = "learn_normal", "transport", "unknown_below"
CONF_HOLD, CONF_LEVELS = "hold", "levels"
CONF_LESSON, CONF_UNDO = "lesson", "undo"
CONF_FOLLOW_DRIFT = "follow_drift"
_CONF_IMAGE_ID, _CONF_KEY_ID = "image_id", "key_id"

TeachButton = namespace.class_("TeachButton", button.Button)
UndoButton = namespace.class_("UndoButton", button.Button)

_TRANSPORTS: Final = {"udp": "UdpTransport", "espnow": "EspNowTransport", "mqtt": "MqttTransport"}
_NORMAL_CLASSES: Final = ["normal", "anomaly"]
_KEEP, _KEY_BYTES, _WORDS_UNKNOWN_BELOW = 200, 32, 0.7
_KEEP_WITH_COPIES: Final = 300  # ten pictures of ten classes
_MOTION_UNITS: Final = ("m/s²", "g", "°/s")
_POWER_UNITS: Final = ("W", "kW", "A")
_LOGGER: Final = logging.getLogger(__name__)
_MEASUREMENT: Final = {"state_class": "measurement", "accuracy_decimals": 0}
_SENSORS: Final = {
    "confidence": sensor.sensor_schema(unit_of_measurement="%", icon="mdi:gauge", **_MEASUREMENT),
    "distance": sensor.sensor_schema(icon="mdi:target", **{**_MEASUREMENT, "accuracy_decimals": 2}),
    "peers": sensor.sensor_schema(icon="mdi:lan", entity_category="diagnostic", **_MEASUREMENT),
    "examples": sensor.sensor_schema(icon="mdi:database", entity_category="diagnostic", **_MEASUREMENT),
}


@dataclass(frozen=True)
class _Plan:
    """Hold what final validation found out."""

    fleet: _image.Fleet
    bundle: Bundle | None
    transport: str | None
    ranges: list[Any]
    intervals_ms: list[int]
    halves: bool
    build: Build


# --- validation of the block by itself --------------------------------------------------------------------------------


def _key_bytes(text: str) -> bytes:
    try:
        return bytes.fromhex(text) if len(text) == 2 * _KEY_BYTES else base64.b64decode(text, validate=True)
    except (ValueError, binascii.Error):
        return b""


def _key(value: Any) -> str:
    text: str = cv.string_strict(value)
    if len(_key_bytes(text)) != _KEY_BYTES:
        raise cv.Invalid("The key must be 32 random bytes in base64; make one with `openssl rand -base64 32`")
    return text


def _classes(value: Any) -> list[str]:
    names: list[str] = cv.ensure_list(class_name)(value)
    if not 1 <= len(names) <= 255 or len(set(names)) < len(names):
        raise cv.Invalid("Name 1 to 255 different classes, such as [open, closed]")
    return names


def _button_name(name: str, taught: list[str]) -> str:
    """Name a class's button. Its id keeps only the name's ASCII, so a checksum is added where that is ambiguous.

    A class's position would not do: the id would go to another class when the classes change.
    """
    ids = [sanitize(snake_case(each)) for each in taught]
    is_ambiguous = ids.count(sanitize(snake_case(name))) > 1
    return f"Teach {name} ({zlib.crc32(name.encode()):08x})" if is_ambiguous else f"Teach {name}"


def _add_buttons(config: ConfigType) -> ConfigType:
    """Give each class that can be taught a button, unless the block lists its own."""
    taught = config.get(CONF_CLASSES, _NORMAL_CLASSES[:1])
    schema = button.button_schema(TeachButton, icon="mdi:school").extend({cv.Required(CONF_CLASS): cv.one_of(*taught)})
    given = config.get(CONF_BUTTONS, [{CONF_CLASS: name, CONF_NAME: _button_name(name, taught)} for name in taught])
    with cv.prepend_path(CONF_BUTTONS):
        return {**config, CONF_BUTTONS: cv.ensure_list(schema)(given)}


def _add_lesson_entities(config: ConfigType) -> ConfigType:
    """Give a board with classes a text about its last lesson, and a button that undoes it."""
    if not isinstance(config, dict) or CONF_CLASSES not in config:
        return config
    defaults = {CONF_LESSON: {CONF_NAME: "Last lesson"}, CONF_UNDO: {CONF_NAME: "Undo last lesson"}}
    config = config.copy()  # of ESPHome's own type, which knows the lines of the file
    config.update({key: value for key, value in defaults.items() if key not in config})
    return config


def _check_options(config: ConfigType) -> ConfigType:
    if CONF_CAMERA in config and config.get(CONF_BACKBONE, _defaults.NO_BACKBONE) == _defaults.NO_BACKBONE:
        raise cv.Invalid("A camera needs a `backbone`; make one with `gossamer fleet backbone pictures -o FILE.zip`")
    _camera.check_options(config)
    if (CONF_SENSORS in config or CONF_ACCELEROMETER in config) and CONF_BACKBONE in config:
        raise cv.Invalid(
            "Sensors need no backbone; remove it, or run the model with `gossamer_model:`", [CONF_BACKBONE]
        )
    if CONF_FOLLOW_DRIFT in config and CONF_LEARN_NORMAL not in config:
        raise cv.Invalid("This has no effect without learn_normal; remove it", [CONF_FOLLOW_DRIFT])
    if config.get(CONF_FOLLOW_DRIFT) and config.get(CONF_KEEP, 0) > (most := _image.constants.DRIFT_SAMPLES_MAX):
        raise cv.Invalid(f"With follow_drift, a board holds at most {most} examples; lower this", [CONF_KEEP])
    if CONF_LEARN_NORMAL in config and CONF_UNKNOWN_BELOW in config:
        raise cv.Invalid("This has no effect with learn_normal; remove it", [CONF_UNKNOWN_BELOW])
    if CONF_LEVELS in config and CONF_SENSORS not in config:
        raise cv.Invalid("This is only for `sensors`; remove it", [CONF_LEVELS])
    if CONF_HOLD in config and CONF_MICROPHONE in config and CONF_CLASSES in config:
        raise cv.Invalid("Words and sounds are reported once each, and have no hold time; remove it", [CONF_HOLD])
    if CONF_PRESS_FIRST in config and not (CONF_MICROPHONE in config and CONF_CLASSES in config):
        raise cv.Invalid("This is only for a microphone with `classes`; remove it", [CONF_PRESS_FIRST])
    _commands.check_input(config, CONF_CLASSES in config)
    return config


CONFIG_SCHEMA = cv.All(
    check_platform,
    _machine.add_defaults,
    _add_lesson_entities,
    cv.COMPONENT_SCHEMA.extend(
        _inputs.INPUT_SCHEMA,
        _commands.SCHEMA,
        _machine.SCHEMA,
        _losses.SCHEMA,
        {
            cv.GenerateID(): cv.declare_id(Fleet),
            cv.GenerateID(_CONF_IMAGE_ID): cv.declare_id(cg.uint32),
            cv.GenerateID(_CONF_KEY_ID): cv.declare_id(cg.uint8),
            cv.Required(CONF_KEY): cv.sensitive(_key),
            cv.Optional(CONF_CLASSES): _classes,
            cv.Optional("target"): cv.invalid(
                "ESPHome boards learn classes, not numbers; for a numeric target, use `gossamer new --from arduino`"
            ),
            cv.Optional(CONF_LEARN_NORMAL): cv.All(
                cv.positive_time_period_seconds, cv.Range(cv.TimePeriod(seconds=1), cv.TimePeriod(days=45))
            ),
            cv.Optional(CONF_FOLLOW_DRIFT): cv.All(
                cv.unbounded_percentage, cv.Range(max=_image.constants.DRIFT_PERCENT_MAX / 100)
            ),
            cv.Optional(CONF_SENSORS): _inputs.sensors_schema(has_range=True),
            cv.Optional(CONF_MICROPHONE): microphone.microphone_source_schema(),
            cv.Optional(CONF_BACKBONE): cv.string_strict,
            cv.Optional(CONF_PRESS_FIRST): cv.boolean,
            **_camera.SCHEMA,
            cv.Optional(CONF_UNKNOWN_BELOW): cv.percentage,
            cv.Optional(CONF_LEVELS): cv.All(
                cv.positive_time_period_seconds, cv.Range(cv.TimePeriod(seconds=2), cv.TimePeriod(seconds=1024))
            ),
            cv.Optional(CONF_HOLD): cv.All(cv.positive_time_period_milliseconds, cv.Range(max=cv.TimePeriod(days=1))),
            cv.Optional(CONF_KEEP): cv.int_range(min=6),
            cv.Optional(CONF_BOARD): BOARD_NUMBER,
            cv.Optional(CONF_TRANSPORT): cv.one_of(*_TRANSPORTS, "none", lower=True),
            cv.Optional(CONF_JOURNAL, default=False): cv.boolean,
            cv.Optional(CONF_GUESS, default={CONF_NAME: "Guess"}): text_sensor.text_sensor_schema(icon="mdi:brain"),
            **{cv.Optional(name, default={CONF_NAME: name.title()}): schema for name, schema in _SENSORS.items()},
            cv.Optional(CONF_EVENT, default={CONF_NAME: "Recognized"}): event.event_schema(icon="mdi:brain"),
            cv.Optional(CONF_LESSON): text_sensor.text_sensor_schema(icon="mdi:school"),
            cv.Optional(CONF_UNDO): button.button_schema(UndoButton, icon="mdi:undo"),
            cv.Optional(CONF_BUTTONS): cv.valid,
            cv.Optional(CONF_ON_GUESS): automation.validate_automation({}),
        },
    ),
    cv.has_exactly_one_key(CONF_CLASSES, CONF_LEARN_NORMAL),
    cv.has_exactly_one_key(CONF_SENSORS, CONF_MICROPHONE, CONF_CAMERA, CONF_ACCELEROMETER),
    _check_options,
    _add_buttons,
)


# --- validation with the rest of the configuration --------------------------------------------------------------------


def _unit(entry: ConfigType) -> str:
    unit: str = _inputs.declaration(entry[CONF_ID])[0].get(CONF_UNIT_OF_MEASUREMENT, "")
    return unit


def _warn_of_held_motion(config: ConfigType) -> None:
    if entry := next((entry for entry in config[CONF_SENSORS] if _unit(entry) in _MOTION_UNITS), None):
        fix = "to learn vibrations or gestures, set its update_interval to 20ms, and use no filter that drops values"
        _LOGGER.warning("Sensor '%s' is so slow that only its present value counts; %s", entry[CONF_ID], fix)


def _hint_at_levels(config: ConfigType, is_fast: bool) -> None:
    units = {_unit(entry) for entry in config[CONF_SENSORS]}
    if CONF_CLASSES not in config:
        return
    if not units & {*_MOTION_UNITS} and (not is_fast or units & {*_POWER_UNITS}):
        _LOGGER.info("For a power meter or another slow sensor, add `levels: 2min` and `hold: 5min`, and teach again")
    elif CONF_HOLD not in config:
        _LOGGER.info("To report a new state only after it has lasted, add a time such as `hold: 5min`")


def _check_partitions(config: ConfigType) -> None:
    """Raise cv.Invalid if the configuration has a partition table of its own without ours."""
    table = fv.full_config.get().get("esp32", {}).get("partitions")
    if table is None or isinstance(table, list):
        return
    text = CORE.relative_config_path(table).read_text("utf-8", "replace")
    for name, size in _partitions(config).items():
        if not re.search(rf"^\s*{name}\s*,\s*(0x40|64)\s*,", text, re.MULTILINE):
            raise cv.Invalid(f"{Path(table).name} lacks a partition; add the line `{name}, 0x40, 0, , {size:#x}`")


def _ranges(config: ConfigType) -> list[Any]:
    ranges = []
    for number, entry in enumerate(config[CONF_SENSORS]):
        unit = _unit(entry)
        if CONF_RANGE not in entry and unit not in _plan.RANGES:
            fix = f"write {{id: {entry[CONF_ID]}, range: [LOWEST, HIGHEST]}}"
            raise cv.Invalid(f"The range of sensor '{entry[CONF_ID]}' is not known; {fix}", [CONF_SENSORS, number])
        ranges.append(entry.get(CONF_RANGE) or _plan.RANGES[unit])
    return ranges


def _transport(config: ConfigType) -> str | None:
    present = [name for name in _TRANSPORTS if name in fv.full_config.get()]
    alone = "none" if CONF_LEARN_NORMAL in config else None  # each board learns its own machine
    chosen: str | None = config.get(CONF_TRANSPORT, next(iter(present), alone))
    if chosen is None:
        raise cv.Invalid("Boards need a way to each other; add `udp:`, `espnow:` or `mqtt:`, or set `transport: none`")
    if chosen not in (*present, "none"):
        raise cv.Invalid(f"There is no such block; add `{chosen}:`", [CONF_TRANSPORT])
    return None if chosen == "none" else chosen


def _keep(config: ConfigType, features: int, classes: int) -> int:
    most = _plan.most_examples(features)
    usual = _KEEP_WITH_COPIES if config.get(_camera.CONF_LOW_LIGHT) else _KEEP
    keep: int = config.get(CONF_KEEP, min(most, max(usual, classes)))
    if most < max(classes, 6):
        raise cv.Invalid(
            f"The input gives {features} features, too many to store; use fewer sensors or a smaller backbone"
        )
    if not classes <= keep <= most:
        raise cv.Invalid(
            f"A board holds {classes} to {most} examples of this input; choose a number within that", [CONF_KEEP]
        )
    return keep


def _camera_front(config: ConfigType, bundle: Bundle) -> _image.Front:
    try:
        return _camera.front(config, bundle)
    except ValueError as error:
        raise cv.Invalid(str(error), [CONF_BACKBONE]) from None


def _read_backbone(name: str) -> Bundle | None:
    if name == _defaults.NO_BACKBONE:
        return None
    return read_bundle(name, Path(__file__).with_name(f"{name}.zip") if name in _plan.SPEECH_MODELS else None)


def _words_limit(bundle: Bundle | None) -> float:
    """Return the default of `unknown_below` for a microphone, with a hint if there is a better model."""
    if not (bundle and bundle.speech) or bundle.name in _plan.SPEECH_MODELS[:-1]:
        lessons = "keep their lessons" if bundle and bundle.name == "english_2" else "must then be taught again"
        fix = f"write `backbone: {_plan.ENGLISH}` and remove unknown_below; the boards {lessons}"
        _LOGGER.info("Gossamer has a better speech model built in. To use it for spoken commands, %s", fix)
    return bundle.speech[1] if bundle and bundle.speech else _WORDS_UNKNOWN_BELOW


def _presses_first(config: ConfigType, fleet: _image.Fleet) -> bool:
    """Tell whether Teach is pressed before speaking. A typed command would be obeyed before a later press."""
    return bool(config.get(CONF_PRESS_FIRST, fleet.wordings))


def _with_words(fleet: _image.Fleet, config: ConfigType, bundle: Bundle | None) -> _image.Fleet:
    fleet = _commands.with_commands(fleet, config, bundle)
    if CONF_ON_GUESS in config and CONF_PRESS_FIRST not in config and not _presses_first(config, fleet):
        _LOGGER.info("A word runs on_guess before you can press Teach; `press_first: true` prevents that")
    return fleet


def _former_fleet(written: ConfigType, fleet: _image.Fleet, bundle: Bundle | None) -> _image.Fleet:
    """Return a block's fleet as it was with the former defaults, as far as its examples depend on them."""
    config, front = _defaults.completed(written, is_former=True), fleet.front
    if bundle and CONF_CAMERA in config:
        front = _camera_front(config, bundle)
    elif config.get(CONF_BACKBONE) == _defaults.NO_BACKBONE:
        front = _plan.sound_front(None)
    hold_ms = fleet.hold_ms if CONF_HOLD in written else 0
    return replace(fleet, front=front, hold_ms=hold_ms, keep=_keep(config, len(front.mean), len(fleet.classes)))


def _final_validate(written: ConfigType) -> None:
    config = _defaults.completed(written)
    _actions.check_labels(config.get(CONF_CLASSES, _NORMAL_CLASSES[:1]))
    _actions.check_listening(config)
    warn_of_slow_chip(config)
    with cv.prepend_path(CONF_BACKBONE):
        bundle = _read_backbone(config.get(CONF_BACKBONE, _defaults.NO_BACKBONE))
    ranges, intervals, halves = [], [], False
    if CONF_LEVELS in config:
        ranges = [_plan.levels_range(*ends) for ends in _ranges(config)]
        # A row is taken once per second, so a faster sensor is not late before that.
        intervals = [interval and max(interval, _plan.HELD_ABOVE_MS) for interval in _inputs.intervals_ms(config)]
        front = _plan.levels_front(ranges, config[CONF_LEVELS].total_seconds)
    elif CONF_SENSORS in config:
        ranges, intervals = _ranges(config), _inputs.intervals_ms(config)
        if is_fast := any(0 < interval <= _plan.HELD_ABOVE_MS for interval in intervals):
            _inputs.check_one_pace(config, intervals)
        else:
            _warn_of_held_motion(config)
        front = _plan.sensor_front(ranges, intervals[0] if is_fast else 0)
        _hint_at_levels(config, is_fast)
    elif CONF_ACCELEROMETER in config:
        _machine.check_bus(config)
        front = _plan.vibration_front()
    elif CONF_MICROPHONE in config:
        halves = _inputs.microphone_halves(config)
        try:
            front = _plan.sound_front(bundle)
        except ValueError as error:
            raise cv.Invalid(str(error), [CONF_BACKBONE]) from None
    else:
        assert bundle
        if _camera.CONF_CHECK_VIEW not in written and not _plan.can_check_view(bundle):
            written = {**written, _camera.CONF_CHECK_VIEW: False}
            config = _defaults.completed(written)
        front = _camera_front(config, bundle)
    classes = config.get(CONF_CLASSES, _machine.CLASSES if CONF_ACCELEROMETER in config else _NORMAL_CLASSES)
    keep = _keep(config, len(front.mean), len(classes))
    if CONF_LEARN_NORMAL in config:  # single windows of a vibration hide small faults
        front = replace(front, mean_of=8) if front.kind == "motion" else front
        fleet = _image.Fleet(classes, front, True, keep, learn_normal_s=config[CONF_LEARN_NORMAL].total_seconds)
        fleet = replace(fleet, drift_percent=round(100 * config.get(CONF_FOLLOW_DRIFT, 0)))
        fleet = replace(fleet, sensitivity_percent=round(100 * config.get(_machine.CONF_SENSITIVITY, 1)))
        if front.kind == "motion" and any(_unit(entry) in _MOTION_UNITS for entry in config[CONF_SENSORS]):
            _LOGGER.info(_machine.HINT)
    else:
        has_words = CONF_MICROPHONE in config
        unknown_below = config.get(CONF_UNKNOWN_BELOW, _words_limit(bundle) if has_words else 0.0)
        if len(classes) == 1 and not unknown_below:
            fix = "set `unknown_below`, such as 70%, or add another class"
            raise cv.Invalid(f"With one class, the board would answer it to everything; {fix}", [CONF_CLASSES])
        fleet = _image.Fleet(classes, front, has_words, keep, unknown_below, nearest=CONF_LEVELS in config)
        if has_words:
            fleet = _with_words(fleet, config, bundle)
    if CONF_HOLD in config:
        fleet = replace(fleet, hold_ms=config[CONF_HOLD].total_milliseconds)
    _check_partitions(config)
    _, rivals, wake_words = fleet.command_rules
    heap_bytes = _plan.heap_bytes(front, len(classes), keep, len(fleet.wordings) + len(rivals) + len(wake_words))
    check_fit(bundle, heap_bytes, sum(_partitions(config).values()))
    transport = _transport(config)
    build = _losses.check(config, fleet, _defaults.former_texts(written), lambda: _former_fleet(written, fleet, bundle))
    _inputs.plans()[str(config[CONF_ID])] = _Plan(fleet, bundle, transport, ranges, intervals, halves, build)


FINAL_VALIDATE_SCHEMA = _final_validate


# --- code generation --------------------------------------------------------------------------------------------------


def _partitions(config: ConfigType) -> dict[str, int]:
    return {name: size for name, size in _plan.PARTITIONS.items() if config[CONF_JOURNAL] or name != "gs_journal"}


def _add_firmware(config: ConfigType) -> None:
    ports = FIRMWARE / "port" / "esp_idf" / "components"
    files = [*fleet_sources(), *Path(__file__).with_name("board").glob("*.[ch]")]
    files += [FIRMWARE / "port/bare/gs_flash.c", ports / "gossamer_fleet/src/gs_psa.h"]
    if CORE.is_host:
        cg.add_build_flag("-lmbedcrypto")
    else:
        files += [
            *ports.glob("gossamer_node/src/gs_store.[ch]"),
            *ports.glob("gossamer_node/portable/gs_identity.[ch]"),
        ]
        for name, size in _partitions(config).items():
            esp32.add_partition(name, 0x40, 0, size)
    add_sources(files)


def _write_fleet_folder(plan: _Plan) -> None:
    folder = CORE.relative_build_path(_losses.FLEET_FOLDER)
    folder.mkdir(parents=True, exist_ok=True)
    files = plan.fleet.folder()
    if plan.bundle:
        files["backbone.tflite"] = plan.bundle.tflite
    if plan.bundle and plan.bundle.text_encoder:
        files["backbone.text"] = plan.bundle.text_encoder
    for name, content in files.items():
        (folder / name).write_bytes(content)


async def _input_to_code(config: ConfigType, plan: _Plan) -> cg.MockObj:
    if CONF_SENSORS in config:
        return await _inputs.sensors_to_code(config, plan.intervals_ms, plan.fleet.front.kind in ("raw", "levels"))
    if CONF_ACCELEROMETER in config:
        return await _machine.input_to_code(config)
    if CONF_MICROPHONE in config:
        return await _inputs.microphone_to_code(config, plan.halves)
    assert plan.bundle
    return await _inputs.camera_to_code(
        config, plan.bundle, _image.regions.region_units(config.get(_camera.CONF_REGION, []))
    )


async def _transport_to_code(name: str) -> cg.MockObj:
    cg.add_define(f"USE_GOSSAMER_{name.upper()}")
    block = CORE.config[name]
    arguments = [await cg.get_variable((block[0] if isinstance(block, list) else block)[CONF_ID])]
    return namespace.class_(_TRANSPORTS[name]).new(*arguments, *["gossamer/esphome"] * (name == "mqtt"))


def _default_last_ms(front: _image.Front) -> int:
    """Return how far back a label reaches: over the last word, the last three windows, or the present values."""
    if front.has_low_light:
        return 1500  # one picture or two, as each makes three examples
    if front.kind == "vibration":
        return 60_000  # With learn_normal, a label is about the time that follows.
    if front.kind == "levels":
        return 2500
    return 1500 if front.kind == "raw" else max(3000, 3000 * front.step // front.rate_hz)


async def to_code(config: ConfigType) -> None:
    """Generate the board and its entities."""
    plan: _Plan = _inputs.plans()[str(config[CONF_ID])]
    _losses.record(plan.build)
    _add_firmware(config)
    _write_fleet_folder(plan)
    image = plan.fleet.image()
    words = [cg.RawExpression(f"{word:#x}") for (word,) in struct.iter_unpack("<I", image)]  # words keep it aligned
    stored = cg.static_const_array(config[_CONF_IMAGE_ID], cg.ArrayInitializer(*words))
    key = cg.static_const_array(config[_CONF_KEY_ID], cg.ArrayInitializer(*_key_bytes(config[CONF_KEY])))
    fleet = cg.new_Pvariable(config[CONF_ID], stored, len(image), key, await _input_to_code(config, plan))
    await cg.register_component(fleet, config)
    _losses.to_code(config, fleet, plan.build, _defaults.former_texts(config))
    for name in plan.fleet.classes:
        cg.add(fleet.add_class(name))
    for ends in plan.ranges:
        cg.add(fleet.add_range(*ends))
    cg.add(fleet.set_labels(CONF_MICROPHONE in config and CONF_CLASSES in config, _default_last_ms(plan.fleet.front)))
    if _presses_first(config, plan.fleet):
        cg.add(fleet.set_press_first())
    if plan.fleet.hold_ms:
        cg.add(fleet.set_holds())
    if CONF_BOARD in config:
        cg.add(fleet.set_board(config[CONF_BOARD]))
    if config[CONF_JOURNAL]:
        cg.add(fleet.enable_journal())
    if plan.bundle:
        cg.add(fleet.set_backbone(backbone_to_code(plan.bundle, "gossamer_backbone")))
    if plan.transport:
        cg.add(fleet.set_transport(await _transport_to_code(plan.transport)))
    cg.add(fleet.set_guess_text_sensor(await text_sensor.new_text_sensor(config[CONF_GUESS])))
    cg.add(fleet.set_event(await event.new_event(config[CONF_EVENT], event_types=list(plan.fleet.classes))))
    for name in _SENSORS:
        cg.add(getattr(fleet, f"set_{name}_sensor")(await sensor.new_sensor(config[name])))
    await _machine.entities_to_code(config, fleet)
    if CONF_LESSON in config:
        cg.add(fleet.set_lesson_text_sensor(await text_sensor.new_text_sensor(config[CONF_LESSON])))
    if CONF_UNDO in config:
        await cg.register_parented(await button.new_button(config[CONF_UNDO]), fleet)
    for entry in config[CONF_BUTTONS]:
        await button.new_button(entry, fleet, entry[CONF_CLASS])
    for entry in config.get(CONF_ON_GUESS, []):
        arguments = [(cg.std_string, "x"), (cg.float_, "confidence")]
        await automation.build_callback_automation(fleet, "add_on_guess_callback", arguments, entry)
    for trigger in _commands.TRIGGERS:
        for entry in config.get(trigger, []):
            await automation.build_callback_automation(fleet, f"add_{trigger}_callback", [], entry)
