"""Write a fleet's actions into its image (SPEC.md 15.23)."""

from __future__ import annotations

import struct

from gossamer.experiment import Fleet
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
        rows += struct.pack(f"<BBHI{len(boards)}H", action.pin, flags, len(boards), action.pulse_ms, *boards)
        rows += bytes(action.effects.get(name, Effect.NONE) for name in fleet.own.classes)
        rows += bytes(-len(rows) % 4)
    return pack_block(Block.ACTIONS, rows) if rows else b""
