"""The defaults for cameras, speech and anomalies, which were others up to 0.28.0."""

from __future__ import annotations

from typing import Any, Final

import esphome.config_validation as cv
from esphome.const import CONF_MICROPHONE
from esphome.types import ConfigType

from ..gossamer_base._inputs import CONF_CAMERA
from . import _plan
from ._camera import CONF_CHECK_VIEW, CONF_LOW_LIGHT

NO_BACKBONE: Final = "none"
# Each option's present and former default, and the latter as YAML has it.
_DEFAULTS: Final[dict[str, tuple[Any, Any, str]]] = {
    CONF_LOW_LIGHT: (True, False, "false"),
    CONF_CHECK_VIEW: (True, False, "false"),
    "backbone": (_plan.ENGLISH, NO_BACKBONE, NO_BACKBONE),
    "hold": (cv.TimePeriod(seconds=15), cv.TimePeriod(seconds=0), "0s"),
}


def former_texts(config: ConfigType) -> dict[str, str]:
    """Return the former values, as YAML, of the options that apply to a block and that it leaves out."""
    has_classes = "classes" in config
    applies = {
        CONF_LOW_LIGHT: CONF_CAMERA in config,
        CONF_CHECK_VIEW: CONF_CAMERA in config and has_classes,
        "backbone": CONF_MICROPHONE in config and has_classes,
        "hold": not has_classes,  # The block of an accelerometer has it already.
    }
    return {option: text for option, (_, _, text) in _DEFAULTS.items() if applies[option] and option not in config}


def completed(config: ConfigType, *, is_former: bool = False) -> ConfigType:
    """Return a block with the present or the former defaults."""
    return {**config, **{option: _DEFAULTS[option][is_former] for option in former_texts(config)}}
