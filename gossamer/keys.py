"""Get run keys from files: those that the user gives, and those that boards were flashed with. Never in a record."""

from __future__ import annotations

import os
import secrets
import zlib
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.files import write_together, write_whole
from gossamer.spec.constants import KEY_BYTES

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


def new_secret() -> bytes:
    """Return a key [32] that nobody can foresee."""
    return secrets.token_bytes(KEY_BYTES)


def keep_out_of_git(folder: Path, patterns: Sequence[str]) -> None:
    """Add patterns of files with keys to a folder's `.gitignore`; call this before writing them. Raises OSError."""
    path = folder / ".gitignore"
    before = path.read_bytes() if path.exists() else b""
    lines = [line for pattern in patterns if (line := f"/{pattern}".encode()) not in before.splitlines()]
    if lines:
        gap = b"\n" if before and not before.endswith(b"\n") else b""
        added = b"\n".join([b"# These files hold secret keys.", *lines, b""])
        write_together(folder, {path.name: before + gap + added})


def new_key(image: bytes) -> bytes:
    """Return a new key for boards of an experiment, and keep it instead of the one before, for this user alone.

    Raises RunError.
    """
    key = new_secret()
    path = _path(image)
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        keep_out_of_git(path.parent, ["*.key"])  # some people keep their home folder in a repository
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
    state = os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state"
    return Path(state) / _STATE / f"{zlib.crc32(image):08x}.key"


def read_key(path: Path, mend: str) -> bytes:
    """Return the key [32] in a file. Raises RunError, which never shows it."""
    try:
        key = bytes.fromhex(path.read_text("ascii").strip())
    except OSError as error:
        raise RunError(f"the run key cannot be read: {error.strerror}", str(path), mend) from error
    except ValueError:  # its words, and those before it, would show the key
        raise RunError("the run key is not hexadecimal", str(path), mend) from None
    if len(key) != KEY_BYTES:
        raise RunError(f"the run key has {len(key)} bytes instead of {KEY_BYTES}", str(path), mend)
    return key
