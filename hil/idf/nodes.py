"""Make boards the ESP-IDF nodes of an experiment. What can be refused is checked before the first board is written."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

from gossamer.errors import RunError
from gossamer.hil import Port
from gossamer.hil.backups import backup_folder
from gossamer.hil.bench import as_mac
from gossamer.hil.choosing import Choice, choose_boards
from gossamer.hil.flash import for_each, write_in_order
from gossamer.hil.idf.console import await_broker
from gossamer.hil.idf.contents import Board, read_board
from gossamer.hil.idf.dialog import Dialog
from gossamer.hil.idf.idf import find_idf
from gossamer.hil.idf.network import Network
from gossamer.hil.idf.node_program import Connection, NodeVariant, variant_for
from gossamer.hil.idf.program import Parts, Program, erased
from gossamer.hil.listen import hear
from gossamer.hil.usb import UsbBench
from gossamer.job import Job
from gossamer.toolchain import pack_identity

_REFUSAL: Final = re.compile("the node (does not start: .*)")  # From gs_way_uart.c.
_HELLO_S: float = 12.0  # A refusal is repeated after 10 s, and a USB port may return too late for the first.


@dataclass(frozen=True)
class NodeBoard:
    """A board, with the number and the program that it is to get."""

    number: int
    board: Board
    program: Program

    def parts(self, image: bytes, key: bytes, network: Network | None) -> Parts:
        """Return what to write. The identity is erased first and written last, so a half-written board does not run.

        The checkpoints stay, for --resume. Earlier settings go, since they may hold passwords or another run's key.
        """
        table = self.program.table
        nvs_at, nvs_bytes = table["nvs"]
        return [
            erased(*table["identity"]),
            *sorted(self.program.parts.items()),
            erased(nvs_at, nvs_bytes) if network is None else (nvs_at, network.packed(self.number, nvs_bytes)),
            (table["experiment"][0], image),
            (table["identity"][0], pack_identity(self.number, len(image), key)),
        ]


def plan_nodes(
    job: Job, bench: UsbBench, choice: Choice, dialog: Dialog, *, uses_wifi: bool, uses_tls: bool = False
) -> list[NodeBoard]:
    """Read the boards, ask for the owner's consent, and build their programs. Raises RunError, OSError."""
    idf = find_idf()
    boards = list(read_boards(job, bench, replace(choice, defer=None), dialog).values())
    variants = []
    for node, board in enumerate(boards):
        dialog.say(f"node {node}  {board}")
        cable: Connection = "USB" if as_mac(board.port.serial) == board.mac else "UART"
        variants.append(variant_for(job, node, board, "Wi-Fi" if uses_wifi else cable, dialog.say, uses_tls=uses_tls))
    confirm_overwriting(boards, dialog)
    if idf.needs_download:
        dialog.say("Docker first downloads Espressif's image, which has several gigabytes")
    built: list[NodeVariant] = []
    programs = []
    for variant in variants:
        if variant not in built:
            dialog.say(f"building the node for {variant} with {idf}; the first time, this takes a few minutes")
            built.append(variant)
            programs.append(variant.build(job, idf, partial(dialog.progress, "building")))
    return [NodeBoard(node, board, programs[built.index(variants[node])]) for node, board in enumerate(boards)]


def write_nodes(
    nodes: Sequence[NodeBoard], bench: UsbBench, image: bytes, key: bytes, network: Network | None, dialog: Dialog
) -> None:
    """Write the boards, and see that they start and reach any broker. Raises RunError with a line for each failure.

    Only a board can test the network's settings. So one goes first, and if possible one that has nothing to lose.
    """
    waiting = {node.board.port: node for node in nodes}

    def install(port: Port) -> None:
        node = waiting[port]
        where = f"node {node.number} at {port.path}"
        parts = node.parts(image, key, network)
        try:
            write_in_order(port, node.board.mac, parts, partial(dialog.progress, f"writing node {node.number}"))
        except RunError as error:
            raise RunError(error.what, where, f"{error.mend}, and repeat the command to finish") from error
        if network is not None:
            await_broker(bench, port, where)
        elif refusal := _REFUSAL.search(hear(bench, [port], _HELLO_S, reset=True)[0].words):
            raise RunError(refusal[1], where)
        dialog.say(f"node {node.number}  {'is flashed' if network is None else 'has reached the broker'}")

    if network is not None:
        first = min(nodes, key=lambda node: (bool(_fleet_concern(node.board)), bool(_concern(node.board)))).board.port
        try:
            install(first)
        except RunError as error:
            raise RunError(f"{error}\nNo other board was changed.") from error
        del waiting[first]
    for_each(install, waiting)


def read_boards(job: Job, bench: UsbBench, choice: Choice, dialog: Dialog) -> dict[int, Board]:
    """Lock and read the board of each node. Raises RunError."""
    chosen = choose_boards(bench, choice, job.experiment.experiment.nodes, read_board, dialog.say)
    return {node: replace(board, port=port) for node, (port, board) in chosen.items()}


def confirm_overwriting(boards: Iterable[Board], dialog: Dialog) -> None:
    """Ask before boards lose other firmware or a fleet's lessons. Raises RunError without the owner's consent."""
    if concerns := [concern for board in boards if (concern := _concern(board))]:
        dialog.confirm(concerns)


def _concern(board: Board) -> str | None:
    """An empty board and an experiment's node need no consent."""
    if backup_folder(board.mac).is_dir():
        hint = "`gossamer board list --check` restores it"
        return f"{board} has not got its program back from an interrupted command, and will lose it ({hint})"
    if board.has_foreign_program:
        return f"{board} holds other firmware, which will be overwritten (unplug it, or choose boards with --port)"
    if board.runs_experiment and not board.table and board.tag is not None and board.stores["samples"].in_use:
        return f"{board} still holds its samples as board {board.tag.number} of a fleet, and will lose them"
    if concern := _fleet_concern(board):
        return concern
    if board.table and board.program and not board.program.startswith("gossamer_"):
        return f"{board} holds {board.program}, which will be overwritten (unplug it, or choose boards with --port)"
    return None


def _fleet_concern(board: Board) -> str | None:
    member = board.identity or board.tag
    if board.was_lent or not (member or board.has_learned):
        return None
    which = f"board {member.number}" if member else "a board"
    return f"{board} is {which} of a fleet, and may lose what it has learned (unplug it, or choose boards with --port)"
