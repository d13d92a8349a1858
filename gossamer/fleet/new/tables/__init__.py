"""Turn a user's tables into the data of the starter `arduino` (docs/fleets/rows.md).

`finding` lists the files, `reading` reads them, `dealing` divides the rows among the boards, and `writing` saves them.
"""

from gossamer.fleet.new.tables.dealing import BoardTables, deal, example_tables, thinned
from gossamer.fleet.new.tables.finding import EXPORTS, find_files, find_tables, labels_beside
from gossamer.fleet.new.tables.labels import LabelChoice, LabelKindError, UnnamedLabelError
from gossamer.fleet.new.tables.reading import read_tables
from gossamer.fleet.new.tables.samples import listed
from gossamer.fleet.new.tables.writing import (
    DATA,
    TEST_FILE,
    board_file,
    write_keep,
    write_min_accuracy,
    write_reach,
    write_table,
    write_tables,
    write_weights,
)

__all__ = [
    "DATA",
    "EXPORTS",
    "TEST_FILE",
    "BoardTables",
    "LabelChoice",
    "LabelKindError",
    "UnnamedLabelError",
    "board_file",
    "deal",
    "example_tables",
    "find_files",
    "find_tables",
    "labels_beside",
    "listed",
    "read_tables",
    "thinned",
    "write_keep",
    "write_min_accuracy",
    "write_reach",
    "write_table",
    "write_tables",
    "write_weights",
]
