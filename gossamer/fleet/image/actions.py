"""Write a fleet's actions into its image (SPEC.md 15.23), and warn about those that may surprise their owner."""

from __future__ import annotations

import struct
from collections.abc import Iterator

from gossamer.fleet.config.fleet import Fleet
from gossamer.spec.constants import Block, Effect, Output
from gossamer.spec.image import pack_block


def actions_block(fleet: Fleet) -> bytes:
    """Return the block ACTIONS, or nothing for a fleet without actions."""
    rows = b""
    for action in fleet.own.actions:
        boards = sorted(set(action.boards or ()))
        flags = Output.ACTIVE_LOW if action.active_low else Output(0)
        if action.start == "on":
            flags |= Output.STARTS_ON
        elif action.start == "last":
            flags |= Output.RESTORES
        if action in fleet.own.shared_actions:
            flags |= Output.SHARED
        rows += struct.pack(f"<BBHI{len(boards)}H", action.pin, flags, len(boards), action.pulse_ms, *boards)
        rows += bytes(action.effects.get(name, Effect.NONE) for name in fleet.own.classes)
        rows += bytes(-len(rows) % 4)
    return pack_block(Block.ACTIONS, rows) if rows else b""


def action_warnings(fleet: Fleet, boards: int) -> Iterator[str]:
    """Yield the warnings about the actions of a fleet that has so many boards."""
    for action in fleet.own.actions:
        if action.boards and min(action.boards) >= boards:
            yield (
                f"warning: no board switches pin {action.pin} yet, because they are numbered from 0 to {boards - 1}; "
                "check `boards` in its action"
            )
        effects = set(action.effects.values())
        start, other = ("on", "off") if action.start == "on" else ("off", "on")
        if effects == {Effect[start.upper()]}:
            yield f"warning: pin {action.pin} starts {start}, and never changes; name a class in `{other}`"
        elif effects == {Effect[other.upper()]}:
            restart = "a restart of all boards at once" if action in fleet.own.shared_actions else "a restart"
            remedy = "nothing" if action.start == "last" else f"only {restart}"
            yield (
                f"warning: once pin {action.pin} is {other}, {remedy} switches it {start} again; "
                f"name a class in `{start}`, or use `toggle` or `pulse`"
            )
        elif effects == {Effect.PULSE} and action.start == "on":
            yield (
                f"warning: pin {action.pin} is on from the start until its first pulse ends; "
                "for a pin that rests high, replace `start` by active_low = true"
            )
