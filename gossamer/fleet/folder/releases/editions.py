"""Find the images that a fleet's boards may have run, so that a replay can follow them through updates."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Self

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.folder.releases.store import Store
from gossamer.fleet.image.image import image_crc
from gossamer.fleet.image.rules import rules_sources


@dataclass(frozen=True)
class Edition:
    """Hold an image with its settings and the C of its rules."""

    image: bytes
    fleet: Fleet
    rules: tuple[Path, ...]

    @classmethod
    def of(cls, folder: FleetFolder) -> Self:
        """Read all that is needed from a folder. Raises RunError."""
        return cls(folder.image, folder.fleet, rules_sources(folder.fleet, folder.image))


class Editions:
    """Hold a folder's own image, and read those of its releases when they are needed. Raises RunError."""

    def __init__(self, folder: FleetFolder) -> None:
        self.own = Edition.of(folder)
        self._folder = folder
        self._found: dict[int, Edition | None] = {image_crc(folder.image): self.own}

    def find(self, crc: int) -> Edition | None:
        """Return the edition whose image has a CRC."""
        if crc not in self._found:
            store, self._found[crc] = Store(self._folder.path), None
            if (release := store.by_image_crc().get(crc)) is not None:
                with store.checked_out(release) as stored:
                    self._found[crc] = Edition.of(stored)
        return self._found[crc]
