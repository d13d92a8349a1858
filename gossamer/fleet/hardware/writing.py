"""Write a board in such an order that a pulled cable costs nothing that it has learned.

A board without an identity does not start. So the identity is erased before an image changes, and is written last: a
board never runs with half of an update, nor falls back to an older release that could drop its samples. Meanwhile its
tag says which fleet it belongs to.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.hardware.plan import Placement
from gossamer.hil.idf.contents import HEAD_BYTES, Board, Table, Tag, tag_offset
from gossamer.hil.idf.network import Network, has_entries
from gossamer.hil.idf.program import Parts, Program, erased
from gossamer.hil.idf.sectors import SECTOR_BYTES
from gossamer.util.keys import fingerprint_of

_LEARNED: Final = {"samples": "samples", "checkpoints": "weights"}


def check_layout(placement: Placement, table: Table) -> None:
    """Raise RunError if a new partition table moves what a board has learned."""
    board = placement.board
    moved = [what for name, what in _LEARNED.items() if board.table.get(name, table[name]) != table[name]]
    if placement.keeps and moved:
        what = f"would lose its {' and '.join(moved)}, because the partition table has changed"
        raise RunError(what, str(board), "add --replace to go ahead")


def clearing(board: Board, table: Table) -> Parts:
    """Return what removes the data of a board's earlier use, which the fleet's program could take for its own.

    Until the samples are gone, the tag names the fleet of the identity, so a repeated command does not adopt them.
    """
    whole = [table[name] for name in ("identity", "nvs", *_LEARNED, "journal") if name in table]
    heads = (table["experiment"][0], SECTOR_BYTES), _second_head(table)
    parts = [erased(*place) for place in (*whole, *heads)]
    if (identity := board.identity) is not None:
        parts = _tagging(table, Tag(identity.number, fingerprint_of(identity.key)).packed()) + parts
    return parts + _tagging(table, b"\xff" * SECTOR_BYTES)


def installing(
    placement: Placement, program: Program, image: bytes, identity: bytes, tag: Tag, network: Network | None
) -> Parts:
    """Return the tag, the program, the settings, the image and the identity. Raises RunError."""
    board = placement.board
    table = program.table
    is_current = board.heads["identity"].startswith(identity) and board.heads["experiment"] == image[:HEAD_BYTES]
    parts = _tagging(table, tag.packed())
    if placement.keeps and board.was_lent:  # this precedes the partition table, so a repeated command does it too
        parts += [erased(*place) for place in _leftovers(placement, table)]
    if not is_current or board.was_lent:
        parts.append(erased(*table["identity"]))
    if placement.is_ahead:  # the board would go on running that release instead of the image
        parts.append(erased(*_second_head(table)))
    if placement.keeps and board.table.get("nvs", table["nvs"]) != table["nvs"]:
        parts.append(erased(*table["nvs"]))  # the program would refuse to open one of another size
        is_nvs_current = False
    else:
        is_nvs_current = placement.keeps and not board.was_lent
    parts += sorted(program.parts.items())
    if network is not None:
        settings = network.packed(placement.number, table["nvs"][1])
        if not is_nvs_current or not has_entries(board.heads["nvs"], settings):
            parts.append((table["nvs"][0], settings))
    return [*parts, (table["experiment"][0], image), (table["identity"][0], identity)]


def _leftovers(placement: Placement, table: Table) -> Iterator[tuple[int, int]]:
    """Yield the places where other firmware may have left data. The fleet's program recovers from erased sectors."""
    board = placement.board
    for name, sectors in board.stores.items():
        if table.get(name) != sectors.place:
            continue
        if name == "checkpoints" and placement.ran_experiment:
            yield sectors.place  # an experiment's node writes checkpoints in the same format
        else:
            yield from sectors.unused()
    if board.has_lost_settings:
        yield table["nvs"]


def _tagging(table: Table, contents: bytes) -> Parts:
    """Return the part that writes the tag, or nothing if a project's own table uses that sector."""
    at = tag_offset(table)
    is_taken = any(start < at + SECTOR_BYTES and at < start + size_bytes for start, size_bytes in table.values())
    return [] if is_taken or at < min(start for start, _ in table.values()) else [(at, contents)]


def _second_head(table: Table) -> tuple[int, int]:
    at, size_bytes = table["experiment"]
    return at + size_bytes // 2, SECTOR_BYTES
