"""Find the pins that an application uses although the chip or the sensor's bus needs them, or they lack an ADC."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from gossamer.fleet.config.board import OCTAL_PSRAM_PINS
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.config.pins import choose_another, free_pins, refusal_by_chip
from gossamer.fleet.firmware.application.program import PinRole, PinUse, Program, arguments, number_of
from gossamer.fleet.protocol.board_events import Event
from gossamer.util.obstacle import Obstacle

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
# The first of these that matches the name of a call or a member gives its role.
_ROLES: Final[dict[PinRole, str]] = {
    "i2c": r"Wire.*|s(?:da|cl)_io_num|pin_sccb_s\w+",
    "bus": r".*setPinsPdm.*|[mb]?clk|ws|din|dout|(?:[mb]ck|ws)_io_num|pin_(?:d\d|[xp]clk|vsync|href)",
    "analog": r"analogRead\w*",
    "passive": r"digitalRead|.*gpio_(?:get_\w+|reset_pin|pull\w+|set_pull_mode|set_drive_capability)",
}
_OPEN_DRAIN: Final = re.compile(r"_OD\b|OPEN_DRAIN")
_ADC_PINS: Final = range(1, 21)
_ADC1_PINS: Final = range(1, 11)  # Wi-Fi competes for the other ADC.
_PULSE_MS_MAX: Final = 10  # The pulses that free a stuck bus are far shorter.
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
            role = _role(call[1], ",".join(words))
            yield from (PinUse(pin, place(call), role) for pin in pins if pin is not None and pin in _PINS)
    for member in _MEMBER.finditer(code):
        value = number_of(_BITS.sub(r"(1 << (\1))", member[2]), constants)
        if value is not None:
            is_mask = member[1] == "pin_bit_mask"
            pins = (pin for pin in _PINS if (value >> pin & 1 if is_mask else value == pin))
            role = _role(member[1], code[code.rfind(";", 0, member.start()) + 1 : code.find(";", member.end())])
            yield from (PinUse(pin, place(member), role) for pin in pins)


def _role(name: str, statement: str) -> PinRole:
    if _OPEN_DRAIN.search(statement):
        return "open drain"
    if name == "pinMode" and "INPUT" in statement:
        return "passive"
    return next((role for role, names in _ROLES.items() if re.fullmatch(names, name, re.DOTALL)), "other")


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


class PinWatch:
    """Follows the pins that the applications of running boards use."""

    def __init__(self) -> None:
        self._users: dict[int, int] = {}  # By pin, the first board whose application has used it.
        self._holders: dict[int, int] = {}  # By pin, the first board that has held it low.
        self._low_since_ms: dict[tuple[int, int], int] = {}  # By pin and board.

    def see(self, event: Event) -> None:
        """Take note of a `Line.GPIO`."""
        key = event.pin, event.board
        self._users.setdefault(*key)
        if event.is_output and not event.is_high:
            self._low_since_ms.setdefault(key, event.ms)
        elif event.ms - self._low_since_ms.pop(key, event.ms) > _PULSE_MS_MAX:
            self._holders.setdefault(*key)

    def uses(self) -> list[PinUse]:
        """Return the uses so far."""
        held = [*self._holders.items(), *self._low_since_ms]
        roles: dict[PinRole, Iterable[tuple[int, int]]] = {"passive": self._users.items(), "held low": held}
        return [PinUse(pin, f"the application of board {board}", role) for role in roles for pin, board in roles[role]]


def pin_obstacles(fleet: Fleet, program: Program, uses: Iterable[PinUse]) -> Iterator[Obstacle]:
    """Yield a finding for the first wrong use of each pin, in a program on any board of a fleet."""
    own = fleet.own
    octal = [kind.name for kind in own.board if kind.has_octal_psram]
    profiles = (group.profile for group in fleet.rules.boards.groups)
    octal += [str(profile) for profile in profiles if profile.psram_bytes and profile.psram_mode == "octal"]
    buses = _buses(fleet, program)
    taken = [*buses, *(action.pin for action in own.actions)]
    # A program that makes a line of a bus an open drain knows the bus, and probably frees a stuck device.
    frees_bus = any(use.role == "open drain" and use.pin in buses for use in program.pins)
    found: set[int] = set()
    for pin, place, role in uses:
        fix = choose_another(own.board, own.sense, taken)
        if pin in OCTAL_PSRAM_PINS and octal:
            what = f"belongs to the PSRAM of {octal[0]}"
        elif refusal := refusal_by_chip(pin):
            what = refusal if "ESP32" in refusal else f"{refusal} of an ESP32-S3"
        elif pin in buses and (role in ("held low", "analog") or (role == "other" and not frees_bus)):
            what = f"belongs to {buses[pin]}"
        elif role == "analog" and pin not in _ADC_PINS:
            what = "has no ADC on an ESP32-S3"
        else:
            continue
        if role == "analog":
            usable = ", ".join(str(free) for free in free_pins(own.board, own.sense, taken) if free in _ADC1_PINS)
            fix = f"choose a free pin with an ADC, such as {usable}" if usable else "only GPIO 1 to 20 have an ADC"
        if pin not in found:
            found.add(pin)
            yield Obstacle("pin", f"{place} uses GPIO {pin}, which {what}; {fix}", has_figures=False)


def _buses(fleet: Fleet, program: Program) -> dict[int, str]:
    """Name the bus of each pin that has one. A program's own choice for I2C replaces the board's pins for a sensor."""
    parts = {"bus": "the I2C bus"}
    if program.has_i2c and all(use.role != "i2c" for use in program.pins):
        parts["sensor"] = "the sensor's I2C bus"
    buses = {
        pin: f"{parts[part]} of {kind.name}"
        for kind in fleet.own.board
        for pin, option in kind.pins(fleet.own.sense)
        if (part := option.partition(".")[0]) in parts
    }
    return buses | {use.pin: f"the sensor's bus ({use.place})" for use in program.pins if use.role in ("i2c", "bus")}
