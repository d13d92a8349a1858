"""Size the wide network and the narrow one, which fits the RAM of a classic ESP32 or a C3."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from gossamer.fleet.new.signals.planning import Plan
from gossamer.spec.fronts.motion import Motion

_HIDDEN: Final = (8, 32)
_WEIGHTS_MAX: Final = 6500  # So many fit into an ESP32-S3's RAM beside Wi-Fi.
_WEIGHTS_PER_FEATURE: Final = 6  # A feature's samples and buffers take as much RAM as so many weights.
_KEEP: Final = 100
_NARROW_HIDDEN_MIN: Final = 4
_NARROW_WEIGHTS: Final = 2300  # Six channels then stay within 100 kB. Each reading of a window counts as one weight.
_NARROW_KEEP: Final = 50


@dataclass(frozen=True)
class Size:
    """A network's hidden units, and the samples that each board stores."""

    hidden: int
    keep: int


def front_of(plan: Plan) -> Motion:
    """Return the front end that boards use for the recordings."""
    return Motion(len(plan.channels), plan.window, pose=True, shape=plan.has_events)


def size_of(plan: Plan, is_narrow: bool) -> Size:
    """Return the size of the narrow network or of the wide one."""
    features = front_of(plan).features
    per_unit = features + len(plan.classes) + len(plan.spares)
    wide = min(max(_HIDDEN[0], (_WEIGHTS_MAX - _WEIGHTS_PER_FEATURE * features) // per_unit), _HIDDEN[1])
    if not is_narrow:
        return Size(wide, _KEEP)
    return Size(min(max(_NARROW_HIDDEN_MIN, (_NARROW_WEIGHTS - plan.window) // per_unit), wide), _NARROW_KEEP)
