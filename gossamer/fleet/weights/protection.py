"""Warn if given weights lack the outlines that protect them in bursts."""

from __future__ import annotations

from collections.abc import Iterator

from gossamer.fleet.config.fleet import Fleet
from gossamer.spec.constants import Block
from gossamer.spec.image import parse_image

_OF_CLASSES = "classes", "eight samples of a class", "all classes"
_OF_VALUES = "values", "at least 32 rows", "the whole range of values"


def protection_warnings(fleet: Fleet, image: bytes) -> Iterator[str]:
    """Warn if boards in bursts would have to rehearse given weights without outlines."""
    weights = fleet.rules.model.weights
    if weights is None or not fleet.bursts or fleet.bursts.declines_outlines:
        return
    if Block.OUTLINES not in parse_image(image).blocks:
        known, enough, everything = _OF_VALUES if fleet.own.target else _OF_CLASSES
        yield (
            f"warning: the weights of {weights} come without outlines, so a few lessons can make boards forget other "
            f"{known}; name a folder of `gossamer run`, `fit` or `fleet watch --record` that has {enough} "
            f"and is not private, or teach {everything} and set outlines = false under [model]"
        )
