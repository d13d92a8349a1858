"""The options of a camera."""

from __future__ import annotations

from typing import Any, Final

import esphome.config_validation as cv
from esphome.types import ConfigType

from ..gossamer_base import _inputs
from ..gossamer_base._bundle import Bundle
from . import _image, _plan

CONF_LOW_LIGHT = "low_light"
CONF_CHECK_VIEW = "check_view"
CONF_REGION = "region"


def _region(value: Any) -> list[float]:
    """Take numbers as a fleet file has them, with or without a percent sign."""
    if not isinstance(value, list) or len(value) != 4:
        raise cv.Invalid("Write [left, top, width, height] in percent of the camera's frame, such as [40, 50, 25, 20]")
    percents = [cv.float_(str(number).removesuffix("%")) for number in value]
    if not _image.regions.is_region(percents):
        fix = "keep left + width and top + height within 100, and both sides at 1 or more"
        raise cv.Invalid(f"The rectangle must lie inside the picture, and is measured in percent; {fix}")
    return percents


SCHEMA: Final = {
    cv.Optional(CONF_LOW_LIGHT): cv.boolean,
    cv.Optional(CONF_CHECK_VIEW): cv.boolean,
    cv.Optional(CONF_REGION): _region,
}


def check_options(config: ConfigType) -> None:
    """Raise cv.Invalid for an option of a camera without one, or where it has no effect."""
    for name in CONF_LOW_LIGHT, CONF_CHECK_VIEW, CONF_REGION:
        if name in config and _inputs.CONF_CAMERA not in config:
            raise cv.Invalid("This applies only to a camera; remove it", [name])
    if config.get(CONF_CHECK_VIEW) and "classes" not in config:
        raise cv.Invalid("This has no effect with learn_normal; remove it", [CONF_CHECK_VIEW])


def front(config: ConfigType, bundle: Bundle) -> _image.Front:
    """Return the front end of a block that has its defaults. Raises cv.Invalid, and ValueError for the backbone."""
    _inputs.check_camera(config, bundle)
    plain = _plan.picture_front(bundle, config[CONF_LOW_LIGHT])
    return _plan.with_view(plain, bundle, config.get(CONF_CHECK_VIEW, False), config.get(CONF_REGION, []))
