"""Fit the rounds of a fleet's bursts to its radio, and write the blocks that describe them (SPEC.md 16.1)."""

from __future__ import annotations

import math
import struct
from collections.abc import Iterator
from typing import Final

from gossamer.errors import RunError
from gossamer.experiment import RadioSection
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.burst_plan import air_ms_of_round, obstacle_to_turns
from gossamer.fleet.image.frozen import freezing_hint
from gossamer.fleet.image.outlines import lacks_room_for_outlines
from gossamer.fleet.image.splits import has_rules_sized_by_rounds, splits_block
from gossamer.fleet.image.wear import round_messages
from gossamer.network import Channel
from gossamer.spec.constants import (
    BURST_ADDRESSED_MAX,
    BURST_SHARING_ROUNDS,
    BURST_TEACHERS_MAX,
    HEADER_BYTES,
    SEAL_BYTES,
    TAG_BYTES,
    Block,
)
from gossamer.spec.image import pack_block
from gossamer.spec.roles import Roles

_FRAGMENT_BYTES: Final = 240  # of a frame, in one ESP-NOW packet
_OVERHEAD_BYTES: Final = HEADER_BYTES + SEAL_BYTES + TAG_BYTES
PLANNED_LOAD: Final = 0.8  # The rounds leave the rest of the channel to other messages.
PERIOD_MS_MAX: Final = 60_000
_SLOW_S: Final = 120
_SEND_LESS: Final = "choose a smaller model, fewer policy.bits, or Gist with more policy.segments"


def air_ms(fleet: Fleet) -> int:
    """Return the share of a round that one board needs to send its messages over ESP-NOW."""
    messages, message_bytes = round_messages(fleet, fleet.own.peers_max)
    frames = math.ceil(message_bytes / (fleet.rules.link.mtu_bytes - _OVERHEAD_BYTES))
    fragments = messages * (message_bytes + frames * _OVERHEAD_BYTES) / _FRAGMENT_BYTES
    return math.ceil(1000 * fragments * Channel.of(RadioSection(kind="esp_now")).turn_s(_FRAGMENT_BYTES) / PLANNED_LOAD)


def bursts_block(fleet: Fleet) -> bytes:
    """Return the block, or nothing for a fleet without bursts. Raises RunError if the radio is far too slow."""
    if (bursts := fleet.bursts) is None:
        return b""
    if (needed_ms := air_ms(fleet)) > PERIOD_MS_MAX // 2:
        what = f"a board's messages of one round would occupy the radio for {needed_ms / 1000:.0f} s"
        raise RunError(what, str(fleet.path), _SEND_LESS + freezing_hint(fleet))
    words = struct.pack("<4I", bursts.rounds, needed_ms, bursts.teachers, bursts.has_means)
    return pack_block(Block.BURSTS, words) + splits_block(fleet)


def check_roles(fleet: Fleet, roles: Roles) -> None:
    """Raise RunError if boards of a fleet with bursts would be frugal."""
    if fleet.bursts and roles.has_frugal:
        what = "frugal boards cannot learn in bursts, which need a second copy of the weights"
        raise RunError(
            what, str(fleet.path), "choose a smaller model or boards with PSRAM, or set model.bursts = false"
        )


def _crowd_cautions(fleet: Fleet, boards: int) -> Iterator[str]:
    wants_turns = fleet.rules.policy.name != "local" and not (fleet.bursts and fleet.bursts.declines_broadcasts)
    if boards > BURST_ADDRESSED_MAX and wants_turns and (obstacle := obstacle_to_turns(fleet)):
        yield (
            f"warning: with {obstacle}, teachers cannot take turns, so more than {BURST_ADDRESSED_MAX} of them learn "
            f"slowly and less well; remove it, or teach only some of the {boards} boards"
        )
    elif boards > BURST_TEACHERS_MAX:
        yield (
            f"warning: at most {BURST_TEACHERS_MAX} teachers take part in a burst, so teach only so many of the "
            f"{boards} boards, or split the fleet; the others still get the result"
        )


def burst_cautions(fleet: Fleet, boards: int) -> Iterator[str]:
    """Yield the hint for a network without bursts, and the warnings for one with them."""
    if (bursts := fleet.bursts) is None:
        if fleet.learner.trains and not fleet.declines_bursts:
            yield (
                "hint: with bursts = true under [model], boards learn sooner and rest when idle; "
                "they keep their samples, and bursts = false hides this hint"
            )
        return
    yield from _crowd_cautions(fleet, boards)
    round_s = air_ms_of_round(fleet, air_ms(fleet), max(boards, 2)) / 1000
    if (burst_s := (bursts.rounds + BURST_SHARING_ROUNDS) * round_s) > _SLOW_S:
        yield (
            f"warning: if all {boards} boards are taught, a burst takes {burst_s / 60:.0f} minutes, because its rounds "
            f"wait for ESP-NOW's airtime; {_SEND_LESS}{freezing_hint(fleet)}"
        )
    if not (bursts.states_rounds or bursts.has_means) and has_rules_sized_by_rounds(fleet):
        yield (
            f"warning: the rules size their messages by the number of rounds, so every burst has only "
            f"{bursts.rounds}, whereas other methods get more with more samples; set model.burst_rounds"
        )
    if lacks_room_for_outlines(fleet):
        yield (
            f"hint: boards have no room for outlines of {len(fleet.own.classes)} classes with "
            f"{fleet.own.front.features} features, so switch the old classes' teachers on before you teach a new "
            "class; outlines = false under [model] hides this hint"
        )
        if fleet.own.ranges and fleet.rules.model.weights is None:
            yield (
                "hint: without outlines, boards that are taught different classes learn badly from values far from "
                "the middle of fleet.ranges; replace the ranges by a folder of typical tables in fleet.scaling"
            )
    if "round_new" in fleet.own.model_fields_set:
        yield "warning: fleet.round_new has no effect with bursts, which follow every lesson; remove it"
    if fleet.rules.policy.robust != "none":
        yield (
            "warning: policy.robust protects the rounds of a burst, but afterwards all boards take one teacher's "
            "weights; set model.bursts = false if a board that has the key may attack"
        )
