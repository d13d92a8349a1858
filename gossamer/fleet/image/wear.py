"""Estimate how long the flash under a board's journal lasts (SPEC.md 15.7)."""

from __future__ import annotations

import math
import struct
from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from gossamer.experiment.rules_plan import array_limits, plan_of
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.burst_plan import burst_length
from gossamer.fleet.image.memory import board_sizes
from gossamer.fleet.protocol.journal_sizes import (
    BACKGROUND_CHANCE,
    CHAPTER_BYTES,
    LOG_HEAD_BYTES,
    PIECE_BYTES,
    PIECE_HEAD_BYTES,
)
from gossamer.hil.idf.partition_tables import TABLES, places_of
from gossamer.native import BuildError
from gossamer.spec.constants import BURST_PACE_MS_MIN, HEADER_BYTES, SEGMENT_HEADER_BYTES, TAG_BYTES, Block
from gossamer.spec.image import parse_image
from gossamer.util.flash_chip import SECTOR_BYTES, SECTOR_ERASES_MAX

_YEARS_MIN: Final = 10
_EVERY_S_MAX: Final = 4_000_000
_YEAR_S: Final = 365 * 86_400
_FILLED: Final = 0.9  # The log leaves room for one longest record in a sector, and splits no record (gs_log.c).
_ROUND_BYTES: Final = 250  # The notes of a round's beginning, merge and report take about this much.
_STEADY_S: Final = 30  # With bursts, the estimate is for a label at this interval on every board.
_LAP_S: Final = 4400  # Bursts are paced so that the journal gets at most its size in this time.
_PACE_S_MAX: Final = 86_400
_EXPOSURE_BYTES: Final = LOG_HEAD_BYTES + 4  # This record says that a lesson has been shared (SPEC.md 16.9).
_PADDING_BYTES: Final = 2  # The log pads each record to a multiple of four bytes.


def wear_warnings(fleet: Fleet, image: bytes, boards: int) -> Iterator[str]:
    """Warn if the journal wears out its flash within ten years, and name options that avoid it."""
    if fleet.bursts:
        if (years := min(steady_years(fleet, image, boards))) < _YEARS_MIN:
            yield (
                f"note: if a program gave all {boards} boards a label every {_STEADY_S} s, their flash would wear out "
                f"in about {years:.2g} years (modelled); label less often or on fewer boards, or use fewer features"
            )
        return
    if (years := journal_years(fleet, image, boards)) >= _YEARS_MIN:
        return
    fix = "raise fleet.front.step or lower fleet.keep, since the samples of the background alone are too many"
    for factor in 2, 3, 5, 10, 20, 50, 100, 1000:
        slower = {"round_every_s": min(factor * fleet.own.round_every_s, _EVERY_S_MAX)}
        if fleet.own.background is not None:
            slower["round_new"] = factor * fleet.own.round_new
        if journal_years(replace(fleet, own=fleet.own.model_copy(update=slower)), image, boards) >= _YEARS_MIN:
            options = " and ".join(f"fleet.{name} = {value}" for name, value in slower.items())
            fix = f"set {options}, or lower fleet.peers, policy.bits or the size of the model"
            break
    yield (
        f"warning: boards that are always on wear out the flash of their journal in about {years:.2g} years "
        f"(modelled, for {SECTOR_ERASES_MAX:,} erases), because it holds every sample and message that they get; {fix}"
    )


def journal_years(fleet: Fleet, image: bytes, boards: int) -> float:
    """Return the years that the journal of the board with the most neighbours lasts while nobody gives labels."""
    if fleet.bursts or not fleet.learner.trains:  # At rest, they note at most one sample per round_every_s
        return math.inf
    own = fleet.own
    samples_hz = _samples_hz(fleet)
    rounds_hz = 1 / _round_s(samples_hz, own.round_new, own.round_every_s)
    return journal_years_at(_journal_bytes_s(fleet, image, boards, rounds_hz, samples_hz))


def steady_years(fleet: Fleet, image: bytes, boards: int) -> tuple[float, float]:
    """Return the years that the journal and the samples' flash last with bursts, if all boards get steady labels."""
    assert fleet.bursts is not None
    air_ms = struct.unpack_from("<I", parse_image(image).blocks[Block.BURSTS], 4)[0]
    rounds = burst_length(fleet, air_ms, boards * fleet.own.keep, boards).all_rounds
    burst_bytes = _journal_bytes_s(fleet, image, boards, rounds, 0)
    labels_bytes_s = _journal_bytes_s(fleet, image, boards, 0, 1 / _STEADY_S)
    # Bursts wait for what the labels leave of the journal's budget (SPEC.md 16.10).
    left_bytes_s = places_of(TABLES[4])["journal"][1] / _LAP_S - labels_bytes_s
    bursts_bytes_s = min(max(left_bytes_s, burst_bytes / _PACE_S_MAX), 1000 * burst_bytes / BURST_PACE_MS_MIN)
    journal_bytes_s = labels_bytes_s + bursts_bytes_s
    # A board stores each of its samples and every teacher's new tally. Each turn of its log copies what it keeps.
    teachers = min(boards, fleet.bursts.teachers)
    sample_bytes, tally_bytes = fleet.own.sample_bytes + 2 * LOG_HEAD_BYTES, fleet.bursts.tally_bytes + LOG_HEAD_BYTES
    label_bytes = sample_bytes + teachers * tally_bytes + _EXPOSURE_BYTES
    kept_bytes = fleet.own.keep * sample_bytes + teachers * len(fleet.own.classes) * tally_bytes
    free_bytes = max(_FILLED * places_of(TABLES[4])["samples"][1] - kept_bytes, SECTOR_BYTES)
    samples_s = SECTOR_ERASES_MAX * free_bytes * _STEADY_S / label_bytes
    return journal_years_at(journal_bytes_s), samples_s / _YEAR_S


def _journal_bytes_s(fleet: Fleet, image: bytes, boards: int, rounds_hz: float, samples_hz: float) -> float:
    own, link = fleet.own, fleet.rules.link
    messages, message_bytes = round_messages(fleet, min(own.peers_max, boards - 1))
    frames = math.ceil(message_bytes / (link.mtu_bytes - HEADER_BYTES - TAG_BYTES))
    round_bytes = _ROUND_BYTES + messages * frames * noted_bytes(message_bytes / frames + HEADER_BYTES + TAG_BYTES)
    sample_bytes = noted_bytes(4 + own.sample_bytes)
    rate_bytes_s = round_bytes * rounds_hz + samples_hz * sample_bytes
    try:
        checkpoint_bytes = board_sizes(image)[1]
    except BuildError:
        checkpoint_bytes = 4 * fleet.rules.network.parameters
    assert link.reassembly is not None  # a fleet's has a default
    state_bytes = noted_bytes(checkpoint_bytes + link.reassembly * message_bytes) + own.keep * sample_bytes
    return rate_bytes_s * (1 + state_bytes / (CHAPTER_BYTES + round_bytes / 2))  # A chapter ends only between rounds.


def journal_years_at(rate_bytes_s: float) -> float:
    """Return the years that a journal lasts if its flash takes so many bytes per second."""
    return SECTOR_ERASES_MAX * _FILLED * places_of(TABLES[4])["journal"][1] / rate_bytes_s / _YEAR_S


def round_messages(fleet: Fleet, neighbours: int) -> tuple[float, float]:
    """Return the messages that a board gets per round on average, and the bytes of one."""
    options, parameters = dict(fleet.rules.policy), fleet.rules.network.parameters
    messages, share = float(neighbours), 1.0
    match options["name"]:
        case "local":
            messages = 0
        case "epidemic":
            messages = min(neighbours, options["fanout"])
        case "topk":
            share = options["ratio"]
        case "gist":
            messages = options["sends"] + (neighbours if options["head"] else 0) if neighbours else 0
            share = 1 / options["segments"]
        case _ if (program := fleet.rules.policy.program) and neighbours:
            plan = plan_of(fleet.rules, "policy", neighbours)
            sends = program.most_sends(fleet.rules.own_values("policy"), neighbours)
            messages = min(plan.messages or neighbours * plan.parts, math.inf if sends is None else sends)
            if limits := array_limits(fleet.rules, plan):
                return messages, limits.most_bytes
            share = max(plan.largest_part, 1) / parameters
    index_bits = min(1, share * (1.5 - math.log2(share))) if share < 1 else 0  # per parameter
    return messages, SEGMENT_HEADER_BYTES + parameters * (share * options["bits"] + index_bits) / 8


def _samples_hz(fleet: Fleet) -> float:
    """Return how often a board takes a sample of the background. Of a sound, it looks at two windows per length."""
    front = fleet.own.front
    readings = front.step * (max(1, front.window // front.step // 2) if front.is_sound else 1)
    return 0 if fleet.own.background is None else BACKGROUND_CHANCE * front.rate_hz / readings


def _round_s(samples_hz: float, round_new: int, every_s: int) -> float:
    """Return the mean time from round to round: until `round_new` samples have come at random, or `every_s`."""
    if not (mean := samples_hz * every_s):
        return every_s
    # The time is the mean of min(N, round_new) over the rate, where N, the samples in every_s, is Poisson distributed.
    if abs(round_new - mean) > 6 * math.sqrt(mean) + 6:
        return min(round_new, mean) / samples_hz
    chances = [math.exp(count * math.log(mean) - mean - math.lgamma(count + 1)) for count in range(round_new)]
    return (round_new - sum((round_new - count) * chance for count, chance in enumerate(chances))) / samples_hz


def noted_bytes(size_bytes: float) -> float:
    """Return the bytes of flash that a note takes."""
    pieces = math.ceil(size_bytes / (PIECE_BYTES - PIECE_HEAD_BYTES))
    return size_bytes + pieces * (PIECE_HEAD_BYTES + LOG_HEAD_BYTES + _PADDING_BYTES)
