"""Read and write a serial port without waiting, as `gossamer.link.lines` wants its streams."""

from __future__ import annotations

import contextlib
import errno
import os
import time
from collections.abc import Callable, Iterator
from typing import Any, Final

from gossamer.errors import RunError
from gossamer.hil.devices import usb_ids
from gossamer.link.lines import Stream
from gossamer.spec.wire import cobs_encode
from gossamer.system import IS_LINUX, IS_WINDOWS, system
from gossamer.util.installing import install_extra

# Tells a program that measures or tests a board which of its two lines to use (firmware/port/esp32s3/gs_lines.c).
GREETING: Final = b"\0" + cobs_encode(b"GOSSAMER?") + b"\0"

_PROMPT_EVERY_S: Final = 0.25  # Most programs never read their prompts, which fill a board's buffer after 85 s.
_READ_BYTES: Final = 1 << 12
_POLL_S: Final = 0.02
_LOADED_S: Final = 0.1  # more than passes between fork and exec
_NO_CONTROL_LINES: Final = (errno.ENOTTY, errno.EINVAL, errno.ENOTSUP)  # of a pty
_GONE: Final = (errno.EIO, errno.ENXIO, errno.ENODEV, errno.EBADF)


class SerialStream:
    """Hold an open port (`gossamer.link.lines.Stream`), locked against other programs that ask.

    Raises RunError: pyserial is missing, or the port is another program's; OSError: it is not there.
    """

    def __init__(self, path: str, baud: int) -> None:
        try:
            import serial
            from esp_pylib import serial_reset
        except ImportError as missing:
            package = "esp-pylib" if "esp_pylib" in str(missing) else "pyserial"
            raise RunError(f"{package} is not installed", path, install_extra("hil")) from missing
        self.path = path
        # A CP2102C asserts RTS while it receives. Only with DTR asserted is that no reset.
        self._has_flow_control = serial_reset.uses_hardware_flow_control(usb_ids(path))
        port = serial.Serial()
        port.port, port.baudrate, port.timeout, port.exclusive = path, baud, 0, True
        # Linux raises RTS and DTR. RTS goes first: without DTR it is the reset. `dsrdtr` leaves DTR to us.
        port.rts, port.dsrdtr = False, True
        try:
            port.open()
            with _if_it_has_control_lines():
                port.dtr = self._has_flow_control
        except system.PORT_ERRORS as error:
            port.close()
            code = system.port_errno(error)
            if code in (errno.EACCES, errno.EPERM):
                mend = "join the group that owns it (often dialout), or check its udev rule"
                raise RunError("no permission to open it", path, mend) from error
            if code == errno.EBUSY:
                raise in_use(path, user_of(path)) from error
            if code == errno.ENOTTY:
                raise RunError("is not a serial port", path, "list the boards with: gossamer board list") from error
            number = code or errno.EIO  # it went away while it was set up
            raise OSError(number, os.strerror(number), path) from error
        self._port: Any = port
        if user := user_of(path):
            self.close()
            raise in_use(path, user)

    def fileno(self) -> int:
        """Return the open file."""
        number: int = self._port.fileno()
        return number

    def setblocking(self, wanted: bool) -> None:
        """Do nothing: it never waits."""

    def send(self, data: bytes | bytearray) -> int:
        """Write what there is room for; return how much. Raises BlockingIOError, ConnectionError."""
        try:
            return system.write_port(self._port, data)
        except OSError as error:
            raise _as_connection(error) from error

    def recv(self, most: int) -> bytes:
        """Read what is there; nothing: the port is gone. Raises BlockingIOError, ConnectionError."""
        try:
            return system.read_port(self._port, most)
        except OSError as error:
            raise _as_connection(error) from error

    def gather(self, time_s: float, enough: Callable[[bytes], bool], prompt: bytes = b"") -> bytes:
        """Return what comes in that time, until it is enough or the port goes away; `prompt` is said meanwhile."""
        return gather(self, time_s, enough, prompt)

    def reset(self) -> bool:
        """Let the board start anew by its control lines (EN at RTS, IO0 at DTR); return whether the port has some."""
        from esp_pylib.serial_reset import hard_reset

        with _if_it_has_control_lines():
            try:
                hard_reset(self._port, flow_control=self._has_flow_control)
            except OSError:
                raise
            except system.PORT_ERRORS as error:
                raise OSError(*error.args) from error
            return True
        return False

    def discard(self) -> None:
        """Forget what came and was not read. Raises OSError: the port is gone."""
        try:
            self._port.reset_input_buffer()
        except system.PORT_ERRORS as error:
            raise OSError(*error.args) from error

    def close(self) -> None:
        """Give the port back."""
        # Closing alone would leave it locked while a program that another thread starts has a copy of the open file.
        if not IS_WINDOWS:
            with contextlib.suppress(*system.PORT_ERRORS):
                self._port.exclusive = False
        try:
            self._port.close()
        except OSError:  # it is gone
            pass


def gather(stream: Stream, time_s: float, enough: Callable[[bytes], bool], prompt: bytes = b"") -> bytes:
    """Do as `SerialStream.gather` with any stream."""
    said = b""
    prompt_at_s = time.monotonic()
    deadline_s = prompt_at_s + time_s
    with contextlib.suppress(ConnectionError):
        while time.monotonic() < deadline_s and not enough(said):
            if prompt and time.monotonic() >= prompt_at_s:
                prompt_at_s = time.monotonic() + _PROMPT_EVERY_S
                with contextlib.suppress(BlockingIOError):
                    stream.send(bytearray(prompt))
            with contextlib.suppress(BlockingIOError):
                said += stream.recv(_READ_BYTES)
            time.sleep(_POLL_S)
    return said


def user_of(path: str) -> str:
    """Return the program of another process that has a port open, "" if there is none that we may know of.

    Not all programs lock what they read, and each byte goes to one of them alone.
    """
    users = system.port_users(path)
    if users:  # a program that we start ourselves has all that we have open, until it is loaded
        time.sleep(_LOADED_S)
        users &= system.port_users(path)
    return min(users, default="")


def in_use(where: str, user: str) -> RunError:
    """Return the error that says so; `user` as `user_of` returns it."""
    if user:
        return RunError(f"another program has it open: {user}", where, "close that program, or let it finish")
    mend = f"find it with: fuser {where}" if IS_LINUX else "close that program, such as a serial monitor"
    return RunError("another program has it open", where, mend)


@contextlib.contextmanager
def _if_it_has_control_lines() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        if error.errno not in _NO_CONTROL_LINES:
            raise


def _as_connection(error: OSError) -> OSError:
    if error.errno in _GONE:
        return ConnectionError(error.errno, os.strerror(error.errno))
    return error
