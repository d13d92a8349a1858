"""Find the pins that an application uses although the chip needs them for its flash, its PSRAM or its USB port."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from gossamer._util.obstacle import Obstacle
from gossamer.fleet._config.board import OCTAL_PSRAM_PINS
from gossamer.fleet._config.fleet import Fleet
from gossamer.fleet._config.pins import choose_another, refusal_by_chip
from gossamer.fleet._firmware.application.program import PinUse, arguments, number_of

# Functions of ESP-IDF and Arduino, and the places of their arguments that are pins.
_IDF_CALLS: Final[dict[str, tuple[int, ...]]] = {
    r"(?:rtc_)?gpio_(?:[sg]et_\w+|reset_pin|(?:de)?init|(?:pullup|pulldown|hold)_(?:en|dis)|isr_handler_\w+)": (0,),
    r"gpio_(?:intr|wakeup)_(?:en|dis)able|esp_rom_gpio_\w+": (0,),
    r"uart_set_pin": (1, 2, 3, 4),
}
_SKETCH_CALLS: Final = _IDF_CALLS | {
    r"pinMode|digital(?:Read|Write|PinToInterrupt)|analog(?:Read|ReadMilliVolts|Write)|touchRead|pulseIn|tone": (0,),
    r"attachInterrupt(?:Arg)?|ledcAttach\w*|(?:rgbLed|neopixel)Write": (0,),
    r"shift(?:In|Out)|Wire1?\s*\.\s*setPins|\w+\s*\.\s*setPinsPdm[RT]x": (0, 1),
    r"Wire1?\s*\.\s*begin(?=\s*\([^,;]*,[^,;]*(?:,[^,;]*)?\))": (0, 1),  # With one or four, the first is an address.
    r"SPI\s*\.\s*begin": (0, 1, 2, 3),
    r"Serial[0-2]\s*\.\s*begin": (2, 3),
}
_MEMBER: Final = re.compile(
    r"\.\s*(\w+_io_num|\w*gpio_num|[mb]?clk|ws|din|dout|pin_(?:bit_mask|d\d|[xp]clk|vsync|href|pwdn|reset|sccb_\w+))"
    r"\s*=([^=,;}][^,;}]*)"
)
_PINS: Final = range(64)  # Other numbers stand for no pin, or for a virtual one such as Arduino's RGB_BUILTIN.
_INDEXED: Final = re.compile(r"(\w+)\s*\[(.*)\]")
_BITS: Final = re.compile(r"\bBIT(?:64)?\s*\(([^()]*)\)")


def constant_pins(code: str, file: str, constants: Mapping[str, int], *, is_sketch: bool) -> Iterator[PinUse]:
    """Yield the pins that some code passes to a driver as constants."""

    def place(found: re.Match[str]) -> str:
        line = code.count("\n", 0, found.start()) + 1
        return f"{file}:{line}: {''.join(found[1].split())}"

    for names, places in (_SKETCH_CALLS if is_sketch else _IDF_CALLS).items():
        for call in re.finditer(rf"(?<![\w.])(?<!->)({names})\s*\(", code):  # A method may be a port expander's.
            words = arguments(code, call.end())
            pins = (pin for at in places if at < len(words) for pin in _values(words[at], code, constants))
            yield from (PinUse(pin, place(call)) for pin in pins if pin is not None and pin in _PINS)
    for member in _MEMBER.finditer(code):
        value = number_of(_BITS.sub(r"(1 << (\1))", member[2]), constants)
        if value is not None:
            is_mask = member[1] == "pin_bit_mask"
            yield from (PinUse(pin, place(member)) for pin in _PINS if (value >> pin & 1 if is_mask else value == pin))


def _values(argument: str, code: str, constants: Mapping[str, int]) -> list[int | None]:
    """Return the value of an argument, or those of the constant array that it runs through."""
    array, index = (indexed[1], indexed[2]) if (indexed := _INDEXED.fullmatch(argument)) else ("", "")
    if argument.isidentifier() and argument not in constants:
        loops = set(re.findall(rf"\bfor\s*\([^;:()]*\b{argument}\s*:\s*(\w+)\s*\)", code))
        array = loops.pop() if len(loops) == 1 else ""
    listed = re.search(rf"\b{array}\s*\[[^\]]*\]\s*=?\s*\{{", code) if array else None
    if listed is None:
        return [number_of(argument, constants)]
    values = [number_of(text, constants) for text in arguments(code, listed.end())]
    return values if (at := number_of(index, constants)) is None else values[at : at + 1]


def pin_obstacles(fleet: Fleet, uses: Iterable[PinUse]) -> Iterator[Obstacle]:
    """Yield a finding for the first use of each pin that is not free on every board of a fleet."""
    own = fleet.own
    octal = [kind.name for kind in own.board if kind.has_octal_psram]
    profiles = (group.profile for group in fleet.rules.boards.groups)
    octal += [str(profile) for profile in profiles if profile.psram_bytes and profile.psram_mode == "octal"]
    places: dict[int, str] = {}
    for pin, place in uses:
        places.setdefault(pin, place)
    for pin, place in places.items():
        what = refusal_by_chip(pin)
        if pin in OCTAL_PSRAM_PINS and octal:
            what = f"belongs to the PSRAM of {octal[0]}"
        if what is not None:
            fix = choose_another(own.board, own.sense, (action.pin for action in own.actions))
            chip = "" if "ESP32" in what or pin in OCTAL_PSRAM_PINS else " of an ESP32-S3"
            yield Obstacle("pin", f"{place} uses GPIO {pin}, which {what}{chip}; {fix}", has_figures=False)
