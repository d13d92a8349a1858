"""Look a known port up in the system's list of USB devices."""

from __future__ import annotations

import contextlib
import errno
from dataclasses import replace
from typing import Any

from gossamer.hil.bench import Port
from gossamer.system import system


def usb_ids(path: str) -> tuple[int | None, int | None]:
    """Return the vendor and product id of the device at a path."""
    return next(((info.vid, info.pid) for info in _devices() if _is_at(info, path)), (None, None))


def renamed(port: Port) -> Port:
    """Return a port under its present name. Raises OSError if it is gone and another device has taken its name."""
    if port.id == port.path:
        return port
    devices = _devices()
    own = [info for info in devices if port.id == (info.serial_number if port.serial else info.location)]
    if any(_is_at(info, port.path) for info in own):
        return port
    if own:
        return replace(port, path=own[0].device)
    if any(_is_at(info, port.path) for info in devices):
        raise FileNotFoundError(errno.ENOENT, "the port went away, and another device has its name", port.path)
    return port


def _devices() -> list[Any]:
    from serial.tools import list_ports

    with contextlib.suppress(TypeError):  # pyserial 3.5 raises it if a USB device goes away during the listing.
        return list(list_ports.comports())
    return []


def _is_at(info: Any, path: str) -> bool:
    return system.real_port(info.device) == system.real_port(path)
