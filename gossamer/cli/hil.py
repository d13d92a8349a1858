"""Do `gossamer board list`, `flash` and `monitor`, and lay out the bench for `gossamer run --on hil`."""

from __future__ import annotations

import contextlib
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from gossamer.cli._check import prepare
from gossamer.cli.board_text import TextVoice
from gossamer.cli.printing import typed_lines
from gossamer.errors import RunError
from gossamer.hil import Bench, Port
from gossamer.hil.listen import hear, listen
from gossamer.link.lines import Stream
from gossamer.native import rules_sources
from gossamer.runs.bench import BenchRequest, known_boards, missing_ports, power_switches, prepare_wired
from gossamer.runs.progress import print_board
from gossamer.spec.constants import SPEC_VERSION, SPEC_VERSION_PLAIN, WIRE_VERSION
from gossamer.system import IS_WINDOWS, system
from gossamer.util.suggestions import allowed_names, similar_names

if TYPE_CHECKING:
    from gossamer.fleet.hardware.monitor import Keyboard

_READ_BYTES: Final = 1 << 12
_POLL_S: Final = 0.05
_LOOK_S: Final = 0.5  # for ports that are new, or free again


def list_boards(paths: Sequence[str], ask: bool, time_s: float) -> list[dict[str, Any]]:
    """Print a line a board: port, USB serial number and location, chip and MAC, and which node it is, if it says so.

    Returns: the same for programs; what a board does not say is None.
    """
    from gossamer.hil.diagnosis import tinyusb_error
    from gossamer.hil.flash import side_by_side

    with _bench(paths) as bench:
        ports = bench.ports()
        for path in missing_ports(paths):
            print(f"{path:<16} is not there")
        if not ports:
            if not paths:
                example = "COM1" if IS_WINDOWS else "/dev/ttyS0"
                print(f"no boards found; to check another kind of port, name it: gossamer board list --port {example}")
            return []
        chips = dict(zip(ports, side_by_side(_chip, ports), strict=True)) if ask else {}
        found: list[dict[str, Any]] = []
        for voice in hear(bench, ports, time_s):
            port = voice.port
            if refusal := tinyusb_error(port):
                voice.error = _without_place(refusal)
            found.append(
                {
                    "port": port.path,
                    "serial": port.serial or None,
                    "location": port.location or None,
                    "mac": voice.mac or None,
                    "chip": chips.get(port),
                    "node": voice.node,
                    "spec": voice.hello.spec_version if voice.hello else None,
                    "wire": voice.hello.wire_version if voice.hello else None,
                    "error": voice.error,
                }
            )
            parts = [f"{port.path:<16} {port.serial or '-':<20} {port.location:<10}"]
            parts += [chips[port]] if ask else [f"MAC {voice.mac}"] if voice.mac else []
            if voice.hello is not None:
                hello = voice.hello
                versions = f"spec {hello.spec_version}, wire {hello.wire_version}"
                other = (
                    hello.spec_version not in (SPEC_VERSION_PLAIN, SPEC_VERSION) or hello.wire_version != WIRE_VERSION
                )
                parts.append(
                    f"node {voice.node}, {versions}" + (", from another version: flash it again" if other else "")
                )
            else:
                parts.append(voice.error or (f"says: {_last(voice.words)}" if voice.words.strip() else "silent"))
            print("  ".join(parts))
        return found


def check_modules(paths: Sequence[str], module: str) -> None:
    """Print the module of each board. Raises RunError if any has less flash or PSRAM than `module`."""
    from gossamer.experiment import MODULES, Profile
    from gossamer.hil import flash

    try:
        profile = Profile.of(module)
    except ValueError as error:
        raise RunError(
            "unknown module", f"--module {module}", allowed_names(MODULES, similar_names(module, MODULES))
        ) from error
    for path in missing_ports(paths):
        raise RunError("does not exist", path, "list the boards with: gossamer board list")
    with _bench(paths) as bench:
        if not (ports := bench.ports()):
            raise RunError("no board found", "--module", "plug one in, or name its port with --port")
        for port, found in flash.check_modules(dict.fromkeys(ports, profile)).items():
            print(f"{port.path:<16} {found}")


def flash_boards(path: Path, overrides: Sequence[str], request: BenchRequest) -> None:
    """Make boards the nodes of an experiment."""
    from gossamer.hil import Contents
    from gossamer.hil.place import assign
    from gossamer.runs.dialog import TerminalDialog
    from gossamer.runs.profiles import check_profiles

    job = prepare(path, overrides)
    nodes = job.experiment.experiment.nodes
    if job.experiment.hil.backend == "remote":
        mend = 'flash the ESP-IDF node with `run --on hil --wifi SSID --broker URI`, or set hil.backend = "lines"'
        raise RunError("flash writes the program only for boards on serial lines", "hil.backend", mend)
    check_profiles(job)
    failures: list[RunError] = []
    with TerminalDialog(agrees=request.agrees) as dialog:
        switches = power_switches(request, lambda text: dialog.say(f"warning: {text}"))
        wanted = known_boards(request, nodes)
        bench, wanted, key = prepare_wired(
            job, request.ports, wanted, dialog, print_board, switches=switches, defer=failures.append
        )
    with contextlib.closing(bench):
        present = bench.ports()
        ports = {node: assign(present, {0: name}, 1)[0] for node, name in wanted.items()}
        rules = rules_sources(job)
        declared = job.experiment.boards.declared
        bench.flash({port: Contents(node, job.image, key, rules, declared(node)) for node, port in ports.items()})
    for node, port in ports.items():
        print(f"node {node}: {port}")
    if failures:
        raise failures[0]


def monitor(paths: Sequence[str], time_s: float | None, fleet: Path | None = None) -> None:
    """Print what boards say, each line behind its port, until interrupted; ports may come and go.

    With a fleet, lines begin with the board's number instead, and typed lines go to a board.
    """
    from gossamer.fleet.hardware.monitor import Keyboard

    keyboard = Keyboard.for_fleet(fleet)
    typed: Callable[[], list[str]] = list
    heard: dict[Port, tuple[Stream, TextVoice]] = {}
    deadline_s = float("inf") if time_s is None else time.monotonic() + time_s
    with _bench(paths) as bench, contextlib.ExitStack() as stack:
        stack.callback(lambda: _close(stream for stream, _ in heard.values()))
        told: dict[Port, str] = {}
        look_s = 0.0
        if not paths and not bench.ports():
            mend = f"plug one in, or name the port to wait for: gossamer board monitor --port {system.PORT_EXAMPLE}"
            raise RunError("no board found", "monitor", mend)
        for path in missing_ports(paths):
            print(f"{path}: not there yet", file=sys.stderr, flush=True)
        if keyboard is not None and not system.is_in_background():
            print(keyboard.help, flush=True)
            typed = typed_lines()
        while time.monotonic() < deadline_s:
            if time.monotonic() >= look_s:
                look_s = time.monotonic() + _LOOK_S
                for port in set(bench.ports()) - set(heard):
                    try:
                        heard[port] = bench.open(port, reset=False), TextVoice(port)
                        told[port] = "listening"
                    except (OSError, RunError) as error:
                        if told.get(port) == (why := _without_place(error)):
                            continue  # it is tried again, quietly
                        told[port] = why
                    print_board(port, told[port])
            for port, (stream, voice) in list(heard.items()):
                if not (_show(stream, voice) if keyboard is None else _show_fleet(stream, port, keyboard)):
                    stream.close()
                    del heard[port]
                    print_board(port, "gone")
                    if keyboard is not None:
                        keyboard.forget(port)
            if keyboard is not None:
                for line in typed():
                    print(keyboard.type(line, {port: stream for port, (stream, _) in heard.items()}), flush=True)
            time.sleep(_POLL_S)


def _show_fleet(stream: Stream, port: Port, keyboard: Keyboard) -> bool:
    """Do as `_show` for a board of a fleet."""
    try:
        data = stream.recv(_READ_BYTES)
    except OSError as error:
        return isinstance(error, BlockingIOError)
    for line in keyboard.hear(port, data):
        print(line, flush=True)
    return bool(data)


def _without_place(error: OSError | RunError) -> str:
    """Return an error's words for a line that begins with its port."""
    if isinstance(error, RunError):
        return "; ".join(filter(None, (error.what, error.mend)))
    return error.strerror or str(error)


def _close(streams: Iterable[Stream]) -> None:
    for stream in streams:
        stream.close()


def _show(stream: Stream, voice: TextVoice) -> bool:
    """Print what a board said since; return whether it is still there."""
    before = voice.hello
    there = listen(voice, stream, None)
    for line in voice.take_lines():
        if line.strip():
            print(f"{voice.port.path}: {line.strip()}", flush=True)
    if voice.hello is not None and voice.hello != before:
        print(f"{voice.port.path}: HELLO of node {voice.node}", flush=True)
    return there


@contextlib.contextmanager
def _bench(paths: Sequence[str]) -> Iterator[Bench]:
    from gossamer.hil.usb import UsbBench

    bench = UsbBench(paths, told=print_board)
    try:
        yield bench
    finally:
        bench.close()


def _chip(port: Port) -> str:
    """Ask a board's loader what chip it is; the board starts anew."""
    from gossamer.hil.usb import ask
    from gossamer.toolchain import EsptoolError

    try:
        return " ".join(ask(port))
    except (RunError, EsptoolError) as error:
        return f"no answer of its loader ({error.what.splitlines()[0]})"


def _last(words: str) -> str:
    return words.strip().splitlines()[-1].strip()
