"""The actions and the condition of the block `gossamer:`, and checks of how a configuration uses them."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from typing import Any, Final

import esphome.codegen as cg
import esphome.config_validation as cv
import esphome.final_validate as fv
from esphome import automation
from esphome.const import CONF_ID, CONF_MICROPHONE, CONF_SPEAKER
from esphome.core import ID
from esphome.types import ConfigType

from ..gossamer_base import _inputs

CONF_BOARD = "board"
CONF_CLASS = "class"
CONF_LAST = "last"
_CONF_BUS = "i2s_audio_id"

namespace = cg.esphome_ns.namespace("gossamer")
Fleet = namespace.class_("Fleet", cg.Component)

BOARD_NUMBER: Final = cv.int_range(0, 65533)
_LOGGER: Final = logging.getLogger(__name__)
_START: Final = "gossamer.start_listening"
_STOP: Final = "gossamer.stop_listening"
_IS_LISTENING: Final = "gossamer.is_listening"


def class_name(value: Any) -> str:
    """Validate the name of a class."""
    if isinstance(value, bool):
        raise cv.Invalid('YAML reads on, off, yes and no as booleans; put the name in quotes, as in "on"')
    name: str = cv.All(cv.string, cv.Length(min=1, max=60))(value)
    if name in ("unknown", "unavailable"):
        raise cv.Invalid(f"Home Assistant uses the state '{name}' itself; choose another name")
    return name


# --- checks of the whole configuration --------------------------------------------------------------------------------


def _uses(name: str, part: Any) -> Iterator[ConfigType]:
    """Yield the options of each action or condition with this name in a part of the configuration."""
    if isinstance(part, dict):
        if isinstance(part.get(name), dict):
            yield part[name]
        part = list(part.values())
    if isinstance(part, list):
        for inner in part:
            yield from _uses(name, inner)


def _is_used(name: str) -> bool:
    return next(_uses(name, fv.full_config.get()), None) is not None


def check_labels(taught: list[str]) -> None:
    """Raise cv.Invalid if an action `gossamer.label` names a class that cannot be taught."""
    for action in _uses("gossamer.label", fv.full_config.get()):
        if isinstance(name := action[CONF_CLASS], str) and name not in taught:
            raise cv.Invalid(f"There is no class '{name}' for an action gossamer.label; it takes {', '.join(taught)}")


def check_listening(config: ConfigType) -> None:
    """Refuse the listening actions without a microphone, and warn if the microphone would block a speaker."""
    if CONF_MICROPHONE not in config:
        if name := next(filter(_is_used, (_START, _STOP, _IS_LISTENING)), None):
            raise cv.Invalid(f"{name} needs a `microphone` as the input of `gossamer:`; remove it")
        return
    if _is_used(_STOP):
        if not _is_used(_START):
            _LOGGER.warning("After %s, the board stays deaf until it restarts; add %s", _STOP, _START)
        return
    bus = _inputs.declaration(config[CONF_MICROPHONE][CONF_MICROPHONE])[0].get(_CONF_BUS)
    for speaker in fv.full_config.get().get(CONF_SPEAKER, []):
        if bus is not None and speaker.get(_CONF_BUS) == bus:
            what = f"Speaker '{speaker[CONF_ID]}' cannot play, because Gossamer's microphone never frees their I2S bus"
            _LOGGER.warning("%s; run %s before it plays, and %s afterwards", what, _STOP, _START)


# --- code generation --------------------------------------------------------------------------------------------------

_ON_FLEET: Final = {cv.GenerateID(): cv.use_id(Fleet)}
_PLAIN: Final = automation.maybe_simple_id(_ON_FLEET)
_LABEL: Final = {
    cv.Required(CONF_CLASS): cv.templatable(class_name),
    cv.Optional(CONF_LAST): cv.templatable(cv.positive_time_period_milliseconds),
}


@automation.register_action(
    "gossamer.undo", namespace.class_("UndoAction", automation.Action), _PLAIN, synchronous=True
)
@automation.register_action(_START, namespace.class_("StartAction", automation.Action), _PLAIN, synchronous=True)
@automation.register_action(_STOP, namespace.class_("StopAction", automation.Action), _PLAIN, synchronous=True)
@automation.register_condition(_IS_LISTENING, namespace.class_("IsListeningCondition", automation.Condition), _PLAIN)
async def _plain_to_code(config: ConfigType, id_: ID, template: cg.TemplateArguments, arguments: Any) -> cg.MockObj:
    variable = cg.new_Pvariable(id_, template)
    await cg.register_parented(variable, config[CONF_ID])
    return variable


@automation.register_action(
    "gossamer.label",
    namespace.class_("LabelAction", automation.Action),
    cv.maybe_simple_value(_ON_FLEET | _LABEL, key=CONF_CLASS),
    synchronous=True,
)
async def _label_to_code(config: ConfigType, id_: ID, template: cg.TemplateArguments, arguments: Any) -> cg.MockObj:
    action = cg.new_Pvariable(id_, template)
    await cg.register_parented(action, config[CONF_ID])
    cg.add(action.set_name(await cg.templatable(config[CONF_CLASS], arguments, cg.std_string)))
    if CONF_LAST in config:
        cg.add(action.set_last(await cg.templatable(config[CONF_LAST], arguments, cg.uint32)))
    return action


@automation.register_action(
    "gossamer.forget",
    namespace.class_("ForgetAction", automation.Action),
    automation.maybe_conf(CONF_BOARD, _ON_FLEET | {cv.Optional(CONF_BOARD): cv.templatable(BOARD_NUMBER)}),
    synchronous=True,
)
async def _forget_to_code(config: ConfigType, id_: ID, template: cg.TemplateArguments, arguments: Any) -> cg.MockObj:
    action = cg.new_Pvariable(id_, template)
    await cg.register_parented(action, config[CONF_ID])
    if CONF_BOARD in config:
        cg.add(action.set_board(await cg.templatable(config[CONF_BOARD], arguments, cg.uint16)))
    return action
