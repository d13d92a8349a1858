"""Write the documentation's page on which the starters run in a browser."""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Final

from gossamer.extras.browser.module import need_zig
from gossamer.extras.browser.site import write_site
from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.starters import STARTS, begin

# The starter `words` gets a lamp, and a class that boards do not know until one of them has been taught.
_OVERRIDES: Final = {
    "words": (
        'fleet.classes=["lights on", "lights off", "open the blinds", "abracadabra"]',
        "fleet.say={ abracadabra = [] }",
        'fleet.actions=[{ pin = 4, on = "lights on", off = "lights off" }]',
    ),
    "camera": (),
}


def starter_fleet(kind: str, folder: Path) -> Fleet:
    """Make a starter's project in a folder, and return its fleet as the documentation site shows it."""
    begin(folder / kind, kind)
    return load_fleet(folder / kind / STARTS[kind].file, _OVERRIDES[kind])


def write_starter_site(folder: Path) -> None:
    """Write the site of the starters `words` and `camera`. Raises GossamerError, OSError."""
    need_zig()
    with tempfile.TemporaryDirectory() as projects:
        write_site([starter_fleet(kind, Path(projects)) for kind in _OVERRIDES], folder)
