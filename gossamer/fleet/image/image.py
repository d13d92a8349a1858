"""Build the image of a fleet: the same for all its boards (SPEC.md 11, 15.1)."""

from __future__ import annotations

import hmac
import struct
import zlib
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from types import MappingProxyType

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.experiment import choose_roles
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.actions import actions_block
from gossamer.fleet.image.added_classes import added_block
from gossamer.fleet.image.blocks import (
    WORDS,
    Features,
    answering_blocks,
    command_blocks,
    describing_blocks,
    model_word,
)
from gossamer.fleet.image.burst_plan import ADAPTIVE_MILESTONES
from gossamer.fleet.image.bursts import bursts_block, check_roles
from gossamer.fleet.image.front import front_block, meaning_of_block
from gossamer.fleet.image.memory import board_sizes, check_backbone, fits_as_well
from gossamer.fleet.image.outlines import outlines_block
from gossamer.fleet.image.recordings import measure_scaling as measure_scaling
from gossamer.fleet.image.trained_on import TrainedOn, trained_blocks
from gossamer.fleet.image.voters import asking_blocks, read_voters
from gossamer.fleet.traces.trace import Trace
from gossamer.spec.constants import FLEET_WORDS, IMAGE_HEADER_BYTES, Block, FeatureType
from gossamer.spec.errors import MalformedError
from gossamer.spec.given import GivenRows
from gossamer.spec.image import build_image, pack_block, parse_image
from gossamer.spec.roles import Roles

F32 = NDArray[np.float32]
FEATURE_SCALE, FEATURE_OFFSET = 1 / 32, -4.0  # a byte is a feature, in spreads from its mean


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

    `given` are the weights [P] of a fleet with `model.weights`; `weights.starting.image_of` reads and checks them.
    `rows` replace the examples and wordings that the fleet file makes boards start with.
    `added` are the classes that the given weights were not trained on; `outlines` and `trained_on` are of the others.
    Raises RunError where the traces cannot be read.
    """
    voters = read_voters(fleet)
    if voters is not None:
        if given is not None and scaling is not None and not np.array_equal(scaling, voters.models[0].scaling):
            what = "model.weights and fleet.ask.models were trained with different scalings"
            raise RunError(what, str(fleet.path), "name the same folder of `gossamer fit` in both")
        scaling = voters.models[0].scaling
    mean, gain = measure_scaling(fleet, read) if scaling is None else scaling
    features = Features.of(fleet, mean, gain)
    behind = describing_blocks(fleet, features, given) + answering_blocks(fleet)
    behind += asking_blocks(fleet, voters) + actions_block(fleet) + bursts_block(fleet)
    if fleet.bursts and fleet.bursts.declines_broadcasts:
        behind += pack_block(Block.ADDRESSED, b"")
    if given is not None:
        behind += added_block(fleet, added, given, partial(model_word, fleet, features))
    behind += outlines_block(fleet, outlines)
    if trained_on is not None:
        behind += trained_blocks(fleet, trained_on)
    behind += command_blocks(fleet, rows)
    if fleet.adapts_training:
        fleet = _with_third_stair(fleet)
    if fleet.has_default_momentum:
        fleet = _with_momentum_that_fits(fleet, behind)
    return _image_with_roles(fleet, behind, given)


def _image_with_roles(fleet: Fleet, behind: bytes, given: F32 | None) -> bytes:
    """Return the image with a role for each group of [[boards]] that fits its memory. Raises RunError."""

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
    if fleet.rules_label:
        config["rules_hash"] = fleet.rules_label
    if fleet.bursts and given.size:
        # Rehearsal computes its targets without dropout, so training with it would pull the weights away from them.
        # The word `model` still counts the file's rates, because the weights in boards' flash are stored under it.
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
    if len(block) < WORDS.size:
        raise MalformedError("the image is for an experiment, not for a fleet")
    return dict(zip(FLEET_WORDS, WORDS.unpack_from(block), strict=True))


def scaling_of(image: bytes) -> F32:
    """Return the mean and gain of an image's features, [2, features]."""
    parsed = parse_image(image)
    return np.frombuffer(parsed.blocks[Block.FLEET], "<f4", 2 * parsed.test_x.shape[1], WORDS.size).reshape(2, -1)


def given_rows_of(image: bytes) -> GivenRows:
    """Return the examples and wordings that boards with an image start with."""
    parsed = parse_image(image)
    return GivenRows.parse(parsed.blocks.get(Block.GIVEN, b""), parsed.test_x.shape[1])


def has_same_front(fleet: Fleet, image: bytes) -> bool:
    """Tell whether a fleet's features mean what an image's do, before scaling; `step` may differ."""
    words, front = fleet_words(image), fleet.own.front
    stored = [words[name] for name in ("front", "channels", "rate_hz", "window")]
    blocks = parse_image(image).blocks
    has_same_options = meaning_of_block(blocks.get(Block.FRONT, b"")) == meaning_of_block(front_block(front))
    has_same_options &= (Block.FINE in blocks) == (fleet.own.feature_bytes > 1)
    return has_same_options and stored == [front.number, front.channels, front.rate_hz, front.window]


def data_key(image: bytes, key: bytes) -> bytes:
    """Return the key of the frames of boards with this image and the fleet's key (SPEC.md 15.5)."""
    return hmac.digest(key, struct.pack("<I", fleet_words(image)["model"]), "sha256")
