"""Check what protects given weights in bursts: outlines, and adaptive training without dropout."""

from __future__ import annotations

from collections.abc import Container, Iterator

from gossamer.fleet._config.fleet import Fleet
from gossamer.fleet._folder.changes import compare
from gossamer.fleet._folder.folder import FleetFolder
from gossamer.fleet._image.image import dropout_words, fleet_words
from gossamer.spec.constants import FLEET_WORDS, Block
from gossamer.spec.image import parse_image

_OF_CLASSES = "classes", "eight samples of a class", "all classes"
_OF_VALUES = "values", "at least 32 rows", "the whole range of values"


def only_gains_protection(before: FleetFolder, fleet: Fleet, image: bytes) -> bool:
    """Tell whether an unchanged fleet's image differs from the folder's only by what earlier releases left out."""
    if image == before.image or not fleet.bursts or fleet.rules.model.weights is None:
        return False
    lacking = {Block.OUTLINES, Block.TRAINED} - parse_image(before.image).blocks.keys()
    old, new = (_without_protection(fleet, one, lacking) for one in (before.image, image))
    return old == new and not compare(before, fleet, image).options


def _without_protection(fleet: Fleet, image: bytes, lacking: Container[Block]) -> object:
    parsed, dropout = parse_image(image), dropout_words(fleet)
    config = {
        name: word for name, word in parsed.config.items() if name not in dropout and not name.startswith("stair_")
    }
    blocks = {tag: block for tag, block in parsed.blocks.items() if tag not in lacking}
    blocks[Block.FLEET] = blocks[Block.FLEET][4 * len(FLEET_WORDS) :]
    return config, blocks, fleet_words(image) | {"round_new": 0}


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
