"""Remember which board has which number, in a fleet folder's `register.toml`."""

from __future__ import annotations

import tomllib
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Self

from gossamer.errors import RunError
from gossamer.files import write_whole
from gossamer.fleet.folder import KEY, FleetFolder, is_fleet_folder
from gossamer.hil.bench import as_mac
from gossamer.spec.constants import COORDINATOR

REGISTER: Final = "register.toml"
EMPTY_REGISTER: Final = (
    "# The MAC address of each board, by its number. `gossamer fleet flash` keeps this file; commit it.\n"
    "# An empty address reserves the number for a board that was flashed in another way.\n"
)
_RESTORE: Final = 'correct it, or restore it from git; each line has the form 0 = "34:85:18:aa:bb:cc"'


@dataclass
class Register:
    """Hold the MAC address of each number in use; it is empty where the board has not been seen yet."""

    path: Path
    macs: dict[int, str]

    @classmethod
    def read(cls, out: Path) -> Self:
        """Read a folder's register. Raises RunError.

        In a folder that has none, any of its identities may have been flashed by hand, so their numbers are reserved.
        """
        path = out / REGISTER
        if not path.exists():
            in_use = FleetFolder.read(out).boards if is_fleet_folder(out) and (out / KEY).exists() else 0
            return cls(path, dict.fromkeys(range(in_use), ""))
        if b"\n<<<<<<< " in b"\n" + path.read_bytes():  # deleting it would free numbers that either copy gave out
            mend = "correct it by keeping one MAC address for each number; `fleet flash` renumbers the other boards"
            raise RunError("has a merge conflict, so two boards may have one number", str(path), mend)
        try:
            entries = tomllib.loads(path.read_text("utf-8-sig"))
        except ValueError as error:
            raise RunError(f"is damaged: {error}", str(path), _RESTORE) from error
        for key, mac in entries.items():
            is_number = key.isdecimal() and key == str(int(key)) and int(key) < COORDINATOR
            if not is_number or not isinstance(mac, str) or (mac and not as_mac(mac)):
                raise RunError(f"{key} = {mac!r} is not a board's number and MAC address", str(path), _RESTORE)
        macs = {int(key): as_mac(mac) for key, mac in entries.items()}
        if twice := [mac for mac, count in Counter(macs.values()).items() if mac and count > 1]:
            raise RunError(f"gives {twice[0]} two numbers", str(path), _RESTORE)
        return cls(path, macs)

    def number_of(self, mac: str) -> int | None:
        """Return a board's number, if it is registered."""
        return next((number for number, known in self.macs.items() if known == mac), None)

    def enter(self, number: int, mac: str) -> None:
        """Give a number to a board, in place of any board that had it, and save that. Raises OSError."""
        self.macs[number] = mac
        lines = [f'{number} = "{mac}"\n' for number, mac in sorted(self.macs.items())]
        write_whole(self.path, EMPTY_REGISTER + "".join(lines), durable=True)
