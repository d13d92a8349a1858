"""Linux and macOS."""

from __future__ import annotations

import errno
import fcntl
import os
import resource
import select
import shlex
import signal
import stat
import subprocess
import sys
import termios
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, Final

_IS_MACOS: Final[bool] = sys.platform == "darwin"
PORT_EXAMPLE: Final = "/dev/cu.usbmodem101" if _IS_MACOS else "/dev/ttyACM0"
PORT_ERRORS: Final = (OSError, termios.error)  # that pyserial raises
_NO_PORTS: Final = (0, 1)  # the major numbers of files, and of /dev/null and its kin, which everybody has open

# --- folders and files ----------------------------------------------------------------------------------------------


def cache_home() -> Path:
    """Return the user's folder for what can be made again. Raises RuntimeError if the user has no home."""
    return Path.home().absolute() / ".cache"


def state_home() -> Path:
    """Return the user's folder for what must be kept."""
    return Path.home() / ".local" / "state"


def documents() -> Path:
    """Return the user's folder for documents."""
    return Path.home() / "Documents"


def temporary_cache() -> Path:
    """Return a folder for this user among the temporary files."""
    return Path(os.environ.get("TMPDIR") or "/tmp").absolute() / f"gossamer-{os.getuid()}"


def program_fault(folder: Path) -> str | None:
    """Tell why no program should be run from an existing folder."""
    if os.statvfs(folder).f_flag & getattr(os, "ST_NOEXEC", 0):  # macOS does not say
        return f"{folder} is mounted noexec, so no program may run there"
    if folder == temporary_cache():
        # Everybody may write to the folder above: one that another user made could hold a program of theirs.
        found = folder.lstat()
        if not stat.S_ISDIR(found.st_mode) or found.st_uid != os.getuid() or found.st_mode & 0o022:
            return f"{folder} must be a folder that you own and that only you can write to"
    return None


def refuse_name(path: Path) -> None:
    """Raise OSError if the system would take a file's name for something else, such as a device."""


def create(path: Path, *, private: bool) -> int:
    """Open a new file for writing, which only this user can read if it is `private`. Raises OSError."""
    return os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600 if private else 0o666)


def open_for_all(path: Path) -> int:
    """Open a file that all users may write, and make it and its folder if need be. Raises OSError."""
    before = os.umask(0)
    try:
        path.parent.mkdir(mode=0o1777, parents=True, exist_ok=True)
        return os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o666)
    finally:
        os.umask(before)


def wait_until_closed(path: Path) -> None:
    """Wait a little if a file cannot be replaced or removed because it is open, and then raise PermissionError."""


def replace(new: Path, old: Path) -> None:
    """Put a file in the place of another, at once. Raises OSError."""
    new.replace(old)


@contextmanager
def locked(path: Path, *, wait: bool) -> Iterator[None]:
    """Keep other callers out of a folder, or of a file, which is made if need be. The lock ends with the process.

    Some network file systems have no locks; nobody is kept out there. Raises OSError, and unless this is to `wait`,
    BlockingIOError if somebody has the lock.
    """
    handle = os.open(path, os.O_RDONLY if path.is_dir() else os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW, 0o666)
    try:
        try:
            fcntl.flock(handle, fcntl.LOCK_EX if wait else fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            if isinstance(error, BlockingIOError):
                raise
        yield
    finally:
        os.close(handle)


# --- processes ------------------------------------------------------------------------------------------------------


def quote(word: str) -> str:
    """Return a word as the shell needs it."""
    return shlex.quote(word)


def split(line: str) -> list[str]:
    """Return the words of a command line. Raises ValueError."""
    return shlex.split(line)


def expanded(words: list[str]) -> list[str]:
    """Return a command's arguments with wildcards replaced by the files that match, unless the shell does that."""
    return words


def reach(folder: Path) -> tuple[Path | None, str]:
    """Return where to start a C program, and the argument with which it then finds a folder."""
    return None, str(folder)


def memory_bytes() -> int:
    """Return the most memory that a process can get, for a system that has no /proc/meminfo."""
    return os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")


def allow_open_files(wanted: int) -> int:
    """Raise the limit of open files as far as this process may, and return it."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft != resource.RLIM_INFINITY and soft < wanted:
        most = wanted if hard == resource.RLIM_INFINITY else min(wanted, hard)
        with suppress(ValueError):  # macOS has a limit below the hard one
            resource.setrlimit(resource.RLIMIT_NOFILE, (most, hard))
            return most
    return soft


@contextmanager
def interrupts_held() -> Iterator[None]:
    """Put Ctrl-C off; processes that are started meanwhile never get it."""
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def schedule_as_batch(process: subprocess.Popen[bytes]) -> None:
    """Keep a child from displacing this process each time that it is woken, where the system allows that."""
    if sys.platform == "linux":
        with suppress(OSError):
            if os.sched_getscheduler(process.pid) == os.SCHED_OTHER:
                os.sched_setscheduler(process.pid, os.SCHED_BATCH, os.sched_param(0))


@contextmanager
def suspended(process: subprocess.Popen[bytes]) -> Iterator[None]:
    """Keep a child process from running, where the system allows that."""
    try:
        process.send_signal(signal.SIGSTOP)
        yield
    finally:
        process.send_signal(signal.SIGCONT)


def kill_tree(pid: int) -> None:
    """Kill a child process that has not been waited for, and its descendants as far as the system lists them."""
    with suppress(OSError):  # It has ended.
        os.kill(pid, signal.SIGSTOP)  # It must start no more processes.
        for status in Path("/proc").glob("[0-9]*/stat"):
            with suppress(OSError, IndexError):
                if int(status.read_bytes().rpartition(b")")[2].split()[1]) == pid:
                    kill_tree(int(status.parent.name))
        os.kill(pid, signal.SIGKILL)


@contextmanager
def removed_if_killed(folder: str, pipe: int) -> Iterator[None]:
    """Have a folder removed if this process is killed, as soon as all writers of a pipe have ended.

    A killed process removes nothing, so a shell in a session of its own does.
    """
    remover = subprocess.Popen(
        ["/bin/sh", "-c", 'read -r _; command -p rm -rf -- "$1"', "sh", folder],
        stdin=pipe,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    )
    try:
        yield
    finally:
        remover.kill()
        remover.wait()


def is_in_background() -> bool:
    """Tell whether reading the terminal would stop this process."""
    return os.isatty(0) and os.tcgetpgrp(0) != os.getpgrp()


# --- serial ports ---------------------------------------------------------------------------------------------------


def is_port_name(name: str) -> bool:
    """Tell a port's name from a board's serial number or location."""
    return name.startswith("/")


def real_port(name: str) -> str:
    """Return the one name by which pyserial lists a port."""
    real = os.path.realpath(name)
    return real.replace("/dev/tty.", "/dev/cu.") if _IS_MACOS else real  # macOS has both names for each port


def port_exists(name: str) -> bool:
    """Tell whether a port is there, without opening it."""
    return os.path.exists(name)


def port_errno(error: Exception) -> int | None:
    """Return the number of one of PORT_ERRORS; EBUSY if another program has the port."""
    if "exclusively lock" in str(error):
        return errno.EBUSY
    if "Inappropriate ioctl" in str(error):
        return errno.ENOTTY
    number: int | None = error.errno if isinstance(error, OSError) else error.args[0]
    return errno.EBUSY if number == errno.EWOULDBLOCK else number


def port_users(name: str) -> set[str]:
    """Name the other programs that have a port open, as far as the system tells."""
    real, users = real_port(name), set[str]()
    if os.path.exists(real) and os.major(os.stat(real).st_rdev) in _NO_PORTS:
        return users
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):  # it ended, or is somebody else's
            if int(process.name) != os.getpid() and any(_is_port(file, real) for file in process.glob("fd/*")):
                users.add(f"{(process / 'comm').read_text('utf-8', 'replace').strip()} (process {process.name})")
    return users


def _is_port(file: Path, real: str) -> bool:
    """Each container has pseudo-terminals of its own, under the same names."""
    return os.readlink(file) == real and (not real.startswith("/dev/pts/") or os.path.samefile(file, real))


def read_port(port: Any, most: int) -> bytes:
    """Read what has come at a port of pyserial; nothing if it is gone. Raises BlockingIOError, OSError."""
    data = os.read(port.fileno(), most)
    if not data and not select.select([port], [], [], 0)[0]:
        raise BlockingIOError  # a terminal without bytes reads as one that ended, but for this
    return data or os.read(port.fileno(), most)


def write_port(port: Any, data: bytes | bytearray) -> int:
    """Write what there is room for, and return how much. Raises BlockingIOError, OSError."""
    return os.write(port.fileno(), data)
