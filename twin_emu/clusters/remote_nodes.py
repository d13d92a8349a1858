"""Run emulated nodes that connect to a gateway on another machine.

A node keeps its checkpoints through whatever happens to its line: when the gateway hangs up, or the coordinator stops a
run that is not over, the node starts again from them and waits for who goes on with the run.
"""

from __future__ import annotations

import contextlib
import os
import select
import signal
import socket
import struct
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.job import Job
from gossamer.link.cipher import LinkCipher
from gossamer.link.processes import allow_files, die_with, memory_file
from gossamer.native import rules_sources
from gossamer.toolchain import Image, find_emulator
from gossamer.twin_emu.clusters.encrypted_line import EncryptedLine
from gossamer.twin_emu.clusters.failures import report_failure
from gossamer.twin_emu.clusters.gateway import FINISHED
from gossamer.twin_emu.firmware import has_counted_clock, identity, node_image
from gossamer.twin_emu.machines.boot import Boot, arguments
from gossamer.twin_emu.machines.ethernet import relay
from gossamer.twin_emu.machines.flash import SLOTS, address, is_saved_slot, save_slots, slot_address
from gossamer.twin_emu.machines.monitor import Monitor
from gossamer.util.outputs import check_outputs

_KNOCK_S: Final = 1.0  # between two attempts to reach the gateway
_END_S: Final = 5.0  # of an emulator that does not answer any more
_SAVE_EVERY_S: Final = 60.0  # A killed process loses the checkpoints of at most this time.
_HUNG_UP: Final = 0x2000  # POLLRDHUP, which Python does not name everywhere
_CHECKPOINT: Final = struct.Struct("<12xI")  # its rounds are behind the slot's length, its own, and its magic number


def run_nodes(
    job: Job,
    nodes: Sequence[int],
    host: str,
    port: int,
    key: bytes,
    keep: Path | None = None,
    is_outdated: Callable[[], bool] = lambda: False,
) -> int | None:
    """Run nodes until their part of the run is over; they connect to the gateway, again and again while it is away.

    With `keep`, checkpoints are in that folder, also for a later start. Returns the worst exit status, or None if
    the experiment `is_outdated` when a node would start.
    """
    allow_files(2 * len(nodes))  # A node takes three files, where a local one takes two.
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="gossamer-")))
        images = {node: folder / f"{'all' if job.starts is None else node}.image" for node in nodes}
        for number, image in images.items():
            if not image.exists():
                image.write_bytes(job.image_of(number))
        kept = folder if keep is None else keep
        kept.mkdir(parents=True, exist_ok=True)
        mtu = int(job.config["mtu"])
        firmware = node_image(rules_sources(job), counted=has_counted_clock(job.experiment))
        meter_at = address(firmware, "gs_meter_is_on") if job.experiment.has_virtual_clock else None
        is_lockstep = job.experiment.experiment.pace == "lockstep"
        left = {
            node: _Node(node, _last_round(job, node), images[node], kept, mtu, key, firmware, meter_at, is_lockstep)
            for node in nodes
        }
        slots = [path for node in left.values() for path in node.slots]
        check_outputs(slots, lambda path: is_saved_slot(path, firmware), "--keep")
        for node in left.values():
            stack.callback(node.stop)
        status = 0
        while left:
            if any(not node.files() for node in left.values()) and is_outdated():
                return None
            for node in left.values():
                node.start(host, port)
                if keep is not None:
                    node.save_if_due()
            for number in _happened(left):
                if left[number].is_over():
                    if ended := left.pop(number).status:
                        why = f"its emulator ended with status {ended}; see the output of `gossamer emu node`"
                        report_failure([number], host, port, key, why)
                    status = max(status, ended)
        return status


def _happened(nodes: Mapping[int, _Node]) -> set[int]:
    """Wait until something happened to nodes, or it is time to knock again; return which."""
    poll = select.poll()
    node_of = {}
    for number, node in nodes.items():
        for file, event in node.files():
            poll.register(file, event)
            node_of[file] = number
    return {node_of[file] for file, _ in poll.poll(1000 * _KNOCK_S)}


def _last_round(job: Job, node: int) -> int:
    """Return the rounds that are done when a node has done its last; 0 where nobody goes on with a run."""
    if job.experiment.has_virtual_clock:
        leaves = any(absence.node == node and absence.returns_s is None for absence in job.experiment.churn.absent)
        return 0 if leaves else job.experiment.experiment.rounds
    if job.experiment.experiment.pace == "free":
        return 0
    rounds = range(job.experiment.experiment.rounds, 0, -1)
    return next((number for number in rounds if job.plan.present(number - 1)[node]), 0)


class _Node:
    """Hold a node: its emulator while that runs, its checkpoints while it does not."""

    def __init__(
        self,
        node: int,
        last: int,
        image: Path,
        kept: Path,
        mtu: int,
        key: bytes,
        firmware: Image,
        meter_at: int | None,
        is_lockstep: bool = False,
    ) -> None:
        self.status = 0  # of an emulator that failed
        self._node, self._last, self._image, self._mtu, self._key = node, last, image, mtu, key
        self._firmware = firmware
        self._meter_at = meter_at
        self.slots = [kept / f"node-{node:05}.{number}" for number in range(SLOTS)]
        self._emulator: _Emulator | None = None
        self._is_lockstep = is_lockstep
        self._next_s = 0.0
        self._save_at_s = time.monotonic() + _SAVE_EVERY_S
        self._committed = 0  # The rounds that it had done when its emulator was last stopped.

    def files(self) -> list[tuple[int, int]]:
        """List the open files that tell when something happened to the emulator, each with the event to wait for."""
        return [] if self._emulator is None else self._emulator.files

    def start(self, host: str, port: int) -> None:
        """Start the emulator, unless it runs, was started just now, or the gateway is away."""
        now_s = time.monotonic()
        if self._emulator is not None or now_s < self._next_s:
            return
        self._next_s = now_s + _KNOCK_S
        try:
            line = socket.create_connection((host, port), _KNOCK_S)
        except OSError:
            return
        files = [(self._image, address(self._firmware, "gs_experiment"))]
        files += [(path, slot_address(self._firmware, at)) for at, path in enumerate(self.slots) if path.exists()]
        secret = identity(self._node, self._image, self._key), address(self._firmware, "gs_identity")
        ethernet_at = address(self._firmware, "gs_ethernet")
        boot = Boot(
            self._firmware.elf,
            files,
            secret,
            self._mtu,
            counted=False,
            ethernet_at=ethernet_at,
            meter_at=self._meter_at,
        )
        self._emulator = _Emulator(self._node, boot, line, LinkCipher(self._key))

    def is_over(self) -> bool:
        """Look after an emulator to which something happened; return whether the node has no more to do."""
        assert self._emulator is not None
        emulator = self._emulator
        was_stopped = emulator.was_stopped()
        self.stop()
        if emulator.is_sent_away:
            return True
        if self._is_lockstep and self.status in (signal.SIGKILL, signal.SIGTERM):
            self.status = 0  # No orchestrator would restart it while this process runs other nodes.
        if self.status != 0:
            return True
        if self._is_lockstep and not was_stopped:  # Only STOP shows that the last round was recorded.
            return False
        return max(self._committed, _rounds(self.slots)) >= self._last

    def save_if_due(self) -> None:
        """Copy the checkpoints of a running emulator now and then. One that is being written fails its CRC later."""
        if self._emulator is not None and time.monotonic() >= self._save_at_s:
            self._save_at_s = time.monotonic() + _SAVE_EVERY_S
            with _signals_deferred(), contextlib.suppress(RunError):  # An emulator that has ended is noticed next.
                save_slots(self._emulator.monitor, self._firmware, self.slots)
                self._emulator.notice_end()

    def stop(self) -> None:
        """End the emulator, if it runs, and keep what is in its flash."""
        if self._emulator is not None:
            with _signals_deferred(), contextlib.closing(self._emulator) as emulator:
                self._emulator = None
                try:
                    save_slots(emulator.monitor, self._firmware, self.slots)
                    self._committed = _read_word(emulator.monitor, address(self._firmware, "gs_rounds_committed"))
                except RunError:  # it ended by itself
                    self.status = emulator.wait()


class _Emulator:
    """Run an emulator whose line is relayed to a connection; when its program has ended it waits, to be read."""

    def __init__(self, node: int, boot: Boot, line: socket.socket, cipher: LinkCipher) -> None:
        line.settimeout(None)
        for level, option in ((socket.SOL_SOCKET, socket.SO_KEEPALIVE), (socket.IPPROTO_TCP, socket.TCP_NODELAY)):
            line.setsockopt(level, option, 1)
        ours, theirs = socket.socketpair()
        wire, their_wire = socket.socketpair()
        secret = memory_file(f"identity-{node}")
        try:
            os.write(secret, boot.secret[0])
            files = [(f"/proc/self/fd/{secret}", boot.secret[1]), *((str(path), at) for path, at in boot.contents)]
            command = [find_emulator(), "-kernel", str(boot.program), "-action", "shutdown=pause"]
            command += arguments(boot, files, f"fd={their_wire.fileno()}", f"fd={theirs.fileno()}")
            self._process = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                pass_fds=[secret, their_wire.fileno(), theirs.fileno()],
                start_new_session=True,  # Ctrl-C on the terminal is for us alone
                preexec_fn=die_with(os.getpid()),
            )
        finally:
            os.close(secret)
            theirs.close()
            their_wire.close()
        self.is_sent_away = False
        self._relay = threading.Thread(target=self._carry, args=(wire, EncryptedLine(line, cipher)), daemon=True)
        self._relay.start()
        self.monitor = Monitor(ours, f"node {node}")
        self.files = [(line.fileno(), _HUNG_UP), (ours.fileno(), select.POLLIN)]
        self._line = line
        with contextlib.suppress(RunError):  # it failed, as will be seen at once
            self.monitor.greet()

    def _carry(self, wire: socket.socket, line: EncryptedLine) -> None:
        self.is_sent_away = relay(wire, line) == FINISHED

    def was_stopped(self) -> bool:
        """Tell whether its program has ended, which it does only at STOP."""
        with contextlib.suppress(RunError):
            return self.monitor.status() == "shutdown"
        return False

    def notice_end(self) -> None:
        """Make `files` report the program's end, if a command to the monitor has consumed that event."""
        if self.was_stopped():
            self.files = [(self._line.fileno(), select.POLLOUT)]

    def wait(self) -> int:
        """Wait for the end of one that ends; return its status, or the number of the signal that ended it."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._process.wait(_END_S)
        status: int = self._process.returncode or 0
        return abs(status)

    def close(self) -> None:
        """End it, if it has not ended."""
        self._process.kill()
        self._process.wait()
        self.monitor.close()
        self._relay.join(_END_S)  # for the node's last words
        with contextlib.suppress(OSError):
            self._line.shutdown(socket.SHUT_RDWR)
        self._line.close()


@contextlib.contextmanager
def _signals_deferred() -> Iterator[None]:
    """Handle a request to end only afterwards. Clusters stop their nodes just when the coordinator has hung up."""
    pending: list[int] = []
    numbers = (signal.SIGINT, signal.SIGTERM) if threading.current_thread() is threading.main_thread() else ()
    handlers = {number: signal.signal(number, lambda received, _: pending.append(received)) for number in numbers}
    try:
        yield
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
        if pending:
            signal.raise_signal(pending[0])


def _read_word(monitor: Monitor, at: int) -> int:
    """Read a u32 from an emulator's memory. Raises RunError."""
    with tempfile.NamedTemporaryFile(prefix="gossamer-") as file:
        monitor.save_memory(at, 4, Path(file.name))
        return int.from_bytes(file.read(), "little")


def _rounds(slots: Sequence[Path]) -> int:
    """Return the rounds after which the newest checkpoint was made; 0 if there is none."""
    heads = [path.read_bytes()[: _CHECKPOINT.size] for path in slots if path.exists()]
    return max((_CHECKPOINT.unpack(head)[0] for head in heads if len(head) == _CHECKPOINT.size), default=0)
