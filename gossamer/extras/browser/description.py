"""Describe a fleet for the runtime, which reads the result as fleet.json."""

from __future__ import annotations

import math
import zlib
from collections.abc import Iterator
from enum import Enum
from typing import Any, Final

from gossamer.errors import RunError
from gossamer.extras.browser.fleet_text import text_around_classes
from gossamer.extras.typed import TextEncoder, advice, phrases
from gossamer.extras.typed.commands import WORDINGS_MAX
from gossamer.extras.typed.vocabulary import RIVALS_MAX, VARIANTS_MAX, vocabulary_of
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.config.typed import can_be_typed, text_encoder
from gossamer.fleet.image.front import meaning_of_block
from gossamer.fleet.image.image import scaling_of
from gossamer.spec.constants import (
    CONFIG_WORDS,
    FLEET_WORDS,
    IMAGE_HEADER_BYTES,
    KEY_BYTES,
    NONCE_BYTES,
    Block,
    Effect,
    Lesson,
    Output,
    Trouble,
)
from gossamer.spec.image import pack_block, parse_image

BOARDS: Final = 3
LETTERS_FILE: Final = "english.letters"
ENCODER_FILE: Final = "encoder.text"
_CLASSES_MAX: Final = 12  # A fleet file may have more, but the page adds none beyond this number.
_FLASH_BYTES: Final = 0x40000  # The size of a board's partition `samples`.
_TICK_MS: Final = 10
_INSTEAD: Final = "leave out --live, and try it with traces"


def check_runnable(fleet: Fleet) -> None:
    """Raise RunError unless the page can run a fleet."""
    front = fleet.own.front
    where = str(fleet.path)
    if not front.is_sound and front.picture is None:
        raise RunError(f"a browser has a microphone and a camera, but fleet.front is {front.kind!r}", where, _INSTEAD)
    if not fleet.learner.shares_samples:
        what = f"the page runs only boards that share examples, but these have the learner {fleet.kind.name.lower()!r}"
        raise RunError(what, where, f'write only kind = "examples" under [model], or {_INSTEAD}')


def remarks(fleet: Fleet) -> Iterator[str]:
    """Yield warnings about options that keep the page's boards from teaching each other."""
    pairs = [pair for pair in fleet.own.pairs if pair[1] < BOARDS]
    if fleet.own.links and len(pairs) < BOARDS - 1:
        yield "warning: fleet.links does not connect the boards 0, 1 and 2 of the page; add --set 'fleet.links=[]'"
    elif not fleet.own.links and fleet.own.peers == 0:
        yield "warning: fleet.peers is 0, so the boards do not teach each other; add --set fleet.peers=2"


def encoder_for(fleet: Fleet) -> TextEncoder | None:
    """Return the text encoder of a fleet whose classes can have wordings. Raises OSError."""
    return text_encoder(fleet.own.front) if can_be_typed(fleet.own) else None


def describe(fleet: Fleet, image: bytes) -> dict[str, Any]:
    """Return all that the runtime needs to know about a fleet and its image."""
    options = fleet.own
    front = options.front
    allows_one_class = options.background is None and options.unknown_below > 0
    return {
        "name": fleet.name,
        "input": "sound" if front.is_sound else "pictures",
        "rateHz": front.rate_hz,
        "window": front.window,
        "step": front.step,
        "picture": front.picture and dict(zip(("height", "width", "colours"), front.picture, strict=True)),
        "region": list(front.region) if front.region else None,
        "tickMs": math.lcm(_TICK_MS, 1000 // math.gcd(1000, front.rate_hz)) if front.is_sound else _TICK_MS,
        "labels": options.labels,
        "classes": [{"name": name, "say": options.commands.texts_of(name)} for name in options.classes],
        "background": options.background,
        "actions": _actions(fleet),
        "pronounce": options.pronounce,
        "typing": _typing_limits() | _vocabulary(fleet, encoder) if (encoder := encoder_for(fleet)) else None,
        "minClasses": 1 if allows_one_class else 2,
        "maxClasses": max(_CLASSES_MAX, len(options.classes)),
        "storageKey": _storage_key(fleet, image),
        "flashBytes": _FLASH_BYTES,
        "keyBytes": KEY_BYTES,
        "nonceBytes": NONCE_BYTES,
        "outcomes": {outcome.value: _name(outcome) for outcome in Lesson},
        "troubles": {_name(trouble): trouble.value for trouble in Trouble},
        "layout": _layout(fleet, image),
        "download": _download(fleet),
    }


def _name(member: Enum) -> str:
    return member.name.lower().replace("_", "-")


def _typing_limits() -> dict[str, Any]:
    return {
        "lettersFile": LETTERS_FILE,
        "encoderFile": ENCODER_FILE,
        "wordingsMax": WORDINGS_MAX,
        "longestS": advice.LONGEST_S,
        "shortestPhonemes": advice.SHORTEST_PHONEMES,
        "closestCosine": advice.CLOSEST_COSINE,
        "commonWords": sorted(advice.COMMON_WORDS),
    }


def _vocabulary(fleet: Fleet, encoder: TextEncoder) -> dict[str, Any]:
    vocabulary = vocabulary_of(fleet.own.commands, encoder)
    return {
        "margin": vocabulary.margin,
        "hasVariants": vocabulary.has_variants,
        "wakeWords": fleet.own.wake_word,
        "grammar": {
            "forms": phrases.FORMS,
            "opposites": phrases.OPPOSITES,
            "noThings": phrases.NO_THINGS,
            "thingWordsMax": phrases.THING_WORDS_MAX,
            "variantsMax": VARIANTS_MAX,
            "rivalsMax": RIVALS_MAX,
        },
    }


def _actions(fleet: Fleet) -> list[dict[str, Any]]:
    return [
        {
            "pin": action.pin,
            "activeLow": action.active_low,
            "start": action.start,
            "isShared": action in fleet.own.shared_actions,
            "sharedOption": action.shared,
            "boards": sorted(set(action.boards or ())),
            "pulseMs": action.pulse_ms,
            "effects": [{"name": name, "verb": _name(effect)} for name, effect in action.effects.items()],
        }
        for action in fleet.own.actions
    ]


def _storage_key(fleet: Fleet, image: bytes) -> str:
    """Return a name that changes whenever boards would drop samples at an update (SPEC.md 15.10)."""
    front = fleet.own.front
    shape = repr((int(front.number), front.channels, front.rate_hz, front.window, fleet.own.keep)).encode()
    options = meaning_of_block(parse_image(image).blocks.get(Block.FRONT, b""))
    crc = zlib.crc32(shape + scaling_of(image).tobytes() + options)
    return f"{fleet.name}-{crc:08x}"


def _layout(fleet: Fleet, image: bytes) -> dict[str, Any]:
    """Return where image.js finds what depends on the classes."""
    blocks = parse_image(image).blocks
    return {
        "headerBytes": IMAGE_HEADER_BYTES,
        "classesAt": IMAGE_HEADER_BYTES + 4 * list(CONFIG_WORDS).index("layer0_outputs"),
        "blocksAt": len(image) - sum(len(pack_block(tag, contents)) for tag, contents in blocks.items()),
        "tags": {tag.name: tag.value for tag in Block},
        "fleetWordsAt": {name: 4 * place for place, name in enumerate(FLEET_WORDS)},
        "numbersAt": 4 * len(FLEET_WORDS),
        "numbersEnd": len(blocks[Block.FLEET]) - 4 * len(fleet.own.pairs),
        "effects": {_name(effect): effect.value for effect in Effect},
        "outputs": {flag.name: flag.value for flag in Output},
        "learner": fleet.kind.name,
        "features": fleet.own.front.features,
    }


def _download(fleet: Fleet) -> dict[str, Any]:
    """Return the fleet file around the options that the page writes, and a name for new lessons that is still free."""
    head, tail = text_around_classes(fleet)
    home = fleet.path.parent
    folder = "lessons"
    number = 1
    while (home / folder).exists():
        number += 1
        folder = f"lessons-{number}"
    return {
        "folder": folder,
        "earlierFolders": fleet.own.lessons,
        "file": fleet.path.name,
        "fileHead": head,
        "fileTail": tail,
    }
