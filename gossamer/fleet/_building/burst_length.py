"""Predict how long the boards make a burst (SPEC.md 16.5); the C is gs_bursts_timing.c."""

from __future__ import annotations

import math
from typing import Final, NamedTuple

from gossamer.experiment import Fleet
from gossamer.spec.constants import (
    BURST_ADAPTIVE,
    BURST_DEFAULT_STEPS,
    BURST_GIVEN_SAMPLES,
    BURST_PERIOD_MS,
    BURST_PRODUCTS_PER_MS,
    BURST_ROUND_MS_MIN,
    BURST_SAMPLES_PER_SPLIT,
    BURST_SHARING_ROUNDS,
    BURST_SOLO_MS,
    BURST_SPEAKERS,
    BURST_SPLIT_MAX,
    BURST_SPLIT_MS_MAX,
    BURST_STATED_ROUNDS,
    BURST_TURNS_MIN,
)

_ALL_PEERS: Final = 5  # So many teachers are all each other's peers.


class BurstLength(NamedTuple):
    """The rounds that train, those and the ones that only share, and the time of all."""

    rounds: int
    all_rounds: int
    duration_ms: int


def round_new_word(fleet: Fleet) -> int:
    """Return the image's word `round_new`, which bursts use to tell stated options from defaults."""
    if fleet.adapts_training:
        return BURST_ADAPTIVE
    if fleet.bursts and fleet.bursts.states_rounds and fleet.bursts.rounds == BURST_DEFAULT_STEPS:
        return BURST_STATED_ROUNDS
    return fleet.own.round_new


def _has_fixed_rounds(fleet: Fleet) -> bool:
    bursts = fleet.bursts
    assert bursts is not None
    return bool(bursts.states_rounds or bursts.has_means or fleet.rule_file or "adaloss" in fleet.rules.schedule.policy)


def obstacle_to_turns(fleet: Fleet) -> str | None:
    """Name the option that keeps teachers from taking turns, if there is one (SPEC.md 16.15)."""
    if fleet.own.pairs:
        return "fleet.links"
    program = fleet.rules.policy.program
    return "a rule that tells its peers apart" if program and program.tells_peers_apart else None


def speakers(fleet: Fleet, teachers: int) -> int:
    """Return how many of so many teachers send in each round."""
    assert fleet.bursts is not None
    if obstacle_to_turns(fleet) or (fleet.rules.policy.name != "gist" and teachers <= _ALL_PEERS):
        return teachers
    needed = math.ceil(teachers / fleet.bursts.rounds) if _has_fixed_rounds(fleet) else 0
    return min(teachers, max(needed, BURST_SPEAKERS))


def burst_length(fleet: Fleet, air_ms: int, samples: int, teachers: int) -> BurstLength:
    """Return the first burst of teachers that hear each other, and have so many samples in all.

    `air_ms` is one board's share of a round. Training is timed as for dense layers; convolutions may get fewer rounds.
    """
    bursts, rules = fleet.bursts, fleet.rules
    assert bursts is not None
    sending = speakers(fleet, teachers)
    all_air_ms = sending * air_ms if teachers > 1 else 0
    weights = sum(place.stop - place.start for _, place in rules.network.tensors[::2])
    training_ms = weights * rules.train.batch * rules.train.local_steps // BURST_PRODUCTS_PER_MS
    round_ms = max(all_air_ms, training_ms, BURST_ROUND_MS_MIN)
    is_fixed = _has_fixed_rounds(fleet)
    for_turns = math.ceil(BURST_TURNS_MIN * teachers / (sending * bursts.rounds)) if teachers else 1
    wanted = 1 if is_fixed else max(math.ceil(samples / BURST_SAMPLES_PER_SPLIT), for_turns)
    turns = sending * bursts.rounds * (BURST_SPLIT_MS_MAX // round_ms)
    is_short = sending < teachers and 2 * turns < BURST_TURNS_MIN * teachers
    longest_ms = 2 * BURST_SPLIT_MS_MAX if is_short else BURST_SPLIT_MS_MAX
    split = max(1, min(wanted, BURST_SPLIT_MAX, longest_ms // round_ms))
    period_ms = max(split * round_ms if split > 1 else all_air_ms, BURST_PERIOD_MS if teachers > 1 else BURST_SOLO_MS)
    if rules.model.weights and not is_fixed:  # Given weights add rounds, as far as those fit the caller's period.
        wanted = max(math.ceil((samples + BURST_GIVEN_SAMPLES) / BURST_SAMPLES_PER_SPLIT), for_turns)
        split = max(1, min(wanted, BURST_SPLIT_MAX, period_ms // round_ms))
    steps = bursts.rounds + BURST_SHARING_ROUNDS
    return BurstLength(steps * split - BURST_SHARING_ROUNDS // 2 * (split + 1), steps * split, steps * period_ms)
