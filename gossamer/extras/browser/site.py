"""Write the static site on which fleets run in a browser."""

from __future__ import annotations

import json
import shutil
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

from gossamer.extras.browser.description import (
    ENCODER_FILE,
    LETTERS_FILE,
    check_runnable,
    describe,
    encoder_for,
    remarks,
)
from gossamer.extras.browser.module import board_module, need_zig
from gossamer.extras.typed import letters
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.weights.starting import image_of
from gossamer.report import asset
from gossamer.util.whole_folder import copy_files

_HERE: Final = Path(__file__).parent
_SHARED_WITH_REPORTS: Final = ("colors.css", "boards.css", "board.svg")


def write_site(fleets: Sequence[Fleet], folder: Path, say: Callable[[str], None] = print) -> None:
    """Write the page, the runtime and a folder for each fleet. `say` gets remarks. Raises GossamerError, OSError."""
    for fleet in fleets:
        check_runnable(fleet)
    need_zig()
    copy_files(_HERE / "runtime", folder / "runtime")
    copy_files(_HERE / "page", folder)
    for name in _SHARED_WITH_REPORTS:
        (folder / name).write_text(asset(name), "utf-8", newline="\n")
    listed = [_write_fleet(fleet, folder / str(number), say) for number, fleet in enumerate(fleets)]
    (folder / "fleets.json").write_text(json.dumps({"fleets": listed}), "utf-8", newline="\n")


def _write_fleet(fleet: Fleet, folder: Path, say: Callable[[str], None]) -> dict[str, str]:
    """Write a fleet's files, and return its entry in fleets.json."""
    for line in remarks(fleet):
        say(line)
    image = image_of(fleet, {}, say=say)
    description = describe(fleet, image)
    folder.mkdir(exist_ok=True)
    shutil.copyfile(board_module(fleet), folder / "board.wasm")
    (folder / "experiment.bin").write_bytes(image)
    if (encoder := encoder_for(fleet)) is not None:
        shutil.copyfile(letters.FILE, folder / LETTERS_FILE)
        (folder / ENCODER_FILE).write_bytes(encoder.data)
    (folder / "fleet.json").write_text(json.dumps(description), "utf-8", newline="\n")
    return {"name": fleet.name, "input": description["input"], "path": f"{folder.name}/"}
