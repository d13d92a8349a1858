"""Turn a user's tables into the data of the starter `arduino` (docs/fleets/rows.md)."""

from gossamer._new.tables.dealing import BoardTables, deal, example_tables
from gossamer._new.tables.reading import read_tables
from gossamer._new.tables.samples import listed
from gossamer._new.tables.writing import write_min_accuracy, write_reach, write_tables, write_weights

__all__ = [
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
