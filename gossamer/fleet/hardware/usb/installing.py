"""Give the named boards a test build and an empty memory. All of them are checked before the first is written."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.config.board import BoardKind
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.esp_idf.cmake import linked_folder
from gossamer.fleet.folder.register import Register
from gossamer.fleet.hardware.hooked import HookedProgram, build_hooked, check_room, hooked_variants
from gossamer.fleet.hardware.kinds import Kinds, named_kind
from gossamer.fleet.hardware.plan import Marks, Placement
from gossamer.fleet.hardware.program import check_ram
from gossamer.fleet.hardware.writing import clearing, installing
from gossamer.fleet.twin.radio.espnow import fits_radio
from gossamer.hil import Port
from gossamer.hil.flash import side_by_side, write_in_order
from gossamer.hil.idf.contents import Board, Tag, connected, read_board, tag_offset
from gossamer.hil.idf.idf import find_idf
from gossamer.hil.idf.program import Parts, Program
from gossamer.hil.usb import UsbBench
from gossamer.system import system
from gossamer.toolchain import pack_identity
from gossamer.util.keys import new_secret
from gossamer.util.text import counted

# A board's tag has this in the place of a fleet's fingerprint. So any checkout knows that it holds nothing of value.
_UNDER_TEST: Final = b"board under test"
_PORTS: Final = "--gossamer-ports"


@dataclass(frozen=True)
class BenchOptions:
    """pytest's options for boards. Raises RunError unless the ports are named, each of them once."""

    ports: Sequence[str]
    kind: str | None = None
    may_overwrite: bool = False
    taken: int = 0  # So many of the ports serve the test's earlier fleets.

    def __post_init__(self) -> None:
        if not self.ports:
            what = "tests erase what boards have learned, so their ports must be named"
            raise RunError(what, None, f"add {_PORTS}=PORT,PORT; `gossamer board list` shows them")
        if len(set(map(system.real_port, self.ports))) < len(self.ports):
            raise RunError("names a port twice", _PORTS, "name each board once")


@dataclass(frozen=True)
class Installed:
    """Locked boards, by their numbers, and what they were given."""

    bench: UsbBench
    ports: Sequence[Port]
    programs: Sequence[HookedProgram]
    image: bytes = field(repr=False)
    key: bytes = field(repr=False)


@contextmanager
def install_for_test(
    options: BenchOptions, fleet: Fleet, app: Path, image: bytes, count: int, say: Callable[[str], None]
) -> Iterator[Installed]:
    """Lock, clear and flash so many boards, in the order of their ports. Raises RunError, OSError."""
    if (needed := options.taken + count) > len(options.ports):
        what = f"names {counted(len(options.ports), 'board')}, but the test needs {needed}"
        raise RunError(what, _PORTS, "name more, or give gossamer_fleet fewer `traces` or `boards`")
    if not fits_radio(fleet.rules.link.mtu_bytes):
        raise RunError("link.mtu_bytes is too long for ESP-NOW, which tests use", str(fleet.path), "lower it")
    paths = options.ports[options.taken : needed]
    with closing(UsbBench(paths)) as bench:
        ports = connected(bench, paths)
        idf = find_idf()
        for port in ports:
            bench.take(port)
        boards = side_by_side(read_board, ports)
        variants = hooked_variants("hil", fleet, app, image, _admit(options, fleet, boards))
        for variant, board in zip(variants, boards, strict=True):
            variant.check_board(board)
        programs = build_hooked(idf, variants, say)
        for number, built in enumerate(programs):
            check_room(built.program, image)
            say(f"board {number} is {boards[number]}; {check_ram(built.program, image, number)}")
        key = new_secret()

        def write(port: Port) -> None:
            number = ports.index(port)
            parts = _parts(boards[number], number, programs[number].program, image, key)
            write_in_order(port, boards[number].mac, parts, lambda done, total: None)

        side_by_side(write, ports)
        yield Installed(bench, ports, programs, image, key)


def _admit(options: BenchOptions, fleet: Fleet, boards: Sequence[Board]) -> list[BoardKind | None]:
    """Return the boards' kinds. Raises RunError for those that `fleet flash` would ask about."""
    if len({board.mac for board in boards}) < len(boards):
        raise RunError("names both sockets of a board", _PORTS, "name only the one marked USB")
    out = linked_folder(fleet.path.parent, fleet.path.name)
    try:
        kinds = Kinds(fleet, Register.read(out), named_kind(fleet, options.kind))
        found = [kinds.of(board) for board in boards]
    except RunError as error:
        raise RunError(str(error).replace("--board", "--gossamer-board")) from None
    if options.kind is None and (doubts := [doubt for board in boards for doubt in kinds.concerns(board)]):
        raise RunError(", and ".join(doubts), None, "if that is right, add --gossamer-board=KIND")
    marks = Marks.read(out)
    concerns = [f"{board} {concern}" for board in boards if (concern := _concern(board, marks))]
    if concerns and not options.may_overwrite:
        fix = f"name other boards in {_PORTS}, or add --gossamer-overwrite once to erase these"
        raise RunError(f"{', and '.join(concerns)}, so no board was changed", None, fix)
    return found


def _concern(board: Board, marks: Marks) -> str | None:
    """Say what a board holds, unless that is nothing, a node, an earlier test or the project's untaught fleet."""
    if board.was_lent:
        return None if board.is_only_node else "holds other firmware"
    if (number := marks.proven_number(board)) is not None:
        return f"holds what it has learned as board {number} of this fleet" if board.has_learned else None
    has_owner = board.identity is not None and board.identity.owner  # Flashing by hand leaves an earlier tag in place.
    if board.tag is not None and board.tag.fingerprint == _UNDER_TEST and not has_owner:
        return None
    if stranger := board.identity or board.tag:
        return f"is board {stranger.number} of another fleet"
    if board.has_other_firmware:
        return "holds other firmware"
    return "holds what another fleet has learned" if board.has_learned else None


def _parts(board: Board, number: int, program: Program, image: bytes, key: bytes) -> Parts:
    """Return what to write. The tag is never erased, so the next test accepts a board after a cancelled job too."""
    cleared = [part for part in clearing(board, program.table) if part[0] != tag_offset(program.table)]
    identity = pack_identity(number, len(image), key)
    placement = Placement(board, number, keeps=False)
    return cleared + installing(placement, program, image, identity, Tag(number, _UNDER_TEST), None)
