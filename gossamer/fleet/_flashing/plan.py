"""Decide which number each connected board gets, whether it keeps its data, and what needs the owner's consent."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from gossamer.errors import RunError
from gossamer.fleet._building.register import Register
from gossamer.fleet._flashing.contents import Board, Identity
from gossamer.fleet._releases.signing import OWNER_KEY, OwnerKey
from gossamer.fleet._releases.store import IMAGE, Store
from gossamer.fleet.folder import KEY
from gossamer.keys import read_key


@dataclass(frozen=True)
class Marks:
    """Hold what shows that a board belongs to a folder's fleet: its present and earlier keys, and its releases."""

    keys: frozenset[bytes]
    image_crcs: frozenset[int]
    image_digests: frozenset[str]
    newest_release: int

    @classmethod
    def read(cls, out: Path) -> Self:
        """Read a folder, which need not exist. Raises RunError if its releases are damaged."""
        keys, store = set(), Store(out)
        for path in out / KEY, *out.glob(f"earlier/*/{KEY}"):
            with suppress(RunError):
                keys.add(read_key(path, ""))
        with suppress(RunError):
            keys.add(OwnerKey.read(out / OWNER_KEY).public)
        digests = frozenset(release.files.get(IMAGE, "") for release in store.releases.values())
        return cls(frozenset(keys), frozenset(store.by_image_crc()), digests, max(store.releases, default=0))

    def has_release_of(self, board: Board, own: Identity) -> bool:
        """Tell whether the folder has a board's newest release; a copy of it can give that number to another image."""
        if board.newest_release > self.newest_release:
            return False
        if digest := board.received.get(board.newest_release):
            return digest in self.image_digests
        return own.image_crc is None or own.image_crc in self.image_crcs

    def own_identity(self, board: Board, register: Register) -> Identity | None:
        """Return a board's identity if it is of this fleet. Once both keys are lost, the register and image tell."""
        if (identity := board.identity) is None or {identity.key, identity.owner} & self.keys:
            return identity
        is_known = register.number_of(board.mac) == identity.number and identity.image_crc in self.image_crcs
        return identity if is_known else None


@dataclass(frozen=True)
class Placement:
    """Hold a board's number. Unless it `keeps` its data, that is erased. `concerns` need the owner's consent."""

    board: Board
    number: int
    keeps: bool
    concerns: tuple[str, ...] = ()
    replaced: str | None = None  # the MAC address of the board that had the number
    is_ahead: bool = False  # it has a release that the folder lacks
    losses: tuple[str, ...] = ()  # of a board that keeps its data, but missed a release that drops some of it

    def describe(self, *, may_lose: bool) -> str:
        """Say what becomes of the board; it `may_lose` its samples if the fleet is replaced."""
        if not self.keeps:
            outcome = "is new"
        elif self.losses:
            outcome = f"still has release {self.board.newest_release}, and loses {', and also '.join(self.losses)}"
        else:
            is_safe = "samples" in self.board.table and not may_lose and not self.is_ahead
            outcome = f"keeps {'what it has learned' if is_safe else 'its number'}"
        instead = "" if self.replaced is None else f", and replaces {self.replaced or 'the earlier one'}"
        return f"board {self.number}  {self.board} {outcome}{instead}"


def place_boards(
    boards: Sequence[Board], register: Register, marks: Marks, replaces: int | None, suits: Callable[[Board, int], bool]
) -> list[Placement]:
    """Return the boards' placements in the order of their numbers; the register is not changed. Raises RunError.

    The register decides first, then a board's own identity. Other boards get the numbers after the highest in use.
    Each of these goes to the board with the least memory that `suits` it, which saves larger ones for larger modules.
    """
    boards = list({board.mac: board for board in boards}.values())  # a board may be connected by both of its sockets
    owns = {board.mac: marks.own_identity(board, register) for board in boards}
    numbers = {mac: number for mac in owns if (number := register.number_of(mac)) is not None}
    for mac, own in owns.items():
        if own and mac not in numbers and not register.macs.get(own.number) and own.number not in numbers.values():
            numbers[mac] = own.number
    substitute = None if replaces is None else _substitute(boards, numbers, register, replaces)
    if substitute is not None and replaces is not None:
        numbers[substitute.mac] = replaces
    new = [board for board in boards if board.mac not in numbers]
    new.sort(key=lambda board: (board.psram_mb or 0, board.flash_mb or 0))
    while new:
        number = max([*register.macs, *numbers.values()], default=-1) + 1
        chosen = next((board for board in new if suits(board, number)), new[0])
        numbers[chosen.mac] = number
        new.remove(chosen)

    placements = []
    for board in boards:
        own, number = owns[board.mac], numbers[board.mac]
        # A registered board without an identity is one whose flashing was interrupted.
        keeps = own is not None or (board.identity is None and register.number_of(board.mac) is not None)
        is_ahead = own is not None and not marks.has_release_of(board, own)
        concerns = tuple(_concerns(board, own, number, keeps, is_ahead))
        replaced = register.macs.get(number, "") if board is substitute else None
        placements.append(Placement(board, number, keeps, concerns, replaced, is_ahead))
    return sorted(placements, key=lambda placement: placement.number)


def _substitute(boards: Sequence[Board], numbers: dict[str, int], register: Register, number: int) -> Board | None:
    """Return the board that takes over a number; None if an earlier run of the command has already done that."""
    where, strangers = f"--replaces {number}", [board for board in boards if board.mac not in numbers]
    holder = next((board for board in boards if numbers.get(board.mac) == number), None)
    if holder is not None and not strangers:
        return None
    if holder is not None:
        raise RunError(f"board {number} is connected as {holder}", where, "unplug it, or leave the option out")
    if number not in register.macs:
        known = f"choose one of {', '.join(map(str, sorted(register.macs)))}" if register.macs else "leave it out"
        raise RunError(f"the fleet has no board {number}", where, known)
    if len(strangers) != 1:
        mend = "name the new one with --port" if strangers else "plug in the new board"
        raise RunError(f"needs one board that is not in the fleet yet, but there are {len(strangers)}", where, mend)
    return strangers[0]


def _concerns(board: Board, own: Identity | None, number: int, keeps: bool, is_ahead: bool) -> Iterator[str]:
    if own is None and board.identity is not None:
        yield (
            f"{board} is board {board.identity.number} of another fleet or experiment, and will lose what it has "
            "learned there (if it belongs to this fleet, name its folder with --out)"
        )
    elif board.has_other_firmware and (board.table or not keeps):  # an interrupted write can leave no table
        yield f"{board} holds other firmware, which will be overwritten"
    if own is not None and own.number != number:
        yield (
            f"{board} has the number {own.number}, which belongs to another board, and will become board {number} "
            f"(if the other one is gone, add --replaces {own.number} instead)"
        )
    if is_ahead:
        yield (
            f"{board} has a release {board.newest_release} that is not in this folder, and may lose what it has "
            "learned (update the folder from the copy that made that release)"
        )
