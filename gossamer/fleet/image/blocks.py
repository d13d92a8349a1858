"""Pack the blocks of an image that describe a fleet, its features and how its boards answer (SPEC.md 15.1)."""

from __future__ import annotations

import struct
import zlib
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np

from gossamer.experiment.placement import boards_block
from gossamer.fleet.config.config import class_crc
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.burst_plan import round_new_word
from gossamer.fleet.image.front import front_block, front_tables
from gossamer.fleet.image.given_examples import command_rules, given_rows
from gossamer.spec.constants import (
    FLEET_VERSION,
    FLEET_WORDS,
    Block,
    Home,
    Meaning,
)
from gossamer.spec.given import GivenRows
from gossamer.spec.image import pack_block
from gossamer.spec.nn import F32, Model

WORDS: Final = struct.Struct(f"<{len(FLEET_WORDS)}I")


@dataclass(frozen=True)
class Features:
    """All that decides what a board's features mean, as the image holds it."""

    shape: bytes  # The front end's number, channels, rate, window and step.
    tables: bytes  # The mean, the gain, and the front end's own tables.
    options: bytes  # The contents of the block FRONT, if the front end has options.

    @classmethod
    def of(cls, fleet: Fleet, mean: F32, gain: F32) -> Features:
        """Pack a fleet's front end with the mean and the gain of each feature."""
        front = fleet.own.front
        shape = struct.pack("<5I", front.number, front.channels, front.rate_hz, front.window, front.step)
        tables = b"".join(table.astype("<f4").tobytes() for table in (mean, gain, *front_tables(front)))
        return cls(shape, tables, front_block(front))


def model_word(fleet: Fleet, features: Features, network: Model, classes: Sequence[str], weights: F32 | None) -> int:
    """Return the checksum that boards must have in common to learn together."""
    learns = str(sorted(network.words().items())) if fleet.learner.trains else fleet.kind.name
    if fleet.bursts:  # Boards whose tallies could never agree must not receive each other.
        learns += f" bursts {fleet.bursts.has_means:d} {fleet.bursts.teachers_with(len(classes))}"
    if fleet.own.target:
        learns += " quantity" + (" fine" if fleet.own.feature_bytes > 1 else "")
    # Boards drop what they learned from other given weights.
    start = b"" if weights is None else weights.astype("<f4").tobytes()
    names = "\0".join([learns, *classes]).encode()
    return zlib.crc32(names + features.shape + features.tables + features.options + start)


def describing_blocks(fleet: Fleet, features: Features, given: F32 | None) -> bytes:
    """Return the blocks with the fleet's words, its classes, its boards and the options of its front end."""
    own, front = fleet.own, fleet.own.front
    words = {
        "format": FLEET_VERSION,
        "model": model_word(fleet, features, fleet.rules.network, own.classes, given),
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
    block = WORDS.pack(*(words[name] for name in FLEET_WORDS)) + features.tables + np.array(own.pairs, "<u2").tobytes()
    names = np.array([class_crc(name) for name in own.classes], "<u4").tobytes()
    blocks = pack_block(Block.FLEET, block) + pack_block(Block.CLASSES, names) + boards_block(fleet.rules.boards)
    if features.options:
        blocks += pack_block(Block.FRONT, features.options)
    return blocks


def answering_blocks(fleet: Fleet) -> bytes:
    """Return a block for the learner, and for each option about answers that is not at its default."""
    own = fleet.own
    blocks = b""
    if fleet.kind or own.unknown_below:  # An image without the block has learner 0.
        blocks += pack_block(Block.LEARNER, struct.pack("<If", fleet.kind, own.unknown_below) + fleet.learner.options())
    if own.target:
        blocks += pack_block(Block.QUANTITY, b"")
    if own.feature_bytes > 1:
        blocks += pack_block(Block.FINE, b"")
    if own.unknown_beyond:
        blocks += pack_block(Block.REACH, struct.pack("<f", own.unknown_beyond))
    if hold_ms := own.hold_ms or own.debounce_ms:
        blocks += pack_block(Block.HOLD, struct.pack("<I", hold_ms))
    if own.spacing_ms:
        blocks += pack_block(Block.SPACING, struct.pack("<I", own.spacing_ms))
    if own.drift_percent:
        blocks += pack_block(Block.DRIFT, struct.pack("<I", own.drift_percent))
    if own.sensitivity_percent != 100:
        blocks += pack_block(Block.SENSITIVITY, struct.pack("<I", own.sensitivity_percent))
    return blocks


def command_blocks(fleet: Fleet, rows: GivenRows | None) -> bytes:
    """Return the blocks with the examples and wordings that boards start with, and with the rules of commands."""
    blocks = b""
    if known := (rows or given_rows(fleet)).pack():  # They do not count towards `model`, so boards may differ in them.
        blocks += pack_block(Block.GIVEN, known)
    if rules := command_rules(fleet).pack():
        blocks += pack_block(Block.COMMANDS, rules)
    return blocks
