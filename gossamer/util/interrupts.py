"""Make Ctrl-C and SIGTERM end threads and child processes at once, and let the `finally` blocks run."""

from __future__ import annotations

import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import contextmanager
from pathlib import Path
from types import FrameType
from typing import Final

from gossamer.system import system

POLL_S: Final = 0.05
_worker: Final = threading.local()  # In a thread of `in_threads`, its attribute `cancelled` is an event.


@contextmanager
def unwinding_on_termination() -> Iterator[None]:
    """Put off the end of the process by SIGTERM or SIGHUP until the block has unwound, as it does for Ctrl-C.

    Signals that are ignored or have a handler stay as they are.
    """
    received: list[int] = []

    def interrupt(number: int, frame: FrameType | None) -> None:
        received.append(number)
        if len(received) == 1:
            raise KeyboardInterrupt

    names = ("SIGTERM", "SIGHUP") if threading.current_thread() is threading.main_thread() else ()
    known = [getattr(signal, name) for name in names if hasattr(signal, name)]
    fatal = [number for number in known if signal.getsignal(number) == signal.SIG_DFL]
    try:
        for number in fatal:
            signal.signal(number, interrupt)
        yield
    finally:
        for number in fatal:
            signal.signal(number, signal.SIG_DFL)
        if received:
            signal.raise_signal(received[0])


@contextmanager
def in_threads[Item, Result](
    work: Callable[[Item], Result], items: Iterable[Item], threads: int | None
) -> Iterator[list[Future[Result]]]:
    """Start work on each item. When the block ends, drop what has not begun, and cancel the rest and wait for it."""
    cancelled = threading.Event()
    pool = ThreadPoolExecutor(threads, initializer=setattr, initargs=(_worker, "cancelled", cancelled))
    with unwinding_on_termination():
        try:
            yield [pool.submit(work, item) for item in items]
        finally:
            cancelled.set()
            pool.shutdown(cancel_futures=True)


def result_of[Result](future: Future[Result]) -> Result:
    """Wait for a result in steps, because Ctrl-C does not end a wait on Windows."""
    while not wait([future], POLL_S).done:
        raise_if_cancelled()
    return future.result()


def raise_if_cancelled() -> None:
    """Raise KeyboardInterrupt in a thread of `in_threads` whose result is no longer wanted."""
    if (cancelled := getattr(_worker, "cancelled", None)) is not None and cancelled.is_set():
        raise KeyboardInterrupt


def run_tool(
    command: Sequence[str], timeout_s: float, *, cwd: Path | None = None, env: Mapping[str, str] | None = None
) -> subprocess.CompletedProcess[str]:
    """Run a program and capture its output. An interrupt kills it together with the programs that it has started.

    Raises OSError, subprocess.TimeoutExpired.
    """
    raise_if_cancelled()
    end_s = time.monotonic() + timeout_s
    pipe = subprocess.PIPE
    with subprocess.Popen(
        command, cwd=cwd, env=env, stdout=pipe, stderr=pipe, encoding="utf-8", errors="replace"
    ) as process:
        try:
            while (output := _output_soon(process)) is None:
                raise_if_cancelled()
                if time.monotonic() > end_s:
                    raise subprocess.TimeoutExpired(command, timeout_s)
        finally:
            if process.poll() is None:
                system.kill_tree(process.pid)
                process.wait()
    if process.returncode == -signal.SIGINT:  # Ctrl-C reaches all programs of a terminal, but only our main thread.
        raise KeyboardInterrupt
    return subprocess.CompletedProcess(command, process.returncode, *output)


def _output_soon(process: subprocess.Popen[str]) -> tuple[str, str] | None:
    try:
        return process.communicate(timeout=POLL_S)
    except subprocess.TimeoutExpired:
        return None
