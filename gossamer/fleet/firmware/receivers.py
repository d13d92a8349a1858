"""Say where the boards of a fleet deliver a policy's messages differently than an experiment does (SPEC.md 16.15)."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.burst_plan import ALL_PEERS, broadcasts, peers, speakers
from gossamer.fleet.image.bursts import PERIOD_MS_MAX, air_ms

_AS_IN_EXPERIMENT: Final = "set model.broadcast = false"


def check_receivers(fleet: Fleet, teachers: int) -> None:
    """Raise RunError if so many teachers that must not take turns would need longer than a round can last."""
    if fleet.bursts and fleet.bursts.declines_broadcasts and (round_ms := teachers * air_ms(fleet)) > PERIOD_MS_MAX:
        what = (
            f"the messages of {teachers} teachers would occupy the radio for {round_ms / 1000:.0f} s in each round, "
            f"which has at most {PERIOD_MS_MAX // 1000}"
        )
        fix = "choose a smaller model, fewer policy.bits or fewer boards, or let them take turns by model.broadcast"
        raise RunError(what, str(fleet.path), fix)


def receiver_warnings(fleet: Fleet, teachers: int) -> Iterator[str]:
    """Warn if so many teachers would ignore the receivers that their policy chooses."""
    if fleet.bursts and fleet.rules.policy.chooses_receivers and broadcasts(fleet, teachers):
        yield (
            f"warning: from {ALL_PEERS + 1} teachers on, boards take turns and broadcast each message, whichever peer "
            f"{_name_of(fleet)} sends it to; to keep its receivers, {_AS_IN_EXPERIMENT}"
        )


def receiver_notes(fleet: Fleet, teachers: int) -> Iterator[str]:
    """Say how else so many teachers run a rule class differently than the nodes of an experiment."""
    policy = fleet.rules.policy
    if not fleet.bursts or policy.program is None or teachers < 2:
        return
    rounds = "" if fleet.bursts.states_rounds else " choose their rounds, unless model.burst_rounds is set, and"
    yield f"note: unlike an experiment's nodes, boards{rounds} all end with the weights of the one with most lessons"
    if not broadcasts(fleet, teachers):
        if (count := peers(fleet, teachers)) < teachers - 1:
            yield (
                f"note: the peers of {_name_of(fleet)} are the {count} nearest of {teachers} teachers on a ring, "
                "whatever an experiment's [topology] says; fleet.peers sets their number"
            )
    elif policy.sends_to_all and (count := speakers(fleet, teachers)) < teachers:
        yield (
            f"note: only {count} of {teachers} teachers train and run {_name_of(fleet)}.share in a round, and all "
            f"others hear them; to let all train and send to their peers, as in an experiment, {_AS_IN_EXPERIMENT}"
        )


def _name_of(fleet: Fleet) -> str:
    policy = fleet.rules.policy
    return policy.program.name if policy.program else policy.name
