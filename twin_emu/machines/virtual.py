"""Be a bench of boards without any: every board an emulator behind a pty, with a plug to pull."""

from __future__ import annotations

import contextlib
import os
import pty
import queue
import selectors
import shutil
import socket
import termios
import threading
import tty
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from functools import partial
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.hil.bench import Contents, Port
from gossamer.hil.stream import SerialStream
from gossamer.link.lines import Line, NodeLog
from gossamer.twin_emu.firmware import identity, node_image
from gossamer.twin_emu.machines.boot import Boot
from gossamer.twin_emu.machines.flash import SLOTS, address, replacing, save_slots, slot_address
from gossamer.twin_emu.machines.monitor import Monitor
from gossamer.twin_emu.machines.processes import ProcessEmulators

_READ_BYTES: Final = 1 << 12
_WAITING_BYTES: Final = 1 << 16  # one way; then the other end has to wait, as on USB
_BAUD: Final = 115200  # for the form: a pty has no rate


class VirtualBench:
    """Offer emulated boards at ptys (`hil.bench.Bench`), named by links in `folder`; `plug` and `unplug` them.

    All of them belong to a thread, whose end would end them.
    """

    ticks_unit = "25 ns of emulator time"
    ticks_mhz = 40.0
    lasting = False
    flashes = True

    def __init__(self, boards: int, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self._saved = folder / "flash"  # as of the last `save`
        self._boards = [_Board(number, folder) for number in range(boards)]
        self._pump = _Pump()
        self._emulators = ProcessEmulators()
        self._firmware = node_image()
        for number in range(boards):
            self.plug(number)

    def plug(self, number: int) -> None:
        """Give a board power and a port."""
        self._pump.do(partial(self._plug, self._boards[number]))

    def unplug(self, number: int) -> None:
        """Take a board's power, and with it its port; what is in its flash stays."""
        self._pump.do(partial(self._unplug, self._boards[number]))

    def ports(self) -> Sequence[Port]:
        """List the boards that are plugged in."""
        return [board.port for board in self._boards if board.path.is_symlink()]

    def flash(self, contents: Mapping[Port, Contents]) -> None:
        """Give boards what they need; they start when their ports are opened."""
        self._firmware = node_image(*{part.rules for part in contents.values()})  # all are of one experiment
        for board in self._boards:
            if board.port in contents:
                board.contents = contents[board.port]
                board.image.write_bytes(board.contents.image)
                for path in board.slots:
                    saved = self._saved / path.name
                    path.unlink(missing_ok=True)
                    if saved.exists():
                        shutil.copyfile(saved, path)

    def open(self, port: Port, *, reset: bool) -> SerialStream:
        """Open a board's port; with `reset` it starts anew from what is in its flash."""
        board = next(board for board in self._boards if board.port == port)
        if reset:
            self._pump.do(partial(self._start, board))
        return SerialStream(port.path, _BAUD)

    def save(self) -> None:
        """Write what is in the boards' flash to files: all of them, then they replace those before."""
        with replacing(self._saved) as folder:
            for board in self._boards:
                self._pump.do(partial(self._read_flash, board))
                for path in board.slots:
                    if path.exists():
                        shutil.copyfile(path, folder / path.name)

    def forget(self) -> None:
        """Remove what was saved."""
        shutil.rmtree(self._saved, ignore_errors=True)

    def close(self) -> None:
        """Unplug all, and remove what was theirs."""
        for board in self._boards:
            self._pump.do(partial(self._unplug, board, keep=False))
            board.image.unlink(missing_ok=True)
            for path in board.slots:
                path.unlink(missing_ok=True)
        self._pump.close()

    # --- in the thread of the boards ---------------------------------------------------------------------------------

    def _plug(self, board: _Board) -> None:
        if board.ends is not None:
            return
        master, slave = pty.openpty()
        tty.setraw(slave)
        os.set_blocking(master, False)
        board.ends = master, slave
        self._pump.watch(board)
        board.path.symlink_to(os.ttyname(slave))
        if board.contents is not None:
            self._start(board)

    def _unplug(self, board: _Board, *, keep: bool = True) -> None:
        if board.ends is None:
            return
        board.path.unlink(missing_ok=True)
        self._stop(board, keep=keep)
        self._pump.forget(board)
        for end in board.ends:
            os.close(end)
        board.ends = None

    def _start(self, board: _Board) -> None:
        """Start a board's emulator, anew if it runs. Raises OSError, RunError."""
        self._stop(board, keep=True)
        if board.ends is None:
            raise FileNotFoundError(2, os.strerror(2), str(board.path))
        if board.contents is None:
            return  # it has no program to run
        secret = identity(board.contents.node, board.image, board.contents.key), address(self._firmware, "gs_identity")
        contents = [(board.image, address(self._firmware, "gs_experiment"))]
        contents += [
            (path, slot_address(self._firmware, number)) for number, path in enumerate(board.slots) if path.exists()
        ]
        boot = Boot(self._firmware.elf, contents, secret, 0, counted=False)
        board.to_host.clear()
        with contextlib.suppress(termios.error):
            termios.tcflush(board.ends[1], termios.TCIOFLUSH)
        board.line, board.monitor = self._emulators.start(board.number, boot, NodeLog(board.log))
        self._pump.watch(board)

    def _stop(self, board: _Board, *, keep: bool) -> None:
        if board.line is None:
            return
        if keep:
            self._read_flash(board)
        self._pump.forget(board)
        board.hang_up()
        self._pump.watch(board)

    def _read_flash(self, board: _Board) -> None:
        """Write a running board's checkpoints to files; one that ended by itself has those of before."""
        if board.monitor is None:
            return
        with contextlib.suppress(RunError, OSError):
            save_slots(board.monitor, self._firmware, board.slots)


class _Board:
    """Hold a board: its port while it is plugged in, its emulator while that runs, and bytes under way."""

    def __init__(self, number: int, folder: Path) -> None:
        self.number = number
        self.path = folder / f"board-{number:02}"
        self.path.unlink(missing_ok=True)
        self.port = Port(str(self.path), serial=f"VIRTUAL{number:02}")
        self.log = folder / f"board-{number:02}.log"
        self.image = folder / f"board-{number:02}.image"
        self.slots = [folder / f"board-{number:02}.{slot}" for slot in range(SLOTS)]
        self.contents: Contents | None = None
        self.ends: tuple[int, int] | None = None  # of its pty: ours, and theirs, which is held so that they may leave
        self.line: Line | None = None
        self.monitor: Monitor | None = None
        self.to_host = bytearray()
        self.to_node = bytearray()

    def hang_up(self) -> None:
        """End the emulator, if it has not ended, and forget it."""
        if self.line is not None and self.monitor is not None:
            self.line.body.kill()
            self.line.stream.close()
            self.monitor.close()
        self.line = self.monitor = None
        self.to_node.clear()  # what it said last may still be heard


class _Pump(threading.Thread):
    """Carry bytes between ptys and emulators, and do what it is asked to in between."""

    def __init__(self) -> None:
        super().__init__(daemon=True)
        self._selector = selectors.DefaultSelector()
        self._asked: queue.SimpleQueue[Callable[[], None] | None] = queue.SimpleQueue()
        self._wake_reader, self._wake_writer = socket.socketpair()
        self._selector.register(self._wake_reader, selectors.EVENT_READ)
        self.start()

    def do[Result](self, work: Callable[[], Result]) -> Result:
        """Do something in the thread, and wait for it."""
        done: Future[Result] = Future()

        def run() -> None:
            try:
                done.set_result(work())
            except BaseException as error:
                done.set_exception(error)

        self._asked.put(run)
        self._wake_writer.send(b"!")
        return done.result()

    def close(self) -> None:
        """End the thread."""
        self._asked.put(None)
        self._wake_writer.send(b"!")
        self.join()
        self._selector.close()
        self._wake_reader.close()
        self._wake_writer.close()

    def run(self) -> None:
        """Carry, until told to end."""
        while True:
            for key, events in self._selector.select():
                if key.data is None:
                    self._wake_reader.recv(1)
                    work = self._asked.get()
                    if work is None:
                        return
                    work()
                    break  # what was ready may be closed by now
                self._carry(key.data, key.fd, events)

    def watch(self, board: _Board) -> None:
        """Wait for what a board's two ends can do now."""
        for end, waiting, coming in self._ends(board):
            wanted = (selectors.EVENT_WRITE if waiting else 0) | (
                selectors.EVENT_READ if len(coming) < _WAITING_BYTES else 0
            )
            if end not in self._selector.get_map():
                if wanted:
                    self._selector.register(end, wanted, board)
            elif wanted:
                self._selector.modify(end, wanted, board)
            else:
                self._selector.unregister(end)

    def forget(self, board: _Board) -> None:
        """Look at a board no longer."""
        for end, _, _ in self._ends(board):
            with contextlib.suppress(KeyError):
                self._selector.unregister(end)

    @staticmethod
    def _ends(board: _Board) -> Iterator[tuple[int, bytearray, bytearray]]:
        """Yield a board's open files, what waits to be written there, and where what is read goes."""
        if board.ends is not None:
            yield board.ends[0], board.to_host, board.to_node
        if board.line is not None:
            yield board.line.stream.fileno(), board.to_node, board.to_host

    def _carry(self, board: _Board, end: int, events: int) -> None:
        for file, waiting, coming in self._ends(board):
            if file != end:
                continue
            try:
                if events & selectors.EVENT_WRITE:
                    del waiting[: os.write(file, waiting)]
                if events & selectors.EVENT_READ:
                    data = os.read(file, _READ_BYTES)
                    if not data:
                        raise ConnectionResetError
                    if board.line is not None:  # else nobody listens
                        coming += data
            except BlockingIOError:
                pass
            except OSError:  # the emulator ended: the board is silent until it is reset
                self.forget(board)
                board.hang_up()
                break
        self.watch(board)
