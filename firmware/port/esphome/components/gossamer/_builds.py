"""Describe a build as far as it decides what a board keeps, and work out what the next one loses (SPEC.md 15.10)."""

from __future__ import annotations

import json
import struct
import tomllib
import zlib
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field, replace
from typing import Final

from ._image import constants

FORMAT: Final = 1


@dataclass(frozen=True)
class Build:
    """What a device's examples depend on, and which losses its owner has accepted."""

    meaning: int  # Boards drop their examples if this changes; board/gs_taught.h reads it from their flash.
    classes: list[str]
    keep: int
    flash_size: str | None = None  # The partition of the examples ends the flash. None if it is not known.
    former_defaults: list[str] = field(default_factory=list)  # The options that had their defaults of 0.28.0.
    accepted: list[int] = field(default_factory=list)  # The `meaning` before each accepted loss.

    @classmethod
    def of(cls, image: bytes, fleet_file: str) -> Build:
        """Describe the two files of a fleet folder. Raises ValueError, KeyError or struct.error if they are damaged."""
        fleet = tomllib.loads(fleet_file)["fleet"]
        is_anomaly = "learn_normal_s" in fleet
        front = fleet["front"]
        is_former = {
            "low_light": front["kind"] == "model" and not front.get("low_light"),
            "check_view": front["kind"] == "model" and not front.get("check_view"),
            "backbone": front["kind"] == "mel",
            "hold": is_anomaly and "hold_s" not in fleet,
        }
        former = [option for option, applies in is_former.items() if applies]
        return cls(_front_crc(image) ^ is_anomaly, fleet.get("classes", []), fleet["keep"], former_defaults=former)

    @classmethod
    def loads(cls, text: str) -> Build:
        """Read a record. Raises ValueError if it is damaged, or comes from a newer Gossamer."""
        match json.loads(text):
            case {
                "format": 1,
                "meaning": int(meaning),
                "classes": list(classes),
                "keep": int(keep),
                "flash_size": str() | None as flash_size,
                "former_defaults": list(former),
                "accepted": list(accepted),
            }:
                return cls(meaning, classes, keep, flash_size, former, accepted)
        raise ValueError(f"it is no record of format {FORMAT}")

    def dumps(self) -> str:
        """Return the record."""
        return json.dumps({"format": FORMAT, **asdict(self)}, indent=2) + "\n"

    def losses(self, new: Build) -> list[str]:
        """Return what a board with this build loses with the `new` one."""
        if new.meaning != self.meaning:
            return ["all its examples, because its input, a `range`, the backbone or the way of learning changes"]
        if self.flash_size not in (None, new.flash_size):
            return [f"all its examples at the next installation over USB, because flash_size was {self.flash_size}"]
        found = []
        if gone := [name for name in self.classes if name not in new.classes]:
            found.append(f"its examples of {', '.join(map(repr, gone))}")
        if new.keep < self.keep:
            found.append(f"up to {self.keep - new.keep} examples, because `keep` was {self.keep}")
        return found

    def keeping_lines(self, former: Mapping[str, str]) -> list[str]:
        """Return the lines that keep this build's defaults, given the `former` values of the options left out now."""
        return [f"`{option}: {former[option]}`" for option in self.former_defaults if option in former]

    def code(self, new: Build) -> int:
        """Return the number that accepts this change, and no later one, even if that repeats it."""
        change = [len(self.accepted), self.meaning, new.meaning, new.flash_size, self.losses(new)]
        return zlib.crc32(json.dumps(change).encode())

    def followed_by(self, new: Build, *, is_accepted: bool) -> Build:
        """Return the record of the `new` build."""
        return replace(new, accepted=[*self.accepted, self.meaning] if is_accepted else self.accepted)


def _front_crc(image: bytes) -> int:
    """Compute the front end's CRC as gs_update.c does."""
    at = constants.IMAGE_HEADER_BYTES
    config = dict(
        zip(constants.CONFIG_WORDS, struct.unpack_from(f"<{len(constants.CONFIG_WORDS)}I", image, at), strict=True)
    )
    at += 4 * len(config)
    blocks = {}
    while at < len(image):
        kind, size_bytes = struct.unpack_from("<II", image, at)
        blocks[kind] = image[at + 8 : at + size_bytes]
        at += max(8, size_bytes)
    fleet = blocks[constants.Block.FLEET]
    words = [
        fleet[4 * list(constants.FLEET_WORDS).index(name) :][:4] for name in ("front", "channels", "rate_hz", "window")
    ]
    scaling = fleet[4 * len(constants.FLEET_WORDS) :][: 8 * config["input_channels"]]
    options_crc = int.from_bytes(blocks.get(constants.Block.FRONT, b"")[8:12], "little")
    return zlib.crc32(b"".join([*words, scaling]), options_crc)
