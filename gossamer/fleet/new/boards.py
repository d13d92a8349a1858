"""Fit a new fleet's project to its boards: the line in its fleet file, and the wiring in its README."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.config.board import BoardKind, Sense
from gossamer.fleet.config.named_boards import (
    DEFAULT_BOARD,
    missing_controls,
    missing_part,
    named_boards,
    suggest_boards,
)
from gossamer.fleet.config.pins import free_pins

_SENSES: Final[Mapping[str, Sense]] = {
    "words": "microphone",
    "camera": "camera",
    **dict.fromkeys(("sensor", "machine", "meter"), "sensor"),
}
_USUAL_BOARDS: Final = {"sensor": "esp32-s3-devkitc-1"}
_SENSORS: Final = {"sensor": "MPU-6050", "machine": "MPU-6050", "meter": "ADS1115"}
_IN_README: Final = "<!-- boards -->"
_SUGGESTED_PIN: Final = re.compile(r"^# pin = (\d+) .*", re.MULTILINE)
_PIN_IN_README: Final = re.compile(r"`pin = (\d+)`(.*?\.)(?=\s)")  # The second group is the rest of the sentence.


def choose_boards(starter: str, names: Sequence[str]) -> list[BoardKind]:
    """Return the named boards, or else the starter's usual one; an experiment has none. Raises RunError."""
    if starter not in _SENSES:
        if names:
            fix = f"leave it out, or add --from with one of {', '.join(_SENSES)}"
            if starter == "arduino":
                raise RunError(
                    "does not apply to the starter arduino", "--board", "choose the board in the Arduino IDE"
                )
            raise RunError(f"does not apply to the experiment {starter}", "--board", fix)
        return []
    kinds = []
    for name in dict.fromkeys(names or [_USUAL_BOARDS.get(starter, DEFAULT_BOARD)]):
        if (kind := named_boards().get(name)) is None:
            raise RunError(f"there is no board '{name}'", "--board", suggest_boards(name))
        if missing := missing_part(kind, _SENSES[starter]):
            raise RunError(missing[0], "--board", missing[1])
        kinds.append(kind)
    return kinds


def board_notes(starter: str, names: Sequence[str]) -> Iterator[str]:
    """Yield what `gossamer new` says about the boards of a project."""
    for kind in choose_boards(starter, names):
        yield _described(starter, kind, kind.name)


def write_boards(fleet_file: Path, starter: str, kinds: Sequence[BoardKind]) -> None:
    """Name the boards in a new project's fleet file, and describe them in its README. Raises OSError."""
    names = [kind.name for kind in kinds]
    value = json.dumps(names if len(names) > 1 else names[0])
    text = re.sub(r'^board = "[^"]*"', f"board = {value}", fleet_file.read_text("utf-8"), count=1, flags=re.MULTILINE)
    free = free_pins(kinds, _SENSES[starter])
    text = _with_free_pin(text, free)
    fleet_file.write_text(text, "utf-8", newline="\n")
    readme = fleet_file.with_name("README.md")
    if readme.exists():
        paragraphs = [_described(starter, kind, f"**{kind.title}** (`{kind.name}`)") for kind in kinds]
        if len(kinds) > 1:
            paragraphs.append("Flash new boards of one kind at a time, and name it with `--board`.")
        text = readme.read_text("utf-8").replace(_IN_README, "\n\n".join(paragraphs))
        readme.write_text(_readme_with_free_pin(text, free), "utf-8", newline="\n")


def _with_free_pin(text: str, free: Sequence[int]) -> str:
    """Return a fleet file whose suggested action has one of the free pins, or says that there is none."""
    suggested = _SUGGESTED_PIN.search(text)
    if suggested is None or int(suggested[1]) in free:
        return text
    if not free:
        return text.replace(
            suggested[0], f"# pin = {suggested[1]} # no pin is free; `fleet build` says how to free one"
        )
    return text.replace(suggested[0], f"# pin = {free[0]} # the GPIO number; check that the board brings it out")


def _readme_with_free_pin(text: str, free: Sequence[int]) -> str:
    """Return a README whose suggested action has one of the free pins, or says that there is none."""
    suggested = _PIN_IN_README.search(text)
    if suggested is None or int(suggested[1]) in free:
        return text
    if not free:
        return text.replace(suggested[0], f"`pin = N`{suggested[2]} No pin is free until you unplug a part.")
    return text.replace(suggested[0], f"`pin = {free[0]}`{suggested[2]} Check that the board brings that pin out.")


def _described(starter: str, kind: BoardKind, heading: str) -> str:
    sentences = []
    if kind.button is not None:
        sentences.append(f"Teach it with {kind.button.label}.")
        if starter == "sensor" and kind.button.flag is not None:
            sentences.append("It cannot tell a long press, so type `nothing` in `gossamer board monitor` instead.")
    if kind.light is not None and "LED" not in kind.light.label:
        sentences.append(f"In place of an LED, it signals with {kind.light.label}.")
    sentences += [line.replace(kind.name, "It", 1) for line in missing_controls(kind)]
    if starter == "words" and kind.light is None and kind.button is not None:
        sentences.append("Without the monitor, say the word a second after the last press.")
    microphone = kind.microphone
    if _SENSES[starter] == "microphone" and microphone is not None and microphone.external:
        pins = f"SCK to GPIO {microphone.clock}, WS to GPIO {microphone.word_select}, SD to GPIO {microphone.data}"
        sentences.append(f"Wire an INMP441: {pins}, L/R to GND, and power from 3V3.")
    if _SENSES[starter] == "sensor" and kind.sensor is not None:
        pins = f"SDA to GPIO {kind.sensor.sda}, SCL to GPIO {kind.sensor.scl}"
        sentences.append(f"Wire the {_SENSORS[starter]}: {pins}, and power from 3V3.")
    return " ".join([f"{heading}:", *sentences, kind.note]).strip()
