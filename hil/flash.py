"""Flash boards side by side, each in a process whose time is bounded; say what is wrong with one that fails."""

from __future__ import annotations

import base64
import contextlib
import contextvars
import tempfile
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from gossamer.errors import RunError
from gossamer.experiment import Profile
from gossamer.hil.bench import Contents, Port
from gossamer.hil.cables import FLASH_BAUD, ROM_BAUD, cable_log
from gossamer.hil.devices import renamed
from gossamer.hil.diagnosis import (
    LoaderError,
    explain,
    is_final,
    is_gone,
    is_refusal,
    is_silent,
    is_unconnected,
    tinyusb_error,
)
from gossamer.hil.modules import check_module
from gossamer.hil.stream import SerialStream, in_use, user_of
from gossamer.system import system
from gossamer.toolchain import EsptoolError, end_esptool, esp32s3, esptool, pack_identity

RETURN_S: Final = 3.0  # in which a port is there again after a reset
Told = Callable[[Port, str], None]

_CHIP: Final = "ESP32-S3"
_ASK_S: Final = 20.0
_CONNECT_S: Final = 40.0  # all attempts, and the loader's start
_ATTEMPTS: Final = 4  # of one request
_FAST_ATTEMPTS: Final = 2  # One failure may be a damaged packet, and two are blamed on the rate.
_BITS_A_BYTE: Final = 10
_SLOWER: Final = 4  # than the line alone: erasing, programming, checking
_LOOK_AGAIN_S: Final = 0.05
_LISTEN_S: Final = 1.5  # to a board that does not answer
_LISTEN_BYTES: Final = 4096


def flash_boards(
    contents: Mapping[Port, Contents],
    baud: int = FLASH_BAUD,
    stub: bool = True,
    told: Told | None = None,
    clock_mhz: int = 160,
) -> None:
    """Make boards nodes. Raises RunError: what failed, a line a board; the others are ready."""
    rules = next(iter(contents.values())).rules if contents else ()  # all are of one experiment
    program = esp32s3.build_node(clock_mhz, rules=rules)
    for part in contents.values():
        esp32s3.check_experiment(program, part.image)
    check_modules({port: part.profile for port, part in contents.items() if part.profile is not None})
    with tempfile.TemporaryDirectory(prefix="gossamer-flash-") as made:
        loaded = esp32s3.write_program(program, Path(made))

        def flash(port: Port) -> None:
            part = contents[port]
            parts: list[tuple[int, str | bytes]] = [
                (0, str(loaded)),
                (program.symbols["gs_experiment_offset"][0], part.image),
                (program.symbols["gs_identity_offset"][0], pack_identity(part.node, len(part.image), part.key)),
            ]
            flash_board(port, parts, baud, stub, told or (lambda port, text: None), mac=port.mac)

        for_each(flash, contents)


def check_modules(profiles: Mapping[Port, Profile]) -> dict[Port, str]:
    """Return the module of each board; they start anew. Raises RunError: a line a board with less than its profile."""

    def ask(port: Port) -> str | RunError:
        try:
            facts = _with_loader({"do": "memory"}, port, 0, 0, False, lambda port, text: None)
            return check_module(port, profiles[port], facts)
        except RunError as error:
            return error

    found = dict(zip(profiles, side_by_side(ask, profiles), strict=True))
    if failed := [str(error) for error in found.values() if isinstance(error, RunError)]:
        raise RunError("\n".join(failed))
    return {port: str(module) for port, module in found.items()}


def side_by_side[Result](work: Callable[[Port], Result], ports: Collection[Port]) -> list[Result]:
    """Do something with esptool to each board. An error stops no other board, and an interrupt stops all at once."""
    futures: list[Future[Result]] = []
    with ThreadPoolExecutor(len(ports) or 1) as pool:
        try:
            futures.extend(pool.submit(contextvars.copy_context().run, work, port) for port in ports)
            wait(futures)
        except BaseException:
            end_esptool()
            while wait(futures, _LOOK_AGAIN_S).not_done:  # A thread may have been between two attempts.
                end_esptool()
            raise
    return [future.result() for future in futures]


def for_each(work: Callable[[Port], None], ports: Collection[Port]) -> None:
    """Do `side_by_side` to the end. Raises RunError with a line for each board that failed."""

    def failure(port: Port) -> str | None:
        try:
            work(port)
        except RunError as error:
            return str(error)
        return None

    if failures := [text for text in side_by_side(failure, ports) if text]:
        raise RunError("\n".join(failures))


def flash_board(
    port: Port,
    parts: Sequence[tuple[int, str | bytes]],
    baud: int,
    stub: bool,
    told: Told,
    *,
    is_backup: bool = False,
    mac: str = "",
) -> None:
    """Write parts (an address, and a file or the contents) to one board, which restarts. Raises RunError.

    With `mac`, a board with another address is refused. A backup was read from this board, and is written back in the
    given order, even if esptool takes it for another chip's program. That also turns off esptool's guards for an
    encrypted flash, so nothing else may be written in this way.
    """
    size_bytes = sum(len(source) if isinstance(source, bytes) else Path(source).stat().st_size for _, source in parts)
    action = "in_order" if is_backup else "flash"
    request = {"do": action, "parts": _encoded(parts), "force": is_backup, "starts": True, "mac": mac}
    _with_loader(request, port, size_bytes, baud, stub, told)
    told(port, "ready")


def _encoded(parts: Sequence[tuple[int, str | bytes]]) -> list[tuple[int, object]]:
    """Return parts in the form of a request. Their contents may be secret, and so never go into a file."""
    return [
        (at, {"base64": base64.b64encode(source).decode()} if isinstance(source, bytes) else source)
        for at, source in parts
    ]


def survey_board(port: Port, regions: Sequence[tuple[int, int]], mac: str = "") -> tuple[dict[str, Any], list[bytes]]:
    """Return a board's `mac`, `about`, `flash`, `flash_mb` and `psram_mb`, and regions of its flash (address, bytes).

    The board starts anew. Raises RunError, also if `mac` is given and is not the board's.
    """
    total_bytes = sum(size_bytes for _, size_bytes in regions)
    request = {"do": "survey", "regions": list(regions), "mac": mac}
    facts = _with_loader(request, port, total_bytes, FLASH_BAUD, True, lambda *_: None)
    return facts, [base64.b64decode(text) for text in facts.pop("regions")]


def write_in_order(
    port: Port,
    mac: str,
    parts: Sequence[tuple[int, bytes]],
    on_progress: Callable[[int, int], None],
    *,
    starts: bool = True,
) -> None:
    """Write parts (address, contents) one after the other, unless the port now has a board with another MAC address.

    `on_progress` gets the bytes written and their total. The board restarts; unless `starts` is set, it stays in a
    download mode that was entered by hand, so that more can be written. Raises RunError.
    """
    sizes = [len(contents) for _, contents in parts]

    def on_facts(facts: Mapping[str, Any]) -> None:
        if "part" in facts:
            share = facts["done"] / facts["total"] if facts["total"] else 0
            on_progress(sum(sizes[: facts["part"]]) + int(share * sizes[facts["part"]]), sum(sizes))

    request = {"do": "in_order", "parts": _encoded(parts), "mac": mac, "starts": starts}
    _with_loader(request, port, sum(sizes), FLASH_BAUD, True, lambda *_: None, on_facts)
    on_progress(sum(sizes), sum(sizes))


def _restart_chip(port: Port) -> None:
    """Reset the whole chip, which ends a download mode that was entered by hand. Raises RunError."""
    _with_loader({"do": "restart"}, port, 0, 0, False, lambda *_: None)
    _present(port)  # The watchdog also resets the chip's own USB.


def _with_loader(
    request: Mapping[str, Any],
    port: Port,
    size_bytes: int,
    baud: int,
    stub: bool,
    told: Told,
    on_facts: Callable[[Mapping[str, Any]], None] = lambda known: None,
) -> dict[str, Any]:
    """Have a board's loader do something with so many bytes; return what was said of the board. Raises RunError."""
    request = {**request, "chip": _CHIP, "stub": stub, "baud": baud if stub else ROM_BAUD}
    shown = -1

    def heard(facts: Mapping[str, Any]) -> None:
        nonlocal shown
        on_facts(attempts.known)
        if "mac" in facts:
            told(port, f"{facts['chip']}, MAC {facts['mac']}")
        if facts.get("total"):
            quarter = 4 * facts["done"] // facts["total"]
            if quarter != shown:
                shown = quarter
                told(port, f"{25 * quarter} %")

    if (here := _present(port)) is None and system.port_exists(port.path):
        raise RunError("the port went away, and another device has its name", str(port), "plug the board in again")
    attempts = _Attempts(here or port, is_present=here is not None)
    try:
        attempts.make(request, lambda rate: _CONNECT_S + _SLOWER * _BITS_A_BYTE * size_bytes / rate, heard)
    except EsptoolError as error:
        found = explain(attempts.port, error, listen(attempts.port) if attempts.is_present else b"")
        what = found.what
        if len(attempts.failures) == _ATTEMPTS:
            what = f"{what} ({_ATTEMPTS} attempts, the last at {attempts.baud:,} baud)"
        raise (LoaderError if attempts.has_answered else RunError)(what, found.where, found.mend) from error
    return attempts.known


@dataclass
class _Attempts:
    """The attempts at one request to a bootloader. Every request can be repeated from its beginning."""

    port: Port  # Under its present name.
    is_present: bool = True
    has_answered: bool = False
    baud: int = ROM_BAUD  # Of the last attempt.
    known: dict[str, Any] = field(default_factory=dict)  # What the last attempt has said about the board.
    failures: list[EsptoolError] = field(default_factory=list)

    def make(
        self,
        request: Mapping[str, Any],
        timeout_s: Callable[[int], float],
        heard: Callable[[Mapping[str, Any]], None] = lambda facts: None,
    ) -> None:
        """Repeat a request until it succeeds, and warn if that was needed. `timeout_s` is given the baud rate.

        Raises the last EsptoolError, or RunError if the port cannot be used.
        """
        if refusal := tinyusb_error(self.port):
            raise refusal
        log = cable_log()
        wanted_baud = request.get("baud", ROM_BAUD)
        fast_attempts = 0 if log.slow_board(self.port) else _FAST_ATTEMPTS
        faults: list[EsptoolError] = []
        while True:
            self.baud = wanted_baud if fast_attempts else ROM_BAUD
            try:
                self._make_one(request, timeout_s(self.baud), heard)
                break
            except EsptoolError as error:
                self.failures.append(error)
                if not self._can_repeat(error, request):
                    raise
                if "mac" in self.known or not is_gone(error):  # A chip's own USB may go away with the first reset.
                    faults.append(error)
                if "baud" in self.known and not is_gone(error):
                    fast_attempts -= 1
        if faults:
            log.note_repeats(self.port, len(faults), explain(self.port, faults[0], b"").what.partition("; seen: ")[0])
        if wanted_baud > ROM_BAUD:
            log.note_rate(self.port, self.known["mac"], is_slow=not fast_attempts)

    def _make_one(
        self, request: Mapping[str, Any], timeout_s: float, heard: Callable[[Mapping[str, Any]], None]
    ) -> None:
        def note(facts: Mapping[str, Any]) -> None:
            self.known.update(facts)
            self.has_answered |= "mac" in facts
            heard(facts)

        self.known.clear()
        _require_unused(self.port)
        esptool({**request, "port": self.port.path, "baud": self.baud}, str(self.port), timeout_s, note)

    def _can_repeat(self, error: EsptoolError, request: Mapping[str, Any]) -> bool:
        """Tell whether another attempt may help, and wait for the port if that is away."""
        if is_final(error) or not self.is_present:
            return False
        here = _present(self.port)
        self.is_present = here is not None
        self.port = here or self.port
        if not self.is_present or len(self.failures) == _ATTEMPTS:
            return False
        if is_refusal(error):
            return sum(map(is_refusal, self.failures)) == 1
        if not is_unconnected(error):
            return True
        # Connecting takes seconds and pulses the control lines of what may be another device.
        is_board = self.has_answered or self.port.mac or request.get("mac")
        return sum(map(is_unconnected, self.failures)) == 1 and bool(is_board or not is_silent(error))


def _present(port: Port) -> Port | None:
    """Wait a moment for a port that is away, and return it under its present name."""
    deadline_s = time.monotonic() + RETURN_S
    while True:
        with contextlib.suppress(OSError):
            if system.port_exists((here := renamed(port)).path):
                return here
        if time.monotonic() > deadline_s:
            return None
        time.sleep(_LOOK_AGAIN_S)


def _require_unused(port: Port) -> None:
    """Raise RunError if another program has the port open. esptool would reset the board before it noticed that."""
    if user := user_of(port.path):
        raise in_use(str(port), user)


def ask_chip(port: Port) -> tuple[str, str]:
    """Return what chip a board's loader says it is, and its MAC address; the board starts anew.

    Raises EsptoolError, or RunError if another program has the port open.
    """
    attempts = _Attempts(port)
    try:
        attempts.make({"do": "chip"}, lambda rate: _ASK_S)
    except EsptoolError:
        if "mac" not in attempts.known:
            raise
    return attempts.known["chip"], attempts.known["mac"]


def listen(port: Port, time_s: float = _LISTEN_S) -> bytes:
    """Return what a board says by itself; nothing where its port cannot be opened."""
    try:
        with contextlib.closing(SerialStream(port.path, ROM_BAUD)) as stream:
            return stream.gather(time_s, lambda said: len(said) >= _LISTEN_BYTES)
    except OSError, RunError:
        return b""
