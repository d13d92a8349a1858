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
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any, Final

from gossamer.errors import RunError, describe_os_error
from gossamer.hil.bench import Port
from gossamer.hil.cables import FLASH_BAUD, cable_log, logging_cables
from gossamer.hil.flash import Told, flash_board, side_by_side, survey_board
from gossamer.hil.messages import messenger
from gossamer.hil.state import state_folder
from gossamer.system import system
from gossamer.util.flash_chip import SECTOR_BYTES

Region = tuple[int, int]  # The address and the size in bytes, both multiples of a sector.

BACKING_UP: Final = "backing up"
RESTORING: Final = "restoring"
OnFault = Callable[[Port, str, RunError], None]  # It gets the board, one of those two steps, and the error.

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
def borrowed(
    ports: Sequence[Port], regions: Sequence[Region], told: Told, on_fault: OnFault | None = None
) -> Iterator[list[Borrowed]]:
    """Back up regions of all boards, and restore them in the end. The caller has locked the boards.

    SIGTERM and SIGHUP interrupt the work as Ctrl-C does. Neither a signal nor a message can stop the restoring.
    With `on_fault`, a board without a backup is left out, and one that is not restored does not cost the results.
    Otherwise, or if the work itself fails, this raises RunError with a line for each such board.
    """
    boards: dict[Port, Borrowed] = {}
    owed: dict[Port, str] = {}  # The MAC addresses of the boards that have a backup.
    interrupted = threading.Event()
    can_interrupt = True

    def back_up(port: Port) -> None:
        facts = _back_up(port, regions, tell, owed)
        boards[port] = Borrowed(port, facts["mac"], facts["about"], facts["flash"], regions, tell, interrupted)

    def interrupt(*_: object) -> None:
        nonlocal can_interrupt
        if can_interrupt:  # A second signal must not cut short the way to the restoring.
            can_interrupt = False
            interrupted.set()
            raise KeyboardInterrupt

    log = cable_log()
    report = None
    with messenger() as post, logging_cables(replace(log, warn=partial(post, log.warn))), _handling_signals(interrupt):
        tell = partial(post, told)
        try:
            try:
                _report(_failures(back_up, ports), BACKING_UP, on_fault)
                yield [boards[port] for port in ports if port in boards]
                report = on_fault
            finally:
                can_interrupt = False  # A signal that comes before this line raises its error within the outer `try`.
        finally:
            with _handling_signals(signal.SIG_IGN):
                unrestored = _failures(lambda port: _restore(port, owed[port], tell), list(owed))
            _report(unrestored, RESTORING, report)


def _failures(work: Callable[[Port], None], ports: Sequence[Port]) -> dict[Port, RunError]:
    """Work on all boards in parallel, and return the errors of those that failed."""
    failures: dict[Port, RunError] = {}

    def attempt(port: Port) -> None:
        try:
            work(port)
        except RunError as error:
            failures[port] = error
        except OSError as error:
            failures[port] = RunError(describe_os_error(error), str(port), "check the folder of the backups")

    side_by_side(attempt, ports)
    return {port: failures[port] for port in ports if port in failures}


def _report(failures: Mapping[Port, RunError], step: str, on_fault: OnFault | None) -> None:
    if on_fault is not None:
        for port, error in failures.items():
            on_fault(port, step, error)
    elif failures:
        raise RunError("\n".join(map(str, failures.values())))


def _back_up(port: Port, regions: Sequence[Region], told: Told, owed: dict[Port, str]) -> dict[str, Any]:
    """Save the regions, after restoring any older backup. The board is in `owed` while it has a backup to get back."""
    told(port, "backing up the flash")
    facts, contents = survey_board(port, regions)
    mac = facts["mac"]
    if _finish_interrupted(port, mac, told, owed):
        facts, contents = survey_board(port, regions, mac)
    folder = backup_folder(mac)
    unfinished = folder.with_suffix(".partial")
    shutil.rmtree(unfinished, ignore_errors=True)
    unfinished.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    unfinished.mkdir(mode=0o700)
    for (at, _), saved in zip(regions, contents, strict=True):
        _write_durably(unfinished / f"{_SAVED}-{at:06x}", saved)
    unfinished.rename(folder)
    owed[port] = mac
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
                raise RunError(f"the board's flash has not been restored: {error.what}", error.where, hint) from error
        else:
            return


def _finish_interrupted(port: Port, mac: str, told: Told, owed: dict[Port, str]) -> bool:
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
        owed[port] = mac  # If a signal ends this attempt, the command makes another before it exits.
        _restore(port, mac, told)
        del owed[port]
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
