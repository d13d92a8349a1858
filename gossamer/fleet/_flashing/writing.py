"""Write a board in such an order that a pulled cable costs nothing that it has learned.

A board without an identity does not start. So the identity is erased before an image changes, and is written last: a
board never runs with half of an update, nor falls back to an older release that could drop its samples. Meanwhile the
register remembers its number.
"""

from __future__ import annotations

from typing import Final

from gossamer.errors import RunError
from gossamer.fleet._flashing.contents import HEAD_BYTES, SECTOR_BYTES, Table
from gossamer.fleet._flashing.network import Network, has_entries
from gossamer.fleet._flashing.plan import Placement
from gossamer.fleet._flashing.program import Program

Parts = list[tuple[int, bytes]]  # offsets and contents, in the order of writing

_LEARNED: Final = {"samples": "samples", "checkpoints": "weights"}


def check_layout(placement: Placement, table: Table) -> None:
    """Raise RunError if a new partition table moves what a board has learned."""
    board = placement.board
    moved = [what for name, what in _LEARNED.items() if board.table.get(name, table[name]) != table[name]]
    if placement.keeps and moved:
        what = f"would lose its {' and '.join(moved)}, because the partition table has changed"
        raise RunError(what, str(board), "add --replace to go ahead")


def clearing(table: Table) -> Parts:
    """Return what removes the data of a board's earlier use, which the fleet's program could take for its own."""
    whole = [table[name] for name in ("identity", "nvs", *_LEARNED, "journal") if name in table]
    return [_erased(*place) for place in (*whole, (table["experiment"][0], SECTOR_BYTES), _second_head(table))]


def installing(placement: Placement, program: Program, image: bytes, identity: bytes, network: Network | None) -> Parts:
    """Return the program, the settings, the image and the identity. Raises RunError."""
    board, table = placement.board, program.table
    is_current = board.heads["identity"].startswith(identity) and board.heads["experiment"] == image[:HEAD_BYTES]
    parts = [] if is_current else [_erased(*table["identity"])]
    if placement.is_ahead:  # the board would go on running that release instead of the image
        parts.append(_erased(*_second_head(table)))
    parts += sorted(program.parts.items())
    if network is not None:
        settings = network.packed(placement.number, table["nvs"][1])
        if not placement.keeps or not has_entries(board.heads["nvs"], settings):
            parts.append((table["nvs"][0], settings))
    elif placement.keeps and board.table.get("nvs", table["nvs"]) != table["nvs"]:
        parts.append(_erased(*table["nvs"]))  # of other firmware; the program would refuse to open it
    return [*parts, (table["experiment"][0], image), (table["identity"][0], identity)]


def _second_head(table: Table) -> tuple[int, int]:
    at, size_bytes = table["experiment"]
    return at + size_bytes // 2, SECTOR_BYTES


def _erased(at: int, size_bytes: int) -> tuple[int, bytes]:
    return at, b"\xff" * size_bytes
