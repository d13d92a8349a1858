"""The programs of mock boards for `gossamer board calibrate --on hil`, with hardware that a test chooses.

None of their times comes from the twin's tables. The processor is the cycle model, which executes the Xtensa code. The
flash and the radio run on clocks of their own, in measure_here.c and in the stubs of ESP-IDF.
"""

import functools
import re
import tempfile
from dataclasses import dataclass
from pathlib import Path

from gossamer import toolchain
from gossamer.runs.reference_work import ReferenceWork, reference_jobs
from gossamer.twin_emu.cycles.board import IN_RAM
from gossamer.twin_emu.cycles.chip import run
from tests.hil.idf.project import PROJECT, SERIAL, build
from tests.hil.usb_desk.programs import Process, Text, usual_firmware

RADIO_MAIN = PROJECT / "measure/main/main.c"
APP_AT = 0x10000


@dataclass(frozen=True)
class Hardware:
    """The defaults are the figures of the sources that the model cites."""

    slowness: float = 1.0
    clock_khz: int = 240_001
    erase_us: int = 70_000  # ESP32-S3 Series Datasheet, table 5-11
    program_us: int = 800
    # Bytes per second and percent lost. The ESP-FAQ has 214 kbit/s. A broadcast saves 314 of a packet's 3,210 us.
    unicast: tuple[int, int] = (26_750, 0)
    broadcast: tuple[int, int] = (29_650, 0)
    ram: str = "208000,54000,8000,50000"  # As in an emulated chip. The stubs' Wi-Fi takes the last block.
    has_antenna: bool = True


@functools.cache
def cycle_model_output():
    """Return what the programs for rounds and for inference print on the cycle model."""
    with tempfile.TemporaryDirectory() as folder:
        work = ReferenceWork(Path(folder))
        images = work.rounds.for_emulator(toolchain.Target.ESP32S3), work.inference._modelled
        return [run(image, "gs_board_on_fault", IN_RAM, loop_jumps=True).written for image in images]


@functools.cache
def radio_program(over_usb):
    with tempfile.TemporaryDirectory() as folder:
        options = SERIAL | {"GOSSAMER_RADIO": "y", "GOSSAMER_LINE_USB": "y" if over_usb else "n"}
        return build(Path(folder), options, main=RADIO_MAIN).read_bytes()


def start_radio(folder, air, hardware, *, over_usb):
    """Return the command and the environment of the radio's program; `{line}` stands for its serial line."""
    program = folder / "radio"
    if not program.exists():
        program.write_bytes(radio_program(over_usb))
        program.chmod(0o755)
    air = air if hardware.has_antenna else folder
    environment = {"STUB_LINE": "{line}", "STUB_AIR": air, "STUB_RAM": hardware.ram, "STUB_OWN_CLOCK": 1}
    rates = {"STUB_UNICAST": hardware.unicast, "STUB_BROADCAST": hardware.broadcast}
    return [program], environment | {name: "{},{}".format(*rate) for name, rate in rates.items()}


def firmware(hardware):
    """Return the function with which a board of a desk chooses its program."""
    rounds, inference = cycle_model_output()  # The desk's thread must not wait for these.
    images = [job.image for job in reference_jobs()]

    def choose(board):
        head = board.flash[: 1 << 18]
        if head.startswith(b"bootloader.."):  # From the stand-in for idf.py, whose application is the project's files.
            project = board.flash[APP_AT : APP_AT + 20_000]
            over_usb = b"CONFIG_GOSSAMER_LINE_USB=y" in project
            assert over_usb == (board.kind == "jtag") and b"CONFIG_GOSSAMER_RADIO=y" in project
            return Process(board, *start_radio(board.folder, board.desk.folder, hardware, over_usb=over_usb))
        if head.startswith(b"\xe9") and b"rounds begin" in head[:4096]:
            assert all(image in head for image in images)
            return Text(board, _as_board(rounds, b"case", 7, hardware))
        if head.startswith(b"\xe9") and b"bench begins" in head[:4096]:
            return Text(board, _as_board(inference, b"marks", None, hardware))
        return usual_firmware(board, (hardware.erase_us, hardware.program_us))

    return choose


def _as_board(written, name, counters, hardware):
    """Slow down the first words of some lines, and add the line in which a board describes itself."""

    def slowed(line):
        words = line[1].split()
        words[:counters] = [b"%08x" % round(int(word, 16) * hardware.slowness) for word in words[:counters]]
        return b" ".join([name, *words])

    described = b"\\g<0>ESP32-S3, MAC 348518abcd00, %d kHz measured\n" % hardware.clock_khz
    return re.sub(b"begins?\n", described, re.sub(name + rb"((?: \w{8})+)", slowed, written))
