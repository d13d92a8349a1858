"""The options about typed commands. The work is done by gossamer/extras/typed, as it is for a fleet file."""

from __future__ import annotations

import importlib
import logging
from dataclasses import replace
from typing import Any, Final

import esphome.config_validation as cv
from esphome import automation
from esphome.const import CONF_MICROPHONE
from esphome.types import ConfigType

from ..gossamer_base._bundle import Bundle
from . import _image, _plan

CONF_MARGIN = "margin"
CONF_PRONOUNCE = "pronounce"
CONF_SAY = "say"
CONF_TYPED = "typed"
CONF_VARIANTS = "variants"
CONF_WAKE_WORD = "wake_word"
TRIGGERS: Final = ("on_wake", "on_sleep", "on_unsure")
_OPTIONS: Final = (CONF_TYPED, CONF_SAY, CONF_PRONOUNCE, CONF_MARGIN, CONF_VARIANTS, CONF_WAKE_WORD)

_LOGGER: Final = logging.getLogger(__name__)
_typed: Final = _image.load("extras/typed/__init__.py")
_advice: Final = importlib.import_module(f"{_typed.__name__}.advice")
_commands: Final = importlib.import_module(f"{_typed.__name__}.commands")
_vocabulary: Final = importlib.import_module(f"{_typed.__name__}.vocabulary")


def _wordings(value: Any) -> list[str]:
    if value is None:
        raise cv.Invalid("Write what is said for this class, or [] if it is only taught")
    return list(cv.ensure_list(cv.string)(value))


def _mapping(of_values: Any, example: str) -> Any:
    """Return a validator of a mapping whose keys the owner chooses. YAML may have read them as numbers."""

    def validate(value: Any) -> dict[str, Any]:
        if not isinstance(value, dict):
            raise cv.Invalid(f"This must be a mapping, such as {example}")
        found = {}
        for key, entry in value.items():
            with cv.prepend_path([key]):
                found[cv.string(key)] = of_values(entry)
        return found

    return validate


SCHEMA: Final = {
    cv.Optional(CONF_TYPED): cv.boolean,
    cv.Optional(CONF_SAY): _mapping(_wordings, "{blinds: [open the blinds, blinds up]}"),
    cv.Optional(CONF_PRONOUNCE): _mapping(cv.string, "{luna: L UW N AH}"),
    cv.Optional(CONF_MARGIN): cv.float_range(0, _commands.MARGIN_MAX),
    cv.Optional(CONF_VARIANTS): cv.boolean,
    cv.Optional(CONF_WAKE_WORD): cv.ensure_list(cv.string),
    **{cv.Optional(trigger): automation.validate_automation({}) for trigger in TRIGGERS},
}


def check_input(config: ConfigType, has_classes: bool) -> None:
    """Raise cv.Invalid if a block that hears no words has one of these options."""
    for key in "on_wake", "on_sleep":
        if key in config and not config.get(CONF_WAKE_WORD):
            raise cv.Invalid("This never runs without a `wake_word`; add one, or remove this option", [key])
    for key in *_OPTIONS, *TRIGGERS:
        if config.get(key) and not (has_classes and CONF_MICROPHONE in config):
            raise cv.Invalid("Typed commands need a `microphone` and `classes`; remove this option", [key])


def with_commands(fleet: _image.Fleet, config: ConfigType, bundle: Bundle | None) -> _image.Fleet:
    """Add a block's typed commands to its fleet, and log advice about them. Raises cv.Invalid."""
    options = {key: config[key] for key in _OPTIONS if key in config}
    commands = _commands.Commands(fleet.classes, **options)
    key = next(filter(config.get, (CONF_TYPED, CONF_WAKE_WORD)), CONF_SAY)
    try:
        encoder = _encoder(bundle) if commands.has_texts else None
        wordings = commands.wordings(encoder) + commands.wake_words(encoder)
    except _commands.CommandError as error:
        raise cv.Invalid(f"`{': '.join(error.key)}` {error}", list(error.key[:1])) from None
    except _typed.TypedError as error:
        raise cv.Invalid(f"Commands cannot be typed, because {error}", [key]) from None
    if (commands.margin or commands.variants) and not commands.names:
        _LOGGER.warning("`margin` and `variants` have no effect without typed commands; add `typed: true`")
    if not wordings:
        if not options and bundle and bundle.name == _plan.ENGLISH:
            _LOGGER.info(
                "With `typed: true`, boards know each class by its English name without lessons, and Teach is pressed "
                "before speaking; lessons are kept, and `typed: false` hides this hint"
            )
        return fleet
    for word, phonemes, sounds in _advice.guesses(wordings):
        fix = f"to correct that, change `pronounce: {{{word}: {phonemes}}}`"
        _LOGGER.info("'%s' is not in the dictionary, and is taken to sound like %s; %s", word, sounds, fix)
    vocabulary = _vocabulary.vocabulary_of(commands, encoder)
    for note in () if vocabulary.margin else _advice.on_off_notes(wordings):
        _LOGGER.info("%s", note)
    for warning in *_advice.advise(wordings, encoder), *_advice.variant_warnings(wordings, vocabulary):
        _LOGGER.warning("%s", warning)
    rows = _commands.wording_rows(vocabulary.wordings, encoder)
    return replace(fleet, command_options=options, wordings=rows, command_rules=vocabulary.rules(encoder))


def _encoder(bundle: Bundle | None) -> Any:
    """Return the text encoder of a speech model. Raises EncoderError."""
    use_built_in = f"write `backbone: {_plan.ENGLISH}`, and teach again what the boards were taught"
    if bundle is None:
        raise _typed.EncoderError("there is no speech model", use_built_in)
    encoder = _typed.TextEncoder(bundle.text_encoder) if bundle.text_encoder else _typed.built_in_for(bundle.crc)
    if encoder is not None and encoder.model_crc == bundle.crc:
        return encoder
    fix = use_built_in
    if bundle.name not in _plan.SPEECH_MODELS:
        beside = f"the {_typed.SUFFIX} file of `gossamer models speech` beside the .tflite file"
        fix = f"run `gossamer models esphome` again with {beside}, or {fix}"
    raise _typed.EncoderError(f"the speech model {bundle.name} has no text encoder", fix)
