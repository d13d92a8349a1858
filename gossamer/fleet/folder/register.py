"""Remember which board has which number and kind, in a fleet folder's `register.toml`."""

from __future__ import annotations

import json
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, Self

from gossamer.errors import ExperimentError, RunError
from gossamer.fleet.folder.folder import KEY, FleetFolder, is_fleet_folder
from gossamer.hil.bench import as_mac
from gossamer.spec.constants import COORDINATOR
from gossamer.util.files import write_whole
from gossamer.util.settings import read_text, read_toml
from gossamer.util.suggestions import joined_advice

REGISTER: Final = "register.toml"
EMPTY_REGISTER: Final = (
    "# The MAC address of each board, by its number. `gossamer fleet flash` keeps this file; commit it.\n"
    "# An empty address reserves the number for a board that was flashed in another way.\n"
)
_RESTORE: Final = 'correct it, or restore it from git; each line has the form 0 = "34:85:18:aa:bb:cc"'


@dataclass(frozen=True)
class Flashed:
    """The kind of board whose program a board got, and the checksum of that kind's pins, once the board has it."""

    board: str
    wiring: str = ""


@dataclass
class Register:
    """The MAC address of each number in use, which is empty for a board that has not been seen, and its kind."""

    path: Path
    macs: dict[int, str]
    kinds: dict[int, Flashed] = field(default_factory=dict)

    @classmethod
    def read(cls, out: Path) -> Self:
        """Read a folder's register. Raises RunError.

        In a folder that has none, any of its identities may have been flashed by hand, so their numbers are reserved.
        """
        path = out / REGISTER
        if not path.exists():
            in_use = FleetFolder.read(out).boards if is_fleet_folder(out) and (out / KEY).exists() else 0
            return cls(path, dict.fromkeys(range(in_use), ""))
        try:
            entries = read_toml(path).tables
        except ExperimentError as error:
            if _has_conflict(path):  # Deleting the file would free numbers that either copy gave out.
                fix = "correct it by keeping one MAC address for each number; `fleet flash` renumbers the other boards"
                raise RunError("has a merge conflict, so two boards may have one number", str(path), fix) from error
            problem = error.problems[0]
            fix = joined_advice(problem.mend, _RESTORE)
            raise RunError(problem.what, problem.where, fix) from error
        tables = {key: entry for key, entry in entries.items() if _is_table(entry)}
        entries |= {key: table["mac"] for key, table in tables.items()}
        for key, mac in entries.items():
            is_number = key.isdecimal() and key == str(int(key)) and int(key) < COORDINATOR
            if not is_number or not isinstance(mac, str) or (mac and not as_mac(mac)):
                raise RunError(f"{key} = {mac!r} is not a board's number and MAC address", str(path), _RESTORE)
        macs = {int(key): as_mac(mac) for key, mac in entries.items()}
        if twice := [mac for mac, count in Counter(macs.values()).items() if mac and count > 1]:
            raise RunError(f"gives {twice[0]} two numbers", str(path), _RESTORE)
        kinds = {int(key): Flashed(table["board"], table.get("wiring", "")) for key, table in tables.items()}
        return cls(path, macs, kinds)

    def number_of(self, mac: str) -> int | None:
        """Return a board's number, if it is registered."""
        return next((number for number, known in self.macs.items() if known == mac), None)

    def kind_of(self, mac: str) -> str | None:
        """Return the name of a board's kind, if it has been flashed as one."""
        return next((kind.board for number, kind in self.kinds.items() if self.macs[number] == mac), None)

    def enter(self, number: int, mac: str, kind: Flashed | None = None) -> None:
        """Give a number to a board, in place of any board that had it, and save that. Raises OSError."""
        if self.macs.get(number) != mac:
            self.kinds.pop(number, None)
        self.macs[number] = mac
        if kind is not None:
            self.kinds[number] = kind
        write_whole(self.path, EMPTY_REGISTER + "".join(map(self._line, sorted(self.macs))), durable=True)

    def _line(self, number: int) -> str:
        value = json.dumps(self.macs[number])
        if kind := self.kinds.get(number):
            value = f"{{ mac = {value}, board = {json.dumps(kind.board)}, wiring = {json.dumps(kind.wiring)} }}"
        return f"{number} = {value}\n"


def _has_conflict(path: Path) -> bool:
    with suppress(OSError, UnicodeError):
        return "\n<<<<<<< " in f"\n{read_text(path)}"
    return False


def _is_table(entry: object) -> bool:
    if not isinstance(entry, dict) or not {"mac", "board"} <= entry.keys() <= {"mac", "board", "wiring"}:
        return False
    return all(isinstance(value, str) for value in entry.values())
