"""Build the image of a fleet: the same for all its boards (SPEC.md 11, 15.1)."""

from __future__ import annotations

import hmac
import struct
import zlib
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from types import MappingProxyType

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.experiment import boards_block, choose_roles
from gossamer.fleet._config.config import class_crc
from gossamer.fleet._config.fleet import Fleet
from gossamer.fleet._image.actions import actions_block
from gossamer.fleet._image.added_classes import added_block
from gossamer.fleet._image.burst_plan import ADAPTIVE_MILESTONES, round_new_word
from gossamer.fleet._image.bursts import bursts_block, check_roles
from gossamer.fleet._image.front import front_block, front_tables, meaning_of_block
from gossamer.fleet._image.given_examples import command_rules, given_rows
from gossamer.fleet._image.memory import board_sizes, check_backbone, fits_as_well
from gossamer.fleet._image.outlines import outlines_block
from gossamer.fleet._image.recordings import measure_scaling as measure_scaling
from gossamer.fleet._image.trained_on import TrainedOn, trained_blocks
from gossamer.fleet._image.voters import asking_blocks, read_voters
from gossamer.fleet._traces.trace import Trace
from gossamer.spec import GivenRows, Roles
from gossamer.spec.constants import (
    FLEET_VERSION,
    FLEET_WORDS,
    IMAGE_HEADER_BYTES,
    Block,
    FeatureType,
    Home,
    Meaning,
)
from gossamer.spec.errors import MalformedError
from gossamer.spec.image import build_image, pack_block, parse_image
from gossamer.spec.nn import Model

F32 = NDArray[np.float32]
FEATURE_SCALE, FEATURE_OFFSET = 1 / 32, -4.0  # a byte is a feature, in spreads from its mean
_WORDS = struct.Struct(f"<{len(FLEET_WORDS)}I")


def build_fleet_image(
    fleet: Fleet,
    read: Mapping[Path, Trace] = MappingProxyType({}),
    scaling: F32 | None = None,
    given: F32 | None = None,
    rows: GivenRows | None = None,
    added: Sequence[str] = (),
    outlines: Mapping[str, NDArray[np.uint8]] = MappingProxyType({}),
    trained_on: TrainedOn | None = None,
) -> bytes:
    """Return the image, with a `scaling` as `scaling_of` gives it, or else that of the fleet's traces.

    `given` are the weights [P] of a fleet with `model.weights`; `_given.image_of` reads and checks them.
    `rows` replace the examples and wordings that the fleet file makes boards start with.
    `added` are the classes that the given weights were not trained on; `outlines` and `trained_on` are of the others.
    Raises RunError where the traces cannot be read.
    """
    own, front = fleet.own, fleet.own.front
    if (voters := read_voters(fleet)) is not None:
        if given is not None and scaling is not None and not np.array_equal(scaling, voters.models[0].scaling):
            what = "model.weights and fleet.ask.models were trained with different scalings"
            raise RunError(what, str(fleet.path), "name the same folder of `gossamer fit` in both")
        scaling = voters.models[0].scaling
    mean, gain = measure_scaling(fleet, read) if scaling is None else scaling
    tables = [mean, gain, *front_tables(front)]
    numbers = b"".join(table.astype("<f4").tobytes() for table in tables)
    options = front_block(front)
    shape = struct.pack("<5I", front.number, front.channels, front.rate_hz, front.window, front.step)

    def model_word(network: Model, classes: Sequence[str], weights: F32 | None) -> int:
        learns = str(sorted(network.words().items())) if fleet.learner.trains else fleet.kind.name
        if fleet.bursts:  # Boards whose tallies could never agree must not hear each other.
            learns += f" bursts {fleet.bursts.has_means:d} {fleet.bursts.teachers_with(len(classes))}"
        learns += " quantity" if own.target else ""
        # Boards drop what they learned from other given weights.
        start = b"" if weights is None else weights.astype("<f4").tobytes()
        return zlib.crc32("\0".join([learns, *classes]).encode() + shape + numbers + options + start)

    words = {
        "format": FLEET_VERSION,
        "model": model_word(fleet.rules.network, own.classes, given),
        "front": front.number,
        "channels": front.channels,
        "rate_hz": front.rate_hz,
        "window": front.window,
        "step": front.step,
        "meaning": Meaning[own.labels.upper()],
        "background": len(own.classes) if own.background is None else own.classes.index(own.background),
        "round_new": round_new_word(fleet),
        "round_every_s": own.round_every_s,
        "peers": own.peers_max,
        "links": len(own.pairs),
        "tells_journal": own.journal == "broker",
        "home": Home[own.home.upper()],
    }
    block = _WORDS.pack(*(words[name] for name in FLEET_WORDS)) + numbers
    block += np.array(own.pairs, "<u2").tobytes()
    names = np.array([class_crc(name) for name in own.classes], "<u4").tobytes()
    behind = pack_block(Block.FLEET, block) + pack_block(Block.CLASSES, names) + boards_block(fleet.rules.boards)
    if options:
        behind += pack_block(Block.FRONT, options)
    if fleet.kind or own.unknown_below:  # an image without the block has learner 0
        behind += pack_block(Block.LEARNER, struct.pack("<If", fleet.kind, own.unknown_below) + fleet.learner.options())
    if own.target:
        behind += pack_block(Block.QUANTITY, b"")
    if own.unknown_beyond:
        behind += pack_block(Block.REACH, struct.pack("<f", own.unknown_beyond))
    if hold_ms := own.hold_ms or own.debounce_ms:
        behind += pack_block(Block.HOLD, struct.pack("<I", hold_ms))
    if own.spacing_ms:
        behind += pack_block(Block.SPACING, struct.pack("<I", own.spacing_ms))
    if own.drift_percent:
        behind += pack_block(Block.DRIFT, struct.pack("<I", own.drift_percent))
    if own.sensitivity_percent != 100:
        behind += pack_block(Block.SENSITIVITY, struct.pack("<I", own.sensitivity_percent))
    behind += asking_blocks(fleet, voters) + actions_block(fleet) + bursts_block(fleet)
    if fleet.bursts and fleet.bursts.declines_broadcasts:
        behind += pack_block(Block.ADDRESSED, b"")
    if given is not None:
        behind += added_block(fleet, added, given, model_word)
    behind += outlines_block(fleet, outlines)
    if trained_on is not None:
        behind += trained_blocks(fleet, trained_on)
    if known := (rows or given_rows(fleet)).pack():  # They do not count towards `model`, so boards may differ in them.
        behind += pack_block(Block.GIVEN, known)
    if rules := command_rules(fleet).pack():
        behind += pack_block(Block.COMMANDS, rules)

    if fleet.adapts_training:
        fleet = _with_third_stair(fleet)
    if fleet.has_default_momentum:
        fleet = _with_momentum_that_fits(fleet, behind)

    def image_with(roles: Roles) -> bytes:
        return build_node_image(fleet, behind=behind + roles.block(), given=given)

    if not fleet.learner.trains or not fleet.rules.boards.groups:
        return image_with(Roles())
    backbone_bytes = check_backbone(fleet)[0]
    roles = choose_roles(fleet.rules, lambda trial: board_sizes(image_with(trial), 0)[0] + backbone_bytes)
    check_roles(fleet, roles)
    return image_with(roles)


def _with_third_stair(fleet: Fleet) -> Fleet:
    """Return the fleet with a schedule that ends low enough for boards to agree, even from a higher rate."""
    schedule = fleet.rules.schedule.model_copy(update={"milestones": ADAPTIVE_MILESTONES})
    return replace(fleet, rules=fleet.rules.model_copy(update={"schedule": schedule}))


def _with_momentum_that_fits(fleet: Fleet, behind: bytes) -> Fleet:
    """Return the fleet without its default momentum if that copy of the weights could keep it from fitting a board."""
    policy = fleet.rules.policy.model_copy(update={"merge_momentum": 0.0})
    plain = replace(fleet, rules=fleet.rules.model_copy(update={"policy": policy}))
    if fleet.rules.boards.groups:
        return plain
    return fleet if fits_as_well(fleet, build_node_image(fleet, behind), build_node_image(plain, behind)) else plain


def build_node_image(fleet: Fleet, behind: bytes = b"", seed: int | None = None, given: F32 | None = None) -> bytes:
    """Return the part of the image that says how a board learns, with another seed if one is given."""
    if (given is None) != (fleet.rules.model.weights is None):
        raise ValueError("`given` must hold weights if and only if the fleet has model.weights")
    given = np.zeros(0, np.float32) if given is None else given
    config = fleet.rules.config_words(
        0, fleet.own.keep, fleet.own.peers_max, FeatureType.U8, FEATURE_SCALE, FEATURE_OFFSET
    )
    config["rounds"] = 2**32 - 1  # Round numbers go on from burst to burst.
    if fleet.bursts and given.size:
        # Rehearsal computes its targets without dropout, so training with it would pull the weights away from them.
        # The word `model` still counts the file's rates, so that boards of earlier releases keep their weights.
        config |= dict.fromkeys(dropout_words(fleet), 0)
    nothing = np.zeros((0, fleet.rules.network.input.numbers), np.uint8), np.zeros(0, np.uint8)
    return build_image(config if seed is None else {**config, "seed_lo": seed}, *nothing, given, behind)


def dropout_words(fleet: Fleet) -> dict[str, int]:
    """Return the words of an image that hold the rates of dropout, with the values of the fleet's layers."""
    network = fleet.rules.network
    return {f"layer{at}_rate24": network.layers[at].rate24 for at in network.dropout_sizes}


def image_crc(image: bytes) -> int:
    """Return the number by which boards name their image."""
    return zlib.crc32(image[IMAGE_HEADER_BYTES:])


def fleet_words(image: bytes) -> dict[str, int]:
    """Return the `FLEET_WORDS` of an image. Raises MalformedError."""
    block = parse_image(image).blocks.get(Block.FLEET, b"")
    if len(block) < _WORDS.size:
        raise MalformedError("the image is for an experiment, not for a fleet")
    return dict(zip(FLEET_WORDS, _WORDS.unpack_from(block), strict=True))


def scaling_of(image: bytes) -> F32:
    """Return the mean and gain of an image's features, [2, features]."""
    parsed = parse_image(image)
    return np.frombuffer(parsed.blocks[Block.FLEET], "<f4", 2 * parsed.test_x.shape[1], _WORDS.size).reshape(2, -1)


def given_rows_of(image: bytes) -> GivenRows:
    """Return the examples and wordings that boards with an image start with."""
    parsed = parse_image(image)
    return GivenRows.parse(parsed.blocks.get(Block.GIVEN, b""), parsed.test_x.shape[1])


def has_same_front(fleet: Fleet, image: bytes) -> bool:
    """Tell whether a fleet's features mean what an image's do, before scaling; `step` may differ."""
    words, front = fleet_words(image), fleet.own.front
    stored = [words[name] for name in ("front", "channels", "rate_hz", "window")]
    block = parse_image(image).blocks.get(Block.FRONT, b"")
    has_same_options = meaning_of_block(block) == meaning_of_block(front_block(front))
    return has_same_options and stored == [front.number, front.channels, front.rate_hz, front.window]


def without_class_names(image: bytes) -> bytes:
    """Return an image as versions before the block CLASSES built it."""
    parsed = parse_image(image)
    blocks = b"".join(pack_block(tag, block) for tag, block in parsed.blocks.items() if tag is not Block.CLASSES)
    return build_image(parsed.config, parsed.test_x, parsed.test_y, parsed.given, blocks)


def data_key(image: bytes, key: bytes) -> bytes:
    """Return the key of the frames of boards with this image and the fleet's key (SPEC.md 15.5)."""
    return hmac.digest(key, struct.pack("<I", fleet_words(image)["model"]), "sha256")
