"""Plan a burst as the boards do: its rounds, who sends, and how hard a round trains (SPEC.md 16.5, 16.14, 16.15).

Builds, trials and experiments all take the plan from here. tests/fleet/image/test_burst_plan.py compares it with the
firmware's.
"""

from __future__ import annotations

import math
from typing import Final, NamedTuple

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.splits import can_split, training_rounds
from gossamer.spec.constants import (
    BURST_ADAPTIVE,
    BURST_CROWD_TEACHERS,
    BURST_DECAY_PERMILLE,
    BURST_DECAY_PERMILLE_MAX,
    BURST_DEFAULT_STEPS,
    BURST_GAIN,
    BURST_GIVEN_SAMPLES,
    BURST_LOCAL_STEPS_MAX,
    BURST_NEWS_FACTOR,
    BURST_PERIOD_MS,
    BURST_PRODUCTS_PER_MS,
    BURST_ROUND_MS_MIN,
    BURST_SAMPLES_PER_SPLIT,
    BURST_SHARING_ROUNDS,
    BURST_SOLO_MS,
    BURST_SPEAKERS,
    BURST_SPLIT_MAX,
    BURST_SPLIT_MS,
    BURST_SPLIT_MS_MAX,
    BURST_STATED_ROUNDS,
    BURST_STEPS_PER_AIR_S,
    BURST_TURNS_ENOUGH,
    BURST_TURNS_MIN,
    TRAINING_PRODUCTS_PER_MS,
)

ADAPTIVE_MILESTONES: Final = (0.5, 0.75, 0.875)  # The third lets boards agree, even from a higher rate.
# Boards measure how long a step takes. This is the twin's figure for an ESP32-S3 (firmware/port/pc/parts/gs_pauses.c).
_PIECE_MS: Final = 2  # A piece of work and its rest take at least this long, and hold as many steps as fit.
_WHOLE: Final = 1024  # The unit of shares.
_OTHER_MESSAGES: Final = 2  # Other policies than Gist get the time for so many different messages.
UNACKNOWLEDGED_PERCENT: Final = 90
ALL_PEERS: Final = 5  # So many teachers are all each other's peers.


class BurstLength(NamedTuple):
    """The rounds that train, those and the ones that only share, and the time of all."""

    rounds: int
    all_rounds: int
    duration_ms: int


class Effort(NamedTuple):
    """The steps of an adaptive round, the factor on its rate, and its weight decay."""

    local_steps: int
    gain: float
    decay: float


def round_new_word(fleet: Fleet) -> int:
    """Return the image's word `round_new`, which bursts use to tell stated options from defaults."""
    if fleet.adapts_training:
        return BURST_ADAPTIVE
    if fleet.bursts and fleet.bursts.states_rounds and fleet.bursts.rounds == BURST_DEFAULT_STEPS:
        return BURST_STATED_ROUNDS
    return fleet.own.round_new


def obstacle_to_turns(fleet: Fleet) -> str | None:
    """Name the option that keeps teachers from taking turns, if there is one (SPEC.md 16.15)."""
    if fleet.own.pairs:
        return "fleet.links"
    if fleet.bursts and fleet.bursts.declines_broadcasts:
        return "model.broadcast = false"
    program = fleet.rules.policy.program
    return "a rule that tells its peers apart" if program and program.tells_peers_apart else None


def broadcasts(fleet: Fleet, teachers: int) -> bool:
    """Tell whether so many teachers broadcast their weights, instead of sending them to their peers."""
    policy = fleet.rules.policy
    reaches_all = policy.sends_to_all and teachers - 1 <= fleet.own.peers
    most_addressed = 2 if policy.name == "gist" or reaches_all else ALL_PEERS
    return teachers > most_addressed and policy.name != "local" and not obstacle_to_turns(fleet)


def speakers(fleet: Fleet, teachers: int) -> int:
    """Return how many of so many teachers send in each round."""
    assert fleet.bursts is not None
    if not broadcasts(fleet, teachers) or (teachers <= ALL_PEERS and fleet.rules.policy.name != "gist"):
        return teachers
    needed = 0 if can_split(fleet) else math.ceil(teachers / fleet.bursts.rounds)
    return min(teachers, max(needed, BURST_SPEAKERS))


def peers(fleet: Fleet, teachers: int) -> int:
    """Return how many of the other teachers are a teacher's peers. A ring takes as many on each side."""
    most = fleet.own.peers_max
    return teachers - 1 if teachers - 1 <= most else most // 2 * 2


def _broadcast_ms(fleet: Fleet, air_ms: int) -> int:
    """Return the airtime of a turn whose messages are broadcast, if they take `air_ms` when they are addressed."""
    options, most = dict(fleet.rules.policy), fleet.own.peers_max
    addressed: int = min(options["fanout"], most) if options["name"] == "epidemic" else most
    different = _WHOLE * min(addressed, _OTHER_MESSAGES)
    if options["name"] == "gist":
        heads = int(options["head"] > 0)
        drawn, undrawn = max(options["segments"] - heads, 1), _WHOLE
        for _ in range(options["sends"]):
            undrawn = undrawn * (drawn - 1) // drawn
        addressed = options["sends"] + heads * most
        different = min(_WHOLE * heads + drawn * (_WHOLE - undrawn), _WHOLE * addressed)
    elif fleet.rules.policy.program and not fleet.rules.policy.sends_to_all:
        different = _WHOLE * addressed
    return math.ceil(air_ms * (different // max(addressed, 1) * UNACKNOWLEDGED_PERCENT // 100) / _WHOLE)


def air_ms_of_round(fleet: Fleet, air_ms: int, teachers: int) -> int:
    """Return the airtime of all speakers of a round. `air_ms` is that of one board's addressed messages."""
    is_shorter = broadcasts(fleet, teachers) and teachers <= BURST_CROWD_TEACHERS
    each_ms = _broadcast_ms(fleet, air_ms) if is_shorter else air_ms
    return speakers(fleet, teachers) * max(each_ms, 1) if teachers > 1 else 0


def _products_of_step(fleet: Fleet) -> int:
    """Count as gs_network_products does."""
    network = fleet.rules.network
    products = 0
    for block in network.blocks:
        shape = network.shapes[block.layer + 1]
        forward = block.weights * shape.height * shape.width
        products += forward if block.layer >= network.trainable[0].layer else forward // 2
    return fleet.rules.train.batch * products


def _wanted_split(fleet: Fleet, samples: int, teachers: int, limit: float = math.inf) -> int:
    """Return the rounds that a step should have for the fleet's samples, of which at most `limit` count."""
    assert fleet.bursts is not None
    counted = min(samples + (BURST_GIVEN_SAMPLES if fleet.rules.model.weights else 0), limit)
    turns = speakers(fleet, teachers) * fleet.bursts.rounds
    for_turns = math.ceil(BURST_TURNS_MIN * teachers / turns) if teachers else 1
    wanted = max(math.ceil(counted / BURST_SAMPLES_PER_SPLIT), for_turns)
    return min(wanted, BURST_SPLIT_MAX) if can_split(fleet) else 1


def burst_length(fleet: Fleet, air_ms: int, samples: int, teachers: int) -> BurstLength:
    """Return the first burst of teachers that hear each other, and have so many samples of known classes in all.

    `air_ms` is one board's share of a round.
    """
    bursts = fleet.bursts
    assert bursts is not None
    sending, all_air_ms = speakers(fleet, teachers), air_ms_of_round(fleet, air_ms, teachers)
    training_ms = _products_of_step(fleet) * (fleet.rules.train.local_steps or 0) // BURST_PRODUCTS_PER_MS
    round_ms = max(all_air_ms, training_ms, BURST_ROUND_MS_MIN)
    turns = max(sending, 1) * bursts.rounds
    is_short = sending < teachers and 2 * turns * (BURST_SPLIT_MS_MAX // round_ms) < BURST_TURNS_MIN * teachers
    longest = (2 if is_short else 1) * BURST_SPLIT_MS_MAX // round_ms
    most = max(BURST_SPLIT_MS // round_ms, min(math.ceil(BURST_TURNS_ENOUGH * teachers / turns), longest))
    split = max(1, min(_wanted_split(fleet, samples, teachers, BURST_NEWS_FACTOR * samples), most))
    period_ms = max(split * round_ms if split > 1 else all_air_ms, BURST_PERIOD_MS if teachers > 1 else BURST_SOLO_MS)
    split = max(1, min(_wanted_split(fleet, samples, teachers), period_ms // round_ms))
    steps = bursts.rounds + BURST_SHARING_ROUNDS
    return BurstLength(training_rounds(bursts.rounds, split), steps * split, steps * period_ms)


def effort(fleet: Fleet, air_ms: int, samples: int, teachers: int) -> Effort | None:
    """Return how hard ESP32-S3 boards train in such a burst from random weights, or None unless they adapt that."""
    if not fleet.adapts_training:
        return None
    assert fleet.bursts is not None and fleet.rules.train.local_steps is not None
    least = fleet.rules.train.local_steps
    decay = min(BURST_DECAY_PERMILLE * fleet.rules.network.parameters / samples, BURST_DECAY_PERMILLE_MAX) / 1000
    if samples <= BURST_SAMPLES_PER_SPLIT:
        return Effort(least, 1.0, decay)
    step_ms = _products_of_step(fleet) / TRAINING_PRODUCTS_PER_MS
    pieces = math.ceil(least / max(_PIECE_MS // step_ms, 1))
    measured_ms = int(pieces * max(step_ms, _PIECE_MS)) + 1
    fitting = least * (air_ms_of_round(fleet, air_ms, teachers) // 2) // (measured_ms + 1)
    useful = speakers(fleet, teachers) * air_ms * BURST_STEPS_PER_AIR_S // 1000
    is_split = burst_length(fleet, air_ms, samples, teachers).rounds > fleet.bursts.rounds
    return Effort(
        min(max(min(fitting, useful), least), BURST_LOCAL_STEPS_MAX), float(BURST_GAIN if is_split else 1), decay
    )
