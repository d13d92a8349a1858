"""Get run keys from files: those that the user gives, and those that boards were flashed with. Never in a record."""

from __future__ import annotations

import hashlib
import os
import secrets
import zlib
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from fnmatch import fnmatch
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.spec.constants import KEY_BYTES
from gossamer.system import system
from gossamer.util.files import partial_files, write_whole
from gossamer.util.git import add_lines

KEY_FILE_VARIABLE: Final = "GOSSAMER_KEY_FILE"
_GIVE: Final = (
    f"set {KEY_FILE_VARIABLE} to a file of {2 * KEY_BYTES} hexadecimal digits; `gossamer emu manifest` writes one"
)
_STATE: Final = "gossamer/keys"


def is_key_given() -> bool:
    """Whether the environment names a key file."""
    return bool(os.environ.get(KEY_FILE_VARIABLE))


def given_key() -> bytes:
    """Return the run key [32] from the file that the environment names. Raises RunError."""
    file = os.environ.get(KEY_FILE_VARIABLE)
    if not file:
        raise RunError("the run key is missing", KEY_FILE_VARIABLE, _GIVE)
    return read_key(Path(file), _GIVE)


def fingerprint_of(key: bytes) -> bytes:
    """Return the fingerprint [16] of a key, which identifies it without revealing it."""
    return hashlib.sha256(b"gossamer fleet key" + key).digest()[:16]


def new_secret() -> bytes:
    """Return a key [32] that nobody can foresee."""
    return secrets.token_bytes(KEY_BYTES)


def keep_out_of_git(folder: Path, patterns: Sequence[str]) -> None:
    """Add patterns of files with keys to a folder's `.gitignore`; call this before writing them. Raises OSError."""
    unfinished = [f".*-{pattern}" for pattern in patterns if "/" not in pattern]  # as `whole_file` names them
    add_lines(folder / ".gitignore", "These files hold secret keys.", [f"/{name}" for name in (*patterns, *unfinished)])


@contextmanager
def guarding(folder: Path, patterns: Sequence[str]) -> Iterator[list[str]]:
    """Prepare a folder for files with keys, and keep other writers of keys out of it. Raises OSError.

    The patterns go into `.gitignore`, and the copies of such files that a killed command has left are removed.
    Yields the names of those copies if git did not ignore them until now.
    """
    ignore = folder / ".gitignore"
    with system.locked(folder, wait=True):
        was_covered = ignore.exists() and f"/.*-{patterns[0]}".encode() in ignore.read_bytes().splitlines()
        keep_out_of_git(folder, patterns)
        left = [path for path, name in partial_files(folder).items() if any(fnmatch(name, one) for one in patterns)]
        for path in left:
            path.unlink(missing_ok=True)
        yield [] if was_covered else sorted(path.name for path in left)


def new_key(image: bytes) -> bytes:
    """Return a new key for boards of an experiment, and keep it instead of the one before, for this user alone.

    Raises RunError.
    """
    key = new_secret()
    path = _path(image)
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        with guarding(path.parent, ["*.key"]):  # some people keep their home folder in a repository
            write_whole(path, f"{key.hex()}\n", private=True)
    except OSError as error:
        mend = "set XDG_STATE_HOME to a folder that can be written"
        raise RunError(f"the key cannot be saved: {error.strerror}", str(path), mend) from error
    return key


def kept_key(image: bytes) -> bytes:
    """Return the key that the boards of an experiment were flashed with. Raises RunError."""
    path = _path(image)
    if not path.exists():
        what = "this user has not flashed any board for the current version of this experiment"
        raise RunError(what, str(path), "run without --no-flash, or: gossamer board flash EXPERIMENT.toml")
    return read_key(path, "flash the boards again")


def _path(image: bytes) -> Path:
    state = os.environ.get("XDG_STATE_HOME") or system.state_home()
    return Path(state) / _STATE / f"{zlib.crc32(image):08x}.key"


def read_key(path: Path, mend: str, name: str = "the run key") -> bytes:
    """Return the key [32] in a file. Raises RunError, which calls it `name` and never shows it."""
    try:
        key = bytes.fromhex(path.read_text("ascii").strip())
    except FileNotFoundError as error:
        raise RunError(f"{name} is missing", str(path), mend) from error
    except OSError as error:
        raise RunError(f"{name} cannot be read: {error.strerror}", str(path), mend) from error
    except ValueError:  # its text, and that of its causes, would show the key
        raise RunError(f"{name} is not hexadecimal", str(path), mend) from None
    if len(key) != KEY_BYTES:
        raise RunError(f"{name} has {len(key)} bytes instead of {KEY_BYTES}", str(path), mend)
    return key
