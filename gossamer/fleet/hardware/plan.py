"""Decide which number each connected board gets, whether it keeps its data, and what needs the owner's consent."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from gossamer.errors import RunError
from gossamer.fleet.config.board import BoardKind
from gossamer.fleet.folder.fingerprints import fingerprints_by_folder
from gossamer.fleet.folder.register import REGISTER, Register
from gossamer.fleet.folder.releases.signing import OWNER_KEY, OwnerKey
from gossamer.fleet.folder.releases.store import IMAGE, Store
from gossamer.hil.idf.contents import Board, Identity
from gossamer.util.keys import fingerprint_of


@dataclass(frozen=True)
class Marks:
    """What shows that a board belongs to a folder's fleet: its present and earlier keys, and its releases.

    The folder `has_unknown_key` if it lost a key before it recorded fingerprints.
    """

    fingerprints: frozenset[bytes]
    owner: bytes | None  # the public key that signs releases
    has_unknown_key: bool
    image_crcs: frozenset[int]
    image_digests: frozenset[str]
    newest_release: int

    @classmethod
    def read(cls, out: Path) -> Self:
        """Read a folder, which need not exist. Raises RunError if its releases are damaged."""
        store = Store(out)
        known = fingerprints_by_folder(out)
        owner = None
        with suppress(RunError):
            owner = OwnerKey.read(out / OWNER_KEY).public
        return cls(
            fingerprints=frozenset().union(*known),
            owner=owner,
            has_unknown_key=not all(known),
            image_crcs=frozenset(store.by_image_crc()),
            image_digests=frozenset(release.files.get(IMAGE, "") for release in store.releases.values()),
            newest_release=max(store.releases, default=0),
        )

    def has_release_of(self, board: Board) -> bool:
        """Tell whether the folder has a board's newest release; a copy of it can give that number to another image."""
        if board.newest_release > self.newest_release:
            return False
        if digest := board.received.get(board.newest_release):
            return digest in self.image_digests
        return board.identity is None or board.identity.image_crc in {None, *self.image_crcs}

    def proven_number(self, board: Board) -> int | None:
        """Return the number in a board's flash, if its identity or its tag proves that it is of this fleet."""
        identity = board.identity
        if identity is not None and not self.is_foreign(identity):
            return identity.number
        if identity is not None and not board.runs_experiment:
            return None
        tag = board.tag
        return tag.number if tag is not None and tag.fingerprint in self.fingerprints else None

    def may_own(self, board: Board, register: Register) -> bool:
        """Tell whether the register has a board whose flash neither proves nor disproves that it is of this fleet."""
        if (number := register.number_of(board.mac)) is None or board.tag is not None:
            return False
        if (identity := board.identity) is None or board.runs_experiment:
            return True
        return self.has_unknown_key and identity.number == number and identity.image_crc in self.image_crcs

    def lacks_key_of(self, board: Board) -> bool:
        """Tell whether a board takes this folder's releases, but got its key from another copy of the folder."""
        identity = board.identity
        if identity is None or identity.owner != self.owner or fingerprint_of(identity.key) in self.fingerprints:
            return False
        return board.tag is not None or not self.has_unknown_key  # a key that is in a tag has a recorded fingerprint

    def is_foreign(self, identity: Identity | None) -> bool:
        """Tell whether there is an identity, and it has none of the fleet's keys."""
        if identity is None:
            return False
        return fingerprint_of(identity.key) not in self.fingerprints and identity.owner != self.owner


@dataclass(frozen=True)
class Placement:
    """A board's number. Unless it `keeps` its data, that is erased. `concerns` need the owner's consent."""

    board: Board
    number: int
    keeps: bool
    concerns: tuple[str, ...] = ()
    replaced: str | None = None  # the MAC address of the board that had the number
    is_ahead: bool = False  # it has a release that the folder lacks
    losses: tuple[str, ...] = ()  # of a board that keeps its data, but missed a release that drops some of it
    ran_experiment: bool = False  # it is of this fleet, but has the identity of an experiment's node
    kind: BoardKind | None = None

    @property
    def is_damaged(self) -> bool:
        """Tell whether something else than the fleet's program may have written into the board's samples."""
        return self.board.was_lent or self.board.stores["samples"].is_damaged_log

    def describe(self, *, may_lose: bool) -> str:
        """Say what becomes of the board; it `may_lose` its samples if the fleet is replaced."""
        if not self.keeps:
            outcome = "is new"
        elif self.board.is_erased:
            outcome = "has been erased, and keeps only its number"
        elif self.losses:
            outcome = f"still has release {self.board.newest_release}, and loses {', and also '.join(self.losses)}"
        elif self.is_damaged and not self.board.stores["samples"].in_use:
            outcome = "keeps its number, but has no samples left after the other firmware"
        elif may_lose or self.is_ahead:
            outcome = "keeps its number"
        elif self.is_damaged:
            outcome = "keeps its number, and those of its samples that have not been overwritten"
        else:
            outcome = "keeps what it has learned" if "samples" in self.board.table else "keeps its number"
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
    proven = {board.mac: marks.proven_number(board) for board in boards}
    numbers = {mac: number for mac in proven if (number := register.number_of(mac)) is not None}
    for mac, number in proven.items():
        if number is not None and not register.macs.get(number) and number not in numbers.values():
            numbers.setdefault(mac, number)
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
        number = numbers[board.mac]
        keeps = proven[board.mac] is not None or marks.may_own(board, register)
        is_ahead = keeps and not marks.has_release_of(board)
        concerns = tuple(_concerns(board, marks, number, keeps, is_ahead))
        ran_experiment = keeps and board.runs_experiment and marks.is_foreign(board.identity)
        replaced = register.macs.get(number, "") if board is substitute else None
        placements.append(Placement(board, number, keeps, concerns, replaced, is_ahead, ran_experiment=ran_experiment))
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


def _concerns(board: Board, marks: Marks, number: int, keeps: bool, is_ahead: bool) -> Iterator[str]:
    """Yield what the owner must agree to."""
    proven = marks.proven_number(board)
    if board.is_only_node and not keeps:
        return
    stranger = None if keeps else board.identity or board.tag
    if stranger is not None:
        yield (
            f"{board} is board {stranger.number} of another fleet or experiment, and will lose what it has "
            "learned there (if it belongs to this fleet, name its folder with --out)"
        )
    elif board.has_foreign_program and (board.was_lent or not keeps):
        yield f"{board} holds other firmware, which will be overwritten"
    if not keeps and stranger is None and board.has_learned:
        yield (
            f"{board} holds what a fleet has learned, but no identity, and will lose it (if it belongs to this fleet, "
            f'restore {REGISTER}, or add the line N = "{board.mac}" with its number N)'
        )
    if keeps and proven is None and board.has_learned:
        yield (
            f"{board} is in the register, but its flash does not show which fleet taught it, and it will keep its "
            "samples (if it has been in another fleet since, clear it first with `esptool erase-flash`)"
        )
    if marks.lacks_key_of(board):
        yield (
            f"{board} has a key from another copy of this folder, and will bring its samples to the boards with this "
            "folder's key (if that copy has revoked a board with --new-key, update this folder and its fleet.key first)"
        )
    if proven is not None and proven != number:
        yield (
            f"{board} has the number {proven}, which belongs to another board, and will become board {number} "
            f"(if the other one is gone, add --replaces {proven} instead)"
        )
    if is_ahead:
        yield (
            f"{board} has a release {board.newest_release} that is not in this folder, and may lose what it has "
            "learned (update the folder from the copy that made that release)"
        )
