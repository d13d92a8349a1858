"""Choose boards that are free and answer, and disturb as few other serial devices as possible.

Only its bootloader tells a board from another device behind the same kind of USB adapter, and asking it pulses the
adapter's control lines. So the likeliest ports are asked first, and only as many as are missing. A port that stayed
silent is asked last in later commands.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Protocol

from gossamer.errors import RunError
from gossamer.hil.bench import VENDORS, Port, as_mac, likeliest_first
from gossamer.hil.diagnosis import SILENT, LoaderError, is_board_fault
from gossamer.hil.flash import side_by_side, survey_board
from gossamer.hil.locks import Locks
from gossamer.hil.place import assign
from gossamer.hil.power import PowerSwitch
from gossamer.hil.silent_ports import note_answer, was_silent
from gossamer.hil.stream import user_of
from gossamer.hil.usb import UsbBench, find_ports


class HasMac(Protocol):
    """What was read from a board."""

    @property
    def mac(self) -> str:
        """Its MAC address."""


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


def choose_boards[Reading: HasMac](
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
            except RunError as error:
                if node not in choice.switches or not is_board_fault(error):
                    raise
                port = choice.switches[node].cycle(str(port), say, lambda: bench.locate(port)) or port
                reading = read(port)
            note_answer(port, is_silent=False)
            bench.note_mac(port, reading.mac)
            readings[port] = reading
        except RunError as error:
            _pass_over(bench, port, error)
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


def free_boards(bench: UsbBench, say: Callable[[str], None]) -> tuple[list[Port], dict[Port, RunError]]:
    """Lock all boards that are free and answer, each once. Also return the faults of named ports and of sure boards.

    Raises RunError if there is no board, neither a good nor a faulty one.
    """

    def examine(port: Port) -> str | RunError:
        if was_silent(port) and port.vendor != VENDORS[0] and not bench.has_named_ports:
            return RunError("it did not answer before", str(port), "if it is a board, name it with --port")
        try:
            bench.take(port)
            mac = str(survey_board(port, [])[0]["mac"])
            note_answer(port, is_silent=False)
            bench.note_mac(port, mac)
        except RunError as error:
            _pass_over(bench, port, error)
            return error
        return mac

    missing = bench.missing_paths()
    ports = likeliest_first(bench.ports())
    found: dict[Port, str | RunError] = {}
    # The chips' own ports go first and apart, since a board with two cables cannot answer at both.
    for group in ([port for port in ports if port.mac], [port for port in ports if not port.mac]):
        found |= zip(group, side_by_side(examine, group), strict=True)
    refusals = {port: error for port, error in found.items() if isinstance(error, RunError)}
    if not found:
        raise RunError("no board is connected", None, "plug one in, or name its port with --port")
    faults = {
        port: error
        for port, error in refusals.items()
        if (port.vendor == VENDORS[0] or isinstance(error, LoaderError)) and is_board_fault(error)
    }
    if len(refusals) == len(found) and not faults:
        raise RunError("\n".join(map(str, refusals.values())))
    if bench.has_named_ports:
        hint = "plug the board in; `gossamer board list` shows the ports"
        faults = refusals | {Port(path): RunError("it does not exist", path, hint) for path in missing}
    for port, error in refusals.items():
        if port not in faults:
            say(f"note: {port} is not used: {error.what}; {error.mend}")
    by_mac = {mac: port for port, mac in reversed(found.items()) if port not in refusals}
    return [port for port in bench.ports() if port in by_mac.values()], faults


def switch_on_missing(choice: Choice, nodes: int, say: Callable[[str], None]) -> list[Port]:
    """Cycle the power of the wanted boards that cannot be found, and return the ports that appear.

    Raises RunError, also if such a board may be in use.
    """

    def new_port(name: str, before: Sequence[Port]) -> Port | None:
        return next((port for port in find_ports((), [name]) if port not in before or port.is_called(name)), None)

    appeared = []
    for node, switch in choice.switches.items():
        name = choice.wanted[node]
        before = find_ports((), [name])
        if node >= nodes or any(port.is_called(name) for port in before):
            continue
        locks = Locks()
        try:
            locks.take(Port(name, name.upper() if as_mac(name) else name))
            if as_mac(name):  # A port that is busy could not be asked for its address.
                _require_idle([port for port in before if not port.mac], name)
            appeared.append(switch.cycle(f"board {name}", say, partial(new_port, name, before)))
        finally:
            locks.release()
    return [port for port in appeared if port is not None]


def _require_idle(ports: Sequence[Port], name: str) -> None:
    for port in ports:
        locks = Locks()
        try:
            locks.take(port)
            user = user_of(port.path)
        except RunError:
            user = "another job"
        finally:
            locks.release()
        if user:
            what = f"is missing, or is at {port}, which is in use by {user}; so its power is left alone"
            raise RunError(
                what, f"board {name}", "wait until that port is free, or name the board by its serial number"
            )


def _pass_over(bench: UsbBench, port: Port, error: RunError) -> None:
    if error.what.startswith(SILENT):
        note_answer(port, is_silent=True)
    bench.give_back(port)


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
