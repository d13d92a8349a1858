"""Define [energy]: the currents of a board's power states, and its battery (docs/experiments/experiment.md)."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Annotated, Any, Final, Literal

from pydantic import BeforeValidator, Field

from gossamer.experiment._explain import Finding
from gossamer.experiment._sections import ExperimentSection
from gossamer.experiment.editors import checked_as
from gossamer.experiment.section import Section

_MILLIAMPERES: Final = {"A": 1e3, "mA": 1.0, "uA": 1e-3, "\N{MICRO SIGN}A": 1e-3, "\N{GREEK SMALL LETTER MU}A": 1e-3}
_NUMBER: Final = r"[0-9]*\.?[0-9]+(?:[eE][-+]?[0-9]+)?"
_MOST_MA: Final = 5000.0  # ten times the chip's peak: more is a mistaken unit
_MOST_MAH: Final = 1e9


def milliamperes(current: Any) -> float:
    """Read a current such as "240 uA". Raises ValueError."""
    found = re.fullmatch(rf"\s*(-?{_NUMBER})\s*(\S*)\s*", current) if isinstance(current, str) else None
    if found is None or found[2] not in _MILLIAMPERES:
        raise ValueError('not a current; write a number with the unit A, mA or uA in quotes, such as "88 mA"')
    current_ma = float(found[1]) * _MILLIAMPERES[found[2]]
    if current_ma < 0:
        raise ValueError("a current cannot be negative")
    if current_ma > _MOST_MA:
        raise ValueError(f"no board draws more than {_MOST_MA / 1000:g} A; check the unit")
    return current_ma


def _current(given: Any) -> Any:
    milliamperes(given)
    return given


def _capacities(given: Any) -> Any:
    each = given if isinstance(given, tuple) else (given,)
    if not each or not all(type(mah) in (int, float) and 0 < mah <= _MOST_MAH for mah in each):
        raise ValueError("not a capacity; write a positive number of mAh without a unit, or a list with one per node")
    return given


Current = Annotated[str, BeforeValidator(_current), checked_as(rf" *{_NUMBER} *({'|'.join(_MILLIAMPERES)}) *")]
Capacity = Annotated[float, Field(gt=0, le=_MOST_MAH)]


class PowerTable(Section):
    """The current of a board in each state, with a unit, such as `"88 mA"` or `"240 uA"`. Give all six."""

    send: Current
    """While the radio transmits."""
    listen: Current
    """While the radio receives or listens, and the processor is idle."""
    compute: Current
    """While one core computes, and the radio is off."""
    idle: Current
    """While the processor waits, and the radio is off."""
    sleep: Current
    """In light sleep, which keeps the RAM."""
    flash: Current
    """What the flash chip draws in addition while it erases or programs."""


class FleetEnergy(Section):
    """The battery and the currents from which `fleet try` models a board's battery life."""

    battery_mah: Capacity | None = None
    """Capacity of a board's battery in mAh. By default, the battery life is given per 1,000 mAh."""
    volts: Annotated[float, Field(gt=0, le=50)] = 3.3
    """Voltage at which the currents are drawn."""
    power: PowerTable | None = None
    """Your own measurements. The default is the ESP32-S3's datasheet."""


class EnergySection(Section):
    """The modelled energy of the nodes. Only a battery changes what they compute."""

    wait: Literal["listen", "sleep"] = "listen"
    """Between exchanges, a node keeps its radio on (`listen`), or turns it off and sleeps when it has no work."""
    battery_mah: Annotated[Capacity | tuple[Capacity, ...], BeforeValidator(_capacities)] | None = None
    """Capacity of a node's battery in mAh, or a list with one per node. A node leaves when it is empty. Only in
    lockstep."""
    volts: Annotated[float, Field(gt=0, le=50)] = 3.3
    """Voltage at which the currents are drawn."""
    power: PowerTable | None = None
    """Your own measurements. The default is the ESP32-S3's datasheet."""


def check_energy(energy: EnergySection, experiment: ExperimentSection) -> Iterator[Finding]:
    """Find what is wrong within [energy], and between it and the experiment."""
    if isinstance(energy.battery_mah, tuple) and len(energy.battery_mah) != experiment.nodes:
        what = f"has {len(energy.battery_mah)} capacities for {experiment.nodes} nodes"
        yield ("energy", "battery_mah"), what, "write one for each node, or one number for all"
    if energy.wait == "sleep" and experiment.pace == "free":
        what = "is 'sleep', but a free-running node cannot know when its peers send"
        yield ("energy", "wait"), what, 'let nodes sleep with [duty], or choose experiment.pace = "lockstep"'
    if (power := energy.power) is None:
        return
    for state, least in (("compute", "idle"), ("listen", "idle"), ("idle", "sleep"), ("send", "idle")):
        current, floor = getattr(power, state), getattr(power, least)
        if milliamperes(current) < milliamperes(floor):
            what = f"is {current!r}, less than the {floor!r} of {least}"
            yield ("energy", "power", state), what, "check both units, and give the current of the whole board"
