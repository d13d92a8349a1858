"""Tell a fleet's frozen layers, which boards read from the image, from those that they train (SPEC.md 3.8).

An image and a weights file hold all layers. Boards, journals and messages hold only the trained ones.
"""

from __future__ import annotations

from typing import Final

from gossamer.fleet.config.fleet import Fleet
from gossamer.hil.idf.partition_tables import image_room_bytes
from gossamer.spec.nn import F32, Model, Network

_SHARE_WORTH_A_HINT: Final = 0.5  # Freezing is advised if it leaves at most this share of the trained parameters.


def count_all(model: Model) -> int:
    """Count the parameters of all layers, frozen or not."""
    return sum(block.size for block in model.blocks)


def network_with(model: Model, given: F32 | None) -> Network:
    """Return a model with its frozen values. `given` are the starting weights of all layers, if there are any."""
    return Network(model) if given is None else Network(model, model.part(given, frozen=True))


def describe_frozen(model: Model) -> str:
    """Say how much of a model with frozen layers boards train."""
    counts = f"{model.parameters:,} of the {count_all(model):,} parameters"
    return f"boards train and send {counts}; the others are frozen, and stay in flash"


def freezing_hint(fleet: Fleet) -> str:
    """Return a clause to append to the remedies for too large a model, or nothing if freezing would not help."""
    model = fleet.rules.network
    last = model.blocks[-1].size
    fits_flash = 4 * count_all(model) < image_room_bytes()
    if fleet.rules.model.weights is None or not fits_flash or last > _SHARE_WORTH_A_HINT * model.parameters:
        return ""
    counts = f"{last:,} parameters instead of {model.parameters:,}"
    return f"; or freeze layers: with train.trainable = 1, boards train and send {counts}"
