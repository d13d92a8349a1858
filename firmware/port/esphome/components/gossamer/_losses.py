"""The option `accept_loss`: refuse a build that would cost a board its examples, until the owner accepts that loss.

The previous build is recorded beside the YAML file, because ESPHome empties its own folders. Where that record is
missing, the board still compares its flash with the new firmware, and does not start rather than drop its examples.
"""

from __future__ import annotations

import json
import re
import struct
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import esphome.codegen as cg
import esphome.config_validation as cv
import esphome.final_validate as fv
from esphome.core import CORE, EsphomeError
from esphome.helpers import write_file_if_changed
from esphome.storage_json import storage_path
from esphome.types import ConfigType

from . import _image
from ._builds import Build

CONF_ACCEPT_LOSS: Final = "accept_loss"
FLEET_FOLDER: Final = "gossamer-fleet"  # It lies in ESPHome's build folder.
_PREFIX: Final = "loss-"  # Without it, YAML would read some codes as numbers. board/gs_esphome.c has it too.


def _code(value: Any) -> str:
    if not re.fullmatch(_PREFIX + "[0-9a-f]{8}", text := str(value)):
        raise cv.Invalid("This accepts one particular loss; remove it, and copy the line from the refusal that follows")
    return text


SCHEMA: Final = {cv.Optional(CONF_ACCEPT_LOSS): cv.ensure_list(_code)}


def check(
    config: ConfigType, fleet: _image.Fleet, former: Mapping[str, str], former_fleet: Callable[[], _image.Fleet]
) -> Build:
    """Return the record of this build. Raises cv.Invalid for a loss that the block does not accept.

    `former` has the earlier values of the defaults that the block relies on, and `former_fleet` applies them.
    """
    flash_size = fv.full_config.get().get("esp32", {}).get("flash_size")
    new = replace(_describe(fleet), flash_size=flash_size, former_defaults=[])
    before = _recorded() or _adopted()
    if before is None and former and _was_built():
        before = _describe(former_fleet())
    if before is None:
        return new
    losses = before.losses(new)
    lines = before.keeping_lines(former)
    if (losses or lines) and before.code(new) not in _codes(config):
        what = f"A board with the previous build would lose {' and '.join(losses)}. " if losses else ""
        keep = f"Gossamer's defaults have changed. To keep the board as it is, add {' and '.join(lines)}"
        accept = f"`{CONF_ACCEPT_LOSS}: {_PREFIX}{before.code(new):08x}`"
        raise cv.Invalid(f"{what}{keep if lines else 'Undo the change'}; or to go ahead, write {accept} in this block")
    return before.followed_by(new, is_accepted=bool(losses or lines))


def record(build: Build) -> None:
    """Remember a build for the next one. In a read-only folder, the build folder and the board must do."""
    with suppress(EsphomeError):
        write_file_if_changed(_record_path(), build.dumps())


def to_code(config: ConfigType, variable: cg.MockObj, build: Build, former: Mapping[str, str]) -> None:
    """Tell the board which examples it may drop, and how its owner may keep others."""
    lines = " and ".join(f"`{option}: {value}`" for option, value in former.items())
    advice = f"if Gossamer 0.28 or older taught them, add {lines}, or else " if lines else ""
    cg.add(variable.set_meaning(cg.RawExpression(f"{build.meaning:#x}"), advice))
    for meaning in sorted({*build.accepted, *(code ^ build.meaning for code in _codes(config))}):
        cg.add(variable.add_droppable(cg.RawExpression(f"{meaning:#x}")))


def _codes(config: ConfigType) -> list[int]:
    return [int(text.removeprefix(_PREFIX), 16) for text in config.get(CONF_ACCEPT_LOSS, [])]


def _describe(fleet: _image.Fleet) -> Build:
    return Build.of(fleet.image(), fleet.fleet_file())


def _record_path() -> Path:
    path: Path = CORE.relative_config_path("gossamer-builds", f"{CORE.name}.json")
    return path


def _recorded() -> Build | None:
    try:
        return Build.loads(_record_path().read_text("utf-8"))
    except FileNotFoundError:
        return None
    except (OSError, ValueError) as error:
        fix = "restore it or update the component, or delete it to forget the previous build"
        raise cv.Invalid(f"{_record_path()} cannot be read ({error}); {fix}") from None


def _adopted() -> Build | None:
    """Describe the build in ESPHome's build folder, and record it at once, since this command may be `clean`."""
    folder = CORE.relative_build_path(FLEET_FOLDER)
    try:
        build = Build.of((folder / "experiment.bin").read_bytes(), (folder / "fleet-file.toml").read_text("utf-8"))
    except (OSError, ValueError, KeyError, struct.error):
        return None
    record(build)
    return build


def _was_built() -> bool:
    """Tell whether ESPHome has built this file with a `gossamer:` block. Cleaning leaves that note."""
    with suppress(OSError, ValueError, KeyError):
        return "gossamer" in json.loads(storage_path().read_text("utf-8"))["loaded_integrations"]
    return False
