"""Do what differs between Windows and the POSIX systems.

`system` is the module for this one. `posix` documents the functions, and `windows` has the same.
"""

import sys
from typing import Final

if sys.platform == "win32":
    from gossamer.system import windows as system
else:
    from gossamer.system import posix as system

IS_WINDOWS: Final[bool] = sys.platform == "win32"
IS_LINUX: Final[bool] = sys.platform == "linux"
EXE: Final = ".exe" if IS_WINDOWS else ""  # ends the name of a program
WAIT_S: Final = 0.2 if IS_WINDOWS else None  # the longest wait for a thread; on Windows, Ctrl-C does not end one


def quoted(*words: object) -> str:
    """Return words as the user must type them into this system's shell."""
    return " ".join(system.quote(str(word)) for word in words)


__all__ = ["EXE", "IS_LINUX", "IS_WINDOWS", "WAIT_S", "quoted", "system"]
