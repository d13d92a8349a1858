"""Turn a user's tables into the data of the starter `arduino` (docs/fleets/rows.md)."""

from gossamer._start_tables.columns import OWNER_NAME
from gossamer._start_tables.dealing import BoardTables, deal, example_tables
from gossamer._start_tables.reading import read_tables
from gossamer._start_tables.samples import listed
from gossamer._start_tables.writing import write_min_accuracy, write_reach, write_tables, write_weights

__all__ = [
    "OWNER_NAME",
    "BoardTables",
    "deal",
    "example_tables",
    "listed",
    "read_tables",
    "write_min_accuracy",
    "write_reach",
    "write_tables",
    "write_weights",
]
