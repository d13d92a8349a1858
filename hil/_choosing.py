"""Choose boards that are free and answer, and disturb as few other serial devices as possible.

Only its bootloader tells a board from another device behind the same kind of USB adapter, and asking it pulses the
adapter's control lines. So the likeliest ports are asked first, and only as many as are missing. A port that stayed
silent is asked last in later commands.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Protocol, TypeVar

from gossamer.errors import RunError
from gossamer.hil._power import PowerSwitch
from gossamer.hil._silent_ports import note_answer, was_silent
from gossamer.hil.bench import Port, as_mac, likeliest_first
from gossamer.hil.diagnosis import SILENT
from gossamer.hil.flash import side_by_side, survey_board
from gossamer.hil.locks import Locks
from gossamer.hil.place import assign
from gossamer.hil.usb import UsbBench, find_ports


class HasMac(Protocol):
    """What was read from a board."""

    @property
    def mac(self) -> str:
        """Its MAC address."""


Reading = TypeVar("Reading", bound=HasMac)


@dataclass(frozen=True)
class Choice:
    """What is known about the boards beforehand, by node.

    A `wanted` board must be used. An `earlier` one has the checkpoints of this run, and is used if it can be.
    With `defer`, ports that fail do not stop the others: it is given the error, and their nodes are left out.
    """

    wanted: Mapping[int, str] = field(default_factory=dict)
    earlier: Mapping[int, str] = field(default_factory=dict)
    switches: Mapping[int, PowerSwitch] = field(default_factory=dict)
    defer: Callable[[RunError], None] | None = None


def choose_boards(
    bench: UsbBench, choice: Choice, nodes: int, read: Callable[[Port], Reading], say: Callable[[str], None]
) -> dict[int, tuple[Port, Reading]]:
    """Lock and read a board for each node. Raises RunError, which says why the other ports were of no use."""
    readings: dict[Port, Reading] = {}
    refusals: dict[Port, RunError] = {}

    def examine(node_at: Mapping[Port, int], port: Port) -> None:
        node = node_at[port]
        try:
            bench.take(port)
            try:
                reading = read(port)
            except RunError:
                if node not in choice.switches:
                    raise
                port = choice.switches[node].cycle(str(port), say, lambda: bench.locate(port)) or port
                reading = read(port)
            note_answer(port, is_silent=False)
            bench.note_mac(port, reading.mac)
            readings[port] = reading
        except RunError as error:
            if error.what.startswith(SILENT):
                note_answer(port, is_silent=True)
            bench.give_back(port)
            refusals[port] = error

    while True:
        ports = [port for port in bench.ports() if port not in refusals]
        wanted = _with_earlier(choice, ports, nodes)
        try:
            read_first = sorted(likeliest_first(ports), key=lambda port: (port not in readings, was_silent(port)))
            chosen = assign(read_first, wanted, nodes)
        except RunError as shortage:
            error = _explained(shortage, refusals, choice, nodes)
            if choice.defer is None or not readings:
                raise error from shortage
            tried = assign([port for port in bench.ports() if port in readings or port in refusals], wanted, nodes)
            choice.defer(error)
            return {node: (port, readings[port]) for node, port in tried.items() if port in readings}
        if not (unread := {port: node for node, port in chosen.items() if port not in readings}):
            break
        side_by_side(partial(examine, unread), unread)
    for port, error in refusals.items():
        say(f"note: {port} is not used: {error.what}")
    for port in readings.keys() - set(chosen.values()):  # These are second cables to chosen boards.
        bench.give_back(port)
    in_order = assign([port for port in ports if port in chosen.values()], wanted, nodes)
    return {node: (port, readings[port]) for node, port in in_order.items()}


def free_boards(bench: UsbBench, say: Callable[[str], None]) -> list[Port]:
    """Lock all boards that are free and answer, each once. Raises RunError if there is none, or a named one fails."""

    def examine(port: Port) -> str | RunError:
        try:
            bench.take(port)
            bench.note_mac(port, mac := survey_board(port, [])[0]["mac"])
        except RunError as error:
            bench.give_back(port)
            return error
        return str(mac)

    ports = likeliest_first(bench.ports())
    found: dict[Port, str | RunError] = {}
    # The chips' own ports go first and apart, since a board with two cables cannot answer at both.
    for group in ([port for port in ports if port.mac], [port for port in ports if not port.mac]):
        found |= zip(group, side_by_side(examine, group), strict=True)
    refusals = {port: error for port, error in found.items() if isinstance(error, RunError)}
    if refusals and (bench.has_named_ports or len(refusals) == len(found)):
        raise RunError("\n".join(map(str, refusals.values())))
    if not found:
        raise RunError("no board is connected", None, "plug one in, or name its port with --port")
    for port, error in refusals.items():
        say(f"note: {port} is not used: {error.what}")
    by_mac = {mac: port for port, mac in reversed(found.items()) if port not in refusals}
    return [port for port in bench.ports() if port in by_mac.values()]


def switch_on_missing(choice: Choice, nodes: int, say: Callable[[str], None]) -> None:
    """Cycle the power of the wanted boards that cannot be found. Raises RunError, also if another job has one."""

    def new_port(name: str, before: Sequence[Port]) -> Port | None:
        return next((port for port in find_ports((), [name]) if port not in before or port.is_called(name)), None)

    for node, switch in choice.switches.items():
        name = choice.wanted[node]
        before = find_ports((), [name])
        if node < nodes and not any(port.is_called(name) for port in before):
            locks = Locks()
            try:
                locks.take(Port(name, name.upper() if as_mac(name) else name))
                switch.cycle(f"board {name}", say, partial(new_port, name, before))
            finally:
                locks.release()


def _with_earlier(choice: Choice, ports: Sequence[Port], nodes: int) -> dict[int, str]:
    unnamed = [port for port in ports if not any(map(port.is_called, choice.wanted.values()))]
    earlier = {node: name for node, name in choice.earlier.items() if any(port.id == name for port in unnamed)}
    return {node: name for node, name in earlier.items() if node < nodes} | dict(choice.wanted)


def _explained(shortage: RunError, refusals: Mapping[Port, RunError], choice: Choice, nodes: int) -> RunError:
    if not refusals:
        return shortage
    names = [name for node, name in choice.wanted.items() if node < nodes]
    if named := [error for port, error in refusals.items() if any(map(port.is_called, names))]:
        return RunError("\n".join(map(str, named)))
    return RunError("\n".join(map(str, refusals.values())) + f" ({nodes} boards are needed)")
