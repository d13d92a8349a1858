"""Check the use of an ESP32-S3's pins, by the chip's rules and on each kind of board.

Source: ESP32-S3 Series Datasheet, "Restrictions for GPIOs and RTC_GPIOs" and "Boot Configurations".
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from gossamer.fleet.config.board import OCTAL_PSRAM_PINS, BoardKind, Sense

_PINS: Final = (*range(22), *range(26, 49))
_USB: Final = (19, 20)
_FLASH: Final = range(26, 33)  # A quad PSRAM shares these.
_STRAPPING: Final = (0, 3, 45, 46)
_BOOT_LOG: Final = 43


@dataclass(frozen=True)
class PinProblem:
    """A pin that cannot serve a purpose, or that needs care if this `is_warning`."""

    pin: int
    what: str
    fix: str
    is_warning: bool = False


def check_pins(kinds: Sequence[BoardKind], sense: Sense, uses: Iterable[tuple[int, str]]) -> Iterator[PinProblem]:
    """Yield the problems of further pins, each given with its purpose, on all these kinds of board."""
    purposes: dict[int, str] = {}
    may_be_octal = not kinds or not all(kind.is_psram_known for kind in kinds)
    for pin, purpose in uses:
        owners = [(kind, owner) for kind in kinds if (owner := _owners(kind, sense).get(pin))]
        if refusal := refusal_by_chip(pin):
            what = refusal
        elif owners:
            what = f"belongs to the {owners[0][1]} of {owners[0][0].name}"
        elif pin in purposes:
            what = f"is also used for {purposes[pin]}"
        else:
            purposes[pin] = purpose
            yield from _warnings(pin, purpose, may_be_octal=may_be_octal)
            continue
        yield PinProblem(pin, f"pin {pin}, for {purpose}, {what}", choose_another(kinds, sense, purposes))


def check_board_pins(kind: BoardKind, sense: Sense, trusted: BoardKind | None) -> Iterator[PinProblem]:
    """Yield the problems of a board's own pins. Those that a `trusted` board uses alike get no warning."""
    usual = set(trusted.pins(sense)) if trusted else set()
    owners = _other_owners(kind)
    for pin, option in kind.pins(sense):
        purpose = f"{option} of {kind.name}"
        if refusal := refusal_by_chip(pin):
            what = refusal
        elif pin in owners:
            what = f"is also used for {owners[pin]}"
        else:
            owners[pin] = option
            if (pin, option) not in usual and (pin, option) != (0, "button.pin"):
                yield from _warnings(pin, purpose, may_be_octal=False)
            continue
        yield PinProblem(pin, f"pin {pin}, for {purpose}, {what}", "correct it by the board's schematic")


def refusal_by_chip(pin: int) -> str | None:
    """Say why no application can use a pin, if none can."""
    if pin not in _PINS:
        return "does not exist on an ESP32-S3"
    if pin in _USB:
        return "belongs to the USB port"
    return "belongs to the flash and the PSRAM" if pin in _FLASH else None


def _warnings(pin: int, purpose: str, *, may_be_octal: bool) -> Iterator[PinProblem]:
    if pin in _STRAPPING:
        what = "is a strapping pin, whose level during a reset decides how the chip starts"
        fix = "choose another pin, or make sure that nothing pulls it up or down then"
    elif pin == _BOOT_LOG:
        what = "carries the chip's boot log, so it toggles at every reset"
        fix = "choose another pin"
    elif pin in OCTAL_PSRAM_PINS and may_be_octal:
        what = "belongs to the PSRAM on most modules with 8 MB of it"
        fix = "choose another pin, or give the board's module in fleet.board"
    else:
        return
    yield PinProblem(pin, f"pin {pin}, for {purpose}, {what}", fix, is_warning=True)


def _other_owners(kind: BoardKind) -> dict[int, str]:
    """Return the parts that no driver uses, by pin."""
    owners = {pin: part for part, pins in kind.reserved.items() for pin in pins}
    if kind.has_octal_psram:
        owners |= dict.fromkeys(OCTAL_PSRAM_PINS, "PSRAM")
    return owners


def _owners(kind: BoardKind, sense: Sense) -> dict[int, str]:
    names = {"bus": "I2C bus", "high": "power control", "low": "power control"}
    parts = {pin: option.partition(".")[0] for pin, option in kind.pins(sense)}
    return _other_owners(kind) | {pin: names.get(part, part) for pin, part in parts.items()}


def free_pins(kinds: Sequence[BoardKind], sense: Sense, in_use: Iterable[int] = ()) -> list[int]:
    """Return the pins that can serve a further purpose on all these kinds of board, without a warning."""
    taken = {
        *in_use,
        *_STRAPPING,
        _BOOT_LOG,
        *OCTAL_PSRAM_PINS,
        *(pin for kind in kinds for pin in _owners(kind, sense)),
    }
    return [pin for pin in _PINS if pin not in taken and not refusal_by_chip(pin)]


def choose_another(kinds: Sequence[BoardKind], sense: Sense, in_use: Iterable[int]) -> str:
    """Return the advice to choose one of the free pins."""
    free = [str(pin) for pin in free_pins(kinds, sense, in_use)]
    if not free:
        example = '{ like = "NAME", camera = false }'
        return f"no pin is free on all of the fleet's boards; to free some, unplug a part and write board = {example}"
    return f"choose a free pin that the board brings out, such as {', '.join(free[:6])}"
