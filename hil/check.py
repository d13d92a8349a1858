"""Find out what a board does that no emulator can tell, and leave it as it was: `gossamer board list --check`.

Two programs are flashed one after the other, each for two clocks: the self-test of the arithmetic
(firmware/selftest/main.c), and what measures flash and line and writes checkpoints (firmware/selftest/measure.c).
"""

from __future__ import annotations

import contextlib
import functools
import random
import re
import select
import tempfile
import time
import zlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, Protocol

from gossamer.errors import RunError
from gossamer.hil.backups import Borrowed, borrowed, sectors_of
from gossamer.hil.bench import Port, as_mac
from gossamer.hil.diagnosis import readable
from gossamer.hil.flash import Told, side_by_side
from gossamer.hil.stream import GREETING, SerialStream, gather
from gossamer.link.lines import Stream
from gossamer.toolchain import Image, esp32s3
from gossamer.util.flash_chip import PAGE_BYTES, PAGE_PROGRAM_US, SECTOR_BYTES, SECTOR_ERASE_US
from gossamer.util.selftest import GROUPS, judge

CLOCKS_MHZ: Final = (240, 160)  # the rest is measured at the last
CUTS: Final = 8
LINE_BYTES: Final = 1 << 16
ANSWER_BYTES: Final = 192
_ANSWERS: Final = 20
_FLASH_BYTES: Final = 4 * 4096  # that its speed is measured with
_FLASH_PASSES: Final = 4
_SCRATCH_BYTES: Final = 16 * 4096
_READ_BYTES: Final = 1 << 16
_GREETED: Final = b"kHz measured\n"
_START_S: Final = 5.0
_ASK_AGAIN_S: Final = 0.5
_ANSWER_S: Final = 5.0
_LONG_S: Final = 60.0  # the self-test, and 64 KB at 115,200 baud
_CUT_WITHIN_S: Final = 0.3  # after a checkpoint: others are under way


class Bench(Protocol):
    """Open a board's port (`hil.usb.UsbBench`)."""

    def open(self, port: Port, *, reset: bool) -> SerialStream:
        """Open it; with `reset` the board starts anew."""
        ...


@dataclass
class Findings:
    """Hold what was found: a name and words each, and whether anything is not as it should be."""

    lines: list[tuple[str, str]] = field(default_factory=list)
    faults: int = 0
    warnings: list[str] = field(default_factory=list)

    def add_fault(self, name: str, error: RunError | OSError) -> None:
        """Note a failure, with its hint if it has one."""
        if isinstance(error, RunError):
            text = str(RunError(error.what, None, error.mend))
        else:
            text = error.strerror or str(error)
        self.lines.append((name, f"FAULT: {text}"))
        self.faults += 1

    def add(self, name: str, find: Callable[[], str]) -> None:
        """Find something out; a failure is a finding, too."""
        try:
            self.lines.append((name, find()))
        except (RunError, OSError) as error:
            self.add_fault(name, error)


@dataclass(frozen=True)
class Subject:
    """Reach what is checked: a board, or an emulated one."""

    name: str
    load: Callable[[Path], object]  # writes a program to the flash
    start: Callable[[], Stream]  # lets it start anew, and opens its line
    told: Callable[[str], None]
    slowness: float = 1.0  # times as long as for a board is waited for it


@dataclass(frozen=True)
class Programs:
    """Hold the images by their clocks, and the parts of the flash (address, bytes) that a check changes."""

    tests: Mapping[int, Path]
    measures: Mapping[int, Path]
    regions: Sequence[tuple[int, int]]


def _check_boards(bench: Bench, ports: Sequence[Port], told: Told) -> list[Findings]:
    """Check boards side by side. Whatever fails on one, including its backup or its restoring, is its fault."""
    found = {port: Findings() for port in ports}
    if not ports:
        return []
    with tempfile.TemporaryDirectory(prefix="gossamer-check-") as made:
        programs = write_programs(Path(made))
        with borrowed(ports, programs.regions, told, lambda port, *fault: found[port].add_fault(*fault)) as boards:
            by_port = {lent.port: lent for lent in boards}

            def check(port: Port) -> None:
                found[port].lines += _facts(by_port[port])
                try:
                    examine(_subject(bench, by_port[port]), programs, found[port])
                except (RunError, OSError) as error:
                    found[port].add_fault("flashing", error)

            side_by_side(check, by_port)
    return list(found.values())


def _subject(bench: Bench, lent: Borrowed) -> Subject:
    def start() -> Stream:
        lent.check_interrupt()
        return bench.open(lent.port, reset=True)

    return Subject(
        str(lent.port),
        load=lambda program: lent.write([(0, program.read_bytes())]),
        start=start,
        told=functools.partial(lent.told, lent.port),
    )


def _facts(lent: Borrowed) -> list[tuple[str, str]]:
    return [("chip", lent.chip), ("flash chip", lent.flash_chip), ("port", _kind(lent.port))]


def write_programs(folder: Path) -> Programs:
    """Build the programs of a check. Raises ToolchainError."""
    tests = {mhz: _program(esp32s3.build_selftest(mhz), folder) for mhz in CLOCKS_MHZ}
    measures = {mhz: _program(measure := esp32s3.build_measure(mhz), folder) for mhz in CLOCKS_MHZ}
    most_bytes = max(path.stat().st_size for path in (*tests.values(), *measures.values()))
    regions = [
        sectors_of(0, most_bytes),
        (measure.symbols["gs_checkpoints_offset"][0], _SCRATCH_BYTES),
    ]
    return Programs(tests, measures, regions)


def examine(board: Subject, programs: Programs, found: Findings) -> None:
    """Run the programs, and add what they find. Raises RunError if one cannot be flashed."""
    for mhz in CLOCKS_MHZ:
        board.load(programs.tests[mhz])
        found.add(f"arithmetic, {mhz} MHz", lambda: _arithmetic(board))
        board.load(programs.measures[mhz])
        found.add(f"clock, {mhz} MHz", functools.partial(_clock, board, mhz))
    board.told("measuring")
    _measure(found, board)
    board.told(f"cutting {CUTS} checkpoints short")
    found.add("checkpoints", lambda: _cuts(board))


def _program(image: Image, folder: Path) -> Path:
    own = folder / image.elf.stem
    own.mkdir()
    return esp32s3.write_program(image, own)


def _kind(port: Port) -> str:
    return "USB-Serial-JTAG" if as_mac(port.serial) else "a bridge to UART0, or unknown"


class Talk:
    """Speak with the program that measures. Raises RunError: it says nothing."""

    def __init__(self, board: Subject) -> None:
        self._stream = board.start()
        self._where = board.name
        self._slowness = board.slowness
        try:
            measured = re.search(rb"(\d+) kHz measured", self._greet())
        except BaseException:
            self.close()
            raise
        self.khz = int(measured[1]) if measured else 0

    def _greet(self) -> bytes:
        """Ask who it is until it listens; return the answer, and leave none under way."""
        said, asked = b"", 0
        deadline_s = time.monotonic() + _START_S * self._slowness
        while _GREETED not in said:
            if time.monotonic() > deadline_s:
                raise RunError(f"it says nothing; seen: {readable(said.decode('latin-1')) or 'nothing'}", self._where)
            self.send(GREETING)
            asked += 1
            said += self.hear(lambda data: _GREETED in data, _ASK_AGAIN_S, missing_ok=True)
        self.hear(lambda data: (said + data).count(_GREETED + b"\0") >= asked, _ASK_AGAIN_S, missing_ok=True)
        return said

    def close(self) -> None:
        """Give the port back."""
        self._stream.close()

    def send(self, data: bytes) -> None:
        """Say something, as fast as it is taken. Raises RunError, ConnectionError."""
        view = memoryview(data)
        deadline_s = time.monotonic() + _LONG_S * self._slowness
        while view:
            with contextlib.suppress(BlockingIOError):
                view = view[self._stream.send(bytearray(view[:_READ_BYTES])) :]
                continue
            if not select.select([], [self._stream], [], max(0.0, deadline_s - time.monotonic()))[1]:
                raise RunError("it takes nothing", self._where)

    def hear(self, is_all: Callable[[bytes], bool], time_s: float = _ANSWER_S, missing_ok: bool = False) -> bytes:
        """Return what it says, until it is all. Raises RunError."""
        said = bytearray()
        time_s *= self._slowness
        deadline_s = time.monotonic() + time_s
        while not is_all(bytes(said)):
            if not select.select([self._stream], [], [], max(0.0, deadline_s - time.monotonic()))[0]:
                if missing_ok:
                    break
                raise RunError(f"nothing more after {len(said):,} bytes, for {time_s:g} s", self._where)
            more = self._stream.recv(_READ_BYTES)
            if not more:
                raise RunError(f"its connection was lost after {len(said):,} bytes", self._where)
            said += more
        return bytes(said)

    def ask(self, command: bytes, name: str, time_s: float = _ANSWER_S) -> list[str]:
        """Return the words of its answer behind their name. Raises RunError, also where it says something else."""
        self.send(command)
        said = self.hear(lambda data: data.endswith(b"\n\0"), time_s).decode("latin-1").strip("\0\n")
        first, *words = said.split() or [""]
        if first != name:
            raise RunError(f"it says: {readable(said)}", self._where)
        return words

    def ask_numbers(self, command: bytes, name: str, count: int, time_s: float = _ANSWER_S) -> list[int]:
        """Do `ask` for an answer that consists of so many numbers. Raises RunError."""
        words = self.ask(command, name, time_s)
        if len(words) != count or not all(re.fullmatch(r"-?\d+", word) for word in words):
            raise RunError("data from the board arrives corrupted", self._where)
        return [int(word) for word in words]


# --- what is found out -----------------------------------------------------------------------------------------------


def _arithmetic(board: Subject) -> str:
    with contextlib.closing(board.start()) as stream:
        said = gather(stream, _LONG_S * board.slowness, lambda said: b"selftest ends" in said, prompt=GREETING)
    verdict = judge(said.decode("latin-1"))
    if not verdict.passed:
        raise RunError("; ".join(verdict.lines()), board.name)
    return f"{len(GROUPS)} groups match SPEC.md"


def _clock(board: Subject, mhz: int) -> str:
    with contextlib.closing(Talk(board)) as talk:
        if not 0.99 < talk.khz / (1000 * mhz) < 1.01:
            raise RunError(f"it runs at {talk.khz:,} kHz", board.name)
        return f"{talk.khz:,} kHz measured"


def _measure(found: Findings, board: Subject) -> None:
    """Measure flash and line. The board starts anew for each row, so that what fails spoils no other."""

    def ask(find: Callable[[Talk], str]) -> str:
        with contextlib.closing(Talk(board)) as talk:
            return find(talk)

    found.add("flash", lambda: ask(_flash))
    found.add("answers", lambda: ask(_answers))
    found.add("from the board", lambda: ask(_from_board))
    found.add("to the board", lambda: ask(_to_board))


def _flash(talk: Talk) -> str:
    erase_us, program_us, read_us = _flash_times_us(talk)
    written, read = (_rate(time_us / 1000, PAGE_BYTES) for time_us in (program_us, read_us))
    modelled = f"{SECTOR_ERASE_US / 1000:.0f} ms and {_rate(PAGE_PROGRAM_US / 1000, PAGE_BYTES)}"
    return f"{erase_us / 1000:.0f} ms to erase a sector, {written} written, {read} read (modelled: {modelled})"


def _flash_times_us(talk: Talk) -> tuple[float, float, float]:
    """Return the mean times to erase a sector, and to program and to read a page. Raises RunError."""
    if not talk.khz:
        raise RunError("its clock could not be measured", "flash")
    answers = [talk.ask(b"f", "flash", _LONG_S) for _ in range(1 + _FLASH_PASSES)]
    if any(len(words) != 4 or not "".join(words[:3]).isdecimal() for words in answers):
        raise RunError("data from the board arrives corrupted", "flash")
    if any(words[3] != "right" for words in answers):
        raise RunError("the data read back differs from what was written", "flash")
    # The first pass only fills the sectors, since some chips erase a blank one faster.
    erased, written, read = (sum(int(words[at]) for words in answers[1:]) * 1000 / talk.khz for at in range(3))
    sectors, pages = (_FLASH_PASSES * _FLASH_BYTES // size_bytes for size_bytes in (SECTOR_BYTES, PAGE_BYTES))
    return erased / sectors, written / pages, read / pages


def _rate(time_ms: float, size_bytes: int) -> str:
    return f"{size_bytes / max(time_ms, 1e-3):,.0f} KB/s"


def _answers(talk: Talk) -> str:
    began_s = time.monotonic()
    for _ in range(_ANSWERS):
        talk.send(b"p")
        talk.hear(lambda data: len(data) >= ANSWER_BYTES)
    return f"{ANSWER_BYTES} bytes after {1000 * (time.monotonic() - began_s) / _ANSWERS:.1f} ms"


def _from_board(talk: Talk) -> str:
    talk.send(b"s")
    began_s = time.monotonic()
    said = talk.hear(lambda data: len(data) >= LINE_BYTES, _LONG_S)
    if said != bytes(1 + i % 255 for i in range(1, LINE_BYTES)) + b"\0":
        raise RunError("data from the board arrives corrupted", "line")
    return _rate(1000 * (time.monotonic() - began_s), LINE_BYTES)


def _to_board(talk: Talk) -> str:
    data = random.Random(1).randbytes(LINE_BYTES)
    began_s = time.monotonic()
    talk.send(b"r" + data)
    if talk.ask_numbers(b"", "taken", 1, _LONG_S)[0] != zlib.crc32(data):
        raise RunError("data for the board arrives corrupted", "line")
    return _rate(1000 * (time.monotonic() - began_s), LINE_BYTES)


def _cuts(board: Subject) -> str:
    """Reset the board again and again while it writes checkpoints, each time at another moment."""
    draw = random.Random(2)
    last = 0
    for cut in range(CUTS + 1):
        with contextlib.closing(Talk(board)) as talk:
            kept = sorted(talk.ask_numbers(b"k", "kept", 2))
            if last and (kept[1] < last or kept[0] != kept[1] - 1):
                raise RunError(
                    f"it wrote checkpoints up to {last}, but has {kept[0]} and {kept[1]} after reset {cut}", board.name
                )
            if cut == CUTS:
                break
            talk.send(b"w")
            said = talk.hear(lambda data: len(re.findall(rb"put \d+\n", data)) >= 2, _LONG_S)
            if b"failed" in said:
                raise RunError("a checkpoint cannot be written", board.name)
            last = int(re.findall(rb"put (\d+)\n", said)[-1])
            time.sleep(draw.uniform(0, _CUT_WITHIN_S))
    return f"{CUTS} resets during a write: the last complete checkpoints survived"
