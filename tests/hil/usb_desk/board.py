"""One USB device: its port, its reset circuit, its loader, and the program in its flash."""

import mmap
import os
import termios
import time
import tty
from contextlib import suppress

from gossamer.spec.constants import HEADER_BYTES, MessageType
from gossamer.spec.errors import FrameError
from gossamer.spec.wire import Header, cobs_decode
from tests.hil.rom import CHANGE_BAUD, FLASH_BYTES, Loader

DTR, RTS = termios.TIOCM_DTR, termios.TIOCM_RTS
USB_IDS = {
    "jtag": (0x303A, 0x1001),  # The chip's own USB.
    "cp2102n": (0x10C4, 0xEA60),
    "cp2102c": (0x10C4, 0xEA64),  # It asserts RTS while it receives, which resets the chip unless DTR is asserted too.
    "ch340": (0x1A86, 0x7523),  # It has no serial number.
    "ftdi": (0x0403, 0x6001),
    "tinyusb": (0x303A, 0x4001),  # A program's own USB device, as on many new boards.
}
FLASH_ID_REGISTER, FLASH_ID = 0x60002058, 0x1640EF  # Winbond, 4 MB


class Board(Loader):
    """A board, or with `is_chip` False an adapter with something else behind it.

    `firmware(board)` returns the program that runs after a reset. `on_round(board, number)` is called when a round is
    first announced to it. While `is_hung`, it ignores its reset lines until it is unplugged.
    """

    def __init__(self, desk, number, kind, is_chip=True, chip_id=9):
        mac = bytes([0x34, 0x85, 0x18, 0xAB, 0xCD, number])
        super().__init__(chip_id, mac)
        self.registers[FLASH_ID_REGISTER] = FLASH_ID
        self.desk, self.kind, self.is_chip, self.mac = desk, kind, is_chip, mac.hex(":")
        self.serial = {"jtag": self.mac.upper(), "ch340": None}.get(kind, f"bridge{number:02}")
        self.location = f"1-2.{number + 1}"
        self.folder = desk.folder / f"board-{number}"
        self.folder.mkdir()
        self.flash_file = self.folder / "flash"
        self.flash_file.write_bytes(self.flash)
        with self.flash_file.open("r+b") as file:
            self.flash = mmap.mmap(file.fileno(), FLASH_BYTES)
        self.firmware = desk.firmware
        self.on_round = lambda board, number: None
        self.rounds = set()
        self.is_hung = False
        self.busy_until_s = 0.0  # Its program waits until then.
        self.resets = self.opens = self.received_bytes = 0
        self.path = self.terminal = self.master = self.program = None
        self.is_open = self._is_loading = self._selects_loader = False
        self.lines = 0
        self.unsent = bytearray()
        self._partial = b""

    def plug(self):
        """Connect it under the lowest free name, as Linux does."""
        with self.desk.lock:
            self.master, slave = os.openpty()
            tty.setraw(slave)
            settings = termios.tcgetattr(slave)
            settings[2] |= termios.HUPCL
            termios.tcsetattr(slave, termios.TCSANOW, settings)
            os.set_blocking(self.master, False)
            self.terminal, self.path = os.ttyname(slave), self.desk.free_name()
            os.close(slave)
            self.path.symlink_to(self.terminal)
            self.lines, self.is_hung = 0, False
            self.boot("0x1 (POWERON)")
        return self

    def unplug(self):
        with self.desk.lock:
            self.halt()
            if self.master is not None:
                self.path.unlink()
                os.close(self.master)
            self.master, self.is_open = None, False
            self.unsent.clear()

    def limit_baud(self):
        """Garble the loader's answers above 230,400 baud, as a long cable does."""

        def spoil(command, times, data):
            is_fast = termios.tcgetattr(self.master)[5] > termios.B230400 and command != CHANGE_BAUD
            return bytes(byte ^ 0x24 for byte in data) if is_fast else data

        self.spoil = spoil

    def latch_download_mode(self):
        """Brown out while GPIO0 is low. Only a reset by the watchdog reads that pin again."""
        boot, before = self.boot, self.watchdog_resets
        self.boot = lambda reason, into_loader=False: boot(reason, into_loader or self.watchdog_resets == before)
        self.boot("0xf (BROWNOUT_RST)")

    def halt(self):
        if self.program is not None:
            self.program.stop()
        self.program, self._is_loading, self._partial, self.busy_until_s = None, False, b"", 0.0

    def boot(self, reason, into_loader=False):
        self.halt()
        if self.is_chip:
            mode = "0x0 (DOWNLOAD(USB/UART0))" if into_loader else "0x8 (SPI_FAST_FLASH_BOOT)"
            self.print(f"ESP-ROM:esp32s3-20210327\r\nrst:{reason},boot:{mode}\r\n".encode())
            self._is_loading = into_loader
            self.program = None if into_loader else self.firmware(self)

    def print(self, data):
        """Send bytes to the PC. They are lost unless the port is open."""
        if self.is_open:
            self.unsent += data

    _say = print

    def set_lines(self, lines):
        """RTS alone holds the chip in reset, and DTR alone selects the loader. The chip's own USB latches that."""
        was_held, self.lines = self.lines == RTS, lines
        if self.is_hung:
            return
        if lines == RTS and not was_held:
            self.resets += 1
            self.halt()
            self.unsent.clear()
        elif lines != RTS and was_held:
            is_own = self.kind == "jtag"
            reason = "0x15 (USB_UART_CHIP_RESET)" if is_own else "0x1 (POWERON)"
            self.boot(reason, self._selects_loader if is_own else lines == DTR)
            self._selects_loader = False
        elif lines in (0, DTR):
            self._selects_loader = lines == DTR

    def serve(self):
        """Move bytes in both directions."""
        if self.is_open:
            self._read()
        if self.program is not None and time.monotonic() >= self.busy_until_s:
            self.program.poll()
        if self.is_open and self.unsent:
            resets_itself = self.kind == "cp2102c" and not self.lines & DTR
            with suppress(BlockingIOError):
                del self.unsent[: os.write(self.master, self.unsent[:16] if resets_itself else self.unsent)]
            if resets_itself:
                self.unsent.clear()
                self.resets += 1
                self.boot("0x1 (POWERON)")

    def _read(self):
        try:
            data = os.read(self.master, 1 << 16)
        except BlockingIOError:
            return
        except OSError:  # The last process has closed the port.
            self.is_open = False
            self.unsent.clear()
            if termios.tcgetattr(self.master)[2] & termios.HUPCL:
                self.set_lines(0)
            return
        self.received_bytes += len(data)
        if self._is_loading:
            self._partial = self._take_all(self._partial + data)
            if self._partial is None:
                self.unplug()
        elif (program := self.program) is not None:
            self._watch_rounds(data)
            if self.program is program:
                program.receive(data)

    def _watch_rounds(self, data):
        *pieces, self._partial = (self._partial + data).split(b"\0")
        for piece in pieces:
            with suppress(FrameError):
                if len(frame := cobs_decode(piece)) < HEADER_BYTES:
                    continue
                header = Header.of(frame)
                if header.type == MessageType.ROUND and header.round not in self.rounds:
                    self.rounds.add(header.round)
                    self.on_round(self, header.round)
