"""Run a fleet whose boards are whole emulated chips."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from gossamer.fleet.hardware.emulated.board import ChipBoard, Margins
from gossamer.fleet.hardware.emulated.emulator import BLANK_EFUSES, EFUSES, FLASH
from gossamer.fleet.hardware.emulated.project import ChipProgram
from gossamer.fleet.traces.trace import Trace
from gossamer.fleet.twin.boards import Air, Board
from gossamer.util.keys import keep_out_of_git


class ChipAir(Air):
    """Boards that boot from the ROM, and share the virtual time and the radio of boards on the PC.

    If there is a `program` for the PC, each board is compared with it at every step. `run` raises RunError for a
    difference, a panic, a watchdog, or a stack or heap that is nearly used up.
    """

    def __init__(
        self,
        program: Path | None,
        image: bytes,
        key: bytes,
        traces: Sequence[Trace],
        folder: Path,
        chips: Sequence[ChipProgram],
    ) -> None:
        self._image = image
        self._chips: list[ChipBoard] = []
        super().__init__(program or Path(), image, key, traces, folder)
        self._chips = [
            ChipBoard(board.number, board.folder, board.trace, chip, is_compared=program is not None)
            for board, chip in zip(self.boards, chips, strict=True)
        ]
        self.boards = [*self._chips]
        keep_out_of_git(folder, [f"*/{FLASH}"])
        self._flash()

    def set_ids(self, ids: Sequence[int]) -> None:
        """Give the boards other numbers before they start. A chip reads its number from its flash."""
        super().set_ids(ids)
        self._flash()

    def _flash(self) -> None:
        for board in self._chips:
            identity = (board.folder / "identity.bin").read_bytes()
            (board.folder / FLASH).write_bytes(board.program.flash(self._image, identity))
            (board.folder / EFUSES).write_bytes(BLANK_EFUSES)

    @property
    def margins(self) -> list[Margins]:
        """Return each board's least free heap and stacks so far."""
        return [board.margins for board in self._chips]

    def start(self, board: Board) -> None:
        """Switch a board on: it boots with what its flash has."""
        chip = self._chips[board.number]
        chip.unsent_inputs = list(chip.inputs.values())
        chip.boot(self.ms)
        if chip.double is not None:
            super().start(chip.double)
