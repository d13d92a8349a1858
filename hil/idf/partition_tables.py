"""Read the partition tables of fleets."""

from __future__ import annotations

import csv
from pathlib import Path
from typing import Final

from gossamer.native import FIRMWARE

TABLES: Final = {mb: FIRMWARE / f"port/esp_idf/partitions.fleet-{mb}mb.csv" for mb in (4, 8)}


def places_of(table: Path) -> dict[str, tuple[int, int]]:
    """Return the partitions of a table: name -> (offset, bytes)."""
    with table.open(newline="", encoding="utf-8") as file:
        rows = [[cell.strip() for cell in row] for row in csv.reader(file) if row and not row[0].startswith("#")]
    return {row[0]: (int(row[3], 0), int(row[4], 0)) for row in rows}


def image_room_bytes() -> int:
    """Return the size of the largest image that all tables have room for."""
    return min(places_of(table)["experiment"][1] for table in TABLES.values())
