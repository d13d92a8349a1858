"""Start Python child processes that ignore modules in the current folder, and report why they ended."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, Final

from gossamer.errors import describe_ending

_SAFE_PATH: Final = "PYTHONSAFEPATH"
_ERROR_LINES: Final = 3
_environment_lock: Final = threading.Lock()


class PythonChild(subprocess.Popen[bytes]):
    """Run this interpreter with some arguments. The options are those of Popen. Call `close` in the end.

    A script that is given by its path starts fastest, because it imports neither Gossamer nor numpy.
    Unless `stderr` is given, that stream goes to an unnamed file, which cannot fill up and block the child.
    """

    def __init__(self, *arguments: str | Path, **options: Any) -> None:
        self._errors = None if "stderr" in options else tempfile.TemporaryFile()
        # Without -P, a user's random.py or esptool.py in the current folder would replace the module of that name.
        command = [sys.executable, "-P", *map(str, arguments)]
        options.setdefault("stderr", self._errors)
        super().__init__(command, **options)

    def ending(self) -> str:
        """Wait for the child. Return how it ended, followed by its exception or the last lines of its errors."""
        ending = describe_ending(self.wait())
        if self._errors is None:
            return ending
        self._errors.seek(0)
        text = self._errors.read().decode("utf-8", "replace")
        after_frames = re.split(r"(?m)^  .*\n", text)[-1]
        words = " ".join(after_frames.strip().splitlines()[-_ERROR_LINES:]).split()
        return f"{ending}: {' '.join(words)}" if words else ending

    def close(self) -> None:
        """Kill the child if it still runs, and release its pipes and its file."""
        with suppress(OSError), self:  # Input that the child has not read cannot be flushed.
            self.kill()
        if self._errors is not None:
            self._errors.close()


@contextmanager
def starting_workers() -> Iterator[None]:
    """Give -P to the processes that multiprocessing starts meanwhile, whose command line cannot be changed.

    Each worker calls `begin_worker`, and then has the module path and the environment of its parent.
    """
    with _environment_lock:
        os.environ.setdefault(_SAFE_PATH, __name__)
        try:
            yield
        finally:
            begin_worker()


def begin_worker() -> None:
    """Remove the variable of `starting_workers`, but not one that the user has set."""
    if os.environ.get(_SAFE_PATH) == __name__:
        del os.environ[_SAFE_PATH]
