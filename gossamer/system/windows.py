"""Windows. `posix` says what each function does."""

from __future__ import annotations

import errno
import glob
import hashlib
import msvcrt
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, Final

import filelock
import platformdirs
import pywintypes
import win32api
import win32file
import win32security

assert sys.platform == "win32"  # for the type checker

PORT_EXAMPLE: Final = "COM3"
PORT_ERRORS: Final = (OSError,)
_DEVICE: Final = re.compile(r"(con|prn|aux|nul|com\d|lpt\d) *(\..*)?", re.IGNORECASE)
_FORBIDDEN: Final = re.compile(r'[<>:"|?*\x00-\x1f]|[ .]$')
_PORT: Final = re.compile(r"(?:\\\\\.\\)?(COM\d+)", re.IGNORECASE)
_PATIENCE_S, _PAUSE_S = 3.0, 0.02
_WRITE_S: Final = 1.0
_DELETE, _SHARE_ALL, _SHARING_VIOLATION = 0x10000, 7, 32  # an access right, a share mode, and an error
_IN_USE: Final = ".gossamer-in-use"


def cache_home() -> Path:
    return Path(platformdirs.user_cache_path())


def state_home() -> Path:
    return Path(platformdirs.user_state_path()) / "gossamer-state"  # not in the cache's folder, which may be deleted


def documents() -> Path:
    return Path(platformdirs.user_documents_path())  # OneDrive often moves it.


def temporary_cache() -> Path:
    return Path(tempfile.gettempdir()) / "gossamer"  # each user has a temporary folder of their own


def program_fault(folder: Path) -> str | None:
    return None


def refuse_name(path: Path) -> None:
    if _DEVICE.fullmatch(path.name) or (_FORBIDDEN.search(path.name) and path.name != ".."):
        raise OSError(errno.EINVAL, "Windows does not allow this name; choose another", str(path))


def create(path: Path, *, private: bool) -> int:
    if not private:
        return os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_BINARY)
    # Permission bits mean nothing here. The file gets a list of its own that names only this user, and inherits none.
    token = win32security.OpenProcessToken(win32api.GetCurrentProcess(), win32security.TOKEN_QUERY)
    user = win32security.ConvertSidToStringSid(win32security.GetTokenInformation(token, win32security.TokenUser)[0])
    rights = win32security.SECURITY_ATTRIBUTES()
    rights.bInheritHandle = False
    rights.SECURITY_DESCRIPTOR = win32security.ConvertStringSecurityDescriptorToSecurityDescriptor(
        f"D:P(A;;FA;;;{user})", win32security.SDDL_REVISION_1
    )
    path.unlink(missing_ok=True)  # an existing file would keep its list
    try:
        handle = win32file.CreateFile(str(path), win32file.GENERIC_WRITE, 0, rights, win32file.CREATE_NEW, 0, None)
    except pywintypes.error as error:
        raise OSError(None, error.strerror, str(path), error.winerror) from error
    return msvcrt.open_osfhandle(handle.Detach(), os.O_WRONLY | os.O_NOINHERIT)


def open_for_all(path: Path) -> int:
    path.parent.mkdir(parents=True, exist_ok=True)  # other users are kept off a port by the system itself
    return os.open(path, os.O_RDWR | os.O_CREAT)


def wait_until_closed(path: Path) -> None:
    end_s = time.monotonic() + _PATIENCE_S
    while _is_open(path):
        if time.monotonic() > end_s:
            raise PermissionError(errno.EACCES, "it is open in another program", str(path))
        time.sleep(_PAUSE_S)


def _is_open(path: Path) -> bool:
    try:
        win32file.CreateFile(str(path), _DELETE, _SHARE_ALL, None, win32file.OPEN_EXISTING, 0, None).Close()
    except pywintypes.error as error:
        return bool(error.winerror == _SHARING_VIOLATION)
    return False


def replace(new: Path, old: Path) -> None:
    """Wait a little if the old file is open: a virus scanner or our own live page soon closes it again."""
    end_s = time.monotonic() + _PATIENCE_S
    while True:
        try:
            os.replace(new, old)
            return
        except PermissionError as error:
            if time.monotonic() > end_s:
                raise PermissionError(errno.EACCES, "cannot be replaced", str(old)) from error
            time.sleep(_PAUSE_S)


@contextmanager
def locked(path: Path, *, wait: bool) -> Iterator[None]:
    """Lock a file elsewhere, because Windows cannot lock a folder, and keeps readers out of a locked file."""
    if not path.exists():
        path.touch()
    name = hashlib.sha256(os.fsencode(os.path.normcase(path.resolve()))).hexdigest()[:24]
    lock = filelock.FileLock(temporary_cache() / "locks" / name, thread_local=False)
    try:
        lock.acquire(timeout=-1 if wait else 0)
    except filelock.Timeout as error:
        raise BlockingIOError(errno.EWOULDBLOCK, "another process has locked it", str(path)) from error
    try:
        yield
    finally:
        lock.release()


def quote(word: str) -> str:
    """Use double quotes, which both cmd.exe and PowerShell understand."""
    if re.fullmatch(r"[\w+=:./\\-]+", word):
        return word
    escaped = subprocess.list2cmdline([word])
    return escaped if escaped.startswith('"') else f'"{escaped}"'


def split(line: str) -> list[str]:
    return [line] if os.path.isfile(line) else [word.strip('"') for word in shlex.split(line, posix=False)]


def expanded(words: list[str]) -> list[str]:
    def matches(word: str) -> list[str]:
        return sorted(glob.glob(word.replace("[", "[[]"))) if "*" in word or "?" in word else []

    return [found for word in words for found in matches(word) or [word]]


def reach(folder: Path) -> tuple[Path | None, str]:
    return folder, "."  # main() gets only those characters that the system's code page has


def memory_bytes() -> int:
    return int(win32api.GlobalMemoryStatusEx()["AvailPageFile"])  # This counts the free RAM too.


def allow_open_files(wanted: int) -> int:
    return max(wanted, 8192)  # the C library's, which cannot be changed


@contextmanager
def interrupts_held() -> Iterator[None]:
    yield  # Ctrl-C reaches all processes of a console, so each must ignore it by itself


def schedule_as_batch(process: subprocess.Popen[bytes]) -> None:
    pass


@contextmanager
def suspended(process: subprocess.Popen[bytes]) -> Iterator[None]:
    yield


def kill_tree(pid: int) -> None:
    subprocess.run(["taskkill", "/F", "/T", "/PID", str(pid)], capture_output=True)


@contextmanager
def removed_if_killed(folder: str, pipe: int) -> Iterator[None]:
    """Leave it to the next caller. A file marks the folder, and cannot be removed while this process has it open."""
    with Path(folder, _IN_USE).open("wb"):
        for mark in list(Path(folder).parent.glob(f"gossamer-*/{_IN_USE}")):
            with suppress(OSError):
                mark.unlink()
                shutil.rmtree(mark.parent)
        yield


def is_in_background() -> bool:
    return False


def is_port_name(name: str) -> bool:
    return bool(_PORT.fullmatch(name))


def real_port(name: str) -> str:
    return found[1].upper() if (found := _PORT.fullmatch(name)) else name


def port_exists(name: str) -> bool:
    with suppress(pywintypes.error):
        return is_port_name(name) and bool(win32file.QueryDosDevice(real_port(name)))
    return False


def port_errno(error: Exception) -> int | None:
    """Read the text, which is all that pyserial keeps. A port that is open elsewhere denies access."""
    return errno.EBUSY if "PermissionError" in str(error) else errno.ENOENT if "FileNotFound" in str(error) else None


def port_users(name: str) -> set[str]:
    return set()


def read_port(port: Any, most: int) -> bytes:
    try:
        data: bytes = port.read(most)
    except OSError as error:
        raise OSError(errno.EIO, "the port went away") from error
    if not data:
        raise BlockingIOError
    return data


def write_port(port: Any, data: bytes | bytearray) -> int:
    try:
        if port.write_timeout != _WRITE_S:  # without a limit, a board that reads nothing would hold us for ever
            port.write_timeout = _WRITE_S
        count: int = port.write(data)
    except OSError as error:
        raise OSError(errno.EIO, "the port takes nothing") from error
    return count
