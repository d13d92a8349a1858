"""Borrow boards for a program of ours, and give them their flash back, even after a command that was killed.

A backup is a folder that is named by the board's MAC address. It has a file for each region, and a copy of each program
that was then written. Those copies tell a board that still holds our program from one that its owner has flashed since.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import threading
import time
import zlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from gossamer._system import system
from gossamer._util.flash_chip import SECTOR_BYTES
from gossamer.errors import RunError
from gossamer.hil.bench import Port
from gossamer.hil.flash import FLASH_BAUD, Told, flash_board, for_each, survey_board

Region = tuple[int, int]  # The address and the size in bytes, both multiples of a sector.

_RESTORE_TRIES: Final = 3
_SAVED, _WRITTEN = "saved", "written"
_FOLDERS_BY_PORT: Final = ("checked-boards", "benched-boards")  # Up to 0.24.0, backups were named by the port.
_TEXTS_OF_CHECKS: Final = (b"selftest ends", b"kHz measured", b"bench begins")


@dataclass(frozen=True)
class Borrowed:
    """A board whose `regions` are backed up. `chip` and `flash_chip` describe it."""

    port: Port
    mac: str
    chip: str
    flash_chip: str
    regions: Sequence[Region]
    told: Told
    interrupted: threading.Event

    def check_interrupt(self) -> None:
        """Raise KeyboardInterrupt after a signal, which only the main thread receives by itself."""
        if self.interrupted.is_set():
            raise KeyboardInterrupt

    def write(self, parts: Sequence[tuple[int, bytes]]) -> None:
        """Write parts (address, contents) within the regions; the board restarts. Raises RunError, OSError."""
        self.check_interrupt()
        for at, contents in parts:
            if not any(first <= at and at + len(contents) <= first + size for first, size in self.regions):
                raise ValueError(f"{len(contents)} bytes at {at:#x} are outside the backup")
            _write_durably(backup_folder(self.mac) / f"{_WRITTEN}-{at:06x}-{zlib.crc32(contents):08x}", contents)
        flash_board(self.port, parts, FLASH_BAUD, True, self.told, mac=self.mac)


def backup_folder(mac: str) -> Path:
    """Return the folder that exists while a board's flash has not been restored."""
    return state_folder() / "backups" / mac.replace(":", "-")


def sectors_of(at: int, size_bytes: int) -> Region:
    """Return the region that writing so many bytes at the start of a sector erases."""
    return at, size_bytes + -size_bytes % SECTOR_BYTES


@contextlib.contextmanager
def borrowed(ports: Sequence[Port], regions: Sequence[Region], told: Told) -> Iterator[list[Borrowed]]:
    """Back up regions of all boards, and restore them in the end. The caller has locked the boards.

    SIGTERM and SIGHUP interrupt the work as Ctrl-C does, and no signal interrupts the restoring.
    Raises RunError with a line for each board that failed, and OSError.
    """
    boards: dict[Port, Borrowed] = {}
    interrupted = threading.Event()

    def back_up(port: Port) -> None:
        facts = _back_up(port, regions, told)
        boards[port] = Borrowed(port, facts["mac"], facts["about"], facts["flash"], regions, told, interrupted)

    def interrupt(*_: object) -> None:
        if not interrupted.is_set():  # A second signal must not cut short the way to the restoring.
            interrupted.set()
            raise KeyboardInterrupt

    with _handling_signals(interrupt):
        try:
            for_each(back_up, ports)
            yield [boards[port] for port in ports]
        finally:
            with _handling_signals(signal.SIG_IGN):
                for_each(lambda port: _restore(port, boards[port].mac, told), boards)


def _back_up(port: Port, regions: Sequence[Region], told: Told) -> dict[str, Any]:
    told(port, "backing up the flash")
    facts, contents = survey_board(port, regions)
    mac = facts["mac"]
    if _finish_interrupted(port, mac, told):
        facts, contents = survey_board(port, regions, mac)
    folder = backup_folder(mac)
    partial = folder.with_suffix(".partial")
    shutil.rmtree(partial, ignore_errors=True)
    partial.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    partial.mkdir(mode=0o700)
    for (at, _), saved in zip(regions, contents, strict=True):
        _write_durably(partial / f"{_SAVED}-{at:06x}", saved)
    partial.rename(folder)
    return facts


def _restore(port: Port, mac: str, told: Told) -> None:
    folder = backup_folder(mac)
    if _parts(folder, _WRITTEN):
        told(port, "restoring the flash")
        _write_back(port, mac, _parts(folder, _SAVED), folder, told)
    # Renamed first, since a backup that lacks some of its files must not be found.
    shutil.rmtree(folder.rename(folder.with_suffix(".partial")))


def _write_back(port: Port, mac: str, parts: Sequence[tuple[int, bytes]], folder: Path, told: Told) -> None:
    """Write the program at address 0 last: as long as it is ours, the rest still has to be restored."""
    for tries_left in reversed(range(_RESTORE_TRIES)):
        try:
            flash_board(port, sorted(parts, reverse=True), FLASH_BAUD, True, told, is_backup=True, mac=mac)
        except RunError as error:
            told(port, error.what)
            if not tries_left:
                hint = f"run `gossamer board list --check`, which first restores it from {folder}"
                raise RunError(f"{error.what}; the board's flash has not been restored", error.where, hint) from error
        else:
            return


def _finish_interrupted(port: Port, mac: str, told: Told) -> bool:
    """Restore what an interrupted command has left of this board; return whether anything was written."""
    folder = backup_folder(mac)
    if not folder.is_dir():
        return _finish_older(port, mac, told)
    saved, written = _parts(folder, _SAVED), _parts(folder, _WRITTEN)
    present = survey_board(port, [(at, len(contents)) for at, contents in saved], mac)[1]
    if not written or present == [contents for _, contents in saved]:
        shutil.rmtree(folder)
        return False
    now = _by_sector([(at, contents) for (at, _), contents in zip(saved, present, strict=True)])
    if _holds_our_program(now, _by_sector(saved), _by_sector(written)):
        told(port, "restoring the flash from an interrupted command")
        _restore(port, mac, told)
        return True
    aside = folder.rename(folder.with_name(f"{folder.name}-{time.strftime('%Y%m%d-%H%M%S')}"))
    told(port, f"warning: it was flashed after an interrupted command, so its older backup stays unused in {aside}")
    return False


def _holds_our_program(
    now: Mapping[int, list[bytes]], saved: Mapping[int, list[bytes]], written: Mapping[int, list[bytes]]
) -> bool:
    """Tell whether each sector of our programs has what we wrote, the backup, or the beginning of either.

    Sectors that we only erased say nothing, because the programs keep their data there.
    """
    programs = {at: versions for at, versions in written.items() if any(own.strip(b"\xff") for own in versions)}
    return any(now[at] != saved[at] for at in programs) and all(
        any(version.startswith(now[at][0].rstrip(b"\xff")) for version in (*versions, *saved[at]))
        for at, versions in programs.items()
    )


def _finish_older(port: Port, mac: str, told: Told) -> bool:
    """Do the same for a backup that is named by the port. Only a serial number shows that it is this board's."""
    name = "".join(letter if letter.isalnum() else "-" for letter in port.id)
    for folder in (state_folder() / purpose / name for purpose in _FOLDERS_BY_PORT):
        parts = [(int(file.name, 16), file.read_bytes()) for file in sorted(folder.glob("[0-9a-f]" * 6))]
        if not parts:
            continue
        (head,) = survey_board(port, [(0, len(parts[0][1]))], mac)[1]
        if port.serial and any(text in head[:SECTOR_BYTES] for text in _TEXTS_OF_CHECKS):
            told(port, "restoring the flash from an interrupted command")
            _write_back(port, mac, parts, folder, told)
            shutil.rmtree(folder)
            return True
        hint = "its files are named by their addresses, for `esptool write-flash`"
        told(port, f"warning: the backup in {folder} may be older or another board's, and stays unused; {hint}")
    return False


def _parts(folder: Path, kind: str) -> list[tuple[int, bytes]]:
    return [(int(file.name.split("-")[1], 16), file.read_bytes()) for file in sorted(folder.glob(f"{kind}-*"))]


def _by_sector(parts: Sequence[tuple[int, bytes]]) -> dict[int, list[bytes]]:
    sectors: dict[int, list[bytes]] = {}
    for at, contents in parts:
        for offset in range(0, len(contents), SECTOR_BYTES):
            sectors.setdefault(at + offset, []).append(contents[offset : offset + SECTOR_BYTES])
    return sectors


def state_folder() -> Path:
    """Return the user's folder for what is known about boards."""
    return Path(os.environ.get("XDG_STATE_HOME") or system.state_home()) / "gossamer"


def _write_durably(path: Path, contents: bytes) -> None:
    with open(system.create(path, private=True), "wb") as file:  # A flash may hold keys and passwords.
        file.write(contents)
        file.flush()
        os.fsync(file.fileno())


@contextlib.contextmanager
def _handling_signals(handler: Callable[..., object] | signal.Handlers) -> Iterator[None]:
    """Set the handler of the signals that end a command, except those that are ignored, as under nohup."""
    names = ("SIGINT", "SIGTERM", "SIGHUP") if threading.current_thread() is threading.main_thread() else ()
    numbers = [getattr(signal, name) for name in names if hasattr(signal, name)]
    with contextlib.ExitStack() as stack:
        for number in numbers:
            if signal.getsignal(number) != signal.SIG_IGN:
                stack.callback(signal.signal, number, signal.signal(number, handler))
        yield
