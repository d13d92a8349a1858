"""Read slow sensors, which report only changes: Home Assistant's history export, and readings that last."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from datetime import datetime
from typing import Final

import numpy as np

from gossamer.errors import RunError
from gossamer.fleet._traces.rates import F64, happenings
from gossamer.fleet._traces.rows import MS_MAX, NOBODY, RELEASED, SPAN_ROWS, Rows, Spool
from gossamer.models.files import BLOCK_ROWS, Block, Findings, Table, number
from gossamer.words import counted

HISTORY_TAIL_MS: Final = 1_800_000  # an export ends with the last change, so its last state is played for this long
_COLUMNS: Final = ("entity_id", "state", "last_changed")
_HOUR_S: Final = 3600
_HOURLY_MIN: Final = 3  # rows; the first row of any export may be at a full hour


def is_history(table: Table) -> bool:
    """Tell whether a table is what the button "Download data" of Home Assistant's History panel saves."""
    return table.names[:3] == _COLUMNS


def history_table(export: Table, channels: Sequence[str], findings: Findings) -> Table:
    """Return an export with a column of Unix times, and one per sensor. A state that is no number becomes NaN.

    `channels` are the names that the fleet asks for. Raises RunError.
    """
    changes: dict[str, list[tuple[float, float, int]]] = defaultdict(list)
    for block in export.blocks():
        for line, entity, state, changed in zip(block.lines, *block.columns[:3], strict=True):
            value = number(str(state), ".")
            at_s = _seconds(str(changed), f"{findings.where}:{line}")
            changes[str(entity)].append((at_s, math.nan if value is None else value, line))
    read = {name: np.array(sorted(own, key=lambda change: change[0])) for name, own in changes.items()}
    sensors = {name: _detailed(own, findings) for name, own in read.items() if np.isfinite(own[:, 1]).any()}
    if not sensors:
        what = f"has no numbers in the states of {', '.join(changes) or 'any entity'}"
        raise RunError(what, findings.where, "export the history of a sensor that measures, such as a plug's power")
    names = tuple(sensors)
    if len(names) == len(channels) == 1 and not names[0].endswith(channels[0]):
        findings.note(f"its only sensor, {names[0]}, is taken as the channel {channels[0]!r}")
    names = tuple(channels) if len(names) == len(channels) == 1 else names
    merged = np.concatenate(list(sensors.values()))
    times_s, first = np.unique(merged[:, 0], return_index=True)
    columns = [np.append(np.nan, own[:, 1])[np.searchsorted(own[:, 0], times_s, "right")] for own in sensors.values()]

    def blocks() -> Iterator[Block]:
        for at in range(0, len(times_s), BLOCK_ROWS):
            own = slice(at, at + BLOCK_ROWS)
            yield Block(merged[first[own], 2].astype(int).tolist(), [column[own] for column in (times_s, *columns)])

    return Table(("time", *names), blocks, units=("s",))


def _seconds(cell: str, where: str) -> float:
    try:
        return datetime.fromisoformat(cell.strip()).timestamp()
    except ValueError:
        fix = "use the file as Home Assistant saved it, with times such as 2026-03-01T10:00:00.000Z"
        raise RunError(f"last_changed is {cell!r}", where, fix) from None


def _detailed(changes: F64, findings: Findings) -> F64:
    """Drop the hourly means that an export has for the days which Home Assistant's recorder has purged."""
    is_hourly = changes[:, 0] % _HOUR_S == 0
    hourly = len(changes) if is_hourly.all() else int(is_hourly.argmin())
    if hourly < _HOURLY_MIN:
        return changes
    fix = "Home Assistant keeps single readings only for the recorder's purge_keep_days, by default 10"
    if hourly == len(changes):
        raise RunError("has only hourly means", findings.where, f"export more recent days; {fix}")
    findings.note(f"its first {counted(hourly, 'row')} are hourly means, and are left out; {fix}")
    return changes[hourly:]


def hold_readings(rows: Rows, rate_hz: int, tail_ms: int) -> Rows:
    """Return rows at `rate_hz`, in which each reading lasts until the next, and the last one for `tail_ms`.

    A row without a reading begins a gap, unless it is there for a label or a pin.
    """
    others = happenings(rows, slice(0, len(rows)))
    is_other = (rows["said"] != NOBODY) | (rows["pins"] != np.append(np.uint64(RELEASED), rows["pins"][:-1]))
    reading_at = np.maximum.accumulate(np.where(rows["is_read"] | ~is_other, np.arange(len(rows)), 0))
    times_ms, spool = rows["ms"].astype(np.int64), Spool(rows.dtype)
    ticks = min(int(times_ms[-1]) + tail_ms, MS_MAX) * rate_hz // 1000 + 1
    for first in range(0, ticks, SPAN_ROWS):
        end = min(first + SPAN_ROWS, ticks)
        ms = np.arange(first, end) * 1000 // rate_hz
        newest = np.searchsorted(times_ms, ms, "right") - 1
        held = rows[newest]
        held["ms"], held["said"] = ms, NOBODY
        for field in ("readings", "is_read"):
            held[field] = rows[field][reading_at[newest]]
        is_own = (ms[0] <= others["ms"]) & (others["ms"].astype(np.int64) < end * 1000 // rate_hz)
        merged = np.concatenate([held, others[is_own]], dtype=rows.dtype)
        spool.add(merged[np.argsort(merged["ms"], kind="stable")])
    return spool.array()
