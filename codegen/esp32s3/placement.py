"""Decide which constants go into internal RAM, and whether the others are preloaded into the cache.

The default amount gives way to `--ram-limit`. An explicit `--fast-bytes` that leaves no room is refused, unless layers
can run row by row or `--psram` can move tensors out. Under ESP-IDF, the copies go to the section of `DRAM_ATTR`.

Preloaded constants are laid out in the order of their use, and before each layer the data cache is asked to fetch the
next 7/8 of its size. Other tasks may write to flash meanwhile.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np

from gossamer.codegen.ir import ModelError
from gossamer.codegen.lower import Call, Table

Key = tuple[str, bytes]  # equal tables are stored once

SMALL_BYTES: Final = 32 << 10  # by default a model with at most this many bytes of constants keeps them all in RAM
CHIP_RAM_BYTES: Final = 512 << 10
DATA_RAM_BYTES: Final = 416 << 10  # what is left after the caches and the part that only holds code
_STATIC_BYTES: Final = 341_760  # ESP-IDF's dram0_0_seg, which holds all static variables
_PRELOADED_BYTES: Final = 16 << 10  # fewer than this stay in the cache from one invocation to the next
# A layer with this many bytes of constants frees enough of the cache to keep the flash busy during the next layers.
_FREED_BYTES: Final = 4 << 10
_ALIGN: Final = 16


@dataclass(frozen=True)
class Placement:
    """Say where a program's constants are at run time. All of them take flash, as RAM is filled from there."""

    fast: frozenset[Key] = frozenset()  # the tables in internal RAM
    fast_bytes: int = 0  # with their alignment
    preloads: bool = False  # the others lie in the order of their use, and each layer asks the cache for what follows
    awaited: frozenset[int] = frozenset()  # the calls that wait for a running preload, to start the next at once


def key_of(table: Table) -> Key:
    """Identify a table by its contents."""
    values = np.ascontiguousarray(table.values)
    return values.dtype.name, values.tobytes()


def sizes_of(tables: Iterable[Table]) -> dict[Key, int]:
    """Return the bytes that each distinct table takes with its alignment."""
    return {key_of(table): -(-max(1, table.values.nbytes) // _ALIGN) * _ALIGN for table in tables}


def check_fast_bytes(wanted_bytes: int | None) -> None:
    """Refuse more than the chip has. Raises ModelError."""
    if wanted_bytes is not None and not 0 <= wanted_bytes <= CHIP_RAM_BYTES:
        what = f"{wanted_bytes:,} bytes do not fit: the ESP32-S3 has {CHIP_RAM_BYTES:,} bytes of internal RAM"
        raise ModelError(what, "--fast-bytes", "give what your application can spare, such as 64k")


def place(calls: Sequence[Call], wanted_bytes: int | None, free_bytes: int) -> Placement:
    """Choose tables for at most `wanted_bytes` of RAM.

    With None these are all tables of a small model if `free_bytes` allows that, and otherwise none.
    """
    sizes = sizes_of(table for call in calls for table in tables_of(call))
    total = sum(sizes.values())
    if wanted_bytes is None:
        wanted_bytes = total if total <= min(SMALL_BYTES, free_bytes) else 0
    fast = _chosen(calls, sizes, wanted_bytes) if wanted_bytes else {}
    fast_bytes = sum(fast.values())
    in_flash = [sum(size for key, size in sizes_of(tables_of(call)).items() if key not in fast) for call in calls]
    awaited = frozenset(number + 1 for number, size in enumerate(in_flash) if size >= _FREED_BYTES)
    return Placement(frozenset(fast), fast_bytes, total - fast_bytes > _PRELOADED_BYTES, awaited)


def check_room(placement: Placement, arena_bytes: int, limit_bytes: int | None) -> None:
    """Refuse constants that do not fit into the RAM beside the arena. Raises ModelError."""
    fast_bytes = placement.fast_bytes
    room_bytes = min(_STATIC_BYTES, DATA_RAM_BYTES - arena_bytes)
    both = f"{fast_bytes:,} bytes of constants and an arena of {arena_bytes:,}"
    if fast_bytes and limit_bytes is not None and fast_bytes + arena_bytes > limit_bytes:
        fix = f"give at most {limit_bytes - arena_bytes}, or raise --ram-limit"
        raise ModelError(f"{both} exceed the --ram-limit of {limit_bytes:,}", "--fast-bytes", fix)
    if fast_bytes > max(0, room_bytes):
        fix = f"at most {max(0, room_bytes)} fit, less what the rest of the application needs"
        raise ModelError(f"{both} do not fit into the ESP32-S3's internal RAM", "--fast-bytes", fix)


def tables_of(call: Call) -> list[Table]:
    """List the constants that a call reads: those among its inputs, and those of its parameters."""
    inputs = [Table(tensor.data, "constant") for tensor in call.inputs if tensor.data is not None]
    return [*inputs, *call.parameters.tables()]


def _chosen(calls: Sequence[Call], sizes: Mapping[Key, int], room_bytes: int) -> dict[Key, int]:
    """Take first the weights that are used least often: they leave a preload no work to hide behind."""

    def pixels(call: Call) -> int:
        output = call.operator.output
        return output.size // max(1, output.shape[-1]) if output.shape else 1

    found: dict[Key, int] = {}
    for call in sorted(reversed(calls), key=pixels):
        for key in map(key_of, tables_of(call)):
            if key not in found and sizes[key] <= room_bytes:
                found[key] = sizes[key]
                room_bytes -= sizes[key]
    return found
