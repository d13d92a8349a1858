"""An ESP32-S3 in the emulator labwired, which boots a flash image through the mask ROM."""

import struct
from contextlib import contextmanager

import pytest

RESET_VECTOR = 0x40000400
RAM_AT = 0x3FC88000
UART_CLKDIV = 0x60000014
UART_STATUS = 0x6000001C
UART_FIFO_BYTES = 128
STEP_US = 250


def reset_elf():
    """Return the ELF file that labwired requires. It loads four zeros and leaves the start to the ROM."""
    header = struct.pack("<4s3B9xHHIII", b"\x7fELF", 1, 1, 1, 2, 94, 1, RESET_VECTOR, 52)
    header += struct.pack("<IIHHHHHH", 0, 0x300, 52, 32, 1, 40, 0, 0)
    segment = struct.pack("<8I", 1, 52 + 32, RAM_AT, RAM_AT, 4, 4, 6, 4)
    return header + segment + bytes(4)


class Chip:
    """The chip's lines. Input reaches only UART0, since labwired cannot send to the USB port."""

    def __init__(self, sim):
        self.sim = sim
        self.output = b""
        self._unsent = b""

    def send(self, data):
        self._unsent += data

    def step(self):
        """Run for a moment, and return the new output."""
        # At 115,200 baud, the emulator would spend most of its time waiting for the UART. The ROM resets this divider.
        self.sim.write_u32(UART_CLKDIV, 20)
        room = UART_FIFO_BYTES - 1 - (self.sim.read_u32(UART_STATUS) & 0x3FF)
        self.sim.send_bytes(self._unsent[:room])
        self._unsent = self._unsent[room:]
        try:
            self.sim.run_for(f"{STEP_US}us")
        finally:
            self.output += (new := self.sim.read_uart_bytes())
        return new

    def run_until(self, is_done, within_ms):
        for _ in range(within_ms * 1000 // STEP_US):
            self.step()
            if is_done(self.output):
                return
        pytest.fail(f"after {within_ms} ms, the output is {self.output!r}")

    def settle(self):
        """Run until the firmware, which polls every millisecond, has read and answered all input."""
        while self._unsent:
            self.step()
        for _ in range(3000 // STEP_US):
            self.step()


@contextmanager
def boot(flash, folder, with_usb=False):
    """Yield a chip at its reset. The output is that of UART0, and `with_usb` interleaves that of the USB port."""
    from labwired import Sim

    (folder / "flash.bin").write_bytes(flash)
    (folder / "reset.elf").write_bytes(reset_elf())
    with pytest.MonkeyPatch.context() as patch:
        # labwired 0.25.0 documents neither these variables nor the name of the UART.
        patch.setenv("LABWIRED_ESP32S3_FLASH", str(folder / "flash.bin"))
        patch.setenv("LABWIRED_ESP32S3_MMU_XIP", "1")
        with Sim(folder / "reset.elf", chip="esp32s3", uart=None if with_usb else "uart0_s3") as sim:
            yield Chip(sim)
