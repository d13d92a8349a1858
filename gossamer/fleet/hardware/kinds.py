"""Decide which of the fleet's kinds each connected board is, so that none gets the program of another kind."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from gossamer.errors import RunError
from gossamer.experiment import MIB
from gossamer.fleet.config.board import BoardKind
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.folder.register import Register
from gossamer.hil.idf.contents import Board

_OCTAL_MB: Final = 8  # The PSRAM in a chip's package is octal from this size on.


def named_kind(fleet: Fleet, name: str | None) -> BoardKind | None:
    """Return the kind that --board names, if it is given. Raises RunError."""
    kinds = {kind.name: kind for kind in fleet.own.board}
    if name is None or name in kinds:
        return kinds.get(name or "")
    fix = f"add it to fleet.board in {fleet.path}"
    if kinds:
        fix += f", or choose one of {', '.join(kinds)}"
    raise RunError("is not a kind of board in this fleet", f"--board {name}", fix)


@dataclass(frozen=True)
class Kinds:
    """A board's kind comes from the register, or else it is `named` by --board, or else the fleet's only one."""

    fleet: Fleet
    register: Register
    named: BoardKind | None

    def of(self, board: Board) -> BoardKind | None:
        """Return a board's kind, or None if the fleet names none. Raises RunError if it is in doubt or does not fit."""
        kinds = {kind.name: kind for kind in self.fleet.own.board}
        if not kinds:
            return None
        recorded = self.register.kind_of(board.mac)
        kind = kinds.get(recorded or "") or self.named
        if kind is None and recorded is not None:
            fix = f"add {recorded} to fleet.board, or say with --board which of {', '.join(kinds)} it really is"
            raise RunError(f"was flashed as {recorded}, which the fleet file no longer names", str(board), fix)
        if kind is None and len(kinds) > 1:
            fix = f"connect the new boards of one kind at a time, and add --board with one of {', '.join(kinds)}"
            raise RunError("may be any of the fleet's kinds of board", str(board), fix)
        kind = kind or self.fleet.own.board[0]
        if not self._could_be(board, kind):
            fix = "name its real kind in fleet.board, and with --board if the fleet has several"
            raise RunError(f"has {_memory(board)}, so it is no {kind.name} ({kind.profile})", str(board), fix)
        return kind

    def concerns(self, board: Board) -> Iterator[str]:
        """Yield what the owner must agree to before a board is flashed as its kind."""
        kind = self.of(board)
        recorded = self.register.kind_of(board.mac)
        if kind is None or recorded == kind.name:
            return
        if recorded is not None:
            yield f"{board} was flashed as {recorded}, and will get the pins of {kind.name}"
        elif self.named is None and _has_more_memory(board, kind):
            yield f"{board} has {_memory(board)}, unlike {kind.name} ({kind.profile}), and will get that board's pins"
        elif _has_more_memory(board, kind) and (other := self._kind_with_memory_of(board)):
            yield f"{board} has {_memory(board)}, which suggests {other.name}, but will get the pins of {kind.name}"

    def notes(self, board: Board) -> Iterator[str]:
        """Say if --board does not apply to a board."""
        kind = self.of(board)
        if kind is not None and self.named is not None and kind.name != self.named.name:
            yield f"{board} stays {kind.name}; if that is wrong, correct its line in {self.register.path}"

    def _kind_with_memory_of(self, board: Board) -> BoardKind | None:
        """Return a kind of the fleet that the board could be, and whose stated memory it does not exceed."""
        stated = (kind for kind in self.fleet.own.board if _states_memory(kind))
        return next(
            (kind for kind in stated if self._could_be(board, kind) and not _has_more_memory(board, kind)), None
        )

    def _could_be(self, board: Board, kind: BoardKind) -> bool:
        """Tell whether a board has a kind's memory. The eFuses know only PSRAM in the chip's package, as in modules."""
        if board.flash_mb is not None and board.flash_mb * MIB < kind.profile.flash_bytes:
            return False
        if board.psram_mb is None:
            return True
        if board.psram_mb >= _OCTAL_MB:
            return kind.has_octal_psram or not (kind.profile.psram_bytes or kind.uses_octal_pins(self.fleet.own.sense))
        if board.psram_mb == 0 and kind.module is None:
            return True
        return board.psram_mb * MIB >= kind.profile.psram_bytes


def _states_memory(kind: BoardKind) -> bool:
    return kind.module is not None or kind.flash is not None


def _has_more_memory(board: Board, kind: BoardKind) -> bool:
    if not _states_memory(kind):
        return False
    profile = kind.profile
    return (board.flash_mb or 0) * MIB > profile.flash_bytes or (board.psram_mb or 0) * MIB > profile.psram_bytes


def _memory(board: Board) -> str:
    sizes = [] if board.flash_mb is None else [f"{board.flash_mb} MB of flash"]
    if board.psram_mb is not None:
        sizes.append(f"{board.psram_mb} MB of PSRAM" if board.psram_mb else "no PSRAM")
    return " and ".join(sizes)
