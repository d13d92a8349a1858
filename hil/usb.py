"""Reach the boards that are plugged into this machine (`hil.bench.Bench`)."""

from __future__ import annotations

import contextlib
import time
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from gossamer.errors import RunError
from gossamer.hil.bench import VENDORS, Contents, Port, as_mac, likeliest_first
from gossamer.hil.devices import renamed
from gossamer.hil.flash import RETURN_S, Told, _restart_chip, ask_chip, flash_boards, side_by_side
from gossamer.hil.locks import Locks
from gossamer.hil.stream import SerialStream
from gossamer.system import system
from gossamer.toolchain import EsptoolError
from gossamer.util.installing import install_extra

_LOOK_AGAIN_S: Final = 0.05
_LISTINGS: Final = 10
BAUD: Final = 115200  # as the chip's ROM leaves its UART; USB has no rate
_NOBODYS: Final = "0001"  # the serial number of a CP2102 that was never given one
_LAST: Final = "~"  # behind all MAC addresses: what did not answer may be no board
_asked: Final[dict[Port, str]] = {}  # MAC addresses, for the life of this process


class UsbBench:
    """Offer the boards on USB and those `wanted` by name (`find_ports`), or those at `paths` alone.

    A board that was at one of `paths` stays on the bench when it comes back under another name.

    They are locked for us until `close`. With `flashes` False they are taken as they are.
    """

    ticks_unit = "processor cycles"
    lasting = True

    def __init__(
        self,
        paths: Sequence[str] = (),
        wanted: Collection[str] = (),
        *,
        flashes: bool = True,
        clock_mhz: int = 160,
        told: Told | None = None,
        locks: Locks | None = None,
    ) -> None:
        self._paths, self._wanted = paths, wanted
        self.flashes = flashes
        self._told = told
        self.ticks_mhz = float(clock_mhz)
        self._locks = locks or Locks()
        self._named: set[str] = set()  # The ids of the boards that were found at `paths`.
        self._first_ids: set[str] | None = None  # Of all ports, when a board was first taken.

    @property
    def has_named_ports(self) -> bool:
        """Whether the bench is limited to `paths`."""
        return bool(self._paths)

    def missing_paths(self) -> list[str]:
        """Return those of `paths` at which there is no port."""
        return [path for path in self._paths if not system.port_exists(path)]

    def ports(self) -> Sequence[Port]:
        """List the ports that are there now."""
        found = find_ports(self._paths, self._wanted)
        if not self._paths:
            return found
        moved = self._named - {port.id for port in found}
        self._named.update(port.id for port in found)
        return found + ([port for port in find_ports((), moved) if port.id in moved] if moved else [])

    def locate(self, port: Port) -> Port | None:
        """Return a board's port under its present name, if it is there."""
        return next((now for now in self.ports() if now.is_called(port.id)), None)

    def locate_unplugged(self, port: Port, asked: set[Port]) -> Port | None:
        """Do the same for a board that was unplugged. One without a serial number is known only by its MAC address.

        That is asked at our own sockets and at new ones, except those in `asked`, to which they are added.
        """
        if port.serial or not port.mac:
            return self.locate(port)
        candidates = [now for now in find_ports((), [port.id]) if not now.serial and now not in asked]
        for now in sorted(candidates, key=lambda now: now.id != port.id):
            if not self._locks.holds(now) and now.id in (self._first_ids or ()):
                continue
            with contextlib.suppress(RunError, EsptoolError):
                if now.id != port.id:  # Its own socket is asked again: another program may still be probing it.
                    asked.add(now)
                self.take(now)
                _asked[now] = ask_chip(now)[1]
                asked.add(now)
                if _asked[now] == port.mac:
                    return _with_mac(now)
        return None

    def note_mac(self, port: Port, mac: str) -> None:
        """Remember which board is at a port, and lock it by that, too: it may have a second cable. Raises RunError."""
        _asked[port] = mac
        self._locks.take(Port(port.path, mac.upper()))  # This is the serial number of the chip's own USB.

    def give_back(self, port: Port) -> None:
        """Unlock a port that is not needed."""
        self._locks.give_back(port)

    def flash(self, contents: Mapping[Port, Contents]) -> None:
        """Write the program, the experiment and the identity to each board's flash.

        Raises RunError, which names every board that failed and the reason.
        """
        for port in contents:
            self._locks.take(port)
        flash_boards(contents, told=self._told, clock_mhz=int(self.ticks_mhz))

    def take(self, port: Port) -> None:
        """Lock a board for us until `close`. Raises RunError, which says who has it."""
        if self._first_ids is None:
            self._first_ids = {other.id for other in find_ports()}
        self._locks.take(port)

    def open(self, port: Port, *, reset: bool) -> SerialStream:
        """Open a port; with `reset` the board starts anew, if the port has control lines."""
        self._locks.take(port)
        stream = SerialStream(renamed(port).path, BAUD)
        if not reset:
            return stream
        try:
            stream.reset()
            if not as_mac(port.serial):
                stream.discard()
                return stream
        except OSError:
            pass
        stream.close()  # a chip's own USB goes away with the reset, and comes back
        deadline_s = time.monotonic() + RETURN_S
        while True:
            try:
                return SerialStream(renamed(port).path, BAUD)
            except OSError:
                if time.monotonic() > deadline_s:
                    raise
                time.sleep(_LOOK_AGAIN_S)

    def restart_chip(self, port: Port) -> None:
        """Reset a whole chip, which then reads its BOOT pin again. Raises RunError."""
        self._locks.take(port)
        _restart_chip(port)

    def save(self) -> None:
        """Do nothing: boards keep their checkpoints themselves."""

    def forget(self) -> None:
        """Do nothing: boards are told to start anew."""

    def close(self) -> None:
        """Give the boards back."""
        self._locks.release()


def tell_apart(wanted: Collection[str], paths: Sequence[str] = ()) -> None:
    """Ask boards for their MAC addresses where it takes these to know which is which: `find_ports` has them afterwards.

    That is so for those without a serial number of their own if there are several and none is named, and for all if one
    is wanted by a MAC address that no port has. Boards that are asked start anew; one that does not answer has none.
    """
    ports = find_ports(paths, wanted)
    strangers = [port for port in ports if not port.mac]

    def note(port: Port) -> None:
        try:
            _asked[port] = ask(port)[1]
        except RunError, EsptoolError:
            _asked[port] = ""

    if missing := {name for name in wanted if as_mac(name)} - {port.mac for port in ports}:
        waiting = likeliest_first(strangers)
        while missing and waiting:  # The other adapters are left alone once all are found.
            batch, waiting = waiting[: len(missing)], waiting[len(missing) :]
            side_by_side(note, batch)
            missing -= {_asked[port] for port in batch}
    elif not paths and len(unnumbered := [port for port in strangers if not port.serial]) > 1:
        side_by_side(note, unnumbered)


def ask(port: Port) -> tuple[str, str]:
    """Do `ask_chip`, unless somebody has the board. Raises RunError, EsptoolError."""
    locks = Locks()
    locks.take(port)
    try:
        return ask_chip(port)
    finally:
        locks.release()


def find_ports(paths: Iterable[str] = (), wanted: Collection[str] = ()) -> list[Port]:
    """List ports by serial number, then MAC: those at `paths`, as far as they are there, else all that look like boards
    and those that are `wanted` by whatever name.

    Raises RunError: pyserial is missing.
    """
    infos = _list_ports()
    sharing = Counter(info.serial_number for info in infos)
    known = {}
    for info in infos:
        own = info.serial_number if sharing[info.serial_number] == 1 and info.serial_number != _NOBODYS else None
        port = Port(info.device, own or "", info.location or "", vendor=info.vid)
        known[system.real_port(info.device)] = _with_mac(port)

    def named(names: Iterable[str]) -> list[Port]:
        there = {system.real_port(name): name for name in names if system.port_exists(name)}  # each once
        return [known.get(real) or _with_mac(Port(name)) for real, name in there.items()]

    if paths := list(paths):
        return named(paths)
    boards = {info.device for info in infos if info.vid in VENDORS}
    found = [port for port in known.values() if port.path in boards or any(map(port.is_called, wanted))]
    found += [port for port in named(filter(system.is_port_name, wanted)) if port not in found]
    return sorted(found, key=lambda port: (port.serial, port.mac or _LAST, port.location, port.path))


def _list_ports() -> list[Any]:
    """Return pyserial's descriptions of all ports. Raises RunError."""
    try:
        from serial.tools import list_ports
    except ImportError as missing:
        mend = install_extra("hil")
        raise RunError("pyserial is not installed", "boards", mend) from missing
    for _ in range(_LISTINGS):
        with contextlib.suppress(TypeError):  # pyserial 3.5 raises it if a USB device goes away during the listing
            return list(list_ports.comports())
        time.sleep(_LOOK_AGAIN_S)
    raise RunError("the ports cannot be listed, because a USB device keeps disappearing", "boards", "check its cable")


def _with_mac(port: Port) -> Port:
    return replace(port, mac=_asked.get(port) or as_mac(port.serial))
