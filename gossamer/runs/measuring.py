"""Measure the processor, flash, radio and heap of boards: `gossamer board calibrate --on hil` without an experiment."""

from __future__ import annotations

import contextlib
import secrets
import tempfile
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Final

from gossamer.errors import RunError, need_linux
from gossamer.hil.backups import RESTORING, Borrowed, Region, borrowed, sectors_of
from gossamer.hil.bench import Port, as_mac
from gossamer.hil.cables import CableLog, logging_cables
from gossamer.hil.check import _SCRATCH_BYTES, Talk, _flash_times_us, _program, _subject
from gossamer.hil.choosing import free_boards
from gossamer.hil.diagnosis import readable
from gossamer.hil.flash import Told, side_by_side
from gossamer.hil.idf.dialog import Dialog
from gossamer.hil.idf.idf import IMAGE, find_idf
from gossamer.hil.idf.program import Program
from gossamer.hil.measuring.radio import BOARDS_MAX, RadioBoard, Transfer, measure_broadcasts, measure_unicasts
from gossamer.hil.measuring.radio_program import build_radio_program
from gossamer.hil.messages import messenger
from gossamer.hil.stream import GREETING, SerialStream
from gossamer.hil.usb import UsbBench
from gossamer.runs.reference_work import Figures, ReferenceWork, round_figures
from gossamer.system import IS_WINDOWS
from gossamer.timing.measured import modelled_figures
from gossamer.toolchain import esp32s3
from gossamer.twin_emu.cycles.bench import END as BENCH_END
from gossamer.util.text import counted

_RADIO: Final = "the radio and the heap"
_LISTEN_S: Final = 60.0
_CLOCK_TOLERANCE: Final = 0.01


@dataclass
class Survey:
    """Hold the figures by their keys in the file of measurements, and what is missing."""

    predicted: dict[str, float]
    boards: dict[str, dict[str, float]] = field(default_factory=dict)  # by the board's name
    left_out: dict[str, str] = field(default_factory=dict)  # what the bench cannot measure, and why
    faults: list[str] = field(default_factory=list)  # measurements that failed
    warnings: list[str] = field(default_factory=list)  # about the boards' cables
    heap_program_bytes: int | None = None
    is_emulated: bool = False


def measure_emulated(dialog: Dialog) -> Survey:
    """Count the instructions of one emulated board; others would count the same. Raises GossamerError."""
    need_linux("the emulator")
    dialog.say("building the programs, and running them on an emulated board")
    with tempfile.TemporaryDirectory(prefix="gossamer-") as folder:
        work = ReferenceWork(Path(folder))
        figures = dict(round_figures(work.rounds.emulated().cycles))
        figures |= work.inference_figures(work.inference.emulated(), "emulator")
    left_out = {"the flash": "an emulated board has none", _RADIO: "an emulated board has no Wi-Fi"}
    return Survey({**work.predicted, **modelled_figures()}, {"emulator": figures}, left_out, is_emulated=True)


def measure_boards(paths: Sequence[str], clock_mhz: int, dialog: Dialog, told: Told) -> Survey:
    """Measure the boards that are named, or else all that are free, and restore their flash. Raises GossamerError."""
    if IS_WINDOWS:  # which cannot wait for a port
        need_linux("measuring boards", RunError)
    survey = Survey({})
    unrestored: set[str] = set()

    def on_fault(port: Port, step: str, error: RunError) -> None:
        survey.faults.append(f"{step} the flash failed: {error}")
        if step == RESTORING:
            unrestored.add(str(port))

    with (
        contextlib.closing(UsbBench(paths)) as bench,
        tempfile.TemporaryDirectory(prefix="gossamer-") as folder,
        logging_cables(CableLog(lambda port, text: survey.warnings.append(f"{port}: {text}"))),
        messenger() as post,
    ):
        ports, faults = free_boards(bench, dialog.say)
        survey.faults.extend(map(str, faults.values()))
        if not ports:
            return survey
        dialog.say(f"[1/4] building the programs for {counted(len(ports), 'board')}")
        bare = _BarePrograms(Path(folder), clock_mhz, bench)
        survey.predicted = {**bare.work.predicted, **modelled_figures()}
        survey.boards = {str(port): {} for port in ports}
        radios = _radio_programs(ports, survey, dialog)
        parts = [sectors_of(at, len(contents)) for own in radios.values() for at, contents in own.parts.items()]
        with borrowed(ports, _merged([*bare.regions, *parts]), told, on_fault) as lent:
            boards = {board.port: board for board in lent}
            post(dialog.say, "[2/4] measuring the processor and the flash")
            side_by_side(lambda port: bare.measure(boards[port], survey), boards)
            post(dialog.say, f"[3/4] {'measuring' if radios else 'leaving out'} {_RADIO}")
            if radios:
                _measure_radio(bench, boards, radios, survey)
            post(dialog.say, "[4/4] restoring the flash")
    # A board that has dropped out may have had too little power all along, so its figures are only a last resort.
    if good := {name: figures for name, figures in survey.boards.items() if figures and name not in unrestored}:
        survey.boards = good
    return survey


@contextlib.contextmanager
def _noting_faults(survey: Survey, what: str, where: str = "") -> Iterator[None]:
    try:
        yield
    except RunError as error:
        survey.faults.append(f"measuring {what} failed: {RunError(error.what, where or error.where, error.mend)}")
    except OSError as error:
        survey.faults.append(f"measuring {what} failed: {RunError(error.strerror or str(error), where or None)}")


def _merged(regions: Iterable[Region]) -> list[Region]:
    """Join the regions that overlap or touch."""
    merged: list[Region] = []
    for at, size_bytes in sorted(regions):
        if merged and at <= sum(merged[-1]):
            first, first_bytes = merged.pop()
            merged.append((first, max(first_bytes, at + size_bytes - first)))
        else:
            merged.append((at, size_bytes))
    return merged


class _BarePrograms:
    """Hold the programs that need no ESP-IDF, and the regions of the flash that they change."""

    def __init__(self, folder: Path, clock_mhz: int, bench: UsbBench) -> None:
        self.work = ReferenceWork(folder)
        self._clock_mhz, self._bench = clock_mhz, bench
        flash = esp32s3.build_measure(clock_mhz)
        images = self.work.rounds.for_board(clock_mhz), self.work.inference.for_board(clock_mhz), flash
        self._rounds, self._inference, self._flash = files = [_program(image, folder) for image in images]
        scratch = flash.symbols["gs_checkpoints_offset"][0], _SCRATCH_BYTES
        self.regions = [*(sectors_of(0, file.stat().st_size) for file in files), scratch]

    def measure(self, board: Borrowed, survey: Survey) -> None:
        """Run each program. One that fails spoils no other."""
        steps = {"rounds": self._time_rounds, "int8 inference": self._time_inference, "the flash": self._time_flash}
        for what, step in steps.items():
            board.told(board.port, f"timing {what}")
            with _noting_faults(survey, what, str(board.port)):
                survey.boards[str(board.port)] |= step(board)

    def _time_rounds(self, board: Borrowed) -> Figures:
        report = self.work.rounds.read(self._run(board, self._rounds, self.work.rounds.END), str(board.port))
        self._check_clock(report.clock_khz)
        return round_figures(report.cycles)

    def _time_inference(self, board: Borrowed) -> Figures:
        report = self.work.inference.read(self._run(board, self._inference, BENCH_END), str(board.port))
        self._check_clock(report.clock_khz)
        return self.work.inference_figures(report, str(board.port))

    def _time_flash(self, board: Borrowed) -> Figures:
        subject = _subject(self._bench, board)
        subject.load(self._flash)
        with contextlib.closing(Talk(subject)) as talk:
            erase_us, program_us, _ = _flash_times_us(talk)
        return {"sector_erase_us": erase_us, "page_program_us": program_us}

    def _run(self, board: Borrowed, program: Path, end: bytes) -> bytes:
        board.write([(0, program.read_bytes())])
        with contextlib.closing(self._bench.open(board.port, reset=True)) as stream:
            # The program answers on the line that prompts.
            said = stream.gather(_LISTEN_S, lambda said: end in said or board.interrupted.is_set(), prompt=GREETING)
        board.check_interrupt()
        if end not in said:
            what = f"the program did not finish; seen: {readable(said.decode('latin-1')) or 'nothing'}"
            raise RunError(what, None, "try again, or use another cable or port of the board")
        return said

    def _check_clock(self, khz: int | None) -> None:
        if abs((khz or 0) / (1000 * self._clock_mhz) - 1) > _CLOCK_TOLERANCE:
            what = f"it runs at {f'{khz:,} kHz' if khz else 'an unknown frequency'} instead of {self._clock_mhz} MHz"
            raise RunError(what, None, "test the board with `gossamer board list --check`, or try another --clock-mhz")


def _radio_programs(ports: Sequence[Port], survey: Survey, dialog: Dialog) -> dict[Port, Program]:
    """Build the program of each board, or else note why the radio is left out."""
    if not 2 <= len(ports) <= BOARDS_MAX:
        survey.left_out[_RADIO] = f"they need 2 to {BOARDS_MAX} boards"
        return {}
    try:
        idf = find_idf()
    except RunError as error:
        survey.left_out[_RADIO] = str(error)
        return {}
    if idf.needs_download:
        survey.left_out[_RADIO] = f"they need ESP-IDF; `docker pull {IMAGE}` fetches it, and takes several gigabytes"
        return {}
    dialog.say(f"building the radio's program with {idf}; the first time, this takes a few minutes")
    over_usb = {port: bool(as_mac(port.serial)) for port in ports}
    with _noting_faults(survey, _RADIO):
        build = partial(build_radio_program, idf, partial(dialog.progress, "building"))
        built = {is_usb: build(over_usb=is_usb) for is_usb in set(over_usb.values())}
        return {port: built[is_usb] for port, is_usb in over_usb.items()}
    return {}


def _measure_radio(
    bench: UsbBench, boards: Mapping[Port, Borrowed], programs: Mapping[Port, Program], survey: Survey
) -> None:
    """Measure among the boards that work. If one fails, the others start again without it."""
    working: dict[Port, Borrowed] = {}

    def write(port: Port) -> None:
        with _noting_faults(survey, _RADIO, str(port)):
            boards[port].write(sorted(programs[port].parts.items()))
            working[port] = boards[port]

    side_by_side(write, boards)
    working = {port: board for port, board in boards.items() if port in working}
    while len(working) >= 2:
        try:
            _measure_among(bench, working, programs, survey)
            return
        except RunError as error:
            survey.faults.append(f"measuring {_RADIO} failed: {error}")
            if (failed := next((port for port in working if str(port) == error.where), None)) is None:
                return
            del working[failed]
    survey.left_out[_RADIO] = "fewer than 2 boards have kept working"


def _open(bench: UsbBench, port: Port) -> SerialStream:
    """Restart a board and open its port. Raises RunError, whose place is the board."""
    try:
        return bench.open(port, reset=True)
    except RunError as error:
        raise RunError(error.what, str(port), error.mend) from error
    except OSError as error:
        raise RunError(error.strerror or str(error), str(port)) from error


def _measure_among(
    bench: UsbBench, boards: Mapping[Port, Borrowed], programs: Mapping[Port, Program], survey: Survey
) -> None:
    # The programs for USB and for a UART differ in their static RAM, so the heap is converted to that of the first.
    static_bytes = survey.heap_program_bytes = next(iter(programs.values())).static_bytes
    survey.predicted |= modelled_figures(static_bytes)
    session, radios = secrets.randbits(32), {}
    with contextlib.ExitStack() as stack:
        for number, port in enumerate(boards):
            stream = stack.enter_context(contextlib.closing(_open(bench, port)))
            radio = RadioBoard(stream, str(port), number, session)
            radios[radio] = boards[port]
            more_bytes = programs[port].static_bytes - static_bytes
            survey.boards[radio.name]["heap_free_bytes"] = radio.free_bytes + more_bytes
            survey.boards[radio.name]["heap_block_bytes"] = radio.block_bytes + more_bytes

        def telling(text: str) -> Callable[[RadioBoard], None]:
            return lambda radio: radios[radio].told(radios[radio].port, text)

        broadcasts = measure_broadcasts(list(radios), telling("broadcasting"))
        unicasts = measure_unicasts(broadcasts, telling("sending to one peer"))
    _note_transfers(survey, "broadcast", broadcasts)
    _note_transfers(survey, "unicast", unicasts)
    hint = "check its antenna, and move the boards closer"
    survey.faults += [f"{radio.name}: it received no packet; {hint}" for radio in radios if radio not in unicasts]


def _note_transfers(survey: Survey, kind: str, transfers: Mapping[RadioBoard, Transfer]) -> None:
    """A board that received nothing at all is a fault of its own, and does not count as the others' loss."""
    working = {board for transfer in transfers.values() for board, count in transfer.received.items() if count}
    for sender, transfer in transfers.items():
        received = {other: count for other, count in transfer.received.items() if other in working}
        if any(received.values()):
            loss_percent = replace(transfer, received=received).loss_percent
            survey.boards[sender.name] |= {f"{kind}_kbps": transfer.kbps, f"{kind}_loss_percent": loss_percent}
        else:  # Its rate would be that of a driver which refuses packets.
            hint = "check its antenna, or lower CONFIG_GOSSAMER_POWER_DBM in a file that SDKCONFIG_DEFAULTS names"
            survey.faults.append(f"{sender.name}: none of its {transfer.packets:,} {kind}s was received; {hint}")
