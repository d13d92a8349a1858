"""Draw the texts of commands for a home, which come in families that differ in one short word."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from random import Random
from typing import Final

_DEVICES: Final = (
    *("light", "lamp", "fan", "heater", "heating", "radio", "music", "tv", "power", "kettle", "pump", "oven"),
    *("alarm", "screen", "water", "volume", "kitchen", "bedroom", "desk lamp", "left", "right"),
)
_OPENINGS: Final = ("door", "window", "curtains", "gate", "garage", "shutters", "shades", "valve")
_MEDIA: Final = ("radio", "timer", "movie", "song", "motor", "video")
_ANY_THING: Final = 0.4  # This share of the commands names any word, so that the model does not depend on the lists.
_USUAL_THING: Final = 0.4  # This share of the others names the first thing of their family.


@dataclass(frozen=True)
class _Family:
    """Commands whose actions must not be confused. The numbers are weights for drawing."""

    weight: int
    actions: dict[str, int]
    forms: dict[str, int]
    things: Sequence[str]


_FAMILIES: Final = (
    _Family(
        16,
        {"on": 4, "off": 4, "up": 1, "down": 1},
        {
            "{thing} {action}": 18,
            "turn {action} the {thing}": 7,
            "turn the {thing} {action}": 4,
            "switch {action} the {thing}": 2,
            "switch the {thing} {action}": 2,
            "turn {action} {thing}": 1,
        },
        ("lights", *_DEVICES),
    ),
    _Family(
        3,
        {"open": 4, "close": 4, "lock": 1, "unlock": 1, "raise": 1, "lower": 1},
        {"{action} the {thing}": 3, "{action} {thing}": 1, "{thing} {action}": 1},
        ("blinds", *_OPENINGS),
    ),
    _Family(
        1,
        {"play": 2, "stop": 3, "start": 2, "pause": 1},
        {"{action} the {thing}": 2, "{action} {thing}": 2, "{thing} {action}": 1},
        ("music", *_MEDIA),
    ),
)


@dataclass(frozen=True)
class Order:
    """One wording of a command."""

    family: _Family
    form: str
    thing: str
    action: str

    @property
    def text(self) -> str:
        """Return what is said."""
        return self.form.format(thing=self.thing, action=self.action)

    def opposites(self) -> list[Order]:
        """Return the same wording with each other action."""
        return [replace(self, action=action) for action in self.family.actions if action != self.action]


def draw_order(draw: Random, words: Sequence[str]) -> Order:
    """Return a command for a common device, or for one of these words."""
    family = draw.choices(_FAMILIES, [family.weight for family in _FAMILIES])[0]
    form, action = (draw.choices(list(table), list(table.values()))[0] for table in (family.forms, family.actions))
    if draw.random() < _ANY_THING:
        return Order(family, form, draw.choice(words), action)
    return Order(family, form, family.things[0] if draw.random() < _USUAL_THING else draw.choice(family.things), action)
