"""Turn a user's tables into the data of the starter `arduino` (docs/fleets/rows.md)."""

from gossamer._start_tables.dealing import BoardTables, deal, example_tables
from gossamer._start_tables.reading import read_tables
from gossamer._start_tables.samples import listed
from gossamer._start_tables.writing import DATA, TEST_FILE, board_file, write_min_accuracy, write_tables

__all__ = [
    "DATA",
    "TEST_FILE",
    "BoardTables",
    "board_file",
    "deal",
    "example_tables",
    "listed",
    "read_tables",
    "write_min_accuracy",
    "write_tables",
]
